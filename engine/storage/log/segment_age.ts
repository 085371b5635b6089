/** What retention verifies before it deletes a segment for the timestamp in its time index, which has no checksum. */
import { KafkaError } from "../../core/model/errors.ts";
import * as step from "../../io/file_steps.ts";
import type { Steps } from "../../io/file_steps.ts";
import type { HeaderScanner } from "../segment/header_scanner.ts";
import type { LogEnvironment } from "../segment/log_environment.ts";
import { PagesEvicted, whenLoaded } from "../segment/pending_read.ts";
import { SealedSegment } from "../segment/sealed_segment.ts";
import type { ReadableSegment } from "../segment/segment.ts";
import { positionOf } from "../segment/segment_lookup.ts";
import { withLocalRetention } from "../../core/config/log_config.ts";
import type { LogState } from "./log_parts.ts";
import type { TimestampOffset } from "../segment/segment.ts";

type AgedLog = Pick<LogState, "config" | "isOpen">;

export interface Aged {
  /** The segments that may go, from the first. */
  readonly count: number;
  /** The next one has a recent copy of old records. */
  readonly isHeld: boolean;
}

/** Retention passes over a long log many times. */
const VERIFIED = new WeakSet<ReadableSegment>();

/** Whether the batch that the time index names has the segment's largest timestamp. Throws PendingRead. */
export function isLargestConfirmed(
  segment: ReadableSegment,
  { offset, timestamp }: TimestampOffset,
  scanner: HeaderScanner,
): boolean {
  try {
    return positionOf(segment, offset, scanner) >= 0 && scanner.maxTimestamp === timestamp;
  } catch (error) {
    if (error instanceof KafkaError) return false;
    throw error;
  }
}

/** `expired` are those that their timestamps condemn. One whose batches disagree expires by its modification time. */
export function* countAged(
  log: AgedLog,
  { disk, expiry, scanner }: LogEnvironment,
  expired: readonly ReadableSegment[],
  { holdsCopies, nowMs }: { readonly nowMs: number; readonly holdsCopies: boolean },
): Steps<Aged> {
  for (const [count, segment] of expired.entries()) {
    if (VERIFIED.has(segment)) continue;
    const largest = segment.largestTimestamp();
    const modifiedMs = (yield* step.stat(disk, segment.file.path))?.modifiedMs ?? 0;
    if (segment instanceof SealedSegment && log.isOpen) yield* step.unlessDiskFault(segment.open(disk));
    const isConfirmed = yield* confirmLargest(log, segment, largest, scanner);
    if (!log.isOpen) return { count, isHeld: false };
    const isOld = isConfirmed || nowMs - modifiedMs > withLocalRetention(log.config).retentionMs;
    if (!isOld) return { count, isHeld: false };
    const ages = { newestMs: largest.timestamp, modifiedMs, nowMs };
    if (holdsCopies && expiry.hold.isRecentCopy(ages, log.config.retentionMs)) return { count, isHeld: true };
    if (isConfirmed && segment instanceof SealedSegment) VERIFIED.add(segment);
  }
  return { count: expired.length, isHeld: false };
}

function* confirmLargest(
  log: AgedLog,
  segment: ReadableSegment,
  largest: TimestampOffset,
  scanner: HeaderScanner,
): Steps<boolean> {
  const look = () => log.isOpen && scanner.run(false, () => isLargestConfirmed(segment, largest, scanner));
  try {
    return yield* step.waitFor(whenLoaded(segment.file.path, look));
  } catch (error) {
    if (error instanceof PagesEvicted || !(error instanceof KafkaError)) throw error;
    return false;
  }
}
