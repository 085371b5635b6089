import type { Uuid } from "../base/uuid.ts";

/** What a broker's heartbeat says about its replica of a partition that has no leader. */
export interface LogReport {
  readonly topicId: Uuid;
  readonly partitionIndex: number;
  /** The partition's leader epoch in the broker's metadata. No log grows during this epoch. */
  readonly leaderEpoch: number;
  /** UNKNOWN_END or SALVAGED_END, if negative. */
  readonly endOffset: number;
  /** The log's latest leader epochs that have records, oldest first; the last one if all records are deleted. */
  readonly epochs: readonly { readonly epoch: number; readonly startOffset: number }[];
  /** The replica had records, and its directory was gone when the broker started. */
  readonly isLost: boolean;
  /** Recovery found the log damaged, and it had the records below this offset. -1: it found no damage. */
  readonly damagedEnd: number;
}

/** What the controller knows about the logs of one leaderless partition. */
export interface ReplicaLogs {
  /** By broker. Apache Kafka's brokers send no reports. */
  readonly reports: ReadonlyMap<number, LogReport>;
  /**
   * "due": a running broker is about to report, or to come into service.
   * "overdue": only a replica that may have more records is still missing. Time does not end this state.
   */
  readonly wait: "due" | "overdue" | "over";
}

/** `isFenced`: as the election sees it. A broker's session is unfenced before the metadata says so. */
export type LogsOf = (topicId: Uuid, partitionIndex: number, isFenced?: (brokerId: number) => boolean) => ReplicaLogs;

/** The only epoch of a log that recovery emptied, or that never had a record. Any longer log is more complete. */
export const EMPTIED_EPOCH = -1;

/** The log is not open. */
export const UNKNOWN_END = -1;
/** The log opens only to lead, and an operator has accepted its losses. No election waits for its end. */
export const SALVAGED_END = -2;

export const NO_LOGS: ReplicaLogs = { reports: new Map(), wait: "over" };

/** Whether `log` has every record of `other`, and more. */
export function extendsLog(log: LogReport, other: LogReport): boolean {
  if (other.endOffset < 0 || log.endOffset <= other.endOffset) return false;
  if (other.endOffset === 0) return true;
  if (other.epochs.length === 0) return false;
  if (lastEpoch(other) === EMPTIED_EPOCH) return true;
  const atEnd = log.epochs.findLast(({ startOffset }) => startOffset < other.endOffset);
  if (atEnd === undefined) return lastEpoch(log) >= lastEpoch(other);
  // A log without records has its epoch from the checkpoint file, which may lack later ones.
  const hasRecords = other.epochs[0]!.startOffset < other.endOffset;
  return hasRecords ? atEnd.epoch === lastEpoch(other) : atEnd.epoch >= lastEpoch(other);
}

export function isSameLog(log: LogReport, other: LogReport): boolean {
  if (log.endOffset < 0 || log.endOffset !== other.endOffset) return false;
  // A log whose records are all deleted has only the epoch of its checkpoint file.
  const hasRecords = ({ endOffset, epochs }: LogReport): boolean => (epochs[0]?.startOffset ?? endOffset) < endOffset;
  return lastEpoch(log) === lastEpoch(other) || (!hasRecords(log) && !hasRecords(other));
}

/** Also compares logs that have diverged. */
export function isNewerLog(log: LogReport, other: LogReport): boolean {
  if (log.endOffset < 0 || other.endOffset < 0) return false;
  const ahead = lastEpoch(log) < 0 || lastEpoch(other) < 0 ? 0 : lastEpoch(log) - lastEpoch(other);
  return (ahead || log.endOffset - other.endOffset) > 0;
}

function lastEpoch({ epochs }: LogReport): number {
  return epochs.at(-1)?.epoch ?? -1;
}
