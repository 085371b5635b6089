import { queueOfState } from "../../core/model/queue_names.ts";
import { METADATA_TOPIC_NAME, isInternalTopic } from "../../core/model/topic_name.ts";

/** What a log may do, which follows from its use and which no config changes. */
export interface LogPolicy {
  /** Its fsyncs may go to the journal. */
  readonly usesJournal: boolean;
  /** Journaled batches may stay in memory before they reach the segment. */
  readonly writesBehind: boolean;
  /** As a follower, it goes on when the disk is almost full. */
  readonly copiesOnFullDisk: boolean;
  /** As a leader, it accepts records for as long as followers copy them. */
  readonly acceptsOnLowDisk?: boolean;
  /** Each of its leader epochs begins with a control batch. */
  readonly isRaft: boolean;
}

export const DATA_LOG: LogPolicy = { usesJournal: true, writesBehind: true, copiesOnFullDisk: false, isRaft: false };

/** A voter proves from the log's own directory what it had, so no record may depend on the journal. */
export const RAFT_LOG: LogPolicy = { usesJournal: false, writesBehind: false, copiesOnFullDisk: true, isRaft: true };

/** Tools and backups read such logs from their files, and count on those to be the most recent. */
const SYSTEM_LOG: LogPolicy = { ...DATA_LOG, writesBehind: false };

/** The coordinators' topics are small, and the cluster needs them to get out of a full disk. */
const COORDINATOR_LOG: LogPolicy = { ...SYSTEM_LOG, copiesOnFullDisk: true };

/** A job frees its space only after its outcome is stored, and a dead one after its tombstone. */
const QUEUE_STATE_LOG: LogPolicy = { ...DATA_LOG, acceptsOnLowDisk: true };

export function policyOfTopic(topic: string): LogPolicy {
  if (topic === METADATA_TOPIC_NAME) return RAFT_LOG;
  if (isInternalTopic(topic)) return COORDINATOR_LOG;
  if (queueOfState(topic) !== null) return QUEUE_STATE_LOG;
  return topic.startsWith("__") ? SYSTEM_LOG : DATA_LOG;
}
