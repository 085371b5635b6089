/** Offsets of a group that has members: who may commit, what may be forgotten, and that a commit is a sign of life. */
import { describe, expect, test } from "bun:test";
import { ZERO_UUID } from "../../../../../engine/core/base/uuid.ts";
import { GroupCoordinator } from "../../../../../engine/server/coordinators/group/group_coordinator.ts";
import { SILENT_LOGGER } from "../../../../../engine/io/logger.ts";
import { ErrorCode } from "../../../../../engine/core/model/error_code.ts";
import { NOW, codecs, simulatedDisk } from "../../../../support/log_harness.ts";
import { CountingRandom, TickingClock, createTopics, openStore, topic } from "../../../../support/store_harness.ts";

const OK = ErrorCode.NONE;
const SESSION_MS = 10_000;

async function open() {
  const clock = new TickingClock(NOW);
  const properties = { "group.initial.rebalance.delay.ms": "0", "offsets.topic.num.partitions": "1" };
  const store = await openStore({ disk: simulatedDisk(), clock, properties });
  const random = new CountingRandom(1000);
  const groups = new GroupCoordinator({ store, clock, random, codecs, logger: SILENT_LOGGER });
  groups.start();
  await groups.ensureTopic();
  await createTopics(store, topic("t", 2), topic("u", 1));
  return { clock, store, groups };
}

type Opened = Awaited<ReturnType<typeof open>>;

const utf8 = new TextEncoder();
/** ConsumerProtocolSubscription, version 0. */
const subscription = Uint8Array.of(0, 0, 0, 0, 0, 1, 0, 1, ...utf8.encode("t"), 255, 255, 255, 255);

const joining = (memberId: string, protocolType = "consumer") => ({
  groupId: "g",
  memberId,
  groupInstanceId: null,
  clientId: "c",
  clientHost: "/127.0.0.1",
  sessionTimeoutMs: SESSION_MS,
  rebalanceTimeoutMs: SESSION_MS,
  protocolType,
  protocols: [{ name: "range", metadata: subscription }],
  reason: null,
  apiVersion: 3,
});

async function join({ clock, groups }: Opened, protocolType = "consumer") {
  const joined = groups.joinGroup(joining("", protocolType));
  for (let turn = 0; turn < 100; turn++) await Promise.resolve();
  clock.advance(0);
  const answer = await joined;
  if (typeof answer === "number" || answer.errorCode !== OK) throw new Error(`JoinGroup: ${JSON.stringify(answer)}`);
  return { memberId: answer.memberId, epoch: answer.generationId };
}

async function sync({ groups }: Opened, { epoch, memberId }: { memberId: string; epoch: number }): Promise<void> {
  const assignments = [{ memberId, assignment: Uint8Array.of(1) }];
  const common = { groupId: "g", memberId, generationId: epoch, groupInstanceId: null };
  const answer = await groups.syncGroup({ ...common, protocolType: null, protocolName: null, assignments });
  expect(answer).toMatchObject({ errorCode: OK });
}

async function commit(
  { groups, store }: Opened,
  claim: { readonly memberId: string; readonly epoch: number },
): Promise<ErrorCode> {
  const rest = { groupInstanceId: null, isTransactional: false, apiVersion: 9, retentionMs: -1 };
  const partitions = [{ partition: 0, offset: 1, leaderEpoch: -1, metadata: "" }];
  const topics = ["t", "u"].map((name) => ({ name, id: store.image.topic(name)!.id, partitions }));
  const codes = await groups.commitOffsets({ groupId: "g", ...claim, ...rest, topics });
  return typeof codes === "number" ? codes : codes[0]![0]!;
}

describe("members of a classic group", () => {
  test("commit with their generation, once the assignment is known", async () => {
    const opened = await open();
    const member = await join(opened);
    expect(await commit(opened, member)).toBe(ErrorCode.REBALANCE_IN_PROGRESS);
    await sync(opened, member);
    expect(await commit(opened, member)).toBe(OK);
    expect(await commit(opened, { ...member, epoch: member.epoch + 1 })).toBe(ErrorCode.ILLEGAL_GENERATION);
    expect(await commit(opened, { ...member, memberId: "another" })).toBe(ErrorCode.UNKNOWN_MEMBER_ID);
    expect(await commit(opened, { memberId: "", epoch: -1 })).toBe(ErrorCode.UNKNOWN_MEMBER_ID);
  });

  test("stay members by committing, and go when they are silent", async () => {
    const opened = await open();
    const { clock } = opened;
    const member = await join(opened);
    await sync(opened, member);
    for (let round = 0; round < 3; round++) {
      clock.advance(SESSION_MS - 1000);
      expect(await commit(opened, member)).toBe(OK);
    }
    clock.advance(SESSION_MS + 1);
    expect(await commit(opened, member)).toBe(ErrorCode.UNKNOWN_MEMBER_ID);
  });
});

describe("forgetting", () => {
  const partitions = [0];
  const both = [{ name: "t", partitions }, { name: "u", partitions }];

  test("spares what members are subscribed to", async () => {
    const opened = await open();
    const member = await join(opened);
    await sync(opened, member);
    await commit(opened, member);
    expect(await opened.groups.deleteOffsets("g", both))
      .toEqual([[ErrorCode.GROUP_SUBSCRIBED_TO_TOPIC], [OK]]);
    expect(await opened.groups.deleteGroup("g")).toBe(ErrorCode.NON_EMPTY_GROUP);
    const asked = { groupId: "g", memberId: null, memberEpoch: -1, requireStable: false };
    const topics = both.map(({ name }) => ({ name, id: ZERO_UUID, partitions }));
    const left = await opened.groups.fetchOffsets({ ...asked, topics });
    if (typeof left === "number") throw new Error(`OffsetFetch: ${left}`);
    expect(left.map((one) => one.partitions[0]!.offset)).toEqual([1, -1]);
  });

  test("is refused while members are there whose subscription nobody can read", async () => {
    const opened = await open();
    await join(opened, "connect");
    expect(await opened.groups.deleteOffsets("g", both)).toBe(ErrorCode.NON_EMPTY_GROUP);
  });
});

test("a stop answers who waits", async () => {
  const opened = await open();
  const member = await join(opened);
  await sync(opened, member);
  const waiting = opened.groups.joinGroup(joining(""));
  for (let turn = 0; turn < 100; turn++) await Promise.resolve();
  opened.groups.stop();
  expect(await waiting).toMatchObject({ errorCode: ErrorCode.NOT_COORDINATOR });
  expect(await commit(opened, member)).toBe(ErrorCode.NOT_COORDINATOR);
  expect(await opened.groups.listGroups({ states: [], types: [] })).toBe(ErrorCode.NOT_COORDINATOR);
});

test("a stop just after a commit came is an answer like any other", async () => {
  const opened = await open();
  const claim = { memberId: "gone", epoch: -1 };
  expect(await commit(opened, claim)).toBe(OK);
  const committed = commit(opened, claim);
  opened.groups.stop();
  expect(await committed).toBe(ErrorCode.NOT_COORDINATOR);
  // What nobody waits for would end the process.
  await new Promise((resolve) => setTimeout(resolve, 1));
});

test("session timeouts and group ids are checked", async () => {
  const { groups } = await open();
  expect(await groups.joinGroup({ ...joining(""), groupId: "" })).toBe(ErrorCode.INVALID_GROUP_ID);
  expect(await groups.joinGroup({ ...joining(""), sessionTimeoutMs: 5999 })).toBe(ErrorCode.INVALID_SESSION_TIMEOUT);
  expect(await groups.joinGroup({ ...joining(""), sessionTimeoutMs: 1_800_001 }))
    .toBe(ErrorCode.INVALID_SESSION_TIMEOUT);
  const nobody = { groupId: "", generationId: 1, memberId: "m", groupInstanceId: null };
  expect(await groups.heartbeat(nobody)).toBe(ErrorCode.INVALID_GROUP_ID);
  expect(await groups.leaveGroup({ groupId: "", members: [] })).toBe(ErrorCode.INVALID_GROUP_ID);
});
