/** What one partition gives to a fetch now. Nothing here waits, or keeps state. */
import { ErrorCode } from "../../../core/model/error_code.ts";
import { NO_EPOCH } from "../../../core/model/offsets.ts";
import type { LeaderEpoch, Offset } from "../../../core/model/offsets.ts";
import { DEBUGGING_REPLICA_ID } from "../../../core/wire/api/01_fetch.ts";
import type { EpochEnd } from "../../../storage/log/epoch_history.ts";
import type { FetchPlan, Partition } from "../../../storage/partition/partition.ts";
import { LogCursor } from "../../../storage/read/log_cursor.ts";
import { ACT_IN_CLUSTER, READ_TOPIC } from "../../security/needs.ts";
import { checkLeaderEpoch, checkReplicaEpoch, whyMissing } from "../cluster_view.ts";
import type { AskedPartition, FetchPartition } from "../fetch_session.ts";
import { replicaInRack } from "../nearest_replica.ts";
import { topicOf } from "./terms.ts";
import type { FetchTerms } from "./terms.ts";

/** One partition of the response. Without a plan or an error, its log is not open yet. */
export interface Planned {
  readonly fetched: FetchPartition;
  readonly errorCode: ErrorCode;
  readonly plan: FetchPlan | null;
  readonly partition: Partition | null;
  readonly diverging: EpochEnd | null;
  readonly mustStartOver?: boolean;
  /** The broker to read from instead; null: this one. */
  readonly preferred: number | null;
}

/** The circumstances of one plan. */
export interface Look {
  readonly nowMs: number;
  /** The stage "opening" is over, so a log that is not open cannot be opened. */
  readonly hasOpened: boolean;
  /** The disk has failed to load these. */
  readonly unreadable: ReadonlySet<FetchPartition> | null;
}

/** `isFirst`: it gives one whole batch, whatever `maxBytes` is. Throws DiskFault. */
export function planPartition(
  terms: FetchTerms,
  look: Look,
  fetched: FetchPartition,
  maxBytes: number,
  isFirst: boolean,
): Planned {
  const { call, isolation, rack, replicaId } = terms;
  const { asked } = fetched;
  const partition = find(terms, fetched, look.hasOpened);
  if (!isAllowed(terms, fetched, partition)) return failed(fetched, ErrorCode.TOPIC_AUTHORIZATION_FAILED, null);
  if (partition === undefined) {
    const mayOpen = !look.hasOpened && isAssignedHere(terms, fetched);
    return failed(fetched, mayOpen ? ErrorCode.NONE : whyAbsent(terms, fetched), null);
  }
  const errorCode = refusalOf(terms, partition, asked);
  if (errorCode !== ErrorCode.NONE) return failed(fetched, errorCode, partition);
  if (look.unreadable?.has(fetched) === true) return failed(fetched, ErrorCode.KAFKA_STORAGE_ERROR, partition);
  const end = endOfLastFetched(partition, asked);
  if (end === "unknown") return failed(fetched, ErrorCode.OFFSET_OUT_OF_RANGE, partition);
  if (end !== "same") return { ...withoutRecords(terms, fetched, partition), diverging: end };
  if (hasMissedPurge(terms, partition, asked)) return startOver(terms, fetched, partition);
  const { coldCopies, replicationThrottle } = call.services;
  const offset = asked.fetchOffset as Offset;
  const preferred = rack === "" ? null : replicaInRack(call, partition, offset, rack);
  if (preferred !== null) return { ...withoutRecords(terms, fetched, partition), preferred };
  if (replicaId >= 0 && replicationThrottle.holdsBack(partition, replicaId)) {
    return withoutRecords(terms, fetched, partition);
  }
  const cursor = new LogCursor(partition, offset, isolation, terms.mayReadFollower ? "replica" : "leader");
  const located = cursor.locate(Math.max(0, Math.min(asked.partitionMaxBytes, maxBytes)), isFirst);
  if (replicaId >= 0 && coldCopies.defers(partition, replicaId, offset, located)) {
    return withoutRecords(terms, fetched, partition);
  }
  const plan = cursor.verified(located, look.nowMs);
  if (plan.errorCode === ErrorCode.NONE) return { fetched, errorCode, plan, partition, diverging: null, preferred };
  const refused = failed(fetched, errorOf(plan, partition), partition);
  // Kafka's followers take the log start offset from this response.
  return plan.errorCode === ErrorCode.OFFSET_MOVED_TO_TIERED_STORAGE ? { ...refused, plan } : refused;
}

/** What a client is told at once. */
export function isUrgent({ diverging, errorCode, preferred }: Planned): boolean {
  return errorCode !== ErrorCode.NONE || diverging !== null || preferred !== null;
}

export function isClosed({ errorCode, plan }: Planned): boolean {
  return plan === null && errorCode === ErrorCode.NONE;
}

/** Whether an incremental response names it. */
export function hasNews(planned: Planned): boolean {
  const { fetched, plan } = planned;
  if (plan === null || isUrgent(planned)) return !isClosed(planned);
  const hasMoved =
    plan.highWatermark !== fetched.toldHighWatermark || plan.logStartOffset !== fetched.toldLogStartOffset;
  return plan.byteCount > 0 || hasMoved;
}

function find({ call, usesTopicIds }: FetchTerms, fetched: FetchPartition, mayOpen: boolean): Partition | undefined {
  const { index, topic, topicId } = fetched;
  const { partitions } = call.services.store;
  if (mayOpen) return usesTopicIds ? partitions.findById(topicId, index) : partitions.find(topic, index);
  return usesTopicIds ? partitions.openedById(topicId, index) : partitions.openedAt(topic, index);
}

/** At each look: who loses the right in the middle of a session gets nothing more. */
function isAllowed(terms: FetchTerms, fetched: FetchPartition, partition: Partition | undefined): boolean {
  const { call, replicaId, permissions, usesTopicIds } = terms;
  if (permissions === null) return true;
  if (replicaId >= 0) return permissions.allow(ACT_IN_CLUSTER);
  if (replicaId === DEBUGGING_REPLICA_ID && permissions.allow(ACT_IN_CLUSTER)) return true;
  const name = partition?.topic ?? (usesTopicIds ? topicOf(call, fetched)?.name : fetched.topic);
  return name === undefined || permissions.allow(READ_TOPIC, name);
}

/** No other is worth waiting for, and a fetch whose time is up must still tell why it is absent. */
function isAssignedHere({ call }: FetchTerms, fetched: FetchPartition): boolean {
  return topicOf(call, fetched)?.partitions[fetched.index]?.replicas.includes(call.services.store.nodeId) === true;
}

function whyAbsent({ call, usesTopicIds }: FetchTerms, fetched: FetchPartition): ErrorCode {
  const topic = topicOf(call, fetched);
  if (usesTopicIds && topic === undefined) return ErrorCode.UNKNOWN_TOPIC_ID;
  return whyMissing(call.services, topic, fetched.index);
}

function refusalOf({ mayReadFollower, replicaId }: FetchTerms, partition: Partition, asked: AskedPartition): ErrorCode {
  const epoch = asked.currentLeaderEpoch as LeaderEpoch;
  const errorCode = mayReadFollower ? checkReplicaEpoch(partition, epoch) : checkLeaderEpoch(partition, epoch);
  if (errorCode !== ErrorCode.NONE || replicaId < 0 || partition.leadership?.hasFollower(replicaId) === true) {
    return errorCode;
  }
  return epoch === NO_EPOCH ? ErrorCode.NOT_LEADER_OR_FOLLOWER : ErrorCode.UNKNOWN_LEADER_EPOCH;
}

/**
 * Whether the epoch of what the client fetched last (if it told) is the one that this log has there; if
 * not, where the logs part. "unknown": an epoch that this log has not had, or has forgotten.
 */
function endOfLastFetched(partition: Partition, asked: AskedPartition): "same" | "unknown" | EpochEnd {
  const { fetchOffset, lastFetchedEpoch } = asked;
  if (lastFetchedEpoch === NO_EPOCH) return "same";
  const end = partition.endOffsetFor(lastFetchedEpoch as LeaderEpoch);
  if (end === null) return "unknown";
  return end.epoch === lastFetchedEpoch && end.endOffset >= fetchOffset ? "same" : end;
}

function hasMissedPurge({ brokerEpoch, replicaId }: FetchTerms, partition: Partition, asked: AskedPartition): boolean {
  if (replicaId < 0 || !partition.mayPurge) return false;
  const offset = asked.fetchOffset as Offset;
  const isEmpty = asked.lastFetchedEpoch === NO_EPOCH || offset <= partition.log.logStartOffset;
  return !partition.admitsCopy({ brokerId: replicaId, brokerEpoch, offset, isEmpty });
}

/** Apache Kafka and earlier releases truncate to the log start, which has the same effect. */
function startOver(terms: FetchTerms, fetched: FetchPartition, partition: Partition): Planned {
  const { isDamaged, logStartOffset: endOffset } = partition.log;
  // The follower may have the last good copy of what is damaged here.
  if (isDamaged) return failed(fetched, ErrorCode.KAFKA_STORAGE_ERROR, partition);
  const diverging = { epoch: fetched.asked.lastFetchedEpoch as LeaderEpoch, endOffset };
  return { ...withoutRecords(terms, fetched, partition), diverging, mustStartOver: true };
}

function withoutRecords({ isolation }: FetchTerms, fetched: FetchPartition, partition: Partition): Planned {
  const plan = partition.planRead(partition.highWatermark, 0, isolation, false);
  return { fetched, errorCode: ErrorCode.NONE, plan, partition, diverging: null, preferred: null };
}

function failed(fetched: FetchPartition, errorCode: ErrorCode, partition: Partition | null): Planned {
  return { fetched, errorCode, plan: null, partition, diverging: null, preferred: null };
}

/** A follower may lag: only the leader can tell a consumer to begin anew. */
function errorOf({ errorCode }: FetchPlan, { isFollowing }: Partition): ErrorCode {
  return isFollowing && errorCode === ErrorCode.OFFSET_OUT_OF_RANGE ? ErrorCode.NOT_LEADER_OR_FOLLOWER : errorCode;
}
