/** Error codes of transactions: their coordinator, markers, and what produces and commits within them. */
import { SimulatedDisk } from "../../../../support/simulated/disk_simulated.ts";
import { batchOf } from "../../../../support/broker/harness.ts";
import { elsewhere, onFailingDisk } from "../../../../support/broker/error_codes/world.ts";
import type { ErrorCase, Unreachable, Value, World } from "../../../../support/broker/error_codes/world.ts";

/** Versions that answer PRODUCER_FENCED as INVALID_PRODUCER_EPOCH, and ask for one transaction at a time. */
const INIT_BEFORE_FENCED = 3;
const TXN_BEFORE_FENCED = 1;
const ADD_ONE = 3;
/** Transactions of version 1: partitions are verified, not added (KIP-890). */
const PRODUCE_VERIFIED = 10;
const PRODUCE_ABORTABLE = 11;
const PRODUCE_ADDING = 12;
const COMMIT_VERIFIED = 4;
const COMMIT_BEFORE_ABORTABLE = 3;
/** Up to this version the end of a transaction does not move the epoch on, which would fence the producer. */
const END_KEEPING_EPOCH = 4;
const NOBODY = 987_654;

interface Producer {
  readonly transactionalId: string;
  readonly producerId: number;
  readonly producerEpoch: number;
}

const init = (world: World, transactionalId: string | null, fields: Value = {}, version?: number) =>
  world.ask("InitProducerId", { transactionalId, transactionTimeoutMs: 60_000, ...fields }, version);

/** A producer that has begun nothing, or has added partition 0 of "plain". */
async function producer(world: World, hasBegun = false): Promise<Producer> {
  const transactionalId = world.unused("txn");
  await world.ask("FindCoordinator", { keyType: 1, coordinatorKeys: [transactionalId] });
  const { producerEpoch, producerId } = await init(world, transactionalId);
  const made = {
    transactionalId,
    producerId: producerId as number,
    producerEpoch: producerEpoch as number,
  };
  if (hasBegun) await add(world, made);
  return made;
}

function add(world: World, one: Producer, topics = ["plain"], version = ADD_ONE): Promise<Value> {
  return world.ask(
    "AddPartitionsToTxn",
    {
      v3AndBelowTransactionalId: one.transactionalId,
      v3AndBelowProducerId: one.producerId,
      v3AndBelowProducerEpoch: one.producerEpoch,
      v3AndBelowTopics: topics.map((name) => ({ name, partitions: [0] })),
    },
    version,
  );
}

const verify = (world: World, one: Producer, version: number) =>
  world.ask(
    "AddPartitionsToTxn",
    {
      transactions: [{ ...one, verifyOnly: true, topics: [{ name: "plain", partitions: [1] }] }],
    },
    version,
  );

const addOffsets = (world: World, one: Producer, version?: number) =>
  world.ask("AddOffsetsToTxn", { ...one, groupId: "offsets" }, version);

const end = (world: World, one: Producer, version?: number, client = world.client) =>
  world.ask("EndTxn", { ...one, committed: true }, version, client);

const commitOffsets = (
  world: World,
  one: Producer,
  fields: Value = {},
  partition: Value = {},
  version?: number,
) =>
  world.ask(
    "TxnOffsetCommit",
    {
      ...one,
      groupId: "offsets",
      topics: [
        {
          name: "plain",
          topicId: world.topicId,
          partitions: [{ partitionIndex: 0, committedOffset: 1, committedMetadata: "", ...partition }],
        },
      ],
      ...fields,
    },
    version,
  );

const TRANSACTIONAL = 0x10;

const produce = (world: World, one: Producer, version: number, index = 1) =>
  world.ask(
    "Produce",
    {
      transactionalId: one.transactionalId,
      acks: -1,
      timeoutMs: 1000,
      topicData: [
        {
          name: "plain",
          partitionData: [
            {
              index,
              records: batchOf(["x"], { ...one, baseSequence: 0, attributes: TRANSACTIONAL }),
            },
          ],
        },
      ],
    },
    version,
  );

const mark = (world: World, one: Producer, fields: Value = {}, name = "plain") =>
  world.ask("WriteTxnMarkers", {
    markers: [
      {
        producerId: one.producerId,
        producerEpoch: one.producerEpoch,
        transactionResult: false,
        topics: [{ name, partitionIndexes: [0] }],
        coordinatorEpoch: 0,
        ...fields,
      },
    ],
  });

async function stranger(world: World): Promise<Producer> {
  const { transactionalId } = await producer(world);
  return { transactionalId: `${transactionalId}-unknown`, producerId: NOBODY, producerEpoch: 0 };
}
const wrongEpoch = (one: Producer): Producer => ({ ...one, producerEpoch: one.producerEpoch + 5 });
const nameless = (one: Producer): Producer => ({ ...one, transactionalId: "" });

/** The id of a classic member that is its group's only one. */
async function joinAlone(world: World, groupId: string): Promise<string> {
  const join = {
    groupId,
    sessionTimeoutMs: 30_000,
    rebalanceTimeoutMs: 30_000,
    groupInstanceId: null,
    protocolType: "consumer",
    protocols: [{ name: "range", metadata: new Uint8Array(0) }],
  };
  const { memberId } = await world.ask("JoinGroup", { ...join, memberId: "" });
  await world.ask("JoinGroup", { ...join, memberId });
  return memberId as string;
}

async function groupOfOne(world: World): Promise<string> {
  const groupId = world.unused("group");
  await joinAlone(world, groupId);
  return groupId;
}

/** While EndTxn of `one` waits for the disk. */
async function whileEnding(work: (world: World, one: Producer) => Promise<Value>): Promise<Value> {
  const disk = new SimulatedDisk();
  const properties = {
    "flush.mode": "commit",
    // Else requests wait for the end, as long as Kafka's brokers do among themselves.
    "add.partitions.to.txn.retry.backoff.max.ms": "0",
  };
  return elsewhere({ disk, dir: "/data", properties }, async (world) => {
    await world.ask("FindCoordinator", { keyType: 0, coordinatorKeys: ["offsets"] });
    const one = await producer(world, true);
    const other = await world.running.connect();
    disk.holdSyncs = true;
    const ending = end(world, one, END_KEEPING_EPOCH, other);
    ending.catch(() => {});
    // Each has been read when a later request of a third connection is answered.
    await roundTrip(world);
    const answering = work(world, one);
    await roundTrip(world);
    disk.holdSyncs = false;
    disk.releaseSyncs();
    await ending;
    other.close();
    return answering;
  });
}

async function roundTrip(world: World): Promise<void> {
  const third = await world.running.connect();
  await world.ask("ApiVersions", { clientSoftwareName: "x", clientSoftwareVersion: "1" }, 3, third);
  third.close();
}

/** The codes that every request of a producer to its coordinator shares. */
function commonCases(
  api: string,
  ask: (world: World, one: Producer, version?: number) => Promise<Value>,
): ErrorCase[] {
  return [
    {
      api,
      code: "INVALID_PRODUCER_ID_MAPPING",
      answer: async (world) => ask(world, await stranger(world)),
    },
    {
      api,
      code: "PRODUCER_FENCED",
      answer: async (world) => ask(world, wrongEpoch(await producer(world, true))),
    },
    {
      api,
      code: "INVALID_PRODUCER_EPOCH",
      answer: async (world) => ask(world, wrongEpoch(await producer(world, true)), TXN_BEFORE_FENCED),
    },
    {
      api,
      code: "INVALID_REQUEST",
      answer: async (world) => ask(world, nameless(await producer(world))),
    },
    { api, code: "CONCURRENT_TRANSACTIONS", answer: () => whileEnding((world, one) => ask(world, one)) },
  ];
}

export const TRANSACTION_CASES: readonly ErrorCase[] = [
  ...commonCases("AddPartitionsToTxn", (world, one, version) => add(world, one, ["plain"], version)),
  ...commonCases("AddOffsetsToTxn", addOffsets),
  ...commonCases("EndTxn", end),
  {
    api: "InitProducerId",
    code: "CONCURRENT_TRANSACTIONS",
    answer: async (world) => init(world, (await producer(world, true)).transactionalId),
  },
  ...(["PRODUCER_FENCED", "INVALID_PRODUCER_EPOCH"] as const).map((code): ErrorCase => ({
    api: "InitProducerId",
    code,
    async answer(world) {
      const { transactionalId, ...first } = await producer(world);
      await init(world, transactionalId);
      await init(world, transactionalId);
      return init(
        world,
        transactionalId,
        first,
        code === "PRODUCER_FENCED" ? undefined : INIT_BEFORE_FENCED,
      );
    },
  })),
  {
    api: "InitProducerId",
    code: "INVALID_TRANSACTION_TIMEOUT",
    async answer(world) {
      const { transactionalId } = await producer(world);
      return init(world, transactionalId, { transactionTimeoutMs: 900_001 });
    },
  },
  { api: "InitProducerId", code: "INVALID_REQUEST", answer: (world) => init(world, "") },
  {
    api: "AddPartitionsToTxn",
    code: "OPERATION_NOT_ATTEMPTED",
    answer: async (world) => add(world, await producer(world), ["plain", "absent"]),
  },
  {
    api: "AddPartitionsToTxn",
    code: "UNKNOWN_TOPIC_OR_PARTITION",
    answer: async (world) => add(world, await producer(world), ["absent"]),
  },
  {
    api: "AddPartitionsToTxn",
    code: "TRANSACTION_ABORTABLE",
    answer: async (world) => verify(world, await producer(world, true), 5),
  },
  {
    api: "EndTxn",
    code: "INVALID_TXN_STATE",
    answer: async (world) => end(world, await producer(world)),
  },
  {
    api: "WriteTxnMarkers",
    code: "TRANSACTION_COORDINATOR_FENCED",
    async answer(world) {
      const one = await producer(world);
      await mark(world, one, { coordinatorEpoch: 9 });
      return mark(world, one, { coordinatorEpoch: 8 });
    },
  },
  {
    api: "WriteTxnMarkers",
    code: "INVALID_PRODUCER_EPOCH",
    async answer(world) {
      const one = await producer(world);
      await mark(world, { ...one, producerEpoch: 7 });
      return mark(world, { ...one, producerEpoch: 6 });
    },
  },
  {
    api: "WriteTxnMarkers",
    code: "UNKNOWN_TOPIC_OR_PARTITION",
    answer: async (world) => mark(world, await producer(world), {}, "absent"),
  },
  {
    api: "TxnOffsetCommit",
    code: "UNKNOWN_MEMBER_ID",
    async answer(world) {
      const groupId = await groupOfOne(world);
      return commitOffsets(world, await producer(world, true), {
        groupId,
        memberId: "nobody",
        generationIdOrMemberEpoch: 1,
      });
    },
  },
  {
    api: "TxnOffsetCommit",
    code: "ILLEGAL_GENERATION",
    async answer(world) {
      const groupId = world.unused("group");
      const memberId = await joinAlone(world, groupId);
      return commitOffsets(world, await producer(world, true), { groupId, memberId, generationIdOrMemberEpoch: 99 });
    },
  },
  {
    api: "TxnOffsetCommit",
    code: "GROUP_ID_NOT_FOUND",
    async answer(world) {
      const member = { groupId: world.unused("group"), memberId: "m", generationIdOrMemberEpoch: 1 };
      return commitOffsets(world, await producer(world, true), member);
    },
  },
  {
    api: "TxnOffsetCommit",
    code: "STALE_MEMBER_EPOCH",
    async answer(world) {
      const member = { groupId: world.unused("group"), memberId: "m" };
      const joining = { memberEpoch: 0, rebalanceTimeoutMs: 1000, subscribedTopicNames: [], topicPartitions: [] };
      await world.ask("ConsumerGroupHeartbeat", { ...member, ...joining });
      return commitOffsets(world, await producer(world, true), { ...member, generationIdOrMemberEpoch: 99 });
    },
  },
  {
    api: "TxnOffsetCommit",
    code: "UNKNOWN_TOPIC_ID",
    async answer(world) {
      const partitions = [{ partitionIndex: 0, committedOffset: 1, committedMetadata: "" }];
      return commitOffsets(world, await producer(world), { topics: [{ partitions }] });
    },
  },
  {
    api: "TxnOffsetCommit",
    code: "FENCED_INSTANCE_ID",
    async answer(world) {
      const groupId = world.unused("group");
      const groupInstanceId = "one";
      const join = {
        groupId,
        sessionTimeoutMs: 30_000,
        rebalanceTimeoutMs: 30_000,
        groupInstanceId,
        memberId: "",
        protocolType: "consumer",
        protocols: [{ name: "range", metadata: new Uint8Array(0) }],
      };
      const { generationId, memberId } = await world.ask("JoinGroup", join);
      await world.ask("SyncGroup", {
        groupId,
        generationId,
        memberId,
        groupInstanceId,
        protocolType: "consumer",
        protocolName: "range",
        assignments: [],
      });
      await world.ask("JoinGroup", join);
      const member = { groupId, memberId, generationIdOrMemberEpoch: generationId, groupInstanceId };
      return commitOffsets(world, await producer(world, true), member);
    },
  },
  {
    api: "TxnOffsetCommit",
    code: "INVALID_PRODUCER_EPOCH",
    answer: async (world) => commitOffsets(world, wrongEpoch(await producer(world, true))),
  },
  {
    api: "TxnOffsetCommit",
    code: "INVALID_PRODUCER_ID_MAPPING",
    answer: async (world) => commitOffsets(world, await stranger(world)),
  },
  {
    api: "TxnOffsetCommit",
    code: "TRANSACTION_ABORTABLE",
    answer: async (world) => commitOffsets(world, await producer(world, true), {}, {}, COMMIT_VERIFIED),
  },
  {
    api: "TxnOffsetCommit",
    code: "INVALID_TXN_STATE",
    answer: async (world) =>
      commitOffsets(world, await producer(world, true), {}, {}, COMMIT_BEFORE_ABORTABLE),
  },
  {
    api: "TxnOffsetCommit",
    code: "CONCURRENT_TRANSACTIONS",
    answer: () => whileEnding((world, one) => commitOffsets(world, one)),
  },
  {
    api: "TxnOffsetCommit",
    code: "UNKNOWN_SERVER_ERROR",
    answer: () =>
      elsewhere({ properties: { "message.max.bytes": "500" } }, async (world) => {
        await world.ask("FindCoordinator", { keyType: 0, coordinatorKeys: ["offsets"] });
        return commitOffsets(world, await producer(world), {}, { committedMetadata: "x".repeat(4000) });
      }),
  },
  {
    api: "TxnOffsetCommit",
    code: "INVALID_GROUP_ID",
    answer: async (world) => commitOffsets(world, await producer(world), { groupId: "" }),
  },
  {
    api: "WriteTxnMarkers",
    code: "KAFKA_STORAGE_ERROR",
    answer: () =>
      onFailingDisk(async (world) =>
        mark(world, { transactionalId: "", producerId: 1, producerEpoch: 0 }),
      ),
  },
  {
    api: "TxnOffsetCommit",
    code: "OFFSET_METADATA_TOO_LARGE",
    answer: async (world) =>
      commitOffsets(world, await producer(world), {}, { committedMetadata: "x".repeat(5000) }),
  },
  {
    api: "TxnOffsetCommit",
    code: "UNKNOWN_TOPIC_OR_PARTITION",
    answer: async (world) => commitOffsets(world, await producer(world), {}, { partitionIndex: 99 }),
  },
  {
    api: "Produce",
    code: "INVALID_TXN_STATE",
    answer: async (world) => produce(world, await producer(world, true), PRODUCE_VERIFIED),
  },
  {
    api: "Produce",
    code: "TRANSACTION_ABORTABLE",
    answer: async (world) => produce(world, await producer(world, true), PRODUCE_ABORTABLE),
  },
  {
    api: "Produce",
    code: "INVALID_PRODUCER_ID_MAPPING",
    answer: async (world) => produce(world, await stranger(world), PRODUCE_ADDING),
  },
  {
    api: "Produce",
    code: "CONCURRENT_TRANSACTIONS",
    answer: () => whileEnding((world, one) => produce(world, one, PRODUCE_ADDING)),
  },
  {
    api: "DescribeTransactions",
    code: "TRANSACTIONAL_ID_NOT_FOUND",
    answer: (world) => world.ask("DescribeTransactions", { transactionalIds: [world.unused("txn")] }),
  },
  {
    api: "DescribeTransactions",
    code: "INVALID_REQUEST",
    answer: (world) => world.ask("DescribeTransactions", { transactionalIds: [""] }),
  },
  {
    api: "ListTransactions",
    code: "INVALID_REGULAR_EXPRESSION",
    answer: (world) =>
      world.ask("ListTransactions", {
        stateFilters: [],
        producerIdFilters: [],
        transactionalIdPattern: "(",
      }),
  },
];

const NO_LASTING_STATE = "no state that lasts forbids it: a passing one is CONCURRENT_TRANSACTIONS";

export const TRANSACTION_UNREACHABLE: Unreachable = {
  InitProducerId: { UNSUPPORTED_VERSION: "asks for what only version 6 can, which is not stable yet" },
  AddPartitionsToTxn: { INVALID_TXN_STATE: NO_LASTING_STATE },
  AddOffsetsToTxn: { INVALID_TXN_STATE: NO_LASTING_STATE },
  WriteTxnMarkers: { NOT_LEADER_OR_FOLLOWER: "the only node leads every partition that it knows" },
};
