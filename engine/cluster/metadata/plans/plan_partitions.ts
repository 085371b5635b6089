import { ErrorCode } from "../../../core/model/error_code.ts";
import { PARTITIONS_PER_REQUEST_MAX } from "../../../core/model/limits.ts";
import { partitionRecord } from "../image_records.ts";
import { internalGrowthRefusal } from "../internal_topics.ts";
import { registryTopicRefusal } from "../registry_topic.ts";
import { PartitionBudget } from "./partition_budget.ts";
import { checkAssignment, checkSomeActive, newPartition, placeReplicas } from "./placement.ts";
import type { Outcome, PlanContext, Steps } from "./plan.ts";
import {
  DONE,
  Refusal,
  TOO_MANY_PARTITIONS,
  UNKNOWN_TOPIC_NAME,
  attempt,
  refused,
  separateDuplicates,
} from "./plan.ts";
import type { MetadataRecord } from "../records.ts";

/** A topic of a CreatePartitions request. */
export interface PartitionsRequest {
  readonly name: string;
  /** In all, not in addition. */
  readonly count: number;
  readonly assignments: readonly { readonly brokerIds: readonly number[] }[] | null;
}

export interface GrownTopic extends Outcome {
  readonly name: string;
}

/** CreatePartitions. Each topic is one step. */
export function* planCreatePartitions(
  context: PlanContext,
  requests: readonly PartitionsRequest[],
): Steps<GrownTopic> {
  const { unique, repeated } = separateDuplicates(requests.map((request) => request.name));
  const duplicate = refused(ErrorCode.INVALID_REQUEST, "Duplicate topic name.");
  yield { records: [], results: Array.from(repeated, (name) => ({ name, ...duplicate })) };
  const budget = new PartitionBudget(context);
  let added = 0;
  for (const request of requests) {
    if (!unique.has(request.name)) continue;
    const planned = attempt(() => planGrowth(context, request, budget, PARTITIONS_PER_REQUEST_MAX - added));
    const records = "value" in planned ? planned.value : [];
    added += records.length;
    yield { records, results: [{ name: request.name, ...("refusal" in planned ? planned.refusal : DONE) }] };
  }
}

function planGrowth(
  context: PlanContext,
  request: PartitionsRequest,
  budget: PartitionBudget,
  additionalMax: number,
): MetadataRecord[] {
  const { image } = context;
  const topic = image.topic(request.name);
  if (topic === undefined) {
    throw new Refusal(UNKNOWN_TOPIC_NAME.errorCode, UNKNOWN_TOPIC_NAME.errorMessage!);
  }
  const before = topic.partitions.length;
  const additional = request.count - before;
  if (additional === 0) {
    throw new Refusal(ErrorCode.INVALID_PARTITIONS, `Topic already has ${before} partition(s).`);
  }
  if (additional < 0) {
    throw new Refusal(
      ErrorCode.INVALID_PARTITIONS,
      `The topic ${topic.name} currently has ${before} partition(s); ` +
        `${request.count} would not be an increase.`,
    );
  }
  const harm = internalGrowthRefusal(topic.name) ?? registryTopicRefusal(image, topic.name);
  if (harm !== null) throw new Refusal(ErrorCode.POLICY_VIOLATION, harm);
  if (additional > additionalMax) {
    throw new Refusal(ErrorCode.POLICY_VIOLATION, TOO_MANY_PARTITIONS);
  }
  const assignments = request.assignments?.map((assignment) => assignment.brokerIds) ?? null;
  if (assignments !== null && assignments.length !== additional) {
    throw new Refusal(
      ErrorCode.INVALID_REPLICA_ASSIGNMENT,
      `Attempted to add ${additional} additional partition(s), but only ${assignments.length} ` +
        "assignment(s) were specified.",
    );
  }
  const factor = topic.partitions[0]!.replicas.length;
  assignments?.forEach((replicas, index) => {
    checkAssignment(image, replicas, factor);
    checkSomeActive(image, before + index, replicas);
  });
  const placed = assignments ?? placeReplicas(context, budget, { count: additional, factor });
  const partitions = placed.map((replicas) => newPartition(image, replicas));
  budget.addPartitions(topic.name, partitions);
  return partitions.map((partition, index) =>
    partitionRecord(topic.id, before + index, partition, image.metadataVersion));
}
