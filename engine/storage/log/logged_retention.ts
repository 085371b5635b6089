import { isOffloaded, withLocalRetention } from "../../core/config/log_config.ts";
import type { Soon } from "../../io/disk.ts";
import { andThen } from "../../io/file_steps.ts";
import type { Logger } from "../../io/logger.ts";
import type { Log } from "./log.ts";

/** Runs Log.retention.enforce and logs why segments were deleted. Returns true if more are due. */
export function enforceAndTell(
  log: Log,
  logger: Logger,
  ...bounds: Parameters<Log["retention"]["enforce"]>
): Soon<boolean> {
  const { config, localStartOffset: startBefore, readableSegments } = log;
  const { retentionBytes, retentionMs } = withLocalRetention(config);
  const kind = isOffloaded(config) ? "local.retention" : "retention";
  return andThen(log.retention.enforce(...bounds), (due) => {
    const firstBase = log.readableSegments[0]?.baseOffset ?? 0;
    const deleted = readableSegments.filter(({ baseOffset }) => baseOffset < firstBase);
    const [, , countMax = Infinity] = bounds;
    if (deleted.length === 0) return countMax === 0 && due > 0;
    const { logStartOffset, partition, sizeBytes, topic } = log;
    const isBySize = retentionBytes >= 0 && sizeBytes >= retentionBytes;
    const limit = isBySize ? `${kind}.bytes is ${retentionBytes}` : `${kind}.ms is ${retentionMs}`;
    const isByLimit = log.localStartOffset !== startBefore || firstBase <= log.retention.expiredBelow;
    const reason = isByLimit ? limit : "their records were deleted";
    const bytes = deleted.reduce((sum, { readableBytes }) => sum + readableBytes, 0);
    logger.info("old segments deleted", { topic, partition, reason, bytes, logStartOffset });
    return due > countMax;
  });
}
