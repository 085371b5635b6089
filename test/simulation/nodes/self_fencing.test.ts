/** Bad disks under a controller that ignores impaired replicas, as Apache Kafka's does. */
import { expect, test } from "bun:test";
import { makeBatch } from "../../support/log_harness.ts";
import { ClusterHarness } from "../cluster_harness.ts";

const NEARLY_FULL_BYTES = 100 << 20;

function underKafka(): ClusterHarness {
  const harness = new ClusterHarness(71, 3);
  const { controller } = harness.cluster;
  const heartbeat = controller.heartbeat.bind(controller);
  controller.heartbeat = async (beat) => ({
    ...(await heartbeat({ ...beat, impairedReplicas: [] })),
    handsOver: false,
  });
  harness.createTopic("t", [[1, 2, 3]], { "min.insync.replicas": "2" });
  harness.produce("t", "one");
  return harness;
}

function fenced({ cluster }: ClusterHarness): number[] {
  return [...cluster.image.brokers.values()].filter((broker) => broker.fenced).map(({ id }) => id);
}

test("a leader whose fsyncs hang has itself fenced within 10 s, also beside a topic with one replica", () => {
  const harness = underKafka();
  harness.createTopic("single", [[1]]);
  harness.node(1).stallDisk(30_000);
  harness
    .node(1)
    .store!.partitions.find("t", 0)!
    .append([makeBatch(["hangs"])], "client");
  harness.until(() => harness.partition("t").leader !== 1, 10_000);
  expect(fenced(harness)).toEqual([1]);
  expect(harness.produce("t", "two").errorCode).toBe(0);
  harness.untilIsr("t", [1, 2, 3]);
});

test("of disks that fill together only one is fenced, and it returns when the others are too few", () => {
  const harness = underKafka();
  for (const id of [1, 2, 3]) harness.node(id).disk.capacityBytes = NEARLY_FULL_BYTES;
  let fewest = 3;
  harness.cluster.onCommit = () => (fewest = Math.min(fewest, harness.partition("t").isr.length));
  harness.world.time.advance(20_000);
  expect([fenced(harness), fewest]).toEqual([[1], 2]);
  harness.node(3).kill();
  harness.untilIsr("t", [1, 2]);
});
