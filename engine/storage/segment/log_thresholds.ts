import { INDEX_MAPS_MAX } from "./index_cache.ts";
import { SHARED_SYNC_MIN } from "./syncer.ts";

/** Sizes at which a log switches between two correct code paths. */
export interface LogThresholds {
  /** Smaller batches share a write at the end of the tick (bench/load, produce-16k). */
  readonly stagedBatchBytesMax: number;
  /** A log up to this size is scanned as fast as its indexes and a producer snapshot are read. */
  readonly shortLogBytesMax: number;
  /** The largest range that is repaired in place. A patch is held in memory until all of it is verified. */
  readonly patchBytesMax: number;
  readonly indexMapsMax: number;
  /** This many files share one sync of the file system. */
  readonly sharedSyncMin: number;
  /** A log that has not changed for this long is idle, and gives up its write path. */
  readonly idleAfterMs: number;
  /** A log with this many segments is opened in slices after the start, and not only at its first use. */
  readonly manySegments: number;
  /** A snapshot encodes this many producers in one turn of the event loop. */
  readonly producersPerSlice: number;
}

export const LOG_THRESHOLDS: LogThresholds = {
  stagedBatchBytesMax: 16 * 1024,
  shortLogBytesMax: 16 * 1024,
  patchBytesMax: 32 * 1024 * 1024,
  indexMapsMax: INDEX_MAPS_MAX,
  sharedSyncMin: SHARED_SYNC_MIN,
  idleAfterMs: 2_000,
  manySegments: 512,
  producersPerSlice: 8192,
};
