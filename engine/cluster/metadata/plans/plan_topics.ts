import type { Uuid } from "../../../core/base/uuid.ts";
import { ZERO_UUID } from "../../../core/base/uuid.ts";
import { ErrorCode } from "../../../core/model/error_code.ts";
import { queueConfigRefusal, requiredConfigsOf } from "../../../core/model/queue_names.ts";
import { PARTITIONS_PER_REQUEST_MAX } from "../../../core/model/limits.ts";
import {
  METADATA_TOPIC_NAME, REMOTE_METADATA_TOPIC, collisionKey, isInternalTopic, topicNameInvalidReason,
} from "../../../core/model/topic_name.ts";
import { registryConfigRefusal } from "../registry_topic.ts";
import type { DescribedConfig } from "../configs/describe_configs.ts";
import { describeTopicValues } from "../configs/describe_configs.ts";
import type { PartitionImage } from "../image.ts";
import { partitionRecord } from "../image_records.ts";
import { PartitionBudget } from "./partition_budget.ts";
import { checkAssignment, checkSomeActive, newPartition, placeReplicas } from "./placement.ts";
import type { Outcome, PlanContext, Steps } from "./plan.ts";
import { DONE, Refusal, TOO_MANY_PARTITIONS, attempt, refused, separateDuplicates } from "./plan.ts";
import { internalTieringRefusal, topicConfigsRefusal } from "./plan_configs.ts";
import type { MetadataRecord } from "../records.ts";
import { topicConfigRecord } from "../configs/topic_configs.ts";
import { topicsIgnoringCase } from "../topics_ignoring_case.ts";
import type { RecoveryRequest } from "./plan_recovery.ts";
import { isRecovered, recoveryOf } from "./plan_recovery.ts";

/** A topic of a CreateTopics request. -1 stands for the broker's default. */
export interface TopicRequest extends RecoveryRequest {
  readonly name: string;
  readonly numPartitions: number;
  readonly replicationFactor: number;
  readonly assignments: readonly { readonly partitionIndex: number; readonly brokerIds: readonly number[] }[];
  readonly configs: readonly { readonly name: string; readonly value: string | null }[];
}

export interface CreatedTopic extends Outcome {
  readonly name: string;
  readonly topicId: Uuid;
  /** -1 when the topic was refused. */
  readonly numPartitions: number;
  readonly replicationFactor: number;
  /** What is in force for the topic, by name; empty when it was refused. */
  readonly configs: readonly DescribedConfig[];
}

/**
 * CreateTopics. One topic's refusal leaves the others alone, and a topic with its configs and partitions is one step.
 * `ignoresCase` describes this node's file system.
 */
export function* planCreateTopics(
  context: PlanContext,
  topics: readonly TopicRequest[],
  ignoresCase = false,
): Steps<CreatedTopic> {
  const { unique, repeated } = separateDuplicates(topics.map((topic) => topic.name));
  if (partitionsAskedFor(context, topics) > PARTITIONS_PER_REQUEST_MAX) {
    const outcome = refused(ErrorCode.POLICY_VIOLATION, TOO_MANY_PARTITIONS);
    yield { records: [], results: [...unique, ...repeated].map((name) => notCreated(name, outcome)) };
    return;
  }
  const budget = new PartitionBudget(context);
  const namesSoFar = new Map<string, string>();
  const byLowerCase = new Map<string, string>();
  for (const topic of topics) {
    if (!unique.has(topic.name)) continue;
    const planned = attempt(() => {
      if (topics.length > 1 && isRecovered(topic)) {
        throw new Refusal(ErrorCode.INVALID_REQUEST, "A recovered topic needs a request of its own.");
      }
      if (ignoresCase) checkCase(context, topic.name, byLowerCase);
      return planTopic(context, topic, namesSoFar, budget);
    });
    if ("refusal" in planned) {
      yield { records: [], results: [notCreated(topic.name, planned.refusal)] };
      continue;
    }
    namesSoFar.set(collisionKey(topic.name), topic.name);
    byLowerCase.set(topic.name.toLowerCase(), topic.name);
    yield { records: planned.value.records, results: [planned.value.result] };
  }
  const duplicate = refused(ErrorCode.INVALID_REQUEST, "Duplicate topic name.");
  yield { records: [], results: Array.from(repeated, (name) => notCreated(name, duplicate)) };
}

function planTopic(
  context: PlanContext,
  topic: TopicRequest,
  namesSoFar: ReadonlyMap<string, string>,
  budget: PartitionBudget,
) {
  checkName(context, topic.name, namesSoFar);
  const configs = requestedConfigs(topic);
  const refusal = topicConfigsRefusal(context.config, configs, configs.keys()) ??
    internalTieringRefusal(topic.name, configs);
  if (refusal !== null) throw new Refusal(ErrorCode.INVALID_CONFIG, refusal);
  const partitions = topic.assignments.length > 0
    ? assignedPartitions(context, topic)
    : placedPartitions(context, topic, budget);
  const harm = registryConfigRefusal(topic.name, configs, partitions.length) ?? queueConfigRefusal(topic.name, configs);
  if (harm !== null) throw new Refusal(ErrorCode.INVALID_CONFIG, harm);
  const { image } = context;
  const recovery = recoveryOf(context, topic, configs);
  budget.addPartitions(topic.name, partitions);
  const topicId = recovery?.topicId ?? context.newId();
  const records: MetadataRecord[] = [
    { kind: "topic", version: 0, value: { name: topic.name, topicId } },
    ...[...configs].map(([name, value]) => topicConfigRecord(topic.name, topicId, name, value)),
    ...partitions.map((partition, index) =>
      partitionRecord(topicId, index, { ...partition, ...recovery?.state }, image.metadataVersion)),
    ...recovery?.records ?? [],
  ];
  const result: CreatedTopic = {
    ...DONE,
    name: topic.name,
    topicId,
    numPartitions: partitions.length,
    replicationFactor: partitions[0]!.replicas.length,
    configs: describeTopicValues(context.config, configs),
  };
  return { records, result };
}

function checkName(context: PlanContext, name: string, namesSoFar: ReadonlyMap<string, string>): void {
  if (name === METADATA_TOPIC_NAME) {
    throw new Refusal(ErrorCode.INVALID_REQUEST, `Creation of internal topic ${name} is prohibited.`);
  }
  const reason = topicNameInvalidReason(name);
  if (reason !== null) {
    throw new Refusal(ErrorCode.INVALID_TOPIC_EXCEPTION, `Topic name is invalid: ${reason}`);
  }
  if (context.image.topic(name) !== undefined) {
    throw new Refusal(ErrorCode.TOPIC_ALREADY_EXISTS, `Topic '${name}' already exists.`);
  }
  const colliding = context.image.collidingTopic(name) ?? namesSoFar.get(collisionKey(name));
  if (colliding !== undefined) {
    throw new Refusal(
      ErrorCode.INVALID_TOPIC_EXCEPTION,
      `Topic '${name}' collides with existing topic: ${colliding}`,
    );
  }
}

/** The names of internal topics are reserved, because these topics are created on first use. */
function checkCase({ image }: PlanContext, name: string, byLowerCase: ReadonlyMap<string, string>): void {
  if (image.topic(name) !== undefined) return;
  const lower = name.toLowerCase();
  const isReserved = isInternalTopic(lower) || lower === METADATA_TOPIC_NAME || lower === REMOTE_METADATA_TOPIC;
  const other = isReserved ? lower : topicsIgnoringCase(image, name)[0]?.name ?? byLowerCase.get(lower);
  if (other === undefined || other === name) return;
  const text = `Topic '${name}' collides with topic '${other}', because the file system ignores case.`;
  throw new Refusal(ErrorCode.INVALID_TOPIC_EXCEPTION, text);
}

function requestedConfigs(topic: TopicRequest): Map<string, string> {
  const nulls = topic.configs.filter((config) => config.value === null).map((config) => config.name);
  if (nulls.length > 0) {
    const text = `Null value not supported for topic configs: ${nulls.join(",")}`;
    throw new Refusal(ErrorCode.INVALID_CONFIG, text);
  }
  // A producer may create a queue's topic long before any worker opens it.
  const defaults = requiredConfigsOf(topic.name);
  return new Map([...defaults, ...topic.configs.map((config) => [config.name, config.value!] as const)]);
}

function assignedPartitions(context: PlanContext, topic: TopicRequest): PartitionImage[] {
  const { image } = context;
  if (topic.replicationFactor !== -1) {
    const text = "A manual partition assignment was specified, but replication factor was not set to -1.";
    throw new Refusal(ErrorCode.INVALID_REQUEST, text);
  }
  if (topic.numPartitions !== -1) {
    const text = "A manual partition assignment was specified, but numPartitions was not set to -1.";
    throw new Refusal(ErrorCode.INVALID_REQUEST, text);
  }
  const partitions = new Map<number, PartitionImage>();
  let factor: number | null = null;
  for (const { partitionIndex, brokerIds } of topic.assignments) {
    if (partitions.has(partitionIndex)) {
      const text = `Found multiple manual partition assignments for partition ${partitionIndex}`;
      throw new Refusal(ErrorCode.INVALID_REPLICA_ASSIGNMENT, text);
    }
    checkAssignment(image, brokerIds, factor);
    factor = brokerIds.length;
    checkSomeActive(image, partitionIndex, brokerIds);
    partitions.set(partitionIndex, newPartition(image, brokerIds));
  }
  return Array.from({ length: partitions.size }, (_, index) => {
    const partition = partitions.get(index);
    if (partition !== undefined) return partition;
    const text = "partitions should be a consecutive 0-based integer sequence";
    throw new Refusal(ErrorCode.INVALID_REPLICA_ASSIGNMENT, text);
  });
}

function placedPartitions(context: PlanContext, topic: TopicRequest, budget: PartitionBudget): PartitionImage[] {
  if (topic.replicationFactor < -1 || topic.replicationFactor === 0) {
    const text = "Replication factor must be larger than 0, or -1 to use the default value.";
    throw new Refusal(ErrorCode.INVALID_REPLICATION_FACTOR, text);
  }
  if (topic.numPartitions < -1 || topic.numPartitions === 0) {
    const text = "Number of partitions was set to an invalid non-positive value.";
    throw new Refusal(ErrorCode.INVALID_PARTITIONS, text);
  }
  const { config, image } = context;
  const factor = topic.replicationFactor === -1
    ? config.number("default.replication.factor")
    : topic.replicationFactor;
  const count = partitionCount(context, topic);
  return placeReplicas(context, budget, { count, factor }).map((replicas) => newPartition(image, replicas));
}

function partitionCount({ config }: PlanContext, topic: TopicRequest): number {
  return topic.numPartitions === -1 ? config.number("num.partitions") : topic.numPartitions;
}

function partitionsAskedFor(context: PlanContext, topics: readonly TopicRequest[]): number {
  let total = 0;
  for (const topic of topics) {
    total += topic.assignments.length > 0
      ? topic.assignments.length
      : Math.max(0, partitionCount(context, topic));
  }
  return total;
}

function notCreated(name: string, outcome: Outcome): CreatedTopic {
  return {
    ...outcome,
    name,
    topicId: ZERO_UUID,
    numPartitions: -1,
    replicationFactor: -1,
    configs: [],
  };
}
