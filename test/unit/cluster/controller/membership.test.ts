/** The effects on partitions of brokers that join and leave. */
import { describe, expect, test } from "bun:test";
import { replayed } from "../../../support/images.ts";
import { broker, clusterView, partition, partitionsAfter } from "../../../support/clusters.ts";
import {
  beginShutdown,
  fenceBroker,
  replaceIncarnation,
  unfenceBroker,
  unregisterBroker,
} from "../../../support/whole_plans.ts";

const BROKERS = [broker(1), broker(2), broker(3)];
const MIN_ISR_2 = { "min.insync.replicas": "2" };

describe("a broker", () => {
  test("that dies is followed as a leader and leaves the in-sync sets", () => {
    const view = clusterView({
      brokers: BROKERS,
      partitions: [partition([1, 2, 3]), partition([2, 1, 3]), partition([2, 3])],
    });
    const records = fenceBroker(view, 1);
    const [first, second, third] = partitionsAfter(view, records);
    expect(first).toMatchObject({ leader: 2, isr: [2, 3], leaderEpoch: 4 });
    expect(second).toMatchObject({ leader: 2, isr: [2, 3], leaderEpoch: 3, partitionEpoch: 6 });
    expect(third).toMatchObject({ partitionEpoch: 5 });
    expect(replayed(view.image, records).brokers.get(1)!.fenced).toBe(true);
  });

  test("that dies loses its leaderships before the other ISRs", () => {
    const view = clusterView({
      brokers: BROKERS,
      partitions: [partition([2, 1]), partition([1, 2]), partition([3, 1])],
    });
    const changed = fenceBroker(view, 1).flatMap(({ kind, value }) =>
      kind === "partitionChange" ? value.partitionId : [],
    );
    expect(changed).toEqual([1, 0, 2]);
  });

  test("that was the last one stays eligible, and leads again when it is back", () => {
    const view = clusterView({ brokers: BROKERS, partitions: [partition([1], {})] });
    const dead = replayed(view.image, fenceBroker(view, 1));
    expect(dead.topic("t")!.partitions[0]).toMatchObject({ leader: -1, isr: [], eligibleLeaderReplicas: [1] });
    const later = clusterView({ brokers: [...dead.brokers.values()], partitions: dead.topic("t")!.partitions });
    expect(partitionsAfter(later, unfenceBroker(later, 1))[0]).toMatchObject({
      leader: 1,
      isr: [1],
      leaderRecoveryState: 0,
    });
  });

  test("that is about to stop hands over before it goes, and may ask again", () => {
    const view = clusterView({ brokers: BROKERS, partitions: [partition([1, 2, 3])] });
    const records = beginShutdown(view, 1);
    const image = replayed(view.image, records);
    expect(image.brokers.get(1)).toMatchObject({ inControlledShutdown: true, fenced: false });
    expect(view.image.tally.ledBy(1)).toBe(1);
    expect(image.tally.ledBy(1)).toBe(0);
    const again = clusterView({ brokers: [...image.brokers.values()], partitions: image.topic("t")!.partitions });
    expect(beginShutdown(again, 1)).toEqual([]);
  });

  test("that comes back without what it had is no eligible leader any more; a clean one is", () => {
    const partitions = [partition([1, 2, 3], { isr: [2], leader: 2, eligibleLeaderReplicas: [1] })];
    const view = clusterView({ brokers: BROKERS, partitions, configs: MIN_ISR_2 });
    expect(partitionsAfter(view, replaceIncarnation(view, 1, "clean"))[0]!.eligibleLeaderReplicas).toEqual([1]);
    expect(partitionsAfter(view, replaceIncarnation(view, 1, "unclean"))[0]!.eligibleLeaderReplicas).toEqual([]);
  });

  test("that goes for good is in no set", () => {
    const view = clusterView({
      brokers: BROKERS,
      partitions: [partition([1, 2]), partition([2, 1], { isr: [2], eligibleLeaderReplicas: [1] })],
      configs: MIN_ISR_2,
    });
    const records = unregisterBroker(view, 1);
    for (const { eligibleLeaderReplicas, isr, leader } of partitionsAfter(view, records)) {
      expect({ isr, eligibleLeaderReplicas, leader }).toEqual({ isr: [2], eligibleLeaderReplicas: [], leader: 2 });
    }
    expect(replayed(view.image, records).brokers.has(1)).toBe(false);
  });

  test("whose directory failed does not lead what is in it", () => {
    const brokers = [broker(1), broker(2, { logDirs: [broker(3).logDirs[0]!] }), broker(3, { logDirs: [] })];
    const view = clusterView({ brokers, partitions: [partition([1, 2, 3])] });
    expect(partitionsAfter(view, fenceBroker(view, 1))[0]!.leader).toBe(3);
  });
});
