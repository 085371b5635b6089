/**
 * What every request to a coordinator may be answered: its topic does not exist yet, its partition cannot be
 * read, or is being read.
 */
import type { Uuid } from "../../../../../engine/core/base/uuid.ts";
import type { Cancel } from "../../../../../engine/io/clock.ts";
import { SystemClock } from "../../../../../engine/io/clock.ts";
import { SimulatedDisk } from "../../../../support/simulated/disk_simulated.ts";
import { World, elsewhere } from "../../../../support/broker/error_codes/world.ts";
import type { ErrorCase, Unreachable, Value } from "../../../../support/broker/error_codes/world.ts";
import type { CodeName } from "../../../../support/broker/error_codes/expected.ts";

const GROUP = "loaded";
const TRANSACTION = "loaded";
/** More than a load takes in before it looks at the clock. */
const RECORDS = 100;
/** The longest that a request waits for a load. */
const LOAD_WAIT_MS = 1000;

const PROPERTIES = {
  "offsets.topic.num.partitions": "1",
  "transaction.state.log.num.partitions": "1",
  "share.coordinator.state.topic.num.partitions": "1",
};

/**
 * A clock on which every look costs time, and what begins in the background never does. While it is held,
 * ticks do not end, until waiting for a load has been given up, which is at once.
 * Real time does not count: a pause of the process would end a connection's turn, and its request would never be read.
 */
class HeldClock extends SystemClock {
  isHeld = false;
  #looks = 0;
  readonly #waiting: (() => void)[] = [];

  override monotonicMs(): ReturnType<SystemClock["monotonicMs"]> {
    const perLook = 1;
    return (perLook * this.#looks++) as ReturnType<SystemClock["monotonicMs"]>;
  }

  override after(delayMs: number, action: () => void): Cancel {
    if (delayMs === 0) return () => {};
    if (!this.isHeld || delayMs !== LOAD_WAIT_MS) return super.after(delayMs, action);
    return super.after(1, () => {
      this.isHeld = false; // for others: the load's tick stays where it is
      action();
    });
  }

  override atEndOfTick(action: () => void): void {
    if (this.isHeld) this.#waiting.push(action);
    else super.atEndOfTick(action);
  }

  release(): void {
    this.isHeld = false;
    for (const action of this.#waiting.splice(0)) super.atEndOfTick(action);
  }
}

const producer = { transactionalId: TRANSACTION, producerId: 0, producerEpoch: 0 };
const shareMember = { groupId: GROUP, memberId: "m" };

/** About the state of one share partition. */
const stateOf = (fields: Value) => (topicId: Uuid): Value => ({
  groupId: GROUP,
  topics: [{ topicId, partitions: [{ partition: 0, ...fields }] }],
});

const offsets = { partitionIndex: 0, committedOffset: 1, committedMetadata: "" };

interface Request {
  readonly request: Value | ((topicId: Uuid) => Value);
  readonly version?: number;
}

/** A request to a coordinator for each API that asks one. */
const REQUESTS: Readonly<Record<string, Request>> = {
  OffsetCommit: {
    request: {
      groupId: GROUP,
      generationIdOrMemberEpoch: -1,
      memberId: "",
      topics: [{ name: "plain", partitions: [offsets] }],
    },
    version: 9,
  },
  OffsetFetch: { request: { groups: [{ groupId: GROUP, topics: null }], requireStable: false } },
  JoinGroup: {
    request: {
      groupId: GROUP,
      sessionTimeoutMs: 30_000,
      rebalanceTimeoutMs: 30_000,
      memberId: "",
      groupInstanceId: null,
      protocolType: "consumer",
      protocols: [{ name: "range", metadata: new Uint8Array(0) }],
    },
  },
  Heartbeat: { request: { groupId: GROUP, memberId: "m", generationId: 1 } },
  LeaveGroup: { request: { groupId: GROUP, members: [{ memberId: "m" }] } },
  SyncGroup: {
    request: {
      groupId: GROUP,
      memberId: "m",
      generationId: 1,
      protocolType: "consumer",
      protocolName: "range",
      assignments: [],
    },
  },
  DescribeGroups: { request: { groups: [GROUP] } },
  ListGroups: { request: { statesFilter: [], typesFilter: [] } },
  DeleteGroups: { request: { groupsNames: [GROUP] } },
  OffsetDelete: {
    request: { groupId: GROUP, topics: [{ name: "plain", partitions: [{ partitionIndex: 0 }] }] },
  },
  ConsumerGroupHeartbeat: {
    request: {
      groupId: GROUP,
      memberId: "AAAAAAAAAAAAAAAAAAAAAQ",
      memberEpoch: 0,
      rebalanceTimeoutMs: 30_000,
      subscribedTopicNames: ["plain"],
      topicPartitions: [],
    },
  },
  ConsumerGroupDescribe: { request: { groupIds: [GROUP], includeAuthorizedOperations: false } },
  InitProducerId: { request: { transactionalId: TRANSACTION, transactionTimeoutMs: 60_000 } },
  AddPartitionsToTxn: {
    request: {
      v3AndBelowTransactionalId: TRANSACTION,
      v3AndBelowProducerId: 0,
      v3AndBelowProducerEpoch: 0,
      v3AndBelowTopics: [{ name: "plain", partitions: [0] }],
    },
    version: 3,
  },
  AddOffsetsToTxn: { request: { ...producer, groupId: GROUP } },
  EndTxn: { request: { ...producer, committed: true } },
  TxnOffsetCommit: {
    request: (topicId) => ({ ...producer, groupId: GROUP, topics: [{ topicId, partitions: [offsets] }] }),
  },
  DescribeTransactions: { request: { transactionalIds: [TRANSACTION] } },
  ListTransactions: { request: { stateFilters: [], producerIdFilters: [] } },
  ShareGroupHeartbeat: { request: { ...shareMember, memberEpoch: 0, subscribedTopicNames: ["plain"] } },
  StreamsGroupHeartbeat: {
    request: { groupId: GROUP, memberId: "m", memberEpoch: -1, endpointInformationEpoch: 0 },
  },
  StreamsGroupDescribe: { request: { groupIds: [GROUP], includeAuthorizedOperations: false } },
  ShareGroupDescribe: { request: { groupIds: [GROUP], includeAuthorizedOperations: false } },
  DescribeShareGroupOffsets: { request: { groups: [{ groupId: GROUP, topics: null }] } },
  AlterShareGroupOffsets: { request: { groupId: GROUP, topics: [] } },
  DeleteShareGroupOffsets: { request: { groupId: GROUP, topics: [] } },
  InitializeShareGroupState: { request: stateOf({ stateEpoch: 1, startOffset: 0 }) },
  ReadShareGroupState: { request: stateOf({ leaderEpoch: 0 }) },
  WriteShareGroupState: {
    request: stateOf({ stateEpoch: 1, leaderEpoch: 0, startOffset: 0, stateBatches: [] }),
  },
  DeleteShareGroupState: { request: stateOf({}) },
  ReadShareGroupStateSummary: { request: stateOf({ leaderEpoch: 0 }) },
};

/** Told by partition: what its state says is for its coordinator to know. */
const SHARE_FETCH = (topicId: Uuid): Value => ({
  ...shareMember,
  shareSessionEpoch: 0,
  maxWaitMs: 0,
  minBytes: 1,
  maxBytes: 1000,
  maxRecords: 1,
  batchSize: 1,
  topics: [{ topicId, partitions: [{ partitionIndex: 0, acknowledgementBatches: [] }] }],
  forgottenTopicsData: [],
});

/** Not told of one partition, but of none: before the topic exists there is nothing to list or describe. */
const WITHOUT_TOPIC: ReadonlySet<string> = new Set(["ListGroups", "ListTransactions"]);
/** Heartbeats during a load are taken as signs of life, as in Kafka. */
const ALIVE_WHILE_LOADING: ReadonlySet<string> = new Set(["Heartbeat", "SyncGroup"]);
/** Asks the coordinator of transactions first, which says that it is not there. */
const OF_BOTH = "TxnOffsetCommit";

/** A directory with records in the topics of all coordinators, cleanly closed. */
async function filledDisk(): Promise<SimulatedDisk> {
  const disk = new SimulatedDisk();
  await elsewhere({ disk, dir: "/data", properties: PROPERTIES }, async (world) => {
    for (const keyType of [0, 1])
      await world.ask("FindCoordinator", { keyType, coordinatorKeys: [GROUP] });
    const shareKey = `${GROUP}:${world.topicId}:0`;
    await world.ask("FindCoordinator", { keyType: 2, coordinatorKeys: [shareKey] });
    for (let record = 0; record < RECORDS; record++) {
      await ask(world, "OffsetCommit");
      await ask(world, "InitializeShareGroupState");
      await world.ask("InitProducerId", {
        transactionalId: `${TRANSACTION}${record}`,
        transactionTimeoutMs: 1000,
      });
    }
    return {};
  });
  return disk;
}

async function unreadable(api: string): Promise<Value> {
  const disk = await filledDisk();
  disk.planRead = (path) =>
    /__(consumer_offsets|transaction_state|share_group_state)-0.*\.log$/.test(path) ? "EIO" : null;
  return elsewhere({ disk, dir: "/data", properties: PROPERTIES }, (world) => ask(world, api));
}

async function loading(api: string): Promise<Value> {
  const disk = await filledDisk();
  const clock = new HeldClock();
  const world = await World.start({
    disk,
    dir: "/data",
    clock,
    properties: PROPERTIES,
    beforeRequests: () => {
      clock.isHeld = true;
    },
  });
  try {
    return await ask(world, api);
  } finally {
    clock.release();
    await world.stop();
  }
}

function ask(world: World, api: string): Promise<Value> {
  const { request, version } = REQUESTS[api] ?? { request: SHARE_FETCH };
  return world.ask(api, typeof request === "function" ? request(world.topicId) : request, version);
}

const casesOf = (
  code: CodeName,
  answer: (api: string) => Promise<Value>,
  except: ReadonlySet<string>,
): ErrorCase[] =>
  Object.keys(REQUESTS)
    .filter((api) => !except.has(api))
    .map((api) => ({ api, code, answer: () => answer(api) }));

const NONE: ReadonlySet<string> = new Set();

export const COORDINATOR_CASES: readonly ErrorCase[] = [
  ...casesOf(
    "NOT_COORDINATOR",
    (api) => elsewhere({ properties: PROPERTIES }, (world) => ask(world, api)),
    new Set([...WITHOUT_TOPIC, OF_BOTH]),
  ),
  ...casesOf("COORDINATOR_NOT_AVAILABLE", unreadable, NONE),
  ...casesOf("COORDINATOR_LOAD_IN_PROGRESS", loading, ALIVE_WHILE_LOADING),
  {
    api: "ShareFetch",
    code: "OFFSET_NOT_AVAILABLE",
    answer: () => unreadable("ShareFetch"),
  },
  {
    api: "FindCoordinator",
    code: "COORDINATOR_NOT_AVAILABLE",
    answer: () => {
      const disk = new SimulatedDisk();
      return elsewhere({ disk, dir: "/data" }, async (world) => {
        disk.plan = ({ kind }) => (kind === "sync" ? "EIO" : "go");
        return world.ask("FindCoordinator", { keyType: 0, coordinatorKeys: [GROUP] });
      });
    },
  },
];

export const COORDINATOR_UNREACHABLE: Unreachable = {
  TxnOffsetCommit: {
    NOT_COORDINATOR: "the coordinator of transactions is asked first: COORDINATOR_NOT_AVAILABLE",
  },
};
