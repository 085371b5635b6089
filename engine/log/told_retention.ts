import type { Logger } from "../io/logger.ts";
import type { Log } from "./log.ts";

/** Log.enforceRetention, with a line for whoever will ask where the records went. */
export function enforceAndTell(
  log: Log,
  logger: Logger,
  ...bounds: Parameters<Log["enforceRetention"]>
): number {
  const { config: { retentionBytes, retentionMs }, logStartOffset: startBefore, sizeBytes: sizeBefore } = log;
  const due = log.enforceRetention(...bounds);
  if (due === 0) return 0;
  const { logStartOffset, partition, sizeBytes, topic } = log;
  const limit = retentionBytes >= 0 && sizeBytes >= retentionBytes
    ? `retention.bytes is ${retentionBytes}`
    : `retention.ms is ${retentionMs}`;
  const reason = logStartOffset === startBefore ? "their records were deleted" : limit;
  const bytes = sizeBefore - sizeBytes;
  logger.info("old segments deleted", { topic, partition, reason, bytes, logStartOffset });
  return due;
}
