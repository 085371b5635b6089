/** Each case of a member's step towards its target, and what a group keeps of its members. */
import { describe, expect, test } from "bun:test";
import type { Uuid } from "../../../../../../engine/core/base/uuid.ts";
import { ConsumerGroup } from "../../../../../../engine/server/coordinators/group/consumer/consumer_group.ts";
import { MemberState, newMember } from "../../../../../../engine/server/coordinators/group/consumer/member.ts";
import type { ConsumerMember } from "../../../../../../engine/server/coordinators/group/consumer/member.ts";
import { Outlook } from "../../../../../../engine/server/coordinators/group/consumer/outlook.ts";
import { partitionsFrom } from "../../../../../../engine/server/coordinators/group/consumer/partitions.ts";
import type { OwnedPartitions } from "../../../../../../engine/server/coordinators/group/consumer/partitions.ts";
import { reconcile } from "../../../../../../engine/server/coordinators/group/consumer/reconcile.ts";
import { numberedId } from "../../../../../support/images.ts";

const A = numberedId(1);
const B = numberedId(2);
const { STABLE, UNRELEASED_PARTITIONS, UNREVOKED_PARTITIONS } = MemberState;

/** `{ a: { 0: 5 } }`: partition 0 of topic a, given in epoch 5. */
type Owned = { a?: Record<number, number>; b?: Record<number, number> };
type Listed = { a?: number[]; b?: number[] };

function owned({ a, b }: Owned): OwnedPartitions {
  const topics: [Uuid, Record<number, number> | undefined][] = [[A, a], [B, b]];
  return new Map(topics.filter(([, epochs]) => epochs !== undefined).map(([id, epochs]) =>
    [id, new Map(Object.entries(epochs!).map(([partition, epoch]) => [Number(partition), epoch]))]));
}

const listedOf = ({ a, b }: Listed) =>
  [{ topicId: A, partitions: a ?? [] }, { topicId: B, partitions: b ?? [] }].filter(({ partitions }) => partitions.length > 0);

interface Case {
  readonly state?: number;
  readonly epoch?: number;
  readonly assigned?: Owned;
  readonly revoking?: Owned;
  readonly target: Listed;
  readonly targetEpoch?: number;
  readonly topics?: Uuid[];
  readonly changed?: boolean;
  /** What others own. */
  readonly others?: Listed;
  readonly reported?: Listed | null;
}

function step(given: Case): ConsumerMember {
  const { assigned = {}, changed = false, epoch = 5, others = {}, reported = null, revoking = {}, target } = given;
  const member: ConsumerMember = {
    ...newMember("m"),
    epoch,
    previousEpoch: epoch - 1,
    state: given.state ?? STABLE,
    assigned: owned(assigned),
    revoking: owned(revoking),
  };
  const elsewhere = partitionsFrom(listedOf(others));
  const own = [member.assigned, member.revoking];
  return reconcile(member, {
    targetEpoch: given.targetEpoch ?? 6,
    target: partitionsFrom(listedOf(target)),
    topics: new Set(given.topics ?? [A, B]),
    subscriptionChanged: changed,
    isOwned: (id, partition) =>
      elsewhere.get(id)?.has(partition) === true || own.some((one) => one.get(id)?.has(partition) === true),
    reported: reported === null ? null : listedOf(reported),
  });
}

function shown({ assigned, epoch, previousEpoch, revoking, state }: ConsumerMember) {
  return { epoch, previousEpoch, state, assigned, revoking };
}

function after(epoch: number, previousEpoch: number, state: number, assigned: Owned, revoking: Owned = {}) {
  return { epoch, previousEpoch, state, assigned: owned(assigned), revoking: owned(revoking) };
}

describe("one step", () => {
  const cases: [string, Case, ReturnType<typeof after>][] = [
    ["A stable at the target", { targetEpoch: 5, assigned: { a: { 0: 3 } }, target: { a: [0] } },
      after(5, 4, STABLE, { a: { 0: 3 } })],
    ["B left a topic", { targetEpoch: 5, assigned: { a: { 0: 3 }, b: { 0: 3 } }, target: { a: [0], b: [0] }, topics: [A], changed: true },
      after(5, 5, UNREVOKED_PARTITIONS, { a: { 0: 3 } }, { b: { 0: 3 } })],
    ["B left a topic that it does not have any more", {
      targetEpoch: 5, assigned: { a: { 0: 3 }, b: { 0: 3 } }, target: { b: [0] }, topics: [A], changed: true, reported: { a: [0] },
    }, after(5, 5, STABLE, { a: { 0: 3 } })],
    ["C I surplus is to be given up, at the old epoch", { assigned: { a: { 0: 3, 1: 3 } }, target: { a: [0, 2] } },
      after(5, 5, UNREVOKED_PARTITIONS, { a: { 0: 3 } }, { a: { 1: 3 } })],
    ["C J surplus is gone already", { assigned: { a: { 0: 3, 1: 3 } }, target: { a: [0, 2] }, reported: { a: [0] } },
      after(6, 5, STABLE, { a: { 0: 3, 2: 6 } })],
    ["C J some free, some not", { assigned: { a: { 0: 3 } }, target: { a: [0, 1, 2] }, others: { a: [2] } },
      after(6, 5, UNRELEASED_PARTITIONS, { a: { 0: 3, 1: 6 } })],
    ["C K nothing free", { assigned: { a: { 0: 3 } }, target: { a: [0, 2] }, others: { a: [2] } },
      after(6, 5, UNRELEASED_PARTITIONS, { a: { 0: 3 } })],
    ["C L nothing new", { assigned: { a: { 0: 3 } }, target: { a: [0] } }, after(6, 5, STABLE, { a: { 0: 3 } })],
    ["C a target older than the subscription", { assigned: {}, target: { a: [0], b: [0] }, topics: [A] },
      after(6, 5, STABLE, { a: { 0: 6 } })],
    ["C a target older than the subscription, of what others have", { target: { b: [0] }, topics: [A], others: { b: [0] } },
      after(6, 5, STABLE, {})],
    ["D says nothing", { state: UNREVOKED_PARTITIONS, assigned: { a: { 0: 3 } }, revoking: { a: { 1: 3 } }, target: { a: [0] } },
      after(5, 4, UNREVOKED_PARTITIONS, { a: { 0: 3 } }, { a: { 1: 3 } })],
    ["D still has it, and left a topic", {
      state: UNREVOKED_PARTITIONS, assigned: { a: { 0: 3 }, b: { 0: 3 } }, revoking: { a: { 1: 3 } }, target: { a: [0] },
      topics: [A], changed: true, reported: { a: [0, 1], b: [0] },
    }, after(5, 5, UNREVOKED_PARTITIONS, { a: { 0: 3 } }, { a: { 1: 3 }, b: { 0: 3 } })],
    ["E gave it up", {
      state: UNREVOKED_PARTITIONS, assigned: { a: { 0: 3 } }, revoking: { a: { 1: 3 } }, target: { a: [0] }, reported: { a: [0] },
    }, after(6, 5, STABLE, { a: { 0: 3 } })],
    ["E gave it up, and is given it again", {
      state: UNREVOKED_PARTITIONS, assigned: { a: { 0: 3 } }, revoking: { a: { 1: 3 } }, target: { a: [0, 1] }, reported: { a: [0] },
    }, after(6, 5, STABLE, { a: { 0: 3, 1: 6 } })],
    ["F what it waited for is free", { state: UNRELEASED_PARTITIONS, epoch: 6, assigned: { a: { 0: 3 } }, target: { a: [0, 1] } },
      after(6, 6, STABLE, { a: { 0: 3, 1: 6 } })],
    ["F it still waits", { state: UNRELEASED_PARTITIONS, epoch: 6, target: { a: [1] }, others: { a: [1] } },
      after(6, 6, UNRELEASED_PARTITIONS, {})],
    ["G a state of a later release, and it owns nothing", { state: 9, assigned: { a: { 0: 3 } }, target: { a: [0] }, reported: {} },
      after(6, 5, STABLE, { a: { 0: 3 } })],
  ];
  for (const [what, given, expected] of cases) {
    test(what, () => expect(shown(step(given))).toEqual(expected));
  }

  test("H a state of a later release, and it may own something", () => {
    expect(() => step({ state: 9, target: {} })).toThrow("not known here");
    expect(() => step({ state: 9, target: {}, reported: { a: [0] } })).toThrow("not known here");
  });
});

describe("a group", () => {
  const member = (memberId: string, epoch: number, assigned: Owned, instanceId: string | null = null): ConsumerMember =>
    ({ ...newMember(memberId), epoch, previousEpoch: epoch, instanceId, assigned: owned(assigned) });

  test("knows owners whatever the order in which a compacted log tells of them", () => {
    const group = new ConsumerGroup("g");
    group.putMember(member("old", 5, { a: { 0: 5 } }));
    group.putMember(member("new", 6, { a: { 0: 6 } }));
    group.putMember(member("old", 6, {}));
    expect(group.isOwned(A, 0)).toBe(true);
    group.putMember(member("new", 7, {}));
    expect(group.isOwned(A, 0)).toBe(false);
  });

  test("keeps a static member's place when the one before it goes late", () => {
    const group = new ConsumerGroup("g");
    group.putMember(member("old", 5, {}, "i1"));
    group.putMember(member("new", 6, {}, "i1"));
    group.removeMember("old");
    expect(group.staticMember("i1")!.memberId).toBe("new");
  });

  test("forgets a pattern's topics with the last member that has it", () => {
    const group = new ConsumerGroup("g");
    group.putMember({ ...member("m1", 5, {}), topicRegex: "a.*" });
    group.putMember({ ...member("m2", 5, {}), topicNames: new Set(["b"]) });
    group.setResolved("a.*", { topics: new Set(["a1", "a2"]), version: 1, timestampMs: 1 });
    expect([...new Outlook(group, new Set(), null).topicNames()].sort()).toEqual(["a1", "a2", "b"]);
    expect([...new Outlook(group, new Set(["m1"]), null).topicNames()]).toEqual(["b"]);
    expect(new Outlook(group, new Set(["m1"]), null).isHomogeneous).toBe(true);
    expect(new Outlook(group, new Set(), null).isHomogeneous).toBe(false);
  });
});
