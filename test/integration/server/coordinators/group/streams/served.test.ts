/** Tests streams groups over the wire: member lifecycle, internal topics, offsets and configs. */
import { afterEach, beforeEach, describe, expect, test } from "bun:test";
import type { Client } from "../../../../../../engine/cluster/client/client.ts";
import { incrementalAlterConfigs } from "../../../../../../engine/cluster/store/metadata_changes.ts";
import { ErrorCode } from "../../../../../../engine/core/model/error_code.ts";
import { joinGroupRequest, joinGroupResponse } from "../../../../../../engine/core/wire/api/11_join_group.ts";
import {
  streamsGroupHeartbeatRequest,
  streamsGroupHeartbeatResponse,
} from "../../../../../../engine/core/wire/api/88_streams_group_heartbeat.ts";
import {
  streamsGroupDescribeRequest,
  streamsGroupDescribeResponse,
} from "../../../../../../engine/core/wire/api/89_streams_group_describe.ts";
import type { InputOf } from "../../../../../../engine/core/wire/schema.ts";
import { startTestBroker, until } from "../../../../../support/broker/harness.ts";
import type { TestBroker } from "../../../../../support/broker/harness.ts";
import { LeapingClock } from "../../../../../support/leaping_clock.ts";
import {
  commit,
  createTopic,
  deleteGroup,
  deleteOffsets,
  fetch,
  findGroup,
  listed,
} from "../../../../../support/group/wire_groups.ts";
import { WORD_COUNT, topologyOf } from "../../../../../support/group/streams/topologies.ts";

const BEAT = { request: streamsGroupHeartbeatRequest, response: streamsGroupHeartbeatResponse };
const DESCRIBE = { request: streamsGroupDescribeRequest, response: streamsGroupDescribeResponse };
const GROUP_RESOURCE = 32;
const AT_ONCE = { "group.streams.initial.rebalance.delay.ms": "0", "group.streams.assignment.interval.ms": "0" };
/** The default of offsets.retention.minutes. */
const RETENTION_MS = 7 * 24 * 3_600_000;
const NOTHING_OWNED = { activeTasks: [], standbyTasks: [], warmupTasks: [] };

type Beat = Partial<InputOf<typeof streamsGroupHeartbeatRequest>>;
type Response = Awaited<ReturnType<typeof beat>>;

const clock = new LeapingClock();
let running: TestBroker;
let client: Client;

function beat(groupId: string, memberId: string, memberEpoch: number, fields: Beat = {}) {
  return client.call(BEAT, { groupId, memberId, memberEpoch, endpointInformationEpoch: 0, ...fields });
}

/** Each member joins with its own process ID. */
function join(groupId: string, memberId: string, fields: Beat = {}) {
  const joining = { rebalanceTimeoutMs: 20_000, topology: WORD_COUNT, processId: memberId, ...NOTHING_OWNED };
  return beat(groupId, memberId, 0, { ...joining, ...fields });
}

async function describeGroup(groupId: string) {
  return (await client.call(DESCRIBE, { groupIds: [groupId], includeAuthorizedOperations: true })).groups[0]!;
}

const tasksOf = ({ activeTasks, standbyTasks, warmupTasks }: Response): Beat => ({
  activeTasks,
  standbyTasks,
  warmupTasks,
});
const statusesOf = ({ status }: Response) => status!.map(({ statusCode }) => statusCode);

/** Joins the group, and joins again once its internal topics exist. */
async function ready(groupId: string, memberId = "m1", fields: Beat = {}): Promise<Response> {
  await join(groupId, memberId, fields);
  await until(() => running.store.image.topic("word-counts") !== undefined, "internal topics are created");
  return join(groupId, memberId, fields);
}

async function configure(groupId: string, configs: Readonly<Record<string, string>>): Promise<void> {
  const changes = Object.entries(configs).map(([name, value]) => ({ name, value, configOperation: 0 }));
  const resource = { resourceType: GROUP_RESOURCE, resourceName: groupId, configs: changes };
  const [result] = await incrementalAlterConfigs(running.store, [resource], { validateOnly: false });
  expect(result!.errorMessage).toBeNull();
}

/** Advances the clock and reconnects, because the jump exceeds the idle connection timeout. */
async function wait(ms: number): Promise<void> {
  clock.leap(ms);
  client.close();
  client = await running.connect();
}

async function start(properties: Readonly<Record<string, string>> = AT_ONCE): Promise<void> {
  running = await startTestBroker({ properties: { ...properties, "offsets.topic.num.partitions": "1" }, clock });
  client = await running.connect();
  await findGroup(client, "any");
}

beforeEach(async () => {
  await start();
  await createTopic(client, "lines", 2);
});

afterEach(async () => {
  client.close();
  await running.stop();
});

describe("a group", () => {
  test("creates its internal topics, assigns, hands tasks over, and is deleted when it is empty", async () => {
    const first = await join("words", "m1");
    expect([first.memberEpoch, statusesOf(first), first.activeTasks]).toEqual([2, [3], []]);
    expect((await describeGroup("words")).groupState).toBe("NotReady");
    await until(() => running.store.image.topic("word-counts") !== undefined, "internal topics are created");
    const alone = await beat("words", "m1", 2);
    const all = [
      { subtopologyId: "0", partitions: [0, 1] },
      { subtopologyId: "1", partitions: [0, 1] },
    ];
    expect([alone.memberEpoch, statusesOf(alone), alone.activeTasks]).toEqual([3, [], all]);
    expect(await beat("words", "m1", 3)).toMatchObject({ memberEpoch: 3, activeTasks: null });

    const second = await join("words", "m2");
    // m2 gets no tasks until m1 has revoked them.
    expect([second.memberEpoch, second.activeTasks]).toEqual([4, []]);
    const giving = await beat("words", "m1", 3, tasksOf(alone));
    const half = [
      { subtopologyId: "0", partitions: [0] },
      { subtopologyId: "1", partitions: [0] },
    ];
    expect([giving.memberEpoch, giving.activeTasks]).toEqual([3, half]);
    expect((await beat("words", "m2", 4)).activeTasks).toBeNull();
    expect((await beat("words", "m1", 3, tasksOf(giving))).memberEpoch).toBe(4);
    const given = await beat("words", "m2", 4);
    expect(given.activeTasks).toEqual([
      { subtopologyId: "0", partitions: [1] },
      { subtopologyId: "1", partitions: [1] },
    ]);

    expect(await listed(client)).toMatchObject({ words: "Stable streams streams" });
    expect(await describeGroup("words")).toMatchObject({
      groupState: "Stable",
      authorizedOperations: 3400,
      topology: {
        subtopologies: [
          { sourceTopics: ["lines"], repartitionSinkTopics: ["words"] },
          { repartitionSourceTopics: [{ name: "words", partitions: 2 }], stateChangelogTopics: [{ partitions: 2 }] },
        ],
      },
      members: [{ assignment: { activeTasks: half } }, { assignment: { activeTasks: given.activeTasks! } }],
    });
    expect(await deleteGroup(client, "words")).toBe(ErrorCode.NON_EMPTY_GROUP);
    for (const memberId of ["m1", "m2"]) expect((await beat("words", memberId, -1)).memberEpoch).toBe(-1);
    expect(await deleteGroup(client, "words")).toBe(0);
    expect(await listed(client)).toEqual({});
  });

  test("says why its internal topics cannot be created", async () => {
    const [source, counting] = WORD_COUNT.subtopologies;
    const topicConfigs = [{ key: "cleanup.policy", value: "nonsense" }];
    const stateChangelogTopics = [{ ...counting!.stateChangelogTopics[0]!, topicConfigs }];
    const topology = { epoch: 0, subtopologies: [source!, { ...counting!, stateChangelogTopics }] };
    await join("words", "m1", { topology });
    await until(async () => {
      const { status } = await beat("words", "m1", 0, { rebalanceTimeoutMs: 1000, topology });
      return status![0]!.statusDetail.includes("creation failed: word-counts (");
    }, "the reason is told");
  });

  test("tells missing and new source topics, and follows them", async () => {
    const topology = topologyOf({ reads: ["later"] });
    const waiting = await join("late", "m1", { topology });
    expect([statusesOf(waiting), waiting.activeTasks]).toEqual([[1], []]);
    await createTopic(client, "later", 3);
    const found = await beat("late", "m1", waiting.memberEpoch);
    expect([statusesOf(found), found.activeTasks]).toEqual([[], [{ subtopologyId: "0", partitions: [0, 1, 2] }]]);
  });

  test("keeps one topology: others are refused, an older one is told so", async () => {
    const newer = { ...WORD_COUNT, epoch: 2 };
    await join("words", "m1", { topology: newer });
    expect(statusesOf(await join("words", "m2"))).toContain(0);
    const other = { ...topologyOf({ reads: ["lines"] }), epoch: 2 };
    expect(await join("words", "m3", { topology: other })).toMatchObject({ errorCode: ErrorCode.INVALID_REQUEST });
    const turned = { epoch: 2, subtopologies: [...WORD_COUNT.subtopologies].reverse() };
    expect((await join("words", "m4", { topology: turned })).errorCode).toBe(0);
  });

  test("ends whole when a member asks for it, until everybody has gone", async () => {
    await ready("words");
    const { memberEpoch } = await join("words", "m2");
    expect(statusesOf(await beat("words", "m2", memberEpoch, { shutdownApplication: true }))).toEqual([4]);
    expect(statusesOf(await join("words", "m1"))).toEqual([4]);
    for (const memberId of ["m1", "m2"]) await beat("words", memberId, -1);
    expect(statusesOf(await join("words", "m3"))).toEqual([]);
  });

  test("tells where the state of a partition can be asked for", async () => {
    const userEndpoint = { host: "one", port: 8080 };
    const { endpointInformationEpoch, partitionsByUserEndpoint } = await ready("words", "m1", { userEndpoint });
    const both = [0, 1];
    expect(partitionsByUserEndpoint).toEqual([
      {
        userEndpoint,
        activePartitions: [
          { topic: "lines", partitions: both },
          { topic: "words", partitions: both },
        ],
        standbyPartitions: [],
      },
    ]);
    const { memberEpoch } = await join("words", "m2");
    const known = await beat("words", "m2", memberEpoch, { endpointInformationEpoch });
    expect(known.partitionsByUserEndpoint).toBeNull();
  });

  test("becomes a classic one, and the other way round, while it is empty", async () => {
    const classic = {
      groupId: "words",
      sessionTimeoutMs: 10_000,
      rebalanceTimeoutMs: 10_000,
      memberId: "",
      protocolType: "consumer",
      protocols: [{ name: "range", metadata: new Uint8Array() }],
    };
    const ask = () => client.call({ request: joinGroupRequest, response: joinGroupResponse }, classic, 2);
    await join("words", "m1");
    expect((await ask()).errorCode).toBe(ErrorCode.INCONSISTENT_GROUP_PROTOCOL);
    await beat("words", "m1", -1);
    expect((await ask()).errorCode).toBe(0);
    expect((await join("words", "m1")).errorCode).toBe(ErrorCode.GROUP_ID_NOT_FOUND);
    expect(await commit(client, "plain", "lines", { 0: 3 })).toEqual([0]);
    expect((await join("plain", "m1")).errorCode).toBe(0);
    expect(await fetch(client, "plain", "lines", [0])).toEqual([3]);
  });
});

test("offsets are committed by members at their epoch, and for tasks that they were given by then", async () => {
  const { memberEpoch } = await ready("words");
  const by = (epoch: number, memberId = "m1") => commit(client, "words", "lines", { 0: 5 }, { memberId, epoch });
  expect(await by(memberEpoch)).toEqual([0]);
  expect(await by(memberEpoch + 1)).toEqual([ErrorCode.STALE_MEMBER_EPOCH]);
  expect(await by(memberEpoch, "nobody")).toEqual([ErrorCode.UNKNOWN_MEMBER_ID]);
  expect(await commit(client, "words", "lines", { 0: 5 })).toEqual([ErrorCode.UNKNOWN_MEMBER_ID]);
  await join("words", "m2");
  const reported = { activeTasks: [{ subtopologyId: "0", partitions: [0] }], standbyTasks: [], warmupTasks: [] };
  const later = await beat("words", "m1", memberEpoch, reported);
  expect(later.memberEpoch).toBe(memberEpoch + 1);
  // The previous epoch is valid for partition 0, which m1 still owns, but not for the revoked partition 1.
  expect(await by(memberEpoch)).toEqual([0]);
  expect(await commit(client, "words", "lines", { 1: 5 }, { memberId: "m1", epoch: memberEpoch })).toEqual([
    ErrorCode.STALE_MEMBER_EPOCH,
  ]);
  expect(await fetch(client, "words", "lines", [0], { memberId: "m1", memberEpoch: memberEpoch + 1 })).toEqual([5]);
  expect(await fetch(client, "words", "lines", [0], { memberId: "m1", memberEpoch })).toBe("error 113");
  expect(await deleteOffsets(client, "words", "lines", [0])).toEqual([ErrorCode.GROUP_SUBSCRIBED_TO_TOPIC]);
});

test("offsets expire once nobody is left, and the group with them", async () => {
  const { memberEpoch } = await ready("words");
  await commit(client, "words", "lines", { 0: 5 }, { memberId: "m1", epoch: memberEpoch });
  await beat("words", "m1", -1);
  await wait(RETENTION_MS - 60_000);
  expect(await fetch(client, "words", "lines", [0])).toEqual([5]);
  // The coordinator checks for expired offsets every ten minutes.
  await wait(11 * 60_000);
  await until(async () => (await listed(client))["words"] === undefined, "the group is gone");
  expect(await fetch(client, "words", "lines", [0])).toEqual([-1]);
});

test("a member that has not got its answer is told again", async () => {
  const { memberEpoch } = await ready("words");
  const told = await beat("words", "m1", memberEpoch, NOTHING_OWNED);
  expect(told.activeTasks).toHaveLength(2);
  expect((await beat("words", "m1", memberEpoch, tasksOf(told))).activeTasks).toBeNull();
});

describe("configs of a group", () => {
  test("streams.heartbeat.interval.ms and streams.session.timeout.ms", async () => {
    await configure("own", { "streams.heartbeat.interval.ms": "7000", "streams.session.timeout.ms": "60000" });
    const joined = [await join("usual", "m1"), await join("own", "m1")];
    expect(joined.map(({ heartbeatIntervalMs }) => heartbeatIntervalMs)).toEqual([5000, 7000]);
    clock.leap(50_000);
    await until(async () => (await describeGroup("usual")).members.length === 0, "who is silent is removed");
    expect((await beat("own", "m1", 2)).errorCode).toBe(ErrorCode.NONE);
  });

  test("streams.task.offset.interval.ms and streams.acceptable.recovery.lag are sent to members", async () => {
    await configure("words", { "streams.task.offset.interval.ms": "20000", "streams.acceptable.recovery.lag": "7" });
    expect(await join("words", "m1")).toMatchObject({ taskOffsetIntervalMs: 20_000, acceptableRecoveryLag: 7 });
  });

  test("streams.assignor.name and streams.rack.aware.assignment.tags", async () => {
    const { memberEpoch } = await ready("words");
    await configure("words", { "streams.assignor.name": "sticky", "streams.rack.aware.assignment.tags": "zone" });
    const taskOffsets = [{ subtopologyId: "1", partition: 0, offset: 12 }];
    const response = await beat("words", "m1", memberEpoch, { taskOffsets });
    expect([response.memberEpoch, statusesOf(response)]).toEqual([memberEpoch + 1, [6]]);
    expect(await describeGroup("words")).toMatchObject({ assignorName: "sticky", members: [{ taskOffsets }] });
  });

  test("streams.num.standby.replicas: another number asks for another assignment", async () => {
    const { memberEpoch } = await ready("words");
    await configure("words", { "streams.num.standby.replicas": "1" });
    await beat("words", "m1", memberEpoch);
    await join("words", "m2");
    const targets = (await describeGroup("words")).members.map(({ targetAssignment }) => targetAssignment.standbyTasks);
    expect(targets).toEqual([[{ subtopologyId: "1", partitions: [1] }], [{ subtopologyId: "1", partitions: [0] }]]);
  });

  test("streams.initial.rebalance.delay.ms is how long a new group waits for others", async () => {
    await ready("other");
    await configure("words", { "streams.initial.rebalance.delay.ms": "90000" });
    expect(statusesOf(await join("words", "m1"))).toEqual([5]);
    const waiting = await join("words", "m2");
    expect([statusesOf(waiting), waiting.activeTasks]).toEqual([[5], []]);
    expect((await describeGroup("words")).groupState).toBe("Assigning");
    for (const leap of [40_000, 40_000, 20_000]) {
      clock.leap(leap);
      for (const memberId of ["m1", "m2"]) await join("words", memberId);
    }
    await until(async () => {
      for (const memberId of ["m1", "m2"]) await join("words", memberId);
      const { members } = await describeGroup("words");
      return members.every(({ assignment }) => assignment.activeTasks.length === 2);
    }, "both have their tasks");
  });

  test("streams.assignment.interval.ms is how long an assignment holds", async () => {
    await configure("words", { "streams.assignment.interval.ms": "15000" });
    const first = await join("words", "m1", { topology: topologyOf({ reads: ["lines"] }) });
    expect(first.activeTasks).toHaveLength(1);
    const joining = () => join("words", "m2", { topology: topologyOf({ reads: ["lines"] }) });
    expect(statusesOf(await joining())).toEqual([5]);
    clock.leap(16_000);
    expect(statusesOf(await joining())).toEqual([]);
  });
});
