/** Raft election and commit rules, tested in isolation and by an exhaustive search with three voters. */
import { describe, expect, test } from "bun:test";
import { oddCombinations } from "../../../../engine/core/base/decision_table.ts";
import { ZERO_UUID } from "../../../../engine/core/base/uuid.ts";
import type { Offset } from "../../../../engine/core/model/offsets.ts";
import {
  HEARINGS,
  VERDICTS,
  decideVote,
  isSameReplica,
  restored,
  step,
} from "../../../../engine/cluster/raft/election/election.ts";
import type { Election, ElectionEvent, Role } from "../../../../engine/cluster/raft/election/election.ts";
import { commitPoint } from "../../../../engine/cluster/raft/log/log_agreement.ts";
import { numberedId } from "../../../support/images.ts";
import { RULES, search } from "./search.ts";

const key = (id: number) => ({ id, directoryId: numberedId(id) });
const THREE = { self: key(1), voters: [key(1), key(2), key(3)], mayStand: true };
const BEGIN = restored({ epoch: 4, leaderId: -1, voted: null }, THREE);

function after(first: Election, ...events: ElectionEvent[]): Election {
  return events.reduce((election, event) => step(election, event, THREE), first);
}

const heard = (epoch: number, leaderId = -1): ElectionEvent => ({ kind: "heard", epoch, leaderId });
const vote = (from: number, isGranted: boolean, isPreVote = false): ElectionEvent => ({
  kind: "vote",
  from,
  isGranted,
  isPreVote,
});
const timeout: ElectionEvent = { kind: "timeout" };
const CANDIDATE = after(BEGIN, timeout, vote(2, true, true));
const LEADER = after(CANDIDATE, vote(3, true));
const FOLLOWER = after(BEGIN, heard(4, 2));

test("every combination of facts meets exactly one row", () => {
  expect(oddCombinations(HEARINGS)).toEqual([]);
  expect(oddCombinations(VERDICTS)).toEqual([]);
});

/** The possible new roles, by current role and event. An unlisted event leaves the role unchanged. */
const TRANSITIONS = {
  unattached: { heard: ["follower", "resigned"], timeout: ["prospective"] },
  prospective: {
    heard: ["follower", "resigned", "unattached"],
    vote: ["candidate", "follower", "unattached"],
    timeout: ["follower", "unattached"],
  },
  candidate: { heard: ["follower", "resigned", "unattached"], vote: ["leader"], timeout: ["prospective"] },
  follower: { heard: ["resigned", "unattached"], timeout: ["prospective"] },
  leader: { heard: ["follower", "resigned", "unattached"], timeout: ["resigned"], resign: ["resigned"] },
  resigned: { heard: ["follower", "unattached"], timeout: ["unattached"] },
} satisfies Record<Role, Partial<Record<ElectionEvent["kind"], Role[]>>>;

test("every event has an outcome in every state that a voter can come to, and none takes a promise back", () => {
  const ids = [1, 2, 3];
  const both = [false, true];
  const epochs = [3, 4, 5, 6];
  const events: Record<ElectionEvent["kind"], ElectionEvent[]> = {
    heard: epochs.flatMap((epoch) => [-1, ...ids].map((id) => heard(epoch, id))),
    vote: [...ids, 4].flatMap((id) =>
      both.flatMap((isGranted) => both.map((isPreVote) => vote(id, isGranted, isPreVote))),
    ),
    served: [{ kind: "served" }],
    deserted: [{ kind: "deserted" }],
    timeout: [timeout],
    resign: [{ kind: "resign" }],
  };
  const requests = [2, 3].flatMap((id) =>
    both.flatMap((isPreVote) => both.map((isUpToDate) => ({ candidate: key(id), isPreVote, isUpToDate }))),
  );
  const states = new Map([["", BEGIN]]);
  const found: Record<string, Record<string, Role[]>> = {};
  for (const before of states.values()) {
    const stepped = Object.values(events)
      .flat()
      .map((event) => {
        const next = step(before, event, THREE);
        const row = (found[before.role] ??= {});
        if (next.role !== before.role) row[event.kind] = [...new Set(row[event.kind]).add(next.role)].sort();
        return next;
      });
    for (const next of [
      ...stepped,
      restored(before, THREE),
      ...requests.map((request) => decideVote(before, request).next),
    ]) {
      if (!keepsPromises(before, next)) throw new Error(`from ${JSON.stringify(before)} to ${JSON.stringify(next)}`);
      if (epochs.includes(next.epoch)) states.set(JSON.stringify(next), next);
    }
  }
  expect(found).toEqual(TRANSITIONS);
});

function keepsPromises(before: Election, next: Election): boolean {
  if (next.role === "leader" && (next.voted?.id !== 1 || new Set(next.granting).size < 2)) return false;
  if (next.epoch !== before.epoch) return next.epoch > before.epoch;
  // A node that learns that it led this epoch must have voted for itself, on a disk that was lost.
  const keepsVote = before.voted === null || next.voted?.id === before.voted.id || next.role === "resigned";
  return keepsVote && (before.leaderId < 0 || next.leaderId === before.leaderId);
}

describe("a voter", () => {
  test("asks whether it would be elected, stands, and leads", () => {
    expect(after(BEGIN, timeout)).toMatchObject({ role: "prospective", epoch: 4, voted: null });
    expect(CANDIDATE).toMatchObject({ role: "candidate", epoch: 5, voted: key(1) });
    expect(LEADER).toMatchObject({ role: "leader", epoch: 5, leaderId: 1, granting: [1, 3] });
  });

  test("gives way when most would not elect it: to its leader, if it has one", () => {
    expect(after(BEGIN, timeout, vote(2, false, true)).role).toBe("prospective");
    expect(after(BEGIN, timeout, vote(2, false, true), vote(3, false, true))).toEqual(BEGIN);
    expect(after(FOLLOWER, timeout, vote(2, false, true), vote(3, false, true))).toEqual(FOLLOWER);
  });

  test.each<[string, Election, Role, Role]>([
    ["unattached", BEGIN, "prospective", "unattached"],
    ["follower", FOLLOWER, "prospective", "unattached"],
    ["prospective", after(BEGIN, timeout), "unattached", "unattached"],
    ["candidate", CANDIDATE, "prospective", "unattached"],
    ["leader", LEADER, "resigned", "resigned"],
    ["resigned", after(LEADER, { kind: "resign" }), "unattached", "unattached"],
  ])("that is %s does not wait for ever", (_, election, asVoter, asObserver) => {
    expect(after(election, timeout).role).toBe(asVoter);
    expect(step(election, timeout, { self: key(1), voters: [key(2), key(3)], mayStand: false }).role).toBe(asObserver);
  });

  test("follows whoever leads a later epoch, and nobody of an earlier one", () => {
    expect(after(LEADER, heard(6, 3))).toMatchObject({ role: "follower", epoch: 6, leaderId: 3, voted: null });
    expect(after(LEADER, heard(6))).toMatchObject({ role: "unattached", epoch: 6, leaderId: -1 });
    expect(after(LEADER, heard(4, 3), heard(5, 2))).toBe(LEADER);
    expect(after(CANDIDATE, heard(5, 2))).toMatchObject({ role: "follower", epoch: 5, leaderId: 2, voted: key(1) });
  });

  test("that led and was started again does not lead that epoch, nor vote in it", () => {
    const again = restored(LEADER, THREE);
    expect(again.role).toBe("resigned");
    expect(decideVote(again, { candidate: key(2), isPreVote: false, isUpToDate: true }).isGranted).toBe(false);
    expect(after(again, timeout)).toMatchObject({ role: "unattached", epoch: 6 });
    // After losing its disk, the node learns from its peers that it led epoch 5.
    expect(after(BEGIN, heard(5, 1))).toMatchObject({ role: "resigned", epoch: 5, voted: key(1) });
  });
});

describe("a vote", () => {
  const ask = (election: Election, id: number, isPreVote = false, isUpToDate = true) =>
    decideVote(election, { candidate: key(id), isPreVote, isUpToDate });

  test("is given once an epoch, and repeated to the same replica", () => {
    const { isGranted, next } = ask(BEGIN, 2);
    expect([isGranted, next.voted]).toEqual([true, key(2)]);
    expect(ask(next, 2)).toEqual({ isGranted: true, next });
    expect(ask(next, 3).isGranted).toBe(false);
    expect(isSameReplica(key(2), { id: 2, directoryId: numberedId(9) })).toBe(false);
    expect(isSameReplica(key(2), { id: 2, directoryId: ZERO_UUID })).toBe(true);
  });

  test("is not given to a log that lacks something, nor beside a leader", () => {
    expect(ask(BEGIN, 2, false, false).isGranted).toBe(false);
    expect(ask(FOLLOWER, 3).isGranted).toBe(false);
  });

  test("is promised by who misses its leader, not by who was just served", () => {
    expect(ask(FOLLOWER, 3, true)).toEqual({ isGranted: true, next: FOLLOWER });
    expect(ask(after(FOLLOWER, { kind: "served" }), 3, true).isGranted).toBe(false);
    expect(ask(LEADER, 3, true).isGranted).toBe(false);
    expect(ask(CANDIDATE, 3, true).isGranted).toBe(true);
  });
});

test("is committed what a majority has, once that holds something of this epoch", () => {
  const point = (ends: number[], epochStart: number) => commitPoint(ends as Offset[], epochStart as Offset);
  expect(point([9, 7, 3], 5)).toBe(7 as Offset);
  expect(point([9, 7, 3], 7)).toBeNull();
  expect(point([9, 8, 3, 2], 0)).toBe(3 as Offset);
  expect(point([4], 3)).toBe(4 as Offset);
});

describe("among all that three voters can come to", () => {
  test.each([
    { epochs: 2, records: 1, crashes: 1 },
    { epochs: 3, records: 0, crashes: 0 },
  ])(
    "no epoch has two leaders, and nothing committed is lost: %j",
    (limits) => {
      const { states, violation } = search(limits);
      expect(violation).toBeNull();
      expect(states).toBeGreaterThan(20_000);
    },
    60_000,
  );

  test("a vote that was told before it was stored is found", () => {
    const { violation } = search({ epochs: 1, records: 0, crashes: 1 }, { ...RULES, stored: (before) => before });
    expect(violation!.at(-1)).toMatch(/lead in epoch 1/);
  });

  test("a commit that was counted over an old epoch is found", () => {
    const wrong: typeof commitPoint = (ends) => commitPoint(ends, -1 as Offset);
    // These moves leave two former leaders, each with a record that no other node has.
    const way = [
      "0 stands",
      "0 asks 1",
      "2 stands",
      "2 stands",
      "2 asks 1",
      "2 tells 0",
      "0 stands",
      "0 asks 2",
      "0 asks 1",
    ];
    const limits = { epochs: 4, records: 0, crashes: 0 };
    expect(search(limits, { ...RULES, commitPoint: wrong }, way).violation!.at(-1)).toMatch(/is committed/);
    expect(search(limits, RULES, way).violation).toBeNull();
  }, 60_000);
});
