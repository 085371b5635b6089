/** How a leader derives the high watermark and the ISR from its followers' fetches. */
import { describe, expect, test } from "bun:test";
import type { MonotonicMs, Offset } from "../../../../engine/core/model/offsets.ts";
import { Avoidance, Leadership } from "../../../../engine/storage/partition/leadership.ts";
import type { LeadershipOptions } from "../../../../engine/storage/partition/leadership.ts";

const LAG = 30_000;
const ends = (written: number, nowMs = 0, durable = written) => ({
  nowMs: nowMs as MonotonicMs,
  written: written as Offset,
  durable: durable as Offset,
});
const fetch = (brokerId: number, offset: number, brokerEpoch = 50) => ({
  brokerId,
  brokerEpoch,
  offset: offset as Offset,
  logStartOffset: 0 as Offset,
});

function leading(more: Partial<LeadershipOptions> = {}): Leadership {
  return new Leadership({
    nodeId: 1,
    replicas: [1, 2, 3],
    isr: [1, 2, 3],
    partitionEpoch: 5,
    minIsr: 2,
    epochStart: 0 as Offset,
    highWatermark: 0 as Offset,
    nowMs: 0 as MonotonicMs,
    lagMsMax: LAG,
    isEligible: (_, epoch) => epoch === 50 || epoch === -1,
    ...more,
  });
}

describe("the high watermark", () => {
  test("is the least end of those in sync, and of what is durable here", () => {
    const leader = leading();
    leader.fetched(fetch(2, 10), ends(10));
    expect(leader.advance(ends(10))).toBe(false);
    leader.fetched(fetch(3, 7), ends(10));
    expect(leader.advance(ends(10))).toBe(true);
    expect(leader.highWatermark).toBe(7 as Offset);
    leader.fetched(fetch(3, 10), ends(10));
    leader.advance(ends(10, 0, 8));
    expect(leader.highWatermark).toBe(8 as Offset);
  });

  test("never goes back, and stands while too few are in sync", () => {
    const leader = leading({ isr: [1, 2], highWatermark: 5 as Offset, epochStart: 5 as Offset });
    leader.fetched(fetch(2, 3), ends(9));
    expect([leader.advance(ends(9)), leader.highWatermark]).toEqual([false, 5 as Offset]);
    leader.follow({ replicas: [1, 2, 3], isr: [1], partitionEpoch: 6, minIsr: 2 }, 0 as MonotonicMs);
    expect([leader.hasEnoughInSync, leader.advance(ends(9))]).toEqual([false, false]);
    leader.follow({ replicas: [1, 2, 3], isr: [1], partitionEpoch: 6, minIsr: 1 }, 0 as MonotonicMs);
    expect([leader.advance(ends(9, LAG * 2)), leader.highWatermark]).toEqual([true, 9 as Offset]);
  });

  test("waits for who is about to be in sync, proposed or near", () => {
    const leader = leading({ isr: [1, 2] });
    for (const id of [2, 3]) leader.fetched(fetch(id, 10), ends(10));
    leader.advance(ends(10));
    expect(leader.propose(ends(10))!.isr).toEqual([1, 2, 3]);
    leader.fetched(fetch(2, 20), ends(20));
    expect(leader.advance(ends(20))).toBe(false); // 3 is at 10, and near
    expect(leader.advance(ends(20, LAG * 2))).toBe(false); // not any more, but it was proposed
    leader.refused();
    expect(leader.advance(ends(20, LAG * 2))).toBe(true);
  });

  test("of a new leader means something once it has reached the new epoch", () => {
    const leader = leading({ epochStart: 12 as Offset, highWatermark: 8 as Offset });
    expect(leader.hasReachedEpoch).toBe(false);
    for (const id of [2, 3]) leader.fetched(fetch(id, 12), ends(12));
    leader.advance(ends(12));
    expect(leader.hasReachedEpoch).toBe(true);
  });
});

describe("the in-sync set", () => {
  test("loses who has not caught up for too long, not who is slow for a moment", () => {
    const leader = leading();
    leader.fetched(fetch(2, 10), ends(10, 100));
    leader.fetched(fetch(3, 10), ends(10, 100));
    leader.fetched(fetch(2, 15), ends(20, LAG)); // always behind, but past where the log was
    leader.fetched(fetch(2, 25), ends(30, LAG + 50));
    expect(leader.propose(ends(30, LAG + 50))).toBeNull();
    expect(leader.propose(ends(30, LAG + 101))!.isr).toEqual([1, 2]);
    expect(leader.propose(ends(30, LAG + 200))).toBeNull(); // one question at a time
  });

  test("keeps who has all there is, however long nothing happened", () => {
    const leader = leading();
    for (const id of [2, 3]) leader.fetched(fetch(id, 10), ends(10, 5));
    leader.advance(ends(10, 5));
    expect(leader.propose(ends(10, LAG * 100))).toBeNull();
    leader.advance(ends(11, LAG * 100)); // something happens: they have the whole lag to follow
    expect(leader.propose(ends(11, LAG * 101))).toBeNull();
    expect(leader.propose(ends(11, LAG * 101 + 1))!.isr).toEqual([1]);
  });

  test("takes who reached the high watermark and this epoch, in the right incarnation", () => {
    const leader = leading({ isr: [1, 2], epochStart: 12 as Offset, highWatermark: 8 as Offset });
    leader.fetched(fetch(3, 10), ends(20));
    expect(leader.propose(ends(20))).toBeNull();
    leader.fetched(fetch(3, 12, 49), ends(20));
    expect(leader.propose(ends(20))).toBeNull();
    leader.fetched(fetch(3, 12), ends(20));
    const proposed = leader.propose(ends(20))!;
    expect([proposed.isr, proposed.partitionEpoch, proposed.brokerEpochOf(3)]).toEqual([[1, 2, 3], 5, 50]);
  });

  test("follows the metadata, which also adds and removes replicas", () => {
    const leader = leading();
    leader.follow({ replicas: [1, 4], isr: [1], partitionEpoch: 7, minIsr: 1 }, 0 as MonotonicMs);
    expect([leader.hasFollower(2), leader.hasFollower(4)]).toEqual([false, true]);
    leader.follow({ replicas: [1, 2, 3], isr: [1, 2, 3], partitionEpoch: 6, minIsr: 1 }, 0 as MonotonicMs);
    expect(leader.isr).toEqual([1]);
  });
});

test("followers that a consumer may read from are in sync and have what it asks for", () => {
  const leader = leading();
  expect(leader.followersWith(0 as Offset)).toEqual([]); // none was heard of
  leader.fetched(fetch(2, 5), ends(10));
  leader.fetched(fetch(3, 9), ends(10));
  expect(leader.followersWith(4 as Offset)).toEqual([3, 2]);
  expect(leader.followersWith(7 as Offset)).toEqual([3]);
  leader.fetched({ ...fetch(3, 10), logStartOffset: 8 as Offset }, ends(10));
  expect(leader.followersWith(4 as Offset)).toEqual([2]);
  leader.follow({ replicas: [1, 2, 3], isr: [1, 3], partitionEpoch: 6, minIsr: 1 }, 0 as MonotonicMs);
  expect(leader.followersWith(4 as Offset)).toEqual([]);
});

test("a restarted follower holds up no write while it copies its backlog, however recently it was in sync", () => {
  const leader = leading({ isEligible: (_, epoch) => epoch >= 50 && epoch !== 51 });
  leader.fetched(fetch(2, 10), ends(10));
  leader.fetched(fetch(3, 10, 51), ends(10));
  leader.advance(ends(10));
  leader.follow({ replicas: [1, 2, 3], isr: [1, 2], partitionEpoch: 6, minIsr: 2 }, 0 as MonotonicMs);
  leader.fetched(fetch(2, 1_000), ends(1_000, 5_000));
  leader.advance(ends(1_000, 5_000));
  leader.fetched(fetch(3, 10, 52), ends(1_000, 5_000));
  leader.fetched(fetch(2, 1_001), ends(1_001, 5_001));
  leader.advance(ends(1_001, 5_001));
  expect(leader.highWatermark).toBe(1_001 as Offset);
  leader.fetched(fetch(3, 1_001, 52), ends(1_001, 6_000));
  expect(leader.propose(ends(1_001, 6_000))!.isr).toEqual([1, 2, 3]);
});

test.each([
  [20, null],
  [40, [1, 3]],
])("a follower that is always %d s behind a steady load: the ISR becomes %p", (behind, isr) => {
  const leader = leading();
  let proposed = null;
  for (let second = 1; second <= 120 && proposed === null; second++) {
    const now = ends(second * 100, second * 1000);
    leader.fetched(fetch(2, Math.max(second, (second - behind) * 100)), now);
    leader.fetched(fetch(3, second * 100), now);
    proposed = leader.propose(now);
  }
  expect(proposed?.isr ?? null).toEqual(isr);
});

describe("an avoided follower", () => {
  const { LATE, PROBATION } = Avoidance;

  /** The log ends at 10, and the high watermark is 5. The followers in `behind` are at 5, and the others at the end. */
  function avoiding(avoided: Record<number, Avoidance>, behind: number[], more: Partial<LeadershipOptions> = {}) {
    const watch = {
      progressOf: () => ({ advancedMs: 0 as MonotonicMs }),
      avoidanceOf: (id: number) => avoided[id] ?? Avoidance.NONE,
    };
    const leader = leading({ watch, ...more });
    const followers = leader.replicas.slice(1);
    for (const id of followers) leader.fetched(fetch(id, 5), ends(5));
    leader.advance(ends(5));
    for (const id of followers) if (!behind.includes(id)) leader.fetched(fetch(id, 10), ends(10));
    return leader;
  }

  const FIVE = { replicas: [1, 2, 3, 4, 5], isr: [1, 2, 3, 4, 5] };
  test.each([
    ["leaves where it delays commits", { 3: LATE }, [3], {}, [1, 2]],
    ["stays where it has the whole log", { 3: LATE }, [], {}, null],
    ["stays if it is only on probation", { 3: PROBATION }, [3], {}, null],
    ["stays if min.insync.replicas needs it", { 3: LATE }, [3], { minIsr: 3 }, null],
    ["stays if a majority needs it", { 2: LATE }, [2], { replicas: [1, 2], isr: [1, 2], minIsr: 1 }, null],
    ["is one of a minority at most", { 3: LATE, 4: LATE, 5: LATE }, [3, 4, 5], FIVE, [1, 2, 5]],
    ["does not join on probation", { 3: PROBATION }, [], { isr: [1, 2] }, null],
    ["joins if the ISR is too small without it", { 3: LATE }, [], { replicas: [1, 3], isr: [1] }, [1, 3]],
    ["on probation replaces a late member", { 2: LATE, 3: PROBATION }, [2], { isr: [1, 2] }, [1, 3]],
    ["does not replace one that is as late", { 2: LATE, 3: LATE }, [2], { isr: [1, 2] }, null],
  ] as [string, Record<number, Avoidance>, number[], Partial<LeadershipOptions>, number[] | null][])(
    "%s",
    (_, avoided, behind, more, isr) => {
      expect(avoiding(avoided, behind, more).propose(ends(10))?.isr ?? null).toEqual(isr);
    },
  );

  test("counts until the controller has removed it, and then delays nothing", () => {
    const leader = avoiding({ 3: LATE }, [3]);
    leader.propose(ends(10));
    expect(leader.advance(ends(10))).toBe(false);
    leader.follow({ replicas: [1, 2, 3], isr: [1, 2], partitionEpoch: 6, minIsr: 2 }, 0 as MonotonicMs);
    expect([leader.advance(ends(10)), leader.highWatermark]).toEqual([true, 10 as Offset]);
  });
});
