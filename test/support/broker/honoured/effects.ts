/** The visible effects of broker configs: for each, a non-default value and a request whose response it changes. */
import { ZERO_UUID } from "../../../../engine/core/base/uuid.ts";
import type { Cancel } from "../../../../engine/io/clock.ts";
import { SystemClock } from "../../../../engine/io/clock.ts";
import { ErrorCode } from "../../../../engine/core/model/error_code.ts";
import { batchOf, until } from "../harness.ts";
import { World } from "../error_codes/world.ts";
import type { Value } from "../error_codes/world.ts";

type Properties = Readonly<Record<string, string>>;

export interface Effect {
  readonly properties: Properties;
  readonly ask: (world: World) => Promise<unknown>;
  /** The expected result without the properties (`usual`) and with them (`then`). */
  readonly usual: unknown;
  readonly then: unknown;
}

/** Records the delay of every timer. */
export class TimerClock extends SystemClock {
  readonly delaysMs = new Set<number>();

  override after(delayMs: number, action: () => void): Cancel {
    this.delaysMs.add(delayMs);
    return super.after(delayMs, action);
  }

  override every(periodMs: number, action: () => void): Cancel {
    this.delaysMs.add(periodMs);
    return super.every(periodMs, action);
  }
}

const metadata = (world: World, topic = "plain"): Promise<Value> =>
  world.ask("Metadata", { topics: [{ name: topic }], allowAutoTopicCreation: true }, 12);

const brokersOf = async (world: World): Promise<unknown> =>
  ((await metadata(world))["brokers"] as Value[]).map(({ host, nodeId, rack }) => [host, nodeId, rack]);

const created =
  (fields: Value) =>
  async (world: World): Promise<unknown> => {
    const response = await world.ask("CreateTopics", {
      topics: [{ name: "new", numPartitions: 1, replicationFactor: 1, assignments: [], configs: [], ...fields }],
      timeoutMs: 1000,
    });
    return (response["topics"] as Value[]).map(({ errorCode, numPartitions }) => [errorCode, numPartitions]);
  };

const LOADING: readonly number[] = [ErrorCode.COORDINATOR_LOAD_IN_PROGRESS, ErrorCode.COORDINATOR_NOT_AVAILABLE];

/** Retries the request until the coordinator is available. */
async function coordinated(world: World, api: string, keyType: number, request: Value): Promise<Value> {
  let response: Value = {};
  await until(async () => {
    const found = await world.ask("FindCoordinator", { keyType, coordinatorKeys: ["k"] });
    if ((found["coordinators"] as Value[])[0]!["errorCode"] !== 0) return false;
    response = await world.ask(api, request);
    return !LOADING.includes(response["errorCode"] as number);
  }, `the coordinator of ${api}`);
  return response;
}

const joined =
  (sessionTimeoutMs: number) =>
  async (world: World): Promise<unknown> => {
    const protocols = [{ name: "p", metadata: new Uint8Array(0) }];
    const request = { groupId: "k", memberId: "", protocolType: "consumer", protocols };
    const response = await coordinated(world, "JoinGroup", 0, {
      ...request,
      sessionTimeoutMs,
      rebalanceTimeoutMs: 1000,
    });
    return response["errorCode"];
  };

async function committed(world: World): Promise<unknown> {
  const partitions = [{ partitionIndex: 0, committedOffset: 1, committedMetadata: "long" }];
  const topics = [{ topicId: world.topicId, partitions }];
  await joined(10_000)(world);
  const response = await world.ask("OffsetCommit", {
    groupId: "k2",
    generationIdOrMemberEpoch: -1,
    memberId: "",
    topics,
  });
  return firstErrorCode(response, "topics", "partitions");
}

const firstErrorCode = (response: Value, outer: string, inner: string): unknown =>
  ((response[outer] as Value[])[0]![inner] as Value[])[0]!["errorCode"];

async function hasFetchSession(world: World): Promise<unknown> {
  const partitions = [{ partition: 0, fetchOffset: 0, partitionMaxBytes: 1000 }];
  const topics = [{ topicId: world.topicId, partitions }];
  const request = { maxWaitMs: 0, minBytes: 0, topics, sessionId: 0, sessionEpoch: 0 };
  return (await world.ask("Fetch", request))["sessionId"] !== 0;
}

async function unverified(world: World): Promise<unknown> {
  const producer = await coordinated(world, "InitProducerId", 1, { transactionalId: "k", transactionTimeoutMs: 1000 });
  const records = batchOf(["x"], {
    attributes: 16,
    producerId: producer["producerId"] as number,
    producerEpoch: producer["producerEpoch"] as number,
    baseSequence: 0,
  });
  const topicData = [{ name: "plain", partitionData: [{ index: 0, records }] }];
  const response = await world.ask("Produce", { transactionalId: "k", acks: -1, timeoutMs: 1000, topicData }, 11);
  return firstErrorCode(response, "responses", "partitionResponses");
}

const transactionTimeout = async (world: World): Promise<unknown> =>
  (await coordinated(world, "InitProducerId", 1, { transactionalId: "k", transactionTimeoutMs: 5000 }))["errorCode"];

async function controllers(world: World): Promise<unknown> {
  const topics = [{ topicName: "__cluster_metadata", partitions: [{ partitionIndex: 0 }] }];
  const response = await world.ask("DescribeQuorum", { topics });
  return (response["nodes"] as Value[])[0]!["listeners"];
}

const absentTopic = async (world: World): Promise<unknown> =>
  ((await metadata(world, "absent"))["topics"] as Value[])[0]!["errorCode"];

async function deleted(world: World): Promise<unknown> {
  const response = await world.ask("DeleteTopics", {
    topics: [{ name: "compacted", topicId: ZERO_UUID }],
    timeoutMs: 1000,
  });
  return (response["responses"] as Value[])[0]!["errorCode"];
}

const described = async (world: World): Promise<unknown> =>
  (
    await world.ask("DescribeTopicPartitions", {
      topics: [{ name: "plain" }],
      responsePartitionLimit: 2000,
      cursor: null,
    })
  )["nextCursor"];

const telemetry = async (world: World): Promise<unknown> =>
  (await world.ask("GetTelemetrySubscriptions", { clientInstanceId: "AAAAAAAAAAAAAAAAAAAAKg" }, 0))[
    "telemetryMaxBytes"
  ];

const hasRequestMemory =
  (bytes: number) =>
  (world: World): Promise<unknown> =>
    Promise.resolve(world.running.broker.memory.budget.requestBytes === bytes);

/** Sends a request of about 20 KB. The broker closes the connection if that exceeds its limit. */
async function largeRequest(world: World): Promise<unknown> {
  const client = await world.running.connect();
  const topics = Array.from({ length: 100 }, () => ({ name: "x".repeat(200) }));
  const response = world.ask("Metadata", { topics, allowAutoTopicCreation: false }, 12, client);
  const isAnswered = await response.then(
    () => true,
    () => false,
  );
  client.close();
  return isAnswered;
}

const VOTERS = { "controller.quorum.voters": "1@a.example:9093" };

/** The first entry of `properties` is the config under test. */
export const EFFECTS: readonly Effect[] = [
  {
    properties: { "advertised.listeners": "PLAINTEXT://b.example:7" },
    ask: brokersOf,
    usual: [["127.0.0.1", 1, null]],
    then: [["b.example", 1, null]],
  },
  { properties: { "auto.create.topics.enable": "true" }, ask: absentTopic, usual: 3, then: 0 },
  { properties: { "broker.id": "7" }, ask: brokersOf, usual: [["127.0.0.1", 1, null]], then: [["127.0.0.1", 7, null]] },
  { properties: { "node.id": "7" }, ask: brokersOf, usual: [["127.0.0.1", 1, null]], then: [["127.0.0.1", 7, null]] },
  {
    properties: { "broker.rack": "r1" },
    ask: brokersOf,
    usual: [["127.0.0.1", 1, null]],
    then: [["127.0.0.1", 1, "r1"]],
  },
  { properties: VOTERS, ask: controllers, usual: [], then: [{ name: "CONTROLLER", host: "a.example", port: 9093 }] },
  {
    properties: { "controller.listener.names": "C", ...VOTERS },
    ask: controllers,
    usual: [],
    then: [{ name: "C", host: "a.example", port: 9093 }],
  },
  {
    properties: { "default.replication.factor": "3" },
    ask: created({ replicationFactor: -1 }),
    usual: [[0, 1]],
    then: [[38, -1]],
  },
  { properties: { "delete.topic.enable": "false" }, ask: deleted, usual: 0, then: 73 },
  { properties: { "num.partitions": "3" }, ask: created({ numPartitions: -1 }), usual: [[0, 1]], then: [[0, 3]] },
  { properties: { "group.min.session.timeout.ms": "6002" }, ask: joined(6001), usual: 79, then: 26 },
  { properties: { "group.max.session.timeout.ms": "6500" }, ask: joined(10_000), usual: 79, then: 26 },
  { properties: { "max.incremental.fetch.session.cache.slots": "0" }, ask: hasFetchSession, usual: true, then: false },
  {
    properties: { "max.request.partition.size.limit": "1" },
    ask: described,
    usual: null,
    then: { topicName: "plain", partitionIndex: 1 },
  },
  { properties: { "offset.metadata.max.bytes": "3" }, ask: committed, usual: 0, then: 12 },
  { properties: { "memory.budget.bytes": "20000000" }, ask: hasRequestMemory(8_750_000), usual: false, then: true },
  { properties: { "queued.max.request.bytes": "5000" }, ask: hasRequestMemory(5_000), usual: false, then: true },
  { properties: { "socket.request.max.bytes": "2000" }, ask: largeRequest, usual: true, then: false },
  { properties: { "telemetry.max.bytes": "77" }, ask: telemetry, usual: 1_048_576, then: 77 },
  { properties: { "transaction.max.timeout.ms": "4000" }, ask: transactionTimeout, usual: 0, then: 50 },
  { properties: { "transaction.partition.verification.enable": "false" }, ask: unverified, usual: 120, then: 0 },
];

/** Configs that set the delay of a timer in a running broker. */
export const TIMERS: readonly string[] = [
  "log.flush.offset.checkpoint.interval.ms",
  "log.flush.start.offset.checkpoint.interval.ms",
  "log.initial.task.delay.ms",
  "offsets.commit.timeout.ms",
  "offsets.retention.check.interval.ms",
  "producer.id.expiration.check.interval.ms",
  "replica.high.watermark.checkpoint.interval.ms",
  "share.coordinator.cold.partition.snapshot.interval.ms",
  "share.coordinator.state.topic.prune.interval.ms",
  "transaction.abort.timed.out.transaction.cleanup.interval.ms",
  "transaction.remove.expired.transaction.cleanup.interval.ms",
];

/** Sends a request for each coordinator, so that all of them start. */
export async function wakeCoordinators(world: World): Promise<void> {
  await joined(10_000)(world);
  await committed(world);
  await transactionTimeout(world);
  await world.ask("FindCoordinator", { keyType: 2, coordinatorKeys: [`g:${String(world.topicId)}:0`] });
}

/** Joins as the first member of a group, which then waits for more members. */
export async function firstRebalance(world: World): Promise<unknown> {
  const protocols = [{ name: "p", metadata: new Uint8Array(0) }];
  const request = {
    groupId: "k",
    protocolType: "consumer",
    protocols,
    sessionTimeoutMs: 1_000_000,
    rebalanceTimeoutMs: 1_000_000,
  };
  const { memberId } = await coordinated(world, "JoinGroup", 0, { ...request, memberId: "" });
  return world.ask("JoinGroup", { ...request, memberId });
}
