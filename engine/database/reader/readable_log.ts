import type { Cancel } from "../../io/clock.ts";
import type { TimestampHit } from "../../storage/log/timestamp_lookup.ts";
import type { Offset, TimestampMs } from "../../core/model/offsets.ts";
import type { PartitionWaiter } from "../../storage/partition/partition.ts";
import type { Isolation, LogSource } from "../../storage/read/log_source.ts";

/** What a reader needs of a partition, whether this process serves it or only looks at its files. */
export interface ReadableLog extends LogSource {
  readonly highWatermark: Offset;
  readonly lastStableOffset: Offset;
  offsetForTimestamp(
    timestamp: TimestampMs,
    isolation: Isolation,
  ): TimestampHit | null | Promise<TimestampHit | null>;
  /** Calls `onProgress` when there may be more to read, until cancelled. */
  wait(waiter: PartitionWaiter): Cancel;
}
