import { missingIn } from "../metadata/changed_partitions.ts";
import { PartitionBudget } from "../metadata/plans/partition_budget.ts";
import { checkAssignment, isReassigning } from "../metadata/plans/placement.ts";
import type { PartitionImage, TopicImage } from "../metadata/image.ts";
import { DONE, Refusal, attempt, refused } from "../metadata/plans/plan.ts";
import type { Outcome, PlanContext, Steps } from "../metadata/plans/plan.ts";
import { ErrorCode } from "../../core/model/error_code.ts";
import { ClusterView } from "./cluster_view.ts";
import type { ElectionKind } from "./election.ts";
import type { LeaseRefusal } from "./lease_recalls.ts";
import { PartitionDrafts } from "./partition_drafts.ts";
import type { PartitionEdit } from "./partition_change.ts";
import { revertReassignment, startReassignment } from "./reassignment.ts";

/** One partition of an AlterPartitionReassignments request. */
export interface Reassignment {
  readonly topic: string;
  readonly partitionIndex: number;
  /** Null cancels the reassignment. */
  readonly replicas: readonly number[] | null;
}

/** One partition of an ElectLeaders request. */
export interface WantedElection {
  readonly topic: string;
  readonly partitionIndex: number;
}

/** Plans AlterPartitionReassignments (45). Results are in request order. */
export function planReassignments(
  context: PlanContext,
  requests: readonly Reassignment[],
  allowsOtherFactor: boolean,
): Steps<Outcome> {
  const drafts = new PartitionDrafts(context.image);
  const view = new ClusterView(context.image, context.config, context);
  const budget = new PartitionBudget(context);
  return drafts.steps(requests, ({ partitionIndex, replicas, topic: name }) => {
    const planned = attempt(() => {
      const topic = requireTopic(context, name);
      const partition = drafts.find(topic, partitionIndex);
      if (partition === undefined) throw unknown(`Unable to find partition ${name}:${partitionIndex}.`);
      const edit =
        replicas === null
          ? cancelled(view, topic, partitionIndex, partition)
          : started(context, partition, replicas, allowsOtherFactor, view.rulesOf(topic, partition).canLead);
      budget.addReplicas(name, missingIn(partition.replicas, replicas ?? []));
      const isLeased = drafts.changeUnlessLeased(view, topic, partitionIndex, edit) === "leased";
      return isLeased ? leaseRefusal(ErrorCode.REQUEST_TIMED_OUT, topic, partition) : DONE;
    });
    return "refusal" in planned ? planned.refusal : planned.value;
  });
}

function leaseRefusal(errorCode: ErrorCode, topic: TopicImage, { leader }: PartitionImage): LeaseRefusal {
  const text = `Broker ${leader} has acknowledged records that its followers lack. Try again when they have caught up.`;
  return { ...refused(errorCode, text), lease: { brokerId: leader, topicId: topic.id } };
}

function requireTopic({ image }: PlanContext, name: string): TopicImage {
  const topic = image.topic(name);
  if (topic === undefined) throw unknown(`Unable to find a topic named ${name}.`);
  return topic;
}

function unknown(text: string): Refusal {
  return new Refusal(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, text);
}

function started(
  { image }: PlanContext,
  partition: PartitionImage,
  wanted: readonly number[],
  allowsOtherFactor: boolean,
  canLead: (brokerId: number) => boolean,
): PartitionEdit {
  checkAssignment(image, wanted, null, partition.replicas);
  const factor = partition.replicas.length - partition.removingReplicas.length;
  if (!allowsOtherFactor && wanted.length !== factor) {
    const text = `The replication factor is changed from ${factor} to ${wanted.length}`;
    throw new Refusal(ErrorCode.INVALID_REPLICATION_FACTOR, text);
  }
  return startReassignment(partition, wanted, canLead);
}

function cancelled(view: ClusterView, topic: TopicImage, index: number, partition: PartitionImage): PartitionEdit {
  if (!isReassigning(partition)) {
    throw new Refusal(ErrorCode.NO_REASSIGNMENT_IN_PROGRESS, null);
  }
  const { losesRecords, ...before } = revertReassignment(partition);
  const { canLead, election } = view.rulesOf(topic, partition);
  if (!losesRecords && partition.isr.some(canLead) && !before.isr.some(canLead)) {
    const text =
      `Unable to revert partition assignment for ${topic.name}:${index} ` +
      `until broker ${before.isr.join(" or ")} is in service.`;
    throw new Refusal(ErrorCode.INVALID_REPLICA_ASSIGNMENT, text);
  }
  if (losesRecords && election !== "unclean") {
    const text =
      `Unable to revert partition assignment for ${topic.name}:${index} because ` +
      "it would require an unclean leader election.";
    throw new Refusal(ErrorCode.INVALID_REPLICA_ASSIGNMENT, text);
  }
  return before;
}

/** Plans ElectLeaders (43). Results are in request order. */
export function planElections(
  context: PlanContext,
  requests: readonly WantedElection[],
  kind: Exclude<ElectionKind, "online">,
): Steps<Outcome> {
  const drafts = new PartitionDrafts(context.image);
  const view = new ClusterView(context.image, context.config, context);
  return drafts.steps(requests, ({ partitionIndex, topic: name }) => {
    const topic = context.image.topic(name);
    if (topic === undefined) return refused(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, `No such topic as ${name}`);
    const partition = drafts.find(topic, partitionIndex);
    if (partition === undefined) {
      const text = `No such partition as ${name}-${partitionIndex}`;
      return refused(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, text);
    }
    const { leader, replicas } = partition;
    if (kind === "preferred" ? leader === replicas[0] : leader >= 0) return NOT_NEEDED;
    if (kind === "preferred" && leader >= 0 && context.isSick?.(replicas[0]!) === true) {
      const text = `The preferred leader, broker ${replicas[0]}, is sick. Try again when it has recovered.`;
      return refused(ErrorCode.PREFERRED_LEADER_NOT_AVAILABLE, text);
    }
    const outcome = drafts.changeUnlessLeased(view, topic, partitionIndex, {}, kind);
    if (outcome === "changed") return DONE;
    if (outcome === "leased") return leaseRefusal(ErrorCode.PREFERRED_LEADER_NOT_AVAILABLE, topic, partition);
    return kind === "preferred" ? NO_PREFERRED : NOBODY_ELIGIBLE;
  });
}

const NOT_NEEDED = refused(ErrorCode.ELECTION_NOT_NEEDED, "Leader election not needed for topic partition.");
const NO_PREFERRED = refused(ErrorCode.PREFERRED_LEADER_NOT_AVAILABLE, "The preferred leader was not available.");
const NOBODY_ELIGIBLE = refused(
  ErrorCode.ELIGIBLE_LEADERS_NOT_AVAILABLE,
  "Eligible topic partition leaders are not available.",
);
