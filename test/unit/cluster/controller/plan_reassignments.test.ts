/** Partition reassignments and requested leader elections. */
import { describe, expect, test } from "bun:test";
import type { MetadataImage, PartitionImage } from "../../../../engine/cluster/metadata/image.ts";
import { ErrorCode } from "../../../../engine/core/model/error_code.ts";
import { TOPIC_ID, broker, clusterImage, clusterView, partition, partitionsAfter } from "../../../support/clusters.ts";
import type { ClusterParts } from "../../../support/clusters.ts";
import { planContext, replayed } from "../../../support/images.ts";
import { planElections, planReassignments, unfenceBroker } from "../../../support/whole_plans.ts";

const BROKERS = [1, 2, 3, 4, 5, 6, 7].map((id) => broker(id));

function cluster(partitions: readonly PartitionImage[], more: Partial<ClusterParts> = {}): MetadataImage {
  return clusterImage({ brokers: BROKERS, partitions, ...more });
}

/** Returns the resulting image, its partition 0, and the error codes. */
function reassign(image: MetadataImage, wanted: readonly (readonly number[] | null)[], allowsOtherFactor = true) {
  const wishes = wanted.map((replicas) => ({ topic: "t", partitionIndex: 0, replicas }));
  const { records, results } = planReassignments(planContext(image), wishes, allowsOtherFactor);
  const after = replayed(image, records);
  return {
    after,
    codes: results.map(({ errorCode }) => errorCode),
    partition: after.topicById(TOPIC_ID)!.partitions[0]!,
  };
}

const edited = (image: MetadataImage, more: Partial<PartitionImage>) =>
  cluster([{ ...image.topic("t")!.partitions[0]!, ...more }]);

describe("a reassignment", () => {
  test("keeps its leader until a remaining replica can lead, and completes when that one is in service", () => {
    const brokers = [broker(1, { fenced: true }), broker(2), broker(3)];
    const waiting = reassign(cluster([partition([2, 3, 1])], { brokers }), [[1]]);
    expect(waiting.partition).toMatchObject({ leader: 2, replicas: [1, 2, 3], removingReplicas: [2, 3] });
    const view = clusterView({ brokers, partitions: [waiting.partition] });
    expect(partitionsAfter(view, unfenceBroker(view, 1))[0]).toMatchObject({
      leader: 1,
      replicas: [1],
      removingReplicas: [],
    });
  });

  test("keeps new replicas, and cannot be cancelled, while no other one in sync can lead", () => {
    const brokers = [broker(1, { fenced: true }), broker(2), broker(3), broker(4)];
    const moving = partition([2, 3, 1], { isr: [1, 2], leader: 2, addingReplicas: [2, 3], removingReplicas: [1] });
    const image = cluster([moving], { brokers });
    expect(reassign(image, [[4]]).partition).toMatchObject({ leader: 2, isr: [1, 2], removingReplicas: [1, 2, 3] });
    expect(reassign(image, [null])).toMatchObject({
      codes: [ErrorCode.INVALID_REPLICA_ASSIGNMENT],
      partition: { leader: 2 },
    });
  });

  test("has the old replicas and the new ones until these are in sync", () => {
    const { codes, partition: moving } = reassign(cluster([partition([1, 2, 3])]), [[4, 5, 3]]);
    expect(codes).toEqual([ErrorCode.NONE]);
    expect(moving).toMatchObject({
      replicas: [4, 5, 3, 1, 2],
      addingReplicas: [4, 5],
      removingReplicas: [1, 2],
      isr: [1, 2, 3],
      leader: 1,
      leaderEpoch: 3,
    });
  });

  test("to the same replicas in another order is complete at once, and moves no leader", () => {
    const { partition: ordered } = reassign(cluster([partition([1, 2, 3])]), [[3, 2, 1]]);
    expect(ordered).toMatchObject({ replicas: [3, 2, 1], addingReplicas: [], removingReplicas: [], leader: 1 });
  });

  test("goes back when it is cancelled", () => {
    const { after } = reassign(cluster([partition([1, 2, 3])]), [[4, 5, 6]]);
    const { codes, partition: back } = reassign(edited(after, { isr: [1, 2, 3, 4], leader: 4 }), [null]);
    expect(codes).toEqual([ErrorCode.NONE]);
    expect(back).toMatchObject({
      replicas: [1, 2, 3],
      isr: [1, 2, 3],
      leader: 1,
      addingReplicas: [],
      removingReplicas: [],
    });
  });

  test("goes back, too, when the old replicas are named", () => {
    const { after } = reassign(cluster([partition([1, 2, 3])]), [[4, 2, 3]]);
    expect(reassign(after, [[1, 2, 3]]).partition).toMatchObject({
      replicas: [1, 2, 3],
      addingReplicas: [],
      removingReplicas: [],
      isr: [1, 2, 3],
    });
  });

  test("that is changed on its way gives up who is not wanted any more", () => {
    const { after } = reassign(cluster([partition([1, 2, 3])]), [[4, 5, 6]]);
    const changed = reassign(after, [[4, 5, 7]]);
    expect(changed.partition).toMatchObject({
      replicas: [4, 5, 7, 1, 2, 3],
      addingReplicas: [4, 5, 7],
      removingReplicas: [1, 2, 3],
    });
    expect(reassign(changed.after, [null]).partition.replicas).toEqual([1, 2, 3]);
  });

  test("keeps a new replica that is not wanted any more while nobody else is in sync", () => {
    const { after } = reassign(cluster([partition([1, 2])]), [[3, 2]]);
    const alone = edited(after, { isr: [3], leader: 3 });
    expect(reassign(alone, [[4, 2]]).partition).toMatchObject({ leader: 3, isr: [3], removingReplicas: [1, 3] });
    expect(reassign(alone, [null]).codes).toEqual([ErrorCode.INVALID_REPLICA_ASSIGNMENT]);
  });

  test.each([
    ["the only eligible leader", { eligibleLeaderReplicas: [4], lastKnownElr: [4] }],
    ["the last leader, when nobody is eligible", { eligibleLeaderReplicas: [], lastKnownElr: [4] }],
    [
      "the last leader, though another is eligible, which may lose records",
      { eligibleLeaderReplicas: [2], lastKnownElr: [4] },
    ],
  ])("keeps a new replica that is %s while nobody leads", (_, left) => {
    const { after } = reassign(cluster([partition([1, 2, 3])]), [[4, 5, 6]]);
    const nobodyLeads = { isr: [], leader: -1, ...left };
    expect(reassign(edited(after, nobodyLeads), [[5, 2, 3]]).partition).toMatchObject({
      replicas: [5, 2, 3, 1, 4, 6],
      addingReplicas: [5],
      removingReplicas: [1, 4, 6],
    });
  });

  test("of a partition that is named twice ends with the last wish", () => {
    expect(
      reassign(cluster([partition([1, 2])]), [
        [3, 4],
        [5, 2],
      ]).partition,
    ).toMatchObject({ replicas: [5, 2, 1], addingReplicas: [5], removingReplicas: [1] });
  });

  test.each([
    [ErrorCode.NO_REASSIGNMENT_IN_PROGRESS, null, true],
    [ErrorCode.INVALID_REPLICA_ASSIGNMENT, [], true],
    [ErrorCode.INVALID_REPLICA_ASSIGNMENT, [1, 1], true],
    [ErrorCode.INVALID_REPLICA_ASSIGNMENT, [1, 99], true],
    [ErrorCode.INVALID_REPLICATION_FACTOR, [1, 2], false],
    [ErrorCode.NONE, [1, 2, 4], false],
  ] as const)("is answered with %d for %p", (code, wanted, allowsOtherFactor) => {
    expect(reassign(cluster([partition([1, 2, 3])]), [wanted], allowsOtherFactor).codes).toEqual([code]);
  });

  test("takes from the eligible who is no replica any more, and is without its log when it comes back", () => {
    const minIsr = { configs: { "min.insync.replicas": "2" } };
    const moving = partition([4, 2, 1], {
      addingReplicas: [4],
      removingReplicas: [1],
      isr: [4],
      leader: 4,
      eligibleLeaderReplicas: [1, 2],
    });
    const moved = reassign(cluster([moving], minIsr), [[4, 2]]);
    expect(moved.partition).toMatchObject({ replicas: [4, 2], isr: [4], eligibleLeaderReplicas: [2] });
    const outsider = { ...partition([4, 2]), isr: [4], eligibleLeaderReplicas: [1, 2] }; // as Apache Kafka leaves it
    expect(reassign(cluster([outsider], minIsr), [[1, 2]]).partition.eligibleLeaderReplicas).toEqual([2]);
  });

  test("counts the replicas that will stay when their number may not change", () => {
    const { after } = reassign(cluster([partition([1, 2, 3])]), [[4, 5, 6]]);
    expect(reassign(after, [[4, 5, 7]], false).codes).toEqual([ErrorCode.NONE]);
    expect(reassign(after, [[4, 5]], false).codes).toEqual([ErrorCode.INVALID_REPLICATION_FACTOR]);
  });
});

describe("an election", () => {
  const elect = (image: MetadataImage, kind: "preferred" | "unclean") => {
    const { records, results } = planElections(planContext(image), [{ topic: "t", partitionIndex: 0 }], kind);
    return { code: results[0]!.errorCode, partition: replayed(image, records).topicById(TOPIC_ID)!.partitions[0]! };
  };

  test("of the preferred leader needs it in sync", () => {
    const led = { leader: 2 };
    expect(elect(cluster([partition([1, 2, 3], led)]), "preferred")).toMatchObject({
      code: 0,
      partition: { leader: 1, leaderEpoch: 4 },
    });
    expect(elect(cluster([partition([1, 2, 3], { ...led, isr: [2, 3] })]), "preferred").code).toBe(
      ErrorCode.PREFERRED_LEADER_NOT_AVAILABLE,
    );
    expect(elect(cluster([partition([1, 2, 3])]), "preferred").code).toBe(ErrorCode.ELECTION_NOT_NEEDED);
  });

  test("that may lose records is for partitions without a leader", () => {
    const headless = { leader: -1, isr: [], eligibleLeaderReplicas: [1] };
    const brokers = BROKERS.map((each) => (each.id === 1 ? { ...each, fenced: true } : each));
    expect(elect(cluster([partition([1, 2, 3], headless)], { brokers }), "unclean")).toMatchObject({
      code: 0,
      partition: { leader: 2, isr: [2], leaderRecoveryState: 1 },
    });
    expect(elect(cluster([partition([1, 2, 3])]), "unclean").code).toBe(ErrorCode.ELECTION_NOT_NEEDED);
    const dead = BROKERS.map((each) => ({ ...each, fenced: true }));
    expect(elect(cluster([partition([1, 2, 3], headless)], { brokers: dead }), "unclean").code).toBe(
      ErrorCode.ELIGIBLE_LEADERS_NOT_AVAILABLE,
    );
  });
});
