/**
 * Metadata that a restore or a rescue has taken back in time. The cluster gave out producer IDs and leader
 * epochs after that point, and logs and clients may still have them. A new producer with such an ID would see
 * its records dropped as duplicates, and nobody follows a leader whose epoch is below one that they know.
 */
import { DiskFault } from "../../core/model/errors.ts";
import type { LeaderEpoch } from "../../core/model/offsets.ts";
import type { Disk } from "../../io/disk.ts";
import { METADATA_LOG_DIRECTORY, REWOUND_FILE } from "../../storage/log/directory_names.ts";
import type { MetadataImage } from "./image.ts";
import { partitionRecord } from "./image_records.ts";
import type { MetadataRecord } from "./records.ts";

export const PRODUCER_IDS_SKIPPED = 1_000_000_000;
export const EPOCHS_SKIPPED = 1000;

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

/** The records of each operation. Skipping twice does no harm. */
export function skipAhead(image: MetadataImage): MetadataRecord[][] {
  const [broker] = image.brokers.values();
  if (broker === undefined) return [];
  const nextProducerId = image.nextProducerId + PRODUCER_IDS_SKIPPED;
  const value = { brokerId: broker.id, brokerEpoch: broker.epoch, nextProducerId };
  const ofTopics = Array.from(image.topics(), ({ id, partitions }) =>
    partitions.map((partition, index) => {
      const leaderEpoch = (partition.leaderEpoch + EPOCHS_SKIPPED) as LeaderEpoch;
      const partitionEpoch = partition.partitionEpoch + EPOCHS_SKIPPED;
      return partitionRecord(id, index, { ...partition, leaderEpoch, partitionEpoch }, image.metadataVersion);
    }),
  );
  return [[{ kind: "producerIds", version: 0, value }], ...ofTopics];
}
