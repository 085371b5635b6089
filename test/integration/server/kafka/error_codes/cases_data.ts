/** Error codes of Produce, Fetch, ListOffsets, OffsetForLeaderEpoch, DeleteRecords, DescribeProducers. */
import { uuidFromBytes } from "../../../../../engine/core/base/uuid.ts";
import { SimulatedDisk } from "../../../../support/simulated/disk_simulated.ts";
import { Codec } from "../../../../../engine/core/model/compression.ts";
import { batchOf } from "../../../../support/broker/harness.ts";
import { elsewhere, onFailingDisk } from "../../../../support/broker/error_codes/world.ts";
import type { ErrorCase, Unreachable, Value, World } from "../../../../support/broker/error_codes/world.ts";

const NO_SUCH_ID = uuidFromBytes(new Uint8Array(16).fill(7));
/** Versions below which topics are named, and codecs and codes are older. */
const PRODUCE_BY_NAME = 12;
const FETCH_BY_NAME = 12;
const PRODUCE_BEFORE_ZSTD = 6;

function produceOf(topic: Value, records: Uint8Array | null, index = 0, acks = -1): Value {
  return { acks, timeoutMs: 1000, topicData: [{ ...topic, partitionData: [{ index, records }] }] };
}

const produce = (world: World, records: Uint8Array | null, topic = "plain", index = 0) =>
  world.ask("Produce", produceOf({ name: topic }, records, index), PRODUCE_BY_NAME);

function fetchOf(topic: Value, partition: Value): Value {
  return {
    maxWaitMs: 0,
    minBytes: 0,
    topics: [
      { ...topic, partitions: [{ fetchOffset: 0, partitionMaxBytes: 1000, partition: 0, ...partition }] },
    ],
  };
}

const fetch = (world: World, partition: Value, topic = "plain", version = FETCH_BY_NAME) =>
  world.ask("Fetch", fetchOf({ topic }, partition), version);

const listOf = (partition: Value, name = "plain"): Value => ({
  replicaId: -1,
  topics: [{ name, partitions: [{ partitionIndex: 0, timestamp: -1, ...partition }] }],
});

const epochOf = (partition: Value, topic = "plain"): Value => ({
  topics: [{ topic, partitions: [{ partition: 0, leaderEpoch: 0, ...partition }] }],
});

const deleteOf = (name: string, offset: number, partitionIndex = 0): Value => ({
  topics: [{ name, partitions: [{ partitionIndex, offset }] }],
  timeoutMs: 1000,
});

function damaged(): Uint8Array {
  const batch = batchOf(["x"]).slice();
  batch[batch.length - 1]! ^= 1;
  return batch;
}

/** A producer id, and one batch of it written. */
async function producerWithOneBatch(world: World): Promise<number> {
  const { producerId } = await world.ask("InitProducerId", {
    transactionalId: null,
    transactionTimeoutMs: 1000,
  });
  await produce(
    world,
    batchOf(["1"], { producerId: producerId as number, producerEpoch: 1, baseSequence: 0 }),
  );
  return producerId as number;
}

/** A broker after an unclean stop in mode os, which raised the leader epoch of "plain". */
async function afterUncleanStop(work: (world: World) => Promise<Value>): Promise<Value> {
  const disk = new SimulatedDisk();
  let killed = disk;
  await elsewhere({ disk, dir: "/data" }, async (world) => {
    const answer = await produce(world, batchOf(["x"]));
    killed = disk.kill();
    return answer;
  });
  return elsewhere({ disk: killed, dir: "/data" }, work);
}

/** Reads that meet a damaged file. */
async function withUnreadableLog(work: (world: World) => Promise<Value>): Promise<Value> {
  const disk = new SimulatedDisk();
  return elsewhere({ disk, dir: "/data" }, async (world) => {
    await produce(world, batchOf(["x"]));
    disk.planRead = (path) => (path.endsWith(".log") ? "EIO" : null);
    return work(world);
  });
}

const OLD_EPOCH = { currentLeaderEpoch: 0 };

export const DATA_CASES: readonly ErrorCase[] = [
  {
    api: "Fetch",
    code: "FENCED_LEADER_EPOCH",
    answer: () => afterUncleanStop((world) => fetch(world, OLD_EPOCH)),
  },
  {
    api: "ListOffsets",
    code: "FENCED_LEADER_EPOCH",
    answer: () => afterUncleanStop((world) => world.ask("ListOffsets", listOf(OLD_EPOCH))),
  },
  {
    api: "OffsetForLeaderEpoch",
    code: "FENCED_LEADER_EPOCH",
    answer: () => afterUncleanStop((world) => world.ask("OffsetForLeaderEpoch", epochOf(OLD_EPOCH))),
  },
  {
    api: "Fetch",
    code: "KAFKA_STORAGE_ERROR",
    answer: () => withUnreadableLog((world) => fetch(world, {})),
  },
  {
    api: "ListOffsets",
    code: "KAFKA_STORAGE_ERROR",
    answer: () => withUnreadableLog((world) => world.ask("ListOffsets", listOf({ timestamp: 1 }))),
  },
  {
    api: "DeleteRecords",
    code: "INVALID_TOPIC_EXCEPTION",
    async answer(world) {
      await world.ask("FindCoordinator", { keyType: 0, coordinatorKeys: ["g"] });
      return world.ask("DeleteRecords", deleteOf("__consumer_offsets", 0));
    },
  },
  {
    api: "DeleteRecords",
    code: "INVALID_TOPIC_EXCEPTION",
    answer: (world) => world.ask("DeleteRecords", deleteOf("__remote_log_metadata", 0)),
  },
  {
    api: "DeleteRecords",
    code: "KAFKA_STORAGE_ERROR",
    answer: () => onFailingDisk((world) => world.ask("DeleteRecords", deleteOf("plain", 1))),
  },
  {
    api: "DescribeLogDirs",
    code: "KAFKA_STORAGE_ERROR",
    answer: () => onFailingDisk((world) => world.ask("DescribeLogDirs", { topics: null })),
  },
  {
    api: "Produce",
    code: "UNKNOWN_TOPIC_OR_PARTITION",
    answer: (world) => produce(world, batchOf(["x"]), "absent"),
  },
  {
    api: "Produce",
    code: "UNKNOWN_TOPIC_ID",
    answer: (world) => world.ask("Produce", produceOf({ topicId: NO_SUCH_ID }, batchOf(["x"]))),
  },
  { api: "Produce", code: "CORRUPT_MESSAGE", answer: (world) => produce(world, damaged()) },
  {
    api: "Produce",
    code: "MESSAGE_TOO_LARGE",
    answer: (world) => produce(world, batchOf(["x".repeat(1_100_000)])),
  },
  {
    api: "Produce",
    code: "INVALID_RECORD",
    answer: (world) => produce(world, batchOf(["no key"]), "compacted"),
  },
  {
    api: "Produce",
    code: "INVALID_TIMESTAMP",
    answer: (world) => produce(world, batchOf(["x"], { timestamp: Date.now() + 7_200_000 })),
  },
  {
    api: "Produce",
    code: "INVALID_REQUIRED_ACKS",
    answer: (world) =>
      world.ask("Produce", produceOf({ name: "plain" }, batchOf(["x"]), 0, 5), PRODUCE_BY_NAME),
  },
  {
    api: "Produce",
    code: "OUT_OF_ORDER_SEQUENCE_NUMBER",
    async answer(world) {
      const producerId = await producerWithOneBatch(world);
      return produce(world, batchOf(["3"], { producerId, producerEpoch: 1, baseSequence: 2 }));
    },
  },
  {
    api: "Produce",
    code: "INVALID_PRODUCER_EPOCH",
    async answer(world) {
      const producerId = await producerWithOneBatch(world);
      return produce(world, batchOf(["2"], { producerId, producerEpoch: 0, baseSequence: 1 }));
    },
  },
  {
    api: "Produce",
    code: "UNSUPPORTED_COMPRESSION_TYPE",
    answer: (world) =>
      world.ask(
        "Produce",
        produceOf({ name: "plain" }, batchOf(["x"], { codec: Codec.zstd })),
        PRODUCE_BEFORE_ZSTD,
      ),
  },
  {
    api: "Produce",
    code: "KAFKA_STORAGE_ERROR",
    answer: () => onFailingDisk((world) => produce(world, batchOf(["x"]))),
  },
  {
    api: "Fetch",
    code: "OFFSET_OUT_OF_RANGE",
    answer: (world) => fetch(world, { fetchOffset: 1_000_000 }),
  },
  { api: "Fetch", code: "UNKNOWN_TOPIC_OR_PARTITION", answer: (world) => fetch(world, {}, "absent") },
  {
    api: "Fetch",
    code: "UNKNOWN_LEADER_EPOCH",
    answer: (world) => fetch(world, { currentLeaderEpoch: 9999 }),
  },
  {
    api: "Fetch",
    code: "UNKNOWN_TOPIC_ID",
    answer: (world) => world.ask("Fetch", fetchOf({ topicId: NO_SUCH_ID }, {})),
  },
  {
    api: "Fetch",
    code: "FETCH_SESSION_ID_NOT_FOUND",
    answer: (world) =>
      world.ask("Fetch", { ...fetchOf({ topicId: world.topicId }, {}), sessionId: 77, sessionEpoch: 3 }),
  },
  {
    api: "Fetch",
    code: "INVALID_FETCH_SESSION_EPOCH",
    async answer(world) {
      const opened = await world.ask("Fetch", {
        ...fetchOf({ topicId: world.topicId }, {}),
        sessionId: 0,
        sessionEpoch: 0,
      });
      return world.ask("Fetch", {
        maxWaitMs: 0,
        minBytes: 0,
        topics: [],
        sessionId: opened["sessionId"],
        sessionEpoch: 9,
      });
    },
  },
  {
    api: "Fetch",
    code: "FETCH_SESSION_TOPIC_ID_ERROR",
    async answer(world) {
      const opened = await world.ask("Fetch", {
        ...fetchOf({ topicId: world.topicId }, {}),
        sessionId: 0,
        sessionEpoch: 0,
      });
      const request = {
        ...fetchOf({ topic: "plain" }, {}),
        sessionId: opened["sessionId"],
        sessionEpoch: 1,
      };
      return world.ask("Fetch", request, FETCH_BY_NAME);
    },
  },
  {
    api: "ListOffsets",
    code: "UNKNOWN_TOPIC_OR_PARTITION",
    answer: (world) => world.ask("ListOffsets", listOf({}, "absent")),
  },
  {
    api: "ListOffsets",
    code: "UNKNOWN_LEADER_EPOCH",
    answer: (world) => world.ask("ListOffsets", listOf({ currentLeaderEpoch: 9999 })),
  },
  {
    api: "ListOffsets",
    code: "UNSUPPORTED_VERSION",
    answer: (world) => world.ask("ListOffsets", listOf({ timestamp: -9 })),
  },
  {
    api: "ListOffsets",
    code: "INVALID_REQUEST",
    answer: (world) =>
      world.ask("ListOffsets", {
        replicaId: -1,
        topics: [
          {
            name: "plain",
            partitions: [
              { partitionIndex: 0, timestamp: -1 },
              { partitionIndex: 0, timestamp: -2 },
            ],
          },
        ],
      }),
  },
  {
    api: "OffsetForLeaderEpoch",
    code: "UNKNOWN_LEADER_EPOCH",
    answer: (world) => world.ask("OffsetForLeaderEpoch", epochOf({ currentLeaderEpoch: 9999 })),
  },
  {
    api: "OffsetForLeaderEpoch",
    code: "UNKNOWN_TOPIC_OR_PARTITION",
    answer: (world) => world.ask("OffsetForLeaderEpoch", epochOf({}, "absent")),
  },
  {
    api: "DeleteRecords",
    code: "OFFSET_OUT_OF_RANGE",
    answer: (world) => world.ask("DeleteRecords", deleteOf("plain", 1_000_000)),
  },
  {
    api: "DeleteRecords",
    code: "POLICY_VIOLATION",
    answer: (world) => world.ask("DeleteRecords", deleteOf("compacted", 0)),
  },
  {
    api: "DeleteRecords",
    code: "UNKNOWN_TOPIC_OR_PARTITION",
    answer: (world) => world.ask("DeleteRecords", deleteOf("absent", 0)),
  },
  {
    api: "DescribeProducers",
    code: "UNKNOWN_TOPIC_OR_PARTITION",
    answer: (world) =>
      world.ask("DescribeProducers", { topics: [{ name: "absent", partitionIndexes: [0] }] }),
  },
];

const ONE_LEADER = "the only node leads every partition that it knows";
const NO_TIERS = "there is no tiered storage";

export const DATA_UNREACHABLE: Unreachable = {
  Produce: {
    RECORD_LIST_TOO_LARGE: "a batch that a segment cannot hold is above max.message.bytes first",
    NOT_ENOUGH_REPLICAS: "the only replica is in sync",
    NOT_ENOUGH_REPLICAS_AFTER_APPEND: "the only replica is in sync",
    REQUEST_TIMED_OUT: "no follower is waited for",
    NOT_LEADER_OR_FOLLOWER: ONE_LEADER,
    INVALID_TOPIC_EXCEPTION: "an illegal name is an unknown topic",
  },
  Fetch: {
    NOT_LEADER_OR_FOLLOWER: ONE_LEADER,
    INCONSISTENT_TOPIC_ID:
      "the name of a topic changes its id only when it is deleted: then the id is unknown",
    OFFSET_MOVED_TO_TIERED_STORAGE: NO_TIERS,
    UNSUPPORTED_VERSION: "answered to followers of versions before KIP-903 only",
  },
  ListOffsets: {
    NOT_LEADER_OR_FOLLOWER: ONE_LEADER,
    OFFSET_NOT_AVAILABLE: "the high watermark of the only replica is never below the start of its epoch",
    LEADER_NOT_AVAILABLE: "the same, to clients of versions that do not know OFFSET_NOT_AVAILABLE",
    UNSUPPORTED_FOR_MESSAGE_FORMAT: "every batch has the format that knows leader epochs",
  },
  OffsetForLeaderEpoch: {
    NOT_LEADER_OR_FOLLOWER: ONE_LEADER,
    KAFKA_STORAGE_ERROR: "epochs are known in memory, whatever the disk does",
  },
  DeleteRecords: { NOT_LEADER_OR_FOLLOWER: ONE_LEADER, REQUEST_TIMED_OUT: "no follower is waited for" },
  DescribeProducers: { NOT_LEADER_OR_FOLLOWER: ONE_LEADER },
};
