/** Error codes of streams groups (KIP-1071). */
import { topologyOf } from "../../../../support/group/streams/topologies.ts";
import { elsewhere } from "../../../../support/broker/error_codes/world.ts";
import type { ErrorCase, Value, World } from "../../../../support/broker/error_codes/world.ts";

const SAFE_DOWNGRADE = 2;
const NEWER_EPOCH = 99;
const STATIC = { instanceId: "static" };

async function freshGroup(world: World): Promise<string> {
  await world.ask("FindCoordinator", { keyType: 0, coordinatorKeys: ["g"] });
  return world.unused("streams");
}

const beat = (world: World, groupId: string, fields: Value = {}) =>
  world.ask("StreamsGroupHeartbeat", {
    groupId,
    memberId: "m1",
    memberEpoch: 0,
    endpointInformationEpoch: 0,
    ...fields,
  });
const join = (world: World, groupId: string, fields: Value = {}) =>
  beat(world, groupId, { rebalanceTimeoutMs: 1000, topology: topologyOf({ reads: ["plain"] }), ...fields });

async function joined(world: World, fields: Value = {}): Promise<string> {
  const groupId = await freshGroup(world);
  await join(world, groupId, fields);
  return groupId;
}

/** Runs `work` on a broker with the streams.version feature disabled. */
const without = (work: (world: World) => Promise<Value>): Promise<Value> =>
  elsewhere({}, async (world) => {
    const off = { feature: "streams.version", maxVersionLevel: 0, upgradeType: SAFE_DOWNGRADE };
    await world.ask("UpdateFeatures", { timeoutMs: 1000, featureUpdates: [off], validateOnly: false });
    return work(world);
  });

type Asking = (world: World) => Promise<Value>;
const cases = (api: string, responses: Record<string, Asking>): ErrorCase[] =>
  Object.entries(responses).map(([code, response]) => ({ api, code: code as ErrorCase["code"], answer: response }));

const describeGroup =
  (groupId: string): Asking =>
  (world) =>
    world.ask("StreamsGroupDescribe", { groupIds: [groupId], includeAuthorizedOperations: false });

export const STREAMS_CASES: readonly ErrorCase[] = [
  ...cases("StreamsGroupHeartbeat", {
    UNKNOWN_MEMBER_ID: async (world) => beat(world, await joined(world), { memberId: "nobody", memberEpoch: 1 }),
    FENCED_MEMBER_EPOCH: async (world) => beat(world, await joined(world), { memberEpoch: NEWER_EPOCH }),
    GROUP_MAX_SIZE_REACHED: () =>
      elsewhere({ properties: { "group.streams.max.size": "1" } }, async (world) =>
        join(world, await joined(world), { memberId: "m2" }),
      ),
    INVALID_REQUEST: async (world) => join(world, await freshGroup(world), { instanceId: "" }),
    UNRELEASED_INSTANCE_ID: async (world) => join(world, await joined(world, STATIC), { ...STATIC, memberId: "m2" }),
    FENCED_INSTANCE_ID: async (world) =>
      beat(world, await joined(world, STATIC), { ...STATIC, memberId: "m2", memberEpoch: 1 }),
    STREAMS_INVALID_TOPOLOGY: async (world) =>
      join(world, await freshGroup(world), { topology: topologyOf({ reads: ["__consumer_offsets"] }) }),
    GROUP_ID_NOT_FOUND: async (world) => beat(world, await freshGroup(world), { memberEpoch: 3 }),
    UNSUPPORTED_VERSION: () => without(async (world) => join(world, await freshGroup(world))),
  }),
  ...cases("StreamsGroupDescribe", {
    GROUP_ID_NOT_FOUND: async (world) => describeGroup(await freshGroup(world))(world),
    INVALID_GROUP_ID: describeGroup(""),
    UNSUPPORTED_VERSION: () => without(describeGroup("g")),
  }),
  ...cases("StreamsGroupTopologyDescriptionUpdate", {
    UNSUPPORTED_VERSION: async (world) =>
      world.ask("StreamsGroupTopologyDescriptionUpdate", {
        groupId: await joined(world),
        memberId: "m1",
        topologyEpoch: 0,
        topologyDescription: { subtopologies: [], globalStores: [] },
      }),
  }),
];
