import type { Logger } from "../../../io/logger.ts";

/** As in Kafka, the group's members hear only UNKNOWN_SERVER_ERROR, so the log has to give the cause. */
export function logTooLarge(logger: Logger, group: string, reason: string): void {
  logger.warn("a group's records exceed max.message.bytes of __consumer_offsets", { group, reason });
}
