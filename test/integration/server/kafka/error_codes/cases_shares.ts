/** Error codes of share groups (KIP-932): membership, sessions, acknowledgements, stored state, offsets. */
import { batchOf, until } from "../../../../support/broker/harness.ts";
import { elsewhere } from "../../../../support/broker/error_codes/world.ts";
import type { ErrorCase, Unreachable, Value, World } from "../../../../support/broker/error_codes/world.ts";

const ACCEPT = 1;
const NEWER_EPOCH = 99;
const SAFE_DOWNGRADE = 2;
const NOWHERE_ID = "AAAAAAAAAAAAAAAAAAAAaQ";

interface Member {
  readonly groupId: string;
  readonly memberId: string;
}

async function freshMember(world: World): Promise<Member> {
  await world.ask("FindCoordinator", { keyType: 0, coordinatorKeys: ["g"] });
  return { groupId: world.unused("shares"), memberId: world.unused("member") };
}

const beat = (world: World, who: Member, fields: Value = {}) =>
  world.ask("ShareGroupHeartbeat", { ...who, memberEpoch: 0, subscribedTopicNames: ["plain"], ...fields });

/** A member of a group whose partitions have a state. */
async function joined(world: World): Promise<Member> {
  const who = await freshMember(world);
  await beat(world, who);
  await until(async () => {
    const groups = [{ groupId: who.groupId, topics: null }];
    const answer = await world.ask("DescribeShareGroupOffsets", { groups });
    return (answer["groups"] as { topics: unknown[] }[])[0]!.topics.length > 0;
  }, "the states are begun");
  return who;
}

const saying = (index: number, first = 0, last = 0) => ({
  partitionIndex: index,
  acknowledgementBatches: [{ firstOffset: first, lastOffset: last, acknowledgeTypes: [ACCEPT] }],
});
/** Nothing is that far. */
const NOT_HELD = saying(0, 1000, 1000);
const silent = (index: number) => ({ partitionIndex: index, acknowledgementBatches: [] });
const topicOf = (world: World, ...partitions: Value[]) => [{ topicId: world.topicId, partitions }];

function fetchBy(world: World, who: Member, fields: Value): Promise<Value> {
  return world.ask("ShareFetch", {
    maxWaitMs: 0,
    minBytes: 1,
    maxBytes: 1000,
    maxRecords: 10,
    batchSize: 10,
    topics: [],
    forgottenTopicsData: [],
    ...who,
    ...fields,
  });
}

const acknowledgeBy = (world: World, who: Member, fields: Value) =>
  world.ask("ShareAcknowledge", { topics: [], ...who, ...fields });

/** A member of a group with a session on the first partition. */
async function reading(world: World): Promise<Member> {
  const who = await joined(world);
  await fetchBy(world, who, { shareSessionEpoch: 0, topics: topicOf(world, silent(0)) });
  return who;
}

/** One that holds a record, while the state is another leader's by now. */
async function fenced(world: World): Promise<Member> {
  const who = await joined(world);
  const configs = [{ name: "share.auto.offset.reset", value: "earliest", configOperation: 0 }];
  await world.ask("IncrementalAlterConfigs", {
    resources: [{ resourceType: 32, resourceName: who.groupId, configs }],
    validateOnly: false,
  });
  const topicData = [{ name: "plain", partitionData: [{ index: 0, records: batchOf(["held"]) }] }];
  await world.ask("Produce", { acks: -1, timeoutMs: 1000, topicData }, 12);
  await fetchBy(world, who, { shareSessionEpoch: 0, topics: topicOf(world, silent(0)) });
  await readState(world, who.groupId, { leaderEpoch: NEWER_EPOCH });
  return who;
}

// Stored state

const stateOf = (world: World, groupId: string, fields: Value): Value => ({
  groupId,
  topics: [{ topicId: world.topicId, partitions: [{ partition: 0, leaderEpoch: 0, ...fields }] }],
});
const BEGUN = { partition: 0, stateEpoch: 5, startOffset: 0 };
const WRITTEN = { stateEpoch: 5, leaderEpoch: NEWER_EPOCH, startOffset: 0, stateBatches: [] };

const readState = (world: World, groupId: string, fields: Value) =>
  world.ask("ReadShareGroupState", stateOf(world, groupId, fields));
const writeState = (world: World, groupId: string, fields: Value) =>
  world.ask("WriteShareGroupState", stateOf(world, groupId, { ...WRITTEN, ...fields }));

function initialize(world: World, groupId: string, fields: Value = {}): Promise<Value> {
  const topics = [{ topicId: world.topicId, partitions: [{ ...BEGUN, ...fields }] }];
  return world.ask("InitializeShareGroupState", { groupId, topics });
}

/** A group with a state, that its leader has read. */
async function begun(world: World): Promise<string> {
  const groupId = world.unused("states");
  const key = `${groupId}:${world.topicId}:0`;
  await world.ask("FindCoordinator", { keyType: 2, coordinatorKeys: [key] });
  await initialize(world, groupId);
  await readState(world, groupId, { leaderEpoch: NEWER_EPOCH });
  return groupId;
}

/** A broker of a cluster that has not agreed on share groups. */
const without = (work: (world: World) => Promise<Value>): Promise<Value> =>
  elsewhere({}, async (world) => {
    const off = { feature: "share.version", maxVersionLevel: 0, upgradeType: SAFE_DOWNGRADE };
    await world.ask("UpdateFeatures", { timeoutMs: 1000, featureUpdates: [off], validateOnly: false });
    return work(world);
  });

type Asking = (world: World) => Promise<Value>;
const cases = (api: string, answers: Record<string, Asking>): ErrorCase[] =>
  Object.entries(answers).map(([code, answer]) => ({ api, code: code as ErrorCase["code"], answer }));

const describeGroups = (groupId: string): Asking => (world) =>
  world.ask("ShareGroupDescribe", { groupIds: [groupId], includeAuthorizedOperations: false });
const alter = (world: World, groupId: string, topicName = "plain") =>
  world.ask("AlterShareGroupOffsets", {
    groupId,
    topics: [{ topicName, partitions: [{ partitionIndex: 0, startOffset: 0 }] }],
  });
const remove = (world: World, groupId: string, topicName = "plain") =>
  world.ask("DeleteShareGroupOffsets", { groupId, topics: [{ topicName }] });

/** The id of a group of another protocol. */
async function consumerGroup(world: World): Promise<string> {
  const { groupId, memberId } = await freshMember(world);
  await world.ask("ConsumerGroupHeartbeat", {
    groupId,
    memberId,
    memberEpoch: 0,
    rebalanceTimeoutMs: 30_000,
    subscribedTopicNames: ["plain"],
    topicPartitions: [],
  });
  return groupId;
}

export const SHARE_CASES: readonly ErrorCase[] = [
  ...cases("ShareGroupHeartbeat", {
    UNKNOWN_MEMBER_ID: async (world) =>
      beat(world, { ...(await joined(world)), memberId: "nobody" }, { memberEpoch: 2 }),
    FENCED_MEMBER_EPOCH: async (world) => beat(world, await joined(world), { memberEpoch: NEWER_EPOCH }),
    GROUP_MAX_SIZE_REACHED: () =>
      elsewhere({ properties: { "group.share.max.size": "1" } }, async (world) =>
        beat(world, { ...(await joined(world)), memberId: "second" })),
    INVALID_REQUEST: async (world) => beat(world, await freshMember(world), { subscribedTopicNames: [] }),
    GROUP_ID_NOT_FOUND: async (world) => beat(world, await freshMember(world), { memberEpoch: 3 }),
    UNSUPPORTED_VERSION: () => without(async (world) => beat(world, await freshMember(world))),
  }),
  ...cases("ShareGroupDescribe", {
    GROUP_ID_NOT_FOUND: async (world) => describeGroups((await freshMember(world)).groupId)(world),
    INVALID_GROUP_ID: describeGroups(""),
    UNSUPPORTED_VERSION: () => without(describeGroups("g")),
  }),
  ...cases("ShareFetch", {
    SHARE_SESSION_NOT_FOUND: async (world) =>
      fetchBy(world, await freshMember(world), { shareSessionEpoch: 1 }),
    INVALID_SHARE_SESSION_EPOCH: async (world) =>
      fetchBy(world, await reading(world), { shareSessionEpoch: NEWER_EPOCH }),
    SHARE_SESSION_LIMIT_REACHED: () =>
      elsewhere({ properties: { "group.share.max.share.sessions": "1" } }, async (world) => {
        const who = await reading(world);
        return fetchBy(world, { ...who, memberId: "second" }, { shareSessionEpoch: 0 });
      }),
    INVALID_RECORD_STATE: async (world) =>
      fetchBy(world, await reading(world), { shareSessionEpoch: 1, topics: topicOf(world, NOT_HELD) }),
    INVALID_REQUEST: async (world) =>
      fetchBy(world, await joined(world), { shareSessionEpoch: 0, topics: topicOf(world, saying(0)) }),
    UNKNOWN_TOPIC_ID: async (world) => {
      const topics = [{ topicId: NOWHERE_ID, partitions: [silent(0)] }];
      return fetchBy(world, await joined(world), { shareSessionEpoch: 0, topics });
    },
    UNKNOWN_TOPIC_OR_PARTITION: async (world) =>
      fetchBy(world, await joined(world), { shareSessionEpoch: 0, topics: topicOf(world, silent(77)) }),
    NOT_LEADER_OR_FOLLOWER: async (world) => {
      const who = await joined(world);
      await readState(world, who.groupId, { leaderEpoch: NEWER_EPOCH });
      return fetchBy(world, who, { shareSessionEpoch: 0, topics: topicOf(world, silent(0)) });
    },
    UNSUPPORTED_VERSION: () =>
      without(async (world) => fetchBy(world, await freshMember(world), { shareSessionEpoch: 0 })),
  }),
  ...cases("ShareAcknowledge", {
    SHARE_SESSION_NOT_FOUND: async (world) =>
      acknowledgeBy(world, await freshMember(world), { shareSessionEpoch: 1 }),
    INVALID_SHARE_SESSION_EPOCH: async (world) =>
      acknowledgeBy(world, await reading(world), { shareSessionEpoch: 0 }),
    INVALID_RECORD_STATE: async (world) =>
      acknowledgeBy(world, await reading(world), { shareSessionEpoch: 1, topics: topicOf(world, NOT_HELD) }),
    INVALID_REQUEST: async (world) => {
      const topics = topicOf(world, saying(0, 5, 4));
      return acknowledgeBy(world, await reading(world), { shareSessionEpoch: 1, topics });
    },
    UNKNOWN_TOPIC_ID: async (world) => {
      const topics = [{ topicId: NOWHERE_ID, partitions: [saying(0)] }];
      return acknowledgeBy(world, await reading(world), { shareSessionEpoch: 1, topics });
    },
    UNKNOWN_TOPIC_OR_PARTITION: async (world) =>
      acknowledgeBy(world, await reading(world), { shareSessionEpoch: 1, topics: topicOf(world, saying(1)) }),
    NOT_LEADER_OR_FOLLOWER: async (world) =>
      acknowledgeBy(world, await fenced(world), { shareSessionEpoch: 1, topics: topicOf(world, saying(0)) }),
    UNSUPPORTED_VERSION: () =>
      without(async (world) => acknowledgeBy(world, await freshMember(world), { shareSessionEpoch: 1 })),
  }),
  ...cases("InitializeShareGroupState", {
    FENCED_STATE_EPOCH: async (world) => initialize(world, await begun(world), { stateEpoch: 1 }),
    INVALID_REQUEST: async (world) => initialize(world, await begun(world), { partition: -1 }),
    UNKNOWN_TOPIC_OR_PARTITION: async (world) => initialize(world, await begun(world), { partition: 77 }),
  }),
  ...cases("ReadShareGroupState", {
    FENCED_LEADER_EPOCH: async (world) => readState(world, await begun(world), { leaderEpoch: 1 }),
    INVALID_REQUEST: async (world) => {
      await begun(world);
      return readState(world, world.unused("unread"), {});
    },
  }),
  ...cases("WriteShareGroupState", {
    FENCED_STATE_EPOCH: async (world) => writeState(world, await begun(world), { stateEpoch: 1 }),
    FENCED_LEADER_EPOCH: async (world) => writeState(world, await begun(world), { leaderEpoch: 1 }),
    INVALID_REQUEST: async (world) => writeState(world, await begun(world), { partition: 1 }),
  }),
  ...cases("DeleteShareGroupState", {
    INVALID_REQUEST: async (world) =>
      world.ask("DeleteShareGroupState", stateOf(world, await begun(world), { partition: -1 })),
    UNKNOWN_TOPIC_OR_PARTITION: async (world) =>
      world.ask("DeleteShareGroupState", stateOf(world, await begun(world), { partition: 77 })),
  }),
  ...cases("ReadShareGroupStateSummary", {
    INVALID_REQUEST: async (world) =>
      world.ask("ReadShareGroupStateSummary", stateOf(world, await begun(world), { partition: -1 })),
    UNKNOWN_TOPIC_OR_PARTITION: async (world) =>
      world.ask("ReadShareGroupStateSummary", stateOf(world, await begun(world), { partition: 77 })),
  }),
  ...cases("DescribeShareGroupOffsets", {
    UNSUPPORTED_VERSION: () =>
      without((world) => world.ask("DescribeShareGroupOffsets", { groups: [{ groupId: "g", topics: null }] })),
  }),
  ...cases("AlterShareGroupOffsets", {
    NON_EMPTY_GROUP: async (world) => alter(world, (await joined(world)).groupId),
    GROUP_ID_NOT_FOUND: async (world) => alter(world, await consumerGroup(world)),
    UNKNOWN_TOPIC_OR_PARTITION: async (world) => alter(world, (await freshMember(world)).groupId, "absent"),
    UNSUPPORTED_VERSION: () => without((world) => alter(world, "g")),
  }),
  ...cases("DeleteShareGroupOffsets", {
    NON_EMPTY_GROUP: async (world) => remove(world, (await joined(world)).groupId),
    GROUP_ID_NOT_FOUND: async (world) => remove(world, (await freshMember(world)).groupId),
    UNKNOWN_TOPIC_OR_PARTITION: async (world) => {
      const { groupId } = await freshMember(world);
      await alter(world, groupId);
      return remove(world, groupId, "absent");
    },
    UNSUPPORTED_VERSION: () => without((world) => remove(world, "g")),
  }),
];

const AWAY = "the Java consumer ends with an error when a fetch says so: OFFSET_NOT_AVAILABLE, which it tries again";
const NOTHING_READ = "what does not exist was not read: offset -1";
const GONE = "the state of a partition goes with its topic";

export const SHARE_UNREACHABLE: Unreachable = {
  ShareGroupDescribe: { INVALID_REQUEST: "there is nothing about the request that could be wrong" },
  ShareFetch: {
    COORDINATOR_LOAD_IN_PROGRESS: AWAY,
    COORDINATOR_NOT_AVAILABLE: AWAY,
    KAFKA_STORAGE_ERROR: "the state lies on the same disk, and is asked for first: OFFSET_NOT_AVAILABLE",
  },
  ReadShareGroupState: { UNKNOWN_TOPIC_OR_PARTITION: GONE },
  WriteShareGroupState: { UNKNOWN_TOPIC_OR_PARTITION: GONE },
  DeleteShareGroupState: { FENCED_STATE_EPOCH: "the request carries no epoch" },
  ReadShareGroupStateSummary: { FENCED_LEADER_EPOCH: "Kafka looks at no epoch here" },
  DescribeShareGroupOffsets: {
    GROUP_ID_NOT_FOUND: NOTHING_READ,
    UNKNOWN_TOPIC_OR_PARTITION: NOTHING_READ,
  },
};
