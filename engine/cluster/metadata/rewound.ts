/**
 * Metadata that a restore, a rescue or an old copy has taken back in time. The cluster gave out producer IDs and leader
 * epochs after that point, and logs and clients may still have them. A new producer with such an ID would see
 * its records dropped as duplicates, and nobody follows a leader whose epoch is below one that they know.
 */
import { DiskFault } from "../../core/model/errors.ts";
import type { LeaderEpoch } from "../../core/model/offsets.ts";
import type { Disk } from "../../io/disk.ts";
import { METADATA_LOG_DIRECTORY, REWOUND_FILE } from "../../storage/log/directory_names.ts";
import type { MetadataImage } from "./image.ts";
import { partitionRecord } from "./image_records.ts";
import { stepOf } from "./plans/plan.ts";
import type { Steps } from "./plans/plan.ts";

const PRODUCER_IDS_SKIPPED = 1_000_000_000;
export const EPOCHS_SKIPPED = 1000;
/** A cluster that stays below this rate on average never catches up with `producerIdFloor`. */
const PRODUCER_IDS_PER_MS = 1000;
/** Half of the IDs are left, however wrong the clock is. */
const PRODUCER_ID_FLOOR_MAX = 2 ** 52;

/**
 * Where producer IDs continue in a metadata log that this process did not begin. A volume snapshot looks like the
 * original, and can be restored twice, so only the clock keeps its IDs from repeating.
 */
export function producerIdFloor(nowMs: number): number {
  return Math.min(Math.floor(nowMs) * PRODUCER_IDS_PER_MS, PRODUCER_ID_FLOOR_MAX);
}

/** The next producer ID after a known rewind. It is stored, because Apache Kafka has no floor. */
export function skippedProducerId({ nextProducerId }: MetadataImage, nowMs: number): number {
  return Math.max(nextProducerId + PRODUCER_IDS_SKIPPED, producerIdFloor(nowMs));
}

/** A marker file: no controller has been active since the rewind. The first one appends `skipAhead`. */
export class RewoundMark {
  readonly #disk: Disk;
  readonly #path: string;
  #isSet: boolean;

  /** Throws DiskFault, as `set` does. */
  constructor(disk: Disk, dir: string) {
    this.#disk = disk;
    this.#path = `${dir}/${METADATA_LOG_DIRECTORY}/${REWOUND_FILE}`;
    this.#isSet = disk.exists(this.#path);
  }

  get isSet(): boolean {
    return this.#isSet;
  }

  set(): void {
    this.#disk.replaceFile(this.#path, new Uint8Array(0));
    this.#isSet = true;
  }

  clear(): void {
    try {
      if (this.#isSet) this.#disk.remove(this.#path);
    } catch (error) {
      if (!(error instanceof DiskFault)) throw error;
    }
    this.#isSet = false;
  }
}

/** `usedEpoch` is a leader epoch that a log has. Skipping twice does no harm. */
export function* skipAhead(image: MetadataImage, nowMs: number, usedEpoch = 0): Steps {
  const [broker] = image.brokers.values();
  if (broker === undefined) return;
  const value = { brokerId: broker.id, brokerEpoch: broker.epoch, nextProducerId: skippedProducerId(image, nowMs) };
  yield stepOf({ kind: "producerIds", version: 0, value });
  for (const { id, partitions } of image.topics()) {
    for (const [index, partition] of partitions.entries()) {
      const leaderEpoch = (Math.max(partition.leaderEpoch, usedEpoch) + EPOCHS_SKIPPED) as LeaderEpoch;
      const partitionEpoch = partition.partitionEpoch + EPOCHS_SKIPPED;
      yield stepOf(partitionRecord(id, index, { ...partition, leaderEpoch, partitionEpoch }, image.metadataVersion));
    }
  }
}
