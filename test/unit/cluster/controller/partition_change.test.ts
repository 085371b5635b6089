/** A partition's state after a change, and the record that encodes the change. */
import { describe, expect, test } from "bun:test";
import { nextPartition, partitionChange } from "../../../../engine/cluster/controller/partition_change.ts";
import type { PartitionRules } from "../../../../engine/cluster/controller/partition_change.ts";
import type { PartitionImage } from "../../../../engine/cluster/metadata/image.ts";
import { changedPartition } from "../../../../engine/cluster/metadata/image_delta.ts";
import type { LeaderEpoch } from "../../../../engine/core/model/offsets.ts";
import { Chance } from "../../../support/chance.ts";
import { numberedId } from "../../../support/images.ts";
import { directoryOf, randomCase, rulesOf } from "../../../support/controller/random_partitions.ts";

const TOPIC = numberedId(7);
const LATEST = 30;

const BEFORE: PartitionImage = {
  replicas: [1, 2, 3],
  directories: [1, 2, 3].map(directoryOf),
  isr: [1, 2, 3],
  removingReplicas: [],
  addingReplicas: [],
  leader: 1,
  leaderRecoveryState: 0,
  leaderEpoch: 4 as LeaderEpoch,
  partitionEpoch: 9,
  eligibleLeaderReplicas: [],
  lastKnownElr: [],
};

function rules(alive: readonly number[], more: Partial<PartitionRules> = {}): PartitionRules {
  return {
    canLead: (id) => alive.includes(id),
    minIsr: 2,
    hasElr: true,
    election: "online",
    epochRisesOnShrink: false,
    directoryOf,
    ...more,
  };
}

describe("a partition after a change", () => {
  test("is the very same value when nothing changes", () => {
    expect(nextPartition(BEFORE, {}, rules([1, 2, 3]))).toBe(BEFORE);
    expect(partitionChange(TOPIC, 0, BEFORE, BEFORE, LATEST)).toBeNull();
  });

  test("has no eligible replicas left when an elected one may commit alone", () => {
    const offline = { ...BEFORE, leader: -1, isr: [], eligibleLeaderReplicas: [2, 3], lastKnownElr: [2] };
    expect(nextPartition(offline, {}, rules([3]))).toMatchObject({ leader: 3, isr: [3], eligibleLeaderReplicas: [2] });
    expect(nextPartition(offline, {}, rules([3], { minIsr: 1 }))).toMatchObject({
      leader: 3,
      isr: [3],
      eligibleLeaderReplicas: [],
    });
  });

  test("has another leader and a new epoch when the leader dies", () => {
    const after = nextPartition(BEFORE, { isr: [2, 3] }, rules([2, 3]));
    expect(after).toMatchObject({ leader: 2, isr: [2, 3], leaderEpoch: 5, partitionEpoch: 10 });
  });

  test("keeps its epoch when a follower leaves, but not for clusters of before 3.6", () => {
    const change = { isr: [1, 2] };
    expect(nextPartition(BEFORE, change, rules([1, 2])).leaderEpoch).toBe(4 as LeaderEpoch);
    const old = nextPartition(BEFORE, change, rules([1, 2], { epochRisesOnShrink: true }));
    expect(old).toMatchObject({ leader: 1, leaderEpoch: 5 });
  });

  test("remembers who left while the set was too small to be written to", () => {
    const two = nextPartition(BEFORE, { isr: [1, 2] }, rules([1, 2]));
    expect(two.eligibleLeaderReplicas).toEqual([]);
    const one = nextPartition(two, { isr: [1] }, rules([1]));
    expect(one).toMatchObject({ leader: 1, isr: [1], eligibleLeaderReplicas: [2] });
    const none = nextPartition(one, { isr: [] }, rules([]));
    expect(none).toMatchObject({ leader: -1, isr: [], eligibleLeaderReplicas: [2, 1], lastKnownElr: [1] });
    const again = nextPartition(none, {}, rules([2]));
    expect(again).toMatchObject({ leader: 2, isr: [2], eligibleLeaderReplicas: [1], lastKnownElr: [] });
    expect(again.leaderRecoveryState).toBe(0);
  });

  test("forgets an eligible leader that lost what it had", () => {
    const one = { ...BEFORE, isr: [1], eligibleLeaderReplicas: [2] };
    expect(nextPartition(one, { lostReplicas: [2] }, rules([1, 2])).eligibleLeaderReplicas).toEqual([]);
  });

  test("keeps the last one in sync where nobody remembers the eligible", () => {
    const one = { ...BEFORE, isr: [1] };
    const after = nextPartition(one, { isr: [] }, rules([2, 3], { hasElr: false }));
    expect(after).toMatchObject({ leader: -1, isr: [1] });
  });

  test("recovers alone after an election that loses records", () => {
    const one = { ...BEFORE, isr: [1] };
    const after = nextPartition(one, { isr: [] }, rules([3], { hasElr: false, election: "unclean" }));
    expect(after).toMatchObject({ leader: 3, isr: [3], leaderRecoveryState: 1 });
  });

  test("has a new epoch when a replica is taken away, also with the same leader", () => {
    const replicas = [1, 2, 3, 4];
    const moving = {
      ...BEFORE,
      replicas,
      directories: replicas.map(directoryOf),
      addingReplicas: [4],
      removingReplicas: [3],
    };
    const after = nextPartition(moving, { isr: [1, 2, 4] }, rules([1, 2, 3, 4]));
    expect(after).toMatchObject({ replicas: [1, 2, 4], isr: [1, 2, 4], leader: 1, leaderEpoch: 5 });
    expect(after.addingReplicas.length + after.removingReplicas.length).toBe(0);
    expect(after.directories).toEqual([1, 2, 4].map(directoryOf));
  });
});

test("whatever changes, the record replays to it, and the rules of in-sync sets hold", () => {
  const chance = new Chance(20261);
  for (let round = 0; round < 3000; round++) {
    const given = randomCase(chance);
    const before = given.partition;
    const after = nextPartition(before, given.edit, rulesOf(given));
    const record = partitionChange(TOPIC, 0, before, after, LATEST);
    const replayed =
      record === null || record.kind !== "partitionChange" ? before : changedPartition(before, record.value);
    expect(replayed).toEqual(after);
    expect(after.isr.every((id) => after.replicas.includes(id))).toBe(true);
    expect(after.isr.some((id) => after.eligibleLeaderReplicas.includes(id))).toBe(false);
    if (!given.hasElr) expect(after.isr.length).toBeGreaterThan(0);
    if (after.leader !== before.leader && after.leader >= 0) {
      expect(given.alive).toContain(after.leader);
      expect(after.isr).toContain(after.leader);
      expect(after.leaderEpoch).toBe((before.leaderEpoch + 1) as LeaderEpoch);
    }
  }
});
