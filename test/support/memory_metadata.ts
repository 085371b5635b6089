/** A metadata log in memory whose commits a test controls. */
import type { MetadataImage } from "../../engine/cluster/metadata/image.ts";
import { ImageDelta } from "../../engine/cluster/metadata/image_delta.ts";
import type { WritableLog } from "../../engine/cluster/metadata/metadata_writer.ts";
import type { MetadataRecord } from "../../engine/cluster/metadata/records.ts";
import { ErrorCode } from "../../engine/core/model/error_code.ts";
import { KafkaError } from "../../engine/core/model/errors.ts";
import type { Offset } from "../../engine/core/model/offsets.ts";
import type { ManualClock } from "./manual_clock.ts";

export class MemoryMetadata implements WritableLog {
  readonly batches: (readonly MetadataRecord[])[] = [];
  /** Further batches are refused, as by a controller that has lost its leadership. */
  batchesMax = Infinity;
  /** Null commits each batch at once. */
  uncommitted: PromiseWithResolvers<void>[] | null = null;
  latest: MetadataImage;

  constructor(image: MetadataImage) {
    this.latest = image;
  }

  get nextOffset(): Offset {
    return (this.latest.position.offset + 1) as Offset;
  }

  async append(records: readonly MetadataRecord[]): Promise<MetadataImage> {
    if (this.batches.length >= this.batchesMax) throw new KafkaError(ErrorCode.NOT_CONTROLLER, "deposed");
    const delta = new ImageDelta(this.latest);
    for (const record of records) delta.replay(record);
    const offset = (this.latest.position.offset + records.length) as Offset;
    const image = (this.latest = delta.apply({ ...this.latest.position, offset }));
    this.batches.push(records);
    if (this.uncommitted === null) return image;
    const commit = Promise.withResolvers<void>();
    this.uncommitted.push(commit);
    await commit.promise;
    return image;
  }
}

/** Ends this many ticks, each with its microtasks. */
export async function takeTurns(clock: ManualClock, count: number): Promise<void> {
  for (let turn = 0; turn < count; turn++) {
    clock.endTick();
    await new Promise((resolve) => setImmediate(resolve));
  }
}
