import { assert } from "../../core/base/assert.ts";
import type { Uuid } from "../../core/base/uuid.ts";
import type { PartitionImage } from "../metadata/image.ts";
import { partitionRecord } from "../metadata/image_records.ts";
import type { MetadataRecord } from "../metadata/records.ts";
import { ErrorCode } from "../../core/model/error_code.ts";
import type { ClusterView } from "./cluster_view.ts";
import { RecoveryState, nextPartition, partitionChange } from "./partition_change.ts";

/** A replica as its leader sees it. Epoch -1 means that the leader does not know the broker epoch. */
export interface ReplicaOfIsr {
  readonly brokerId: number;
  readonly brokerEpoch: number;
}

/** The ISR that a partition's leader proposes. */
export interface IsrProposal {
  readonly topicId: Uuid;
  readonly partitionIndex: number;
  readonly leaderEpoch: number;
  readonly partitionEpoch: number;
  readonly newIsr: readonly ReplicaOfIsr[];
  readonly leaderRecoveryState: number;
}

export interface IsrResponse {
  readonly errorCode: ErrorCode;
  /** The state after the change, or null if the proposal was rejected. */
  readonly partition: Pick<PartitionImage, "isr" | "leader" | "leaderEpoch" | "partitionEpoch"> | null;
}

export interface IsrPlan {
  readonly record: MetadataRecord | null;
  readonly response: IsrResponse;
}

/**
 * Plans AlterPartition (56) for one partition. The caller has validated the broker epoch of `leaderId`. If the change
 * completes a reassignment that moves leadership, it is applied and the response is NEW_LEADER_ELECTED.
 */
export function planIsr(view: ClusterView, leaderId: number, proposal: IsrProposal): IsrPlan {
  const topic = view.image.topicById(proposal.topicId);
  if (topic === undefined) return refuse(ErrorCode.UNKNOWN_TOPIC_ID);
  const partition = topic.partitions[proposal.partitionIndex];
  if (partition === undefined) return refuse(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION);
  if (isLeaderAhead(leaderId, partition, proposal)) {
    // A PartitionRecord states the epoch outright, for every node. A deposed controller cannot commit it.
    const agreed = { ...partition, partitionEpoch: proposal.partitionEpoch + 1 };
    const record = partitionRecord(topic.id, proposal.partitionIndex, agreed, view.image.metadataVersion);
    return { ...refuse(ErrorCode.INVALID_UPDATE_VERSION), record };
  }
  const errorCode = validateProposal(view, leaderId, partition, proposal);
  if (errorCode !== ErrorCode.NONE) return refuse(errorCode);
  const { leaderRecoveryState, newIsr } = proposal;
  const edit = { isr: newIsr.map(({ brokerId }) => brokerId), leaderRecoveryState };
  const after = nextPartition(partition, edit, view.rulesOf(topic, partition));
  const { partitionIndex } = proposal;
  const record = partitionChange(topic.id, partitionIndex, partition, after, view.image.metadataVersion);
  assert(
    after.isr.every((id) => after.replicas.includes(id)),
    "an ISR member is no replica",
    after.isr,
  );
  if (after.leader !== leaderId) {
    return { record, response: { errorCode: ErrorCode.NEW_LEADER_ELECTED, partition: null } };
  }
  return { record, response: { errorCode: ErrorCode.NONE, partition: after } };
}

/** More than any snapshot can lack: one for each change of min.insync.replicas. */
const EPOCH_LAG_MAX = 10_000;

/** The rightful leader has a higher partition epoch than this controller: see metadata/epoch_lag.ts. */
function isLeaderAhead(leaderId: number, partition: PartitionImage, proposal: IsrProposal): boolean {
  const lag = proposal.partitionEpoch - partition.partitionEpoch;
  const isLeader = leaderId === partition.leader && proposal.leaderEpoch === partition.leaderEpoch;
  return isLeader && lag > 0 && lag <= EPOCH_LAG_MAX;
}

/**
 * Returns the error code of the first check that fails:
 *  A  the proposal has epochs that this controller has not seen: another controller has taken over
 *  B  its leader epoch is stale, or the sender is not the leader
 *  C  its partition epoch is stale
 *  D  the ISR has non-replicas or duplicates, or lacks the leader
 *  E  a recovering leader must be the only ISR member, and a recovered one cannot return to recovering
 *  F  a member is out of service, or is not the incarnation that caught up (KIP-903)
 */
function validateProposal(
  view: ClusterView,
  leaderId: number,
  partition: PartitionImage,
  proposal: IsrProposal,
): ErrorCode {
  const { leaderEpoch, leaderRecoveryState, newIsr, partitionEpoch } = proposal;
  const ids = new Set(newIsr.map(({ brokerId }) => brokerId));
  const isRecovering = leaderRecoveryState === RecoveryState.RECOVERING;
  if (leaderEpoch > partition.leaderEpoch || partitionEpoch > partition.partitionEpoch) {
    // A
    return ErrorCode.NOT_CONTROLLER;
  }
  if (leaderEpoch < partition.leaderEpoch) return ErrorCode.FENCED_LEADER_EPOCH; // B
  if (leaderId !== partition.leader) return ErrorCode.INVALID_REQUEST; // B
  if (partitionEpoch < partition.partitionEpoch) return ErrorCode.INVALID_UPDATE_VERSION; // C
  const isPossible =
    ids.size === newIsr.length && ids.has(leaderId) && [...ids].every((id) => partition.replicas.includes(id));
  if (!isPossible) return ErrorCode.INVALID_REQUEST; // D
  if (isRecovering && (ids.size > 1 || partition.leaderRecoveryState === RecoveryState.RECOVERED)) {
    // E
    return ErrorCode.INVALID_REQUEST;
  }
  const isEligible = ({ brokerEpoch, brokerId }: ReplicaOfIsr) =>
    view.isInService(brokerId) && (brokerEpoch === -1 || brokerEpoch === view.broker(brokerId)!.epoch);
  return newIsr.every(isEligible) ? ErrorCode.NONE : ErrorCode.INELIGIBLE_REPLICA; // F
}

function refuse(errorCode: ErrorCode): IsrPlan {
  return { record: null, response: { errorCode, partition: null } };
}
