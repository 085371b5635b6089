/** Error codes of groups of the consumer protocol (KIP-848), and of offsets committed and fetched in them. */
import { uuidFromBytes } from "../../../../../engine/core/base/uuid.ts";
import { elsewhere } from "../../../../support/broker/error_codes/world.ts";
import type { ErrorCase, Unreachable, Value, World } from "../../../../support/broker/error_codes/world.ts";

const NAMED_OFFSETS = 9;
const LEAVING_FOR_A_WHILE = -2;
let ids = 0;

/** Members make their own ids. */
function memberId(): string {
  const bytes = new Uint8Array(16).fill(3);
  bytes[15] = ++ids;
  return uuidFromBytes(bytes);
}

const joinOf = (groupId: string, fields: Value = {}): Value => ({
  groupId,
  memberId: memberId(),
  memberEpoch: 0,
  rebalanceTimeoutMs: 30_000,
  subscribedTopicNames: ["plain"],
  topicPartitions: [],
  ...fields,
});

const beat = (world: World, request: Value) => world.ask("ConsumerGroupHeartbeat", request);

interface Member {
  readonly groupId: string;
  readonly memberId: string;
  readonly memberEpoch: number;
}

async function member(world: World, fields: Value = {}): Promise<Member> {
  await world.ask("FindCoordinator", { keyType: 0, coordinatorKeys: ["g"] });
  const groupId = world.unused("consumers");
  const joined = await beat(world, joinOf(groupId, fields));
  return {
    groupId,
    memberId: joined["memberId"] as string,
    memberEpoch: joined["memberEpoch"] as number,
  };
}

async function freshGroup(world: World): Promise<string> {
  await world.ask("FindCoordinator", { keyType: 0, coordinatorKeys: ["g"] });
  return world.unused("consumers");
}

/** A static member that left for a while, replaced by another with its instance id. */
async function replacedMember(world: World): Promise<Member> {
  const first = await member(world, { instanceId: "one" });
  await beat(world, { ...first, instanceId: "one", memberEpoch: LEAVING_FOR_A_WHILE });
  await beat(world, joinOf(first.groupId, { instanceId: "one" }));
  return first;
}

const commitOf = ({ groupId, memberId: id, memberEpoch }: Member): Value => ({
  groupId,
  memberId: id,
  generationIdOrMemberEpoch: memberEpoch,
  topics: [
    { name: "plain", partitions: [{ partitionIndex: 0, committedOffset: 1, committedMetadata: "" }] },
  ],
});

const fetchOf = (fields: Value): Value => ({
  groups: [{ topics: null, ...fields }],
  requireStable: false,
});

export const CONSUMER_CASES: readonly ErrorCase[] = [
  {
    api: "ConsumerGroupHeartbeat",
    code: "UNKNOWN_MEMBER_ID",
    answer: async (world) => beat(world, { ...(await member(world)), memberId: "nobody" }),
  },
  {
    api: "ConsumerGroupHeartbeat",
    code: "FENCED_MEMBER_EPOCH",
    answer: async (world) => beat(world, { ...(await member(world)), memberEpoch: 99 }),
  },
  {
    api: "ConsumerGroupHeartbeat",
    code: "UNRELEASED_INSTANCE_ID",
    async answer(world) {
      const { groupId } = await member(world, { instanceId: "one" });
      return beat(world, joinOf(groupId, { instanceId: "one" }));
    },
  },
  {
    api: "ConsumerGroupHeartbeat",
    code: "FENCED_INSTANCE_ID",
    answer: async (world) => beat(world, { ...(await replacedMember(world)), instanceId: "one" }),
  },
  {
    api: "ConsumerGroupHeartbeat",
    code: "UNSUPPORTED_ASSIGNOR",
    answer: async (world) => beat(world, joinOf(await freshGroup(world), { serverAssignor: "luck" })),
  },
  {
    api: "ConsumerGroupHeartbeat",
    code: "GROUP_MAX_SIZE_REACHED",
    answer: () =>
      elsewhere({ properties: { "group.consumer.max.size": "1" } }, async (world) => {
        const { groupId } = await member(world);
        return beat(world, joinOf(groupId));
      }),
  },
  {
    api: "ConsumerGroupHeartbeat",
    code: "INVALID_REQUEST",
    answer: async (world) => beat(world, joinOf(await freshGroup(world), { rebalanceTimeoutMs: -1 })),
  },
  {
    api: "ConsumerGroupHeartbeat",
    code: "INVALID_REGULAR_EXPRESSION",
    answer: async (world) =>
      beat(
        world,
        joinOf(await freshGroup(world), { subscribedTopicNames: null, subscribedTopicRegex: "(" }),
      ),
  },
  {
    api: "ConsumerGroupHeartbeat",
    code: "GROUP_ID_NOT_FOUND",
    answer: async (world) => beat(world, joinOf(await freshGroup(world), { memberEpoch: 3 })),
  },
  {
    api: "ConsumerGroupHeartbeat",
    code: "UNSUPPORTED_VERSION",
    answer: () =>
      elsewhere({ properties: { "group.coordinator.rebalance.protocols": "classic" } }, async (world) =>
        beat(world, joinOf(await freshGroup(world))),
      ),
  },
  {
    api: "ConsumerGroupDescribe",
    code: "GROUP_ID_NOT_FOUND",
    answer: async (world) =>
      world.ask("ConsumerGroupDescribe", {
        groupIds: [await freshGroup(world)],
        includeAuthorizedOperations: false,
      }),
  },
  {
    api: "ConsumerGroupDescribe",
    code: "INVALID_GROUP_ID",
    answer: (world) =>
      world.ask("ConsumerGroupDescribe", { groupIds: [""], includeAuthorizedOperations: false }),
  },
  {
    api: "ConsumerGroupDescribe",
    code: "UNSUPPORTED_VERSION",
    answer: () =>
      elsewhere({ properties: { "group.coordinator.rebalance.protocols": "classic" } }, (world) =>
        world.ask("ConsumerGroupDescribe", { groupIds: ["g"], includeAuthorizedOperations: false }),
      ),
  },
  {
    api: "OffsetCommit",
    code: "STALE_MEMBER_EPOCH",
    answer: async (world) =>
      world.ask("OffsetCommit", commitOf({ ...(await member(world)), memberEpoch: 99 }), NAMED_OFFSETS),
  },
  {
    api: "OffsetFetch",
    code: "STALE_MEMBER_EPOCH",
    answer: async (world) =>
      world.ask("OffsetFetch", fetchOf({ ...(await member(world)), memberEpoch: 99 })),
  },
  {
    api: "OffsetFetch",
    code: "UNKNOWN_MEMBER_ID",
    answer: async (world) =>
      world.ask("OffsetFetch", fetchOf({ ...(await member(world)), memberId: "nobody" })),
  },
  {
    api: "OffsetFetch",
    code: "UNSTABLE_OFFSET_COMMIT",
    async answer(world) {
      const groupId = await freshGroup(world);
      const transactionalId = world.unused("txn");
      await world.ask("FindCoordinator", { keyType: 1, coordinatorKeys: [transactionalId] });
      const made = await world.ask("InitProducerId", { transactionalId, transactionTimeoutMs: 60_000 });
      await world.ask("TxnOffsetCommit", {
        transactionalId,
        groupId,
        producerId: made["producerId"],
        producerEpoch: made["producerEpoch"],
        topics: [
          {
            topicId: world.topicId,
            partitions: [{ partitionIndex: 0, committedOffset: 1, committedMetadata: "" }],
          },
        ],
      });
      const topics = [{ topicId: world.topicId, partitionIndexes: [0] }];
      return world.ask("OffsetFetch", { groups: [{ groupId, topics }], requireStable: true });
    },
  },
];

export const CONSUMER_UNREACHABLE: Unreachable = {
  OffsetFetch: { GROUP_ID_NOT_FOUND: "a group that does not exist has committed nothing: offset -1" },
  ConsumerGroupDescribe: { INVALID_REQUEST: "there is nothing about the request that could be wrong" },
};
