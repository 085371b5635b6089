import type { LogFields } from "../../io/logger.ts";
import type { Log } from "../log/log.ts";

interface RecoveredEntry {
  readonly log: Pick<Log, "recovery" | "topic" | "partition"> | null;
  readonly needsRecovery: boolean;
}

/** The summary names at most this many truncated logs. */
const NAMED_MAX = 20;

/** Sums up the recovery of these logs for one log line. */
export function recoverySummary(entries: Iterable<RecoveredEntry>): LogFields {
  const sum = { logs: 0, left: 0, scannedBytes: 0, truncatedBytes: 0, deletedSegments: 0 };
  const truncated: string[] = [];
  let mendedEpochs = 0;
  for (const { log, needsRecovery } of entries) {
    if (needsRecovery) sum.left++;
    if (log === null) continue;
    sum.logs++;
    sum.scannedBytes += log.recovery.scannedBytes;
    sum.truncatedBytes += log.recovery.truncatedBytes;
    sum.deletedSegments += log.recovery.deletedSegments;
    mendedEpochs += log.recovery.mendedEpochs;
    const isTruncated = log.recovery.truncatedBytes + log.recovery.deletedSegments > 0;
    if (isTruncated) truncated.push(`${log.topic}-${log.partition}`);
  }
  if (truncated.length > NAMED_MAX) truncated.splice(NAMED_MAX, Infinity, "...");
  return { ...sum, ...(truncated.length > 0 && { cut: truncated.join() }), ...(mendedEpochs > 0 && { mendedEpochs }) };
}
