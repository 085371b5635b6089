/** Error codes of the classic group protocol, of offsets and of what describes and deletes groups. */
import type { Client } from "../../../../../engine/cluster/client/client.ts";
import { uuidFromBytes } from "../../../../../engine/core/base/uuid.ts";
import { elsewhere } from "../../../../support/broker/error_codes/world.ts";
import type { ErrorCase, Unreachable, Value, World } from "../../../../support/broker/error_codes/world.ts";

const NO_SUCH_ID = uuidFromBytes(new Uint8Array(16).fill(7));
const NAMED_OFFSETS = 9;
const SESSION_TIMEOUT_MS = 30_000;

/** A version 0 subscription to nothing: any bytes do for a protocol type of one's own. */
const PROTOCOLS = [
  { name: "range", metadata: new Uint8Array([0, 0, 0, 0, 0, 0, 0xff, 0xff, 0xff, 0xff]) },
];

function joinOf(groupId: string, fields: Value = {}): Value {
  return {
    groupId,
    sessionTimeoutMs: SESSION_TIMEOUT_MS,
    rebalanceTimeoutMs: SESSION_TIMEOUT_MS,
    memberId: "",
    groupInstanceId: null,
    protocolType: "consumer",
    protocols: PROTOCOLS,
    ...fields,
  };
}

type Member = {
  readonly groupId: string;
  readonly memberId: string;
  readonly generationId: number;
};

/** What SyncGroup 5 wants to be told again. */
const PROTOCOL = { protocolType: "consumer", protocolName: "range" };

/** Makes the topic that groups are kept in. */
const findCoordinator = (world: World) =>
  world.ask("FindCoordinator", { keyType: 0, coordinatorKeys: ["g"] });

/** A group whose only member has joined, and with `sync` holds its assignment. */
async function groupOfOne(world: World, sync = true, fields: Value = {}): Promise<Member> {
  const groupId = world.unused("group");
  let joined = await world.ask("JoinGroup", joinOf(groupId, fields));
  if (fields["groupInstanceId"] === undefined) {
    joined = await world.ask("JoinGroup", joinOf(groupId, { memberId: joined["memberId"], ...fields }));
  }
  const member = {
    groupId,
    memberId: joined["memberId"] as string,
    generationId: joined["generationId"] as number,
  };
  if (sync) {
    await world.ask("SyncGroup", {
      ...member,
      protocolType: (fields["protocolType"] as string | undefined) ?? "consumer",
      protocolName: "range",
      groupInstanceId: (fields["groupInstanceId"] as string | undefined) ?? null,
      assignments: [
        { memberId: member.memberId, assignment: new Uint8Array([0, 0, 0, 0, 0, 0, 0, 0, 0, 0]) },
      ],
    });
  }
  return member;
}

/** While a second member's JoinGroup waits for the first: the group is preparing a rebalance. */
async function whileRebalancing(world: World, work: (member: Member) => Promise<Value>): Promise<Value> {
  const member = await groupOfOne(world);
  const second: Client = await world.running.connect();
  const asked = await world.ask("JoinGroup", joinOf(member.groupId), undefined, second);
  const parked = world.ask(
    "JoinGroup",
    joinOf(member.groupId, { memberId: asked["memberId"] }),
    undefined,
    second,
  );
  parked.catch(() => {});
  for (;;) {
    const beat = await world.ask("Heartbeat", member);
    if (beat["errorCode"] !== 0) break;
  }
  const answer = await work(member);
  await world.ask("LeaveGroup", { groupId: member.groupId, members: [{ memberId: member.memberId }] });
  second.close();
  return answer;
}

const commitOf = (
  groupId: string,
  fields: Value = {},
  partition: Value = {},
  topic: Value = { name: "plain" },
): Value => ({
  groupId,
  generationIdOrMemberEpoch: -1,
  memberId: "",
  topics: [
    {
      ...topic,
      partitions: [{ partitionIndex: 0, committedOffset: 1, committedMetadata: "", ...partition }],
    },
  ],
  ...fields,
});

const commit = (world: World, request: Value) => world.ask("OffsetCommit", request, NAMED_OFFSETS);

const fetchOf = (groupId: string, fields: Value = {}): Value => ({
  groups: [{ groupId, topics: null, ...fields }],
  requireStable: false,
});

const withMember = (work: (world: World, member: Member) => Promise<Value>) => async (world: World) =>
  work(world, await groupOfOne(world));

/** Static members: a second one with the same instance id fences the first. */
async function fencedInstance(world: World): Promise<Member & { groupInstanceId: string }> {
  const groupInstanceId = "one";
  const first = await groupOfOne(world, true, { groupInstanceId });
  await world.ask("JoinGroup", joinOf(first.groupId, { groupInstanceId }));
  return { ...first, groupInstanceId };
}

export const GROUP_CASES: readonly ErrorCase[] = [
  {
    api: "OffsetCommit",
    code: "UNKNOWN_SERVER_ERROR",
    answer: () =>
      elsewhere({ properties: { "message.max.bytes": "500" } }, async (world) => {
        await findCoordinator(world);
        return commit(world, commitOf("large", {}, { committedMetadata: "x".repeat(4000) }));
      }),
  },
  {
    api: "JoinGroup",
    code: "MEMBER_ID_REQUIRED",
    answer: (world) => world.ask("JoinGroup", joinOf(world.unused("group"))),
  },
  {
    api: "JoinGroup",
    code: "UNKNOWN_MEMBER_ID",
    answer: (world) => world.ask("JoinGroup", joinOf(world.unused("group"), { memberId: "nobody" })),
  },
  {
    api: "JoinGroup",
    code: "INCONSISTENT_GROUP_PROTOCOL",
    answer: withMember((world, { groupId }) =>
      world.ask("JoinGroup", joinOf(groupId, { protocolType: "connect" })),
    ),
  },
  {
    api: "JoinGroup",
    code: "INVALID_SESSION_TIMEOUT",
    answer: (world) => world.ask("JoinGroup", joinOf(world.unused("group"), { sessionTimeoutMs: 1 })),
  },
  { api: "JoinGroup", code: "INVALID_GROUP_ID", answer: (world) => world.ask("JoinGroup", joinOf("")) },
  {
    api: "JoinGroup",
    code: "GROUP_MAX_SIZE_REACHED",
    answer: () =>
      elsewhere({ properties: { "group.max.size": "1" } }, async (world) => {
        await findCoordinator(world);
        const { groupId } = await groupOfOne(world);
        const second = await world.running.connect();
        const asked = await world.ask("JoinGroup", joinOf(groupId), undefined, second);
        const answer =
          asked["errorCode"] === 79
            ? await world.ask(
                "JoinGroup",
                joinOf(groupId, { memberId: asked["memberId"] }),
                undefined,
                second,
              )
            : asked;
        second.close();
        return answer;
      }),
  },
  {
    api: "JoinGroup",
    code: "FENCED_INSTANCE_ID",
    async answer(world) {
      const { groupId, groupInstanceId, memberId } = await fencedInstance(world);
      return world.ask("JoinGroup", joinOf(groupId, { groupInstanceId, memberId }));
    },
  },
  {
    api: "Heartbeat",
    code: "REBALANCE_IN_PROGRESS",
    answer: (world) => whileRebalancing(world, (member) => world.ask("Heartbeat", member)),
  },
  {
    api: "Heartbeat",
    code: "UNKNOWN_MEMBER_ID",
    answer: withMember((world, member) => world.ask("Heartbeat", { ...member, memberId: "nobody" })),
  },
  {
    api: "Heartbeat",
    code: "ILLEGAL_GENERATION",
    answer: withMember((world, member) => world.ask("Heartbeat", { ...member, generationId: 99 })),
  },
  {
    api: "Heartbeat",
    code: "FENCED_INSTANCE_ID",
    answer: async (world) => world.ask("Heartbeat", { ...(await fencedInstance(world)) }),
  },
  {
    api: "Heartbeat",
    code: "INVALID_GROUP_ID",
    answer: (world) => world.ask("Heartbeat", { groupId: "", memberId: "x", generationId: 1 }),
  },
  {
    api: "LeaveGroup",
    code: "UNKNOWN_MEMBER_ID",
    answer: withMember((world, { groupId }) =>
      world.ask("LeaveGroup", { groupId, members: [{ memberId: "nobody" }] }),
    ),
  },
  {
    api: "LeaveGroup",
    code: "FENCED_INSTANCE_ID",
    async answer(world) {
      const { groupId, groupInstanceId, memberId } = await fencedInstance(world);
      return world.ask("LeaveGroup", { groupId, members: [{ memberId, groupInstanceId }] });
    },
  },
  {
    api: "LeaveGroup",
    code: "INVALID_GROUP_ID",
    answer: (world) => world.ask("LeaveGroup", { groupId: "", members: [{ memberId: "x" }] }),
  },
  {
    api: "SyncGroup",
    code: "REBALANCE_IN_PROGRESS",
    answer: (world) =>
      whileRebalancing(world, (member) =>
        world.ask("SyncGroup", { ...member, ...PROTOCOL, assignments: [] }),
      ),
  },
  {
    api: "SyncGroup",
    code: "UNKNOWN_MEMBER_ID",
    answer: withMember((world, member) =>
      world.ask("SyncGroup", { ...member, ...PROTOCOL, memberId: "nobody", assignments: [] }),
    ),
  },
  {
    api: "SyncGroup",
    code: "ILLEGAL_GENERATION",
    answer: withMember((world, member) =>
      world.ask("SyncGroup", { ...member, ...PROTOCOL, generationId: 99, assignments: [] }),
    ),
  },
  {
    api: "SyncGroup",
    code: "INCONSISTENT_GROUP_PROTOCOL",
    answer: withMember((world, member) =>
      world.ask("SyncGroup", {
        ...member,
        protocolType: "connect",
        protocolName: "range",
        assignments: [],
      }),
    ),
  },
  {
    api: "SyncGroup",
    code: "FENCED_INSTANCE_ID",
    answer: async (world) =>
      world.ask("SyncGroup", { ...(await fencedInstance(world)), ...PROTOCOL, assignments: [] }),
  },
  {
    api: "SyncGroup",
    code: "INVALID_GROUP_ID",
    answer: (world) =>
      world.ask("SyncGroup", {
        groupId: "",
        memberId: "x",
        generationId: 1,
        ...PROTOCOL,
        assignments: [],
      }),
  },
  {
    api: "OffsetCommit",
    code: "UNKNOWN_MEMBER_ID",
    answer: withMember((world, { generationId, groupId }) =>
      commit(world, commitOf(groupId, { memberId: "nobody", generationIdOrMemberEpoch: generationId })),
    ),
  },
  {
    api: "OffsetCommit",
    code: "ILLEGAL_GENERATION",
    answer: withMember((world, { groupId, memberId }) =>
      commit(world, commitOf(groupId, { memberId, generationIdOrMemberEpoch: 99 })),
    ),
  },
  {
    api: "OffsetCommit",
    code: "REBALANCE_IN_PROGRESS",
    async answer(world) {
      const { generationId, groupId, memberId } = await groupOfOne(world, false);
      return commit(world, commitOf(groupId, { memberId, generationIdOrMemberEpoch: generationId }));
    },
  },
  {
    api: "OffsetCommit",
    code: "OFFSET_METADATA_TOO_LARGE",
    answer: (world) =>
      commit(world, commitOf(world.unused("group"), {}, { committedMetadata: "x".repeat(5000) })),
  },
  {
    api: "OffsetCommit",
    code: "FENCED_INSTANCE_ID",
    async answer(world) {
      const { generationId, groupId, groupInstanceId, memberId } = await fencedInstance(world);
      const fields = { memberId, groupInstanceId, generationIdOrMemberEpoch: generationId };
      return commit(world, commitOf(groupId, fields));
    },
  },
  {
    api: "OffsetCommit",
    code: "UNKNOWN_TOPIC_OR_PARTITION",
    answer: (world) => commit(world, commitOf(world.unused("group"), {}, {}, { name: "absent" })),
  },
  {
    api: "OffsetCommit",
    code: "UNKNOWN_TOPIC_ID",
    answer: (world) =>
      world.ask("OffsetCommit", commitOf(world.unused("group"), {}, {}, { topicId: NO_SUCH_ID })),
  },
  {
    api: "OffsetCommit",
    code: "GROUP_ID_NOT_FOUND",
    answer: (world) =>
      commit(
        world,
        commitOf(world.unused("group"), { memberId: "nobody", generationIdOrMemberEpoch: 3 }),
      ),
  },
  {
    api: "OffsetFetch",
    code: "UNKNOWN_TOPIC_ID",
    answer: (world) =>
      world.ask(
        "OffsetFetch",
        fetchOf("any", { topics: [{ topicId: NO_SUCH_ID, partitionIndexes: [0] }] }),
      ),
  },
  {
    api: "DescribeGroups",
    code: "GROUP_ID_NOT_FOUND",
    answer: (world) => world.ask("DescribeGroups", { groups: [world.unused("group")] }),
  },
  {
    api: "DeleteGroups",
    code: "NON_EMPTY_GROUP",
    answer: withMember((world, { groupId }) => world.ask("DeleteGroups", { groupsNames: [groupId] })),
  },
  {
    api: "DeleteGroups",
    code: "GROUP_ID_NOT_FOUND",
    answer: (world) => world.ask("DeleteGroups", { groupsNames: [world.unused("group")] }),
  },
  {
    api: "OffsetDelete",
    code: "GROUP_ID_NOT_FOUND",
    answer: (world) => world.ask("OffsetDelete", { groupId: world.unused("group"), topics: [] }),
  },
  {
    api: "OffsetDelete",
    code: "NON_EMPTY_GROUP",
    async answer(world) {
      const { groupId } = await groupOfOne(world, true, { protocolType: "connect" });
      return world.ask("OffsetDelete", {
        groupId,
        topics: [{ name: "plain", partitions: [{ partitionIndex: 0 }] }],
      });
    },
  },
  {
    api: "OffsetDelete",
    code: "GROUP_SUBSCRIBED_TO_TOPIC",
    async answer(world) {
      // Version 0 of the embedded subscription: one topic, no user data.
      const metadata = new Uint8Array([
        0,
        0,
        0,
        0,
        0,
        1,
        0,
        5,
        ...new TextEncoder().encode("plain"),
        255,
        255,
        255,
        255,
      ]);
      const { groupId } = await groupOfOne(world, true, { protocols: [{ name: "range", metadata }] });
      return world.ask("OffsetDelete", {
        groupId,
        topics: [{ name: "plain", partitions: [{ partitionIndex: 0 }] }],
      });
    },
  },
  {
    api: "OffsetDelete",
    code: "UNKNOWN_TOPIC_OR_PARTITION",
    async answer(world) {
      const groupId = world.unused("group");
      await commit(world, commitOf(groupId));
      return world.ask("OffsetDelete", {
        groupId,
        topics: [{ name: "absent", partitions: [{ partitionIndex: 0 }] }],
      });
    },
  },
];

const ANY_ID = {
  INVALID_GROUP_ID: "every id is legal, the empty one too, which only clients of long ago use",
} as const;

export const GROUP_UNREACHABLE: Unreachable = {
  JoinGroup: { REBALANCE_IN_PROGRESS: "a JoinGroup during a rebalance takes part in it" },
  OffsetCommit: ANY_ID,
  OffsetFetch: ANY_ID,
  OffsetDelete: ANY_ID,
  DescribeGroups: ANY_ID,
  DeleteGroups: ANY_ID,
};
