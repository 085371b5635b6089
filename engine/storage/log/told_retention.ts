import type { Logger } from "../../io/logger.ts";
import type { Log } from "./log.ts";

/** Log.enforceRetention, with a line for whoever will ask where the records went. True: more is due. */
export function enforceAndTell(
  log: Log,
  logger: Logger,
  ...bounds: Parameters<Log["enforceRetention"]>
): boolean {
  const { config: { retentionBytes, retentionMs }, logStartOffset: startBefore, sizeBytes: sizeBefore } = log;
  const [oldest] = log.readableSegments;
  const due = log.enforceRetention(...bounds);
  if (log.readableSegments[0]?.baseOffset === oldest?.baseOffset) return due > 0;
  const { logStartOffset, partition, sizeBytes, topic } = log;
  const limit = retentionBytes >= 0 && sizeBytes >= retentionBytes
    ? `retention.bytes is ${retentionBytes}`
    : `retention.ms is ${retentionMs}`;
  const reason = logStartOffset === startBefore ? "their records were deleted" : limit;
  const bytes = sizeBefore - sizeBytes;
  logger.info("old segments deleted", { topic, partition, reason, bytes, logStartOffset });
  const [, , countMax = Infinity] = bounds;
  return due > countMax;
}
