import { ZERO_UUID } from "../../core/base/uuid.ts";
import type { Cluster } from "../../cluster/client/cluster.ts";
import { findErrorMessage } from "../../cluster/client/error_message.ts";
import { topicConfigs } from "../client/topic_configs.ts";
import { sleep } from "../../io/async/wait.ts";
import type { Clock } from "../../io/clock.ts";
import { Codec } from "../../core/model/compression.ts";
import { ErrorCode, isRetriable } from "../../core/model/error_code.ts";
import { KafkaError, UsageError } from "../../core/model/errors.ts";
import { BATCH_CHECK_CONFIG } from "../../core/config/log_config.ts";
import { listOffsetsRequest, listOffsetsResponse } from "../../core/wire/api/02_list_offsets.ts";
import { metadataRequest, metadataResponse } from "../../core/wire/api/03_metadata.ts";
import { createTopicsRequest, createTopicsResponse } from "../../core/wire/api/19_create_topics.ts";
import { deleteTopicsRequest, deleteTopicsResponse } from "../../core/wire/api/20_delete_topics.ts";
import type { Place } from "./frames.ts";
import type { FlushMode, LoadPlan } from "./plan.ts";

/** A partition to load, and where its leader listens. */
export interface LedPlace extends Place {
  readonly host: string;
  readonly port: number;
  readonly nodeId: number;
}

/** The topics of one run, made by it. */
export interface BenchTopics {
  readonly names: readonly string[];
  /** Partition by partition, and within that topic by topic. */
  readonly places: readonly LedPlace[];
  /** The topic configs on which the figures depend, as they hold there. */
  readonly configs: Readonly<Record<string, string>>;
}

const CREATE_MS_MAX = 60_000;
const LEADERS_MS_MAX = 20_000;
const POLL_MS = 20;
const END_OFFSET = -1;
/** Of flush.messages: after so many it never happens. */
const NEVER = String(2n ** 63n - 1n);

/** Topic configs for what must survive, by preference: a broker refuses names that it does not know. */
const FLUSH_CONFIGS: Readonly<Record<FlushMode, readonly Readonly<Record<string, string>>[]>> = {
  broker: [{}],
  os: [{ "flush.mode": "os" }, {}],
  commit: [{ "flush.mode": "commit" }, { "flush.messages": "1" }],
};

/** Names of one length, so that codes stand at one place in all answers. */
function namesOf(plan: LoadPlan, tag: string): string[] {
  const stem = `millrace-bench-${plan.kind}-${tag}`;
  if (plan.topics === 1) return [stem];
  const digits = String(plan.topics - 1).length;
  return Array.from({ length: plan.topics }, (_, index) => `${stem}-${String(index).padStart(digits, "0")}`);
}

/** Creates the topics of a plan and waits until every partition has a leader. `tag` makes names unique. */
export async function createBenchTopics(
  cluster: Cluster,
  plan: LoadPlan,
  { tag, clock, configs }: { tag: string; clock: Clock; configs: Readonly<Record<string, string>> },
): Promise<BenchTopics> {
  const names = namesOf(plan, tag);
  const choices = FLUSH_CONFIGS[plan.flush];
  for (const [index, choice] of choices.entries()) {
    const refused = await create(cluster, names, plan, { ...configs, ...choice });
    if (refused === null) {
      const places = await ledPlaces(cluster, plan, names, clock);
      return { names, places, configs: { ...choice, ...(await toldConfigs(cluster, names[0]!, plan)) } };
    }
    if (refused.errorCode !== ErrorCode.INVALID_CONFIG || index === choices.length - 1) throw refused;
  }
  throw new UsageError("no topic config to choose from");
}

/**
 * What survives an acknowledgement, and whether compressed batches are looked into, as the broker has it for
 * the topic; nothing where it does not tell.
 */
async function toldConfigs(cluster: Cluster, topic: string, plan: LoadPlan): Promise<Record<string, string>> {
  const names = new Set(Object.values(FLUSH_CONFIGS).flat().flatMap((choice) => Object.keys(choice)));
  if (plan.codec !== Codec.none) names.add(BATCH_CHECK_CONFIG);
  const told = await topicConfigs(cluster, topic, [...names]);
  return Object.fromEntries([...told].filter(([, value]) => value !== NEVER));
}

async function create(
  cluster: Cluster,
  names: readonly string[],
  { partitions, replicationFactor = 1 }: LoadPlan,
  configs: Readonly<Record<string, string>>,
): Promise<KafkaError | null> {
  const call = { request: createTopicsRequest, response: createTopicsResponse };
  const answer = await cluster.any(call, {
    topics: names.map((name) => ({
      name,
      numPartitions: partitions,
      replicationFactor,
      assignments: [],
      configs: Object.entries(configs).map(([key, value]) => ({ name: key, value })),
    })),
    timeoutMs: CREATE_MS_MAX,
  });
  const failed = answer.topics.find((topic) => topic.errorCode !== ErrorCode.NONE);
  if (failed === undefined) return null;
  const reason = failed.errorMessage ?? findErrorMessage(failed.errorCode);
  return new KafkaError(failed.errorCode as ErrorCode, `creating topic ${failed.name}: ${reason}`);
}

async function ledPlaces(
  cluster: Cluster,
  plan: LoadPlan,
  names: readonly string[],
  clock: Clock,
): Promise<LedPlace[]> {
  const deadline = clock.monotonicMs() + LEADERS_MS_MAX;
  for (;;) {
    const places = await findPlaces(cluster, names);
    const isWhole = places.length === names.length * plan.partitions;
    if (isWhole && (await isServed(cluster, { names, places, configs: {} }))) return places;
    if (clock.monotonicMs() > deadline) {
      const missing = names.length * plan.partitions - places.length;
      const what = missing > 0 ? `${missing} partitions of ${names[0]} have no leader`
        : `the leaders of ${names[0]} do not serve it`;
      throw new KafkaError(ErrorCode.LEADER_NOT_AVAILABLE, what);
    }
    await sleep(clock, POLL_MS);
  }
}

/** Apache Kafka names a leader a moment before the leader knows it, and refuses requests until then. */
async function isServed(cluster: Cluster, topics: BenchTopics): Promise<boolean> {
  try {
    await endOffsets(cluster, topics);
    return true;
  } catch (error) {
    if (error instanceof KafkaError && isRetriable(error.errorCode)) return false;
    throw error;
  }
}

/** Those that have a leader by now. */
async function findPlaces(cluster: Cluster, names: readonly string[]): Promise<LedPlace[]> {
  const call = { request: metadataRequest, response: metadataResponse };
  const answer = await cluster.any(call, {
    topics: names.map((name) => ({ name })),
    allowAutoTopicCreation: false,
  });
  const brokers = new Map(answer.brokers.map((broker) => [broker.nodeId, broker]));
  for (const { nodeId, host, port } of answer.brokers) cluster.learn(nodeId, host, port);
  const places: LedPlace[] = [];
  for (const topic of answer.topics) {
    for (const { partitionIndex, leaderId, errorCode } of topic.partitions) {
      const leader = brokers.get(leaderId);
      if (leader === undefined || errorCode !== ErrorCode.NONE || topic.name === null) continue;
      const { host, port, nodeId } = leader;
      const { name, topicId } = topic;
      places.push({ topic: name, topicId, partition: partitionIndex, host, port, nodeId });
    }
  }
  return places.sort((one, other) => one.partition - other.partition || (one.topic < other.topic ? -1 : 1));
}

/** Of all partitions, in no order. */
export async function endOffsets(cluster: Cluster, topics: BenchTopics): Promise<number[]> {
  const byNode = Map.groupBy(topics.places, (place) => place.nodeId);
  const offsets: number[] = [];
  for (const [nodeId, places] of byNode) {
    const client = await cluster.broker(nodeId);
    const answer = await client.call({ request: listOffsetsRequest, response: listOffsetsResponse }, {
      replicaId: -1,
      isolationLevel: 0,
      topics: [...Map.groupBy(places, (place) => place.topic)].map(([name, own]) => ({
        name,
        partitions: own.map(({ partition }) => ({ partitionIndex: partition, timestamp: END_OFFSET })),
      })),
    });
    for (const { errorCode, offset } of answer.topics.flatMap((topic) => topic.partitions)) {
      if (errorCode !== ErrorCode.NONE) {
        throw new KafkaError(errorCode as ErrorCode, `asking for the end of ${topics.names[0]}: ` +
          findErrorMessage(errorCode));
      }
      offsets.push(offset);
    }
  }
  return offsets;
}

export async function deleteBenchTopics(cluster: Cluster, topics: BenchTopics): Promise<void> {
  const answer = await cluster.any({ request: deleteTopicsRequest, response: deleteTopicsResponse }, {
    topics: topics.names.map((name) => ({ name, topicId: ZERO_UUID })),
    topicNames: [...topics.names],
    timeoutMs: CREATE_MS_MAX,
  });
  const failed = answer.responses.find((topic) => topic.errorCode !== ErrorCode.NONE);
  if (failed === undefined) return;
  throw new KafkaError(failed.errorCode as ErrorCode, `deleting topic ${failed.name}: ` +
    findErrorMessage(failed.errorCode));
}
