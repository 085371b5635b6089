import { CompressionError } from "../../core/model/compression.ts";
import { ErrorCode } from "../../core/model/error_code.ts";
import { KafkaError } from "../../core/model/errors.ts";
import type { Offset, TimestampMs } from "../../core/model/offsets.ts";
import { RecordsError } from "../../core/model/records.ts";
import { andThen, runSoon, waitFor } from "../../io/file_steps.ts";
import type { Steps } from "../../io/file_steps.ts";
import { ActiveSegment } from "../segment/active_segment.ts";
import { whenLoaded } from "../segment/pending_read.ts";
import { SealedSegment } from "../segment/sealed_segment.ts";
import type { ReadableSegment } from "../segment/segment.ts";
import type { LogEnvironment } from "../segment/log_environment.ts";
import type { LogSegments } from "./log_segments.ts";
import { floorIndex } from "./read_planner.ts";
import { findMaxTimestamp, findTimestamp } from "./timestamp_lookup.ts";
import type { TimestampHit, TimestampQuery } from "./timestamp_lookup.ts";
import { collectAborted } from "../segment/txn_index.ts";
import type { AbortedTransaction } from "../segment/txn_index.ts";

/** Aborted transactions that overlap [from, upTo). */
export function abortedTransactions(
  segments: LogSegments,
  from: Offset,
  upTo: Offset,
): AbortedTransaction[] {
  const found: AbortedTransaction[] = [];
  const { all } = segments;
  for (let index = floorIndex(all, from); index < all.length; index++) {
    if (collectAborted(all[index]!.abortedTransactions(), from, upTo, found)) break;
  }
  return found;
}

/**
 * The first record in [from, upTo) at or after `timestamp`; "largest": the first one with the largest
 * timestamp. A promise when a batch must be read from the disk or unpacked. Throws or rejects with KafkaError
 * CORRUPT_MESSAGE for damaged records.
 */
export function recordByTime(
  environment: LogEnvironment,
  segments: LogSegments,
  from: Offset,
  upTo: Offset,
  timestamp: TimestampMs | "largest",
): TimestampHit | null | Promise<TimestampHit | null> {
  const { codecs, disk, scanner } = environment;
  const opener = disk.hasThreads ? disk : undefined;
  const bounds = { segments: () => segments.all, scanner, from, upTo, codecs, mayWait: false, opener };
  const least = timestamp === "largest" ? Infinity : timestamp;
  return andThen(runSoon(loadLargest(environment, [...segments.all], least)), () => lookUp(bounds, timestamp));
}

/** Up to the first segment that has a record of `timestamp` or later. */
function* loadLargest(environment: LogEnvironment, segments: readonly ReadableSegment[], timestamp: number): Steps {
  const { disk, scanner } = environment;
  for (const segment of segments) {
    if (!(segment instanceof SealedSegment || segment instanceof ActiveSegment) || segment.file.isClosed) continue;
    if (disk.hasThreads && segment instanceof SealedSegment && segment.hasWrongLargest === null) {
      if (!segment.knowsLargest) yield* segment.loadLargest(disk);
      if (!segment.file.isClosed) yield* segment.open(disk);
    }
    if (segment.hasWrongLargest === null) {
      yield* waitFor(whenLoaded(segment.file.path, () => scanner.run(false, () => segment.checkLargest(scanner))));
    }
    if (segment.hasWrongLargest === false && segment.largestTimestamp().timestamp >= timestamp) return;
  }
}

function lookUp(
  bounds: Omit<TimestampQuery, "timestamp">,
  timestamp: TimestampMs | "largest",
): TimestampHit | null | Promise<TimestampHit | null> {
  try {
    const found = timestamp === "largest"
      ? findMaxTimestamp(bounds)
      : findTimestamp({ ...bounds, timestamp });
    return found instanceof Promise ? found.catch(asDamage) : found;
  } catch (error) {
    return asDamage(error);
  }
}

/** What unpacking finds wrong is an error of the stored data. */
function asDamage(error: unknown): never {
  if (error instanceof CompressionError || error instanceof RecordsError) {
    throw new KafkaError(ErrorCode.CORRUPT_MESSAGE, error.message, error);
  }
  throw error;
}
