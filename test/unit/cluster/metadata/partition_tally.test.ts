import { expect, test } from "bun:test";
import type { MetadataImage } from "../../../../engine/cluster/metadata/image.ts";
import { partitionRecord } from "../../../../engine/cluster/metadata/image_records.ts";
import { TOPIC_ID, broker, clusterImage, partition } from "../../../support/clusters.ts";
import { replayed } from "../../../support/images.ts";

function counts({ tally }: MetadataImage) {
  const { leaderless, reassigning, unpreferred, withElr } = tally;
  const replicas = [1, 2].map((id) => tally.replicasOn(id));
  const led = [1, 2].map((id) => tally.ledBy(id));
  return { replicas, led, leaderless, reassigning, unpreferred, withElr };
}

test("the tally follows new, changed and deleted partitions, and leaves earlier images alone", () => {
  const created = clusterImage({ brokers: [broker(1), broker(2)], partitions: [partition([1, 2]), partition([1])] });
  const changed = replayed(created, [
    partitionRecord(TOPIC_ID, 0, partition([1, 2], { leader: -1, lastKnownElr: [1] }), 30),
    partitionRecord(TOPIC_ID, 1, partition([2, 1], { leader: 1, addingReplicas: [2] }), 30),
    partitionRecord(TOPIC_ID, 2, partition([2]), 30),
  ]);
  const deleted = replayed(changed, [{ kind: "removeTopic", version: 0, value: { topicId: TOPIC_ID } }]);
  expect([created, changed, deleted].map(counts)).toEqual([
    { replicas: [2, 1], led: [2, 0], leaderless: 0, reassigning: 0, unpreferred: 0, withElr: 0 },
    { replicas: [2, 3], led: [1, 1], leaderless: 1, reassigning: 1, unpreferred: 2, withElr: 1 },
    { replicas: [0, 0], led: [0, 0], leaderless: 0, reassigning: 0, unpreferred: 0, withElr: 0 },
  ]);
});

test("a broker is electable where it is in the ISR or among the eligible leader replicas", () => {
  const created = clusterImage({ brokers: [1, 2, 3].map((id) => broker(id)), partitions: [partition([1, 2, 3])] });
  const shrunk = replayed(created, [
    partitionRecord(TOPIC_ID, 0, partition([1, 2, 3], { isr: [1], eligibleLeaderReplicas: [2] }), 30),
  ]);
  expect([created, shrunk].map(({ tally }) => [1, 2, 3].map((id) => tally.electableOn(id)))).toEqual([
    [1, 1, 1],
    [1, 1, 0],
  ]);
});
