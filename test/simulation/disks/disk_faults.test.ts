/** When one broker's disk fails or fills up, clients continue on the other brokers. */
import { expect, test } from "bun:test";
import { ClusterHarness } from "../cluster_harness.ts";

const ALL = [1, 2, 3];

test("a broker whose disk fails hands over, and is back after a restart on a disk that works", () => {
  const harness = new ClusterHarness(51, 3);
  harness.createTopic("t", [ALL], { "min.insync.replicas": "2" });
  expect(harness.produce("t", "one").errorCode).toBe(0);
  harness.node(1).disk.plan = () => "EIO";
  harness.produce("t", "fails here");
  harness.until(() => harness.partition("t").leader !== 1, 5_000);
  expect(harness.partition("t").isr).not.toContain(1);
  expect(harness.produce("t", "two").errorCode).toBe(0);
  harness.node(1).kill();
  harness.world.wait(harness.node(1).start());
  harness.until(() => harness.partition("t").isr.length === 3);
  expect(harness.valuesAt(1, "t")).toEqual(harness.valuesAt(2, "t"));
  expect(harness.valuesAt(1, "t")).toContain("two");
});

test("a follower whose disk fails leaves the in-sync set", () => {
  const harness = new ClusterHarness(52, 3);
  harness.createTopic("t", [ALL], { "min.insync.replicas": "2" });
  harness.produce("t", "one");
  harness.node(3).disk.plan = () => "EIO";
  expect(harness.produce("t", "two").errorCode).toBe(0);
  harness.until(() => harness.cluster.image.brokers.get(3)!.fenced, 5_000);
  expect(harness.partition("t").isr).toEqual([1, 2]);
});

test("a full disk hands over while the others are enough, and takes part again when there is room", () => {
  const harness = new ClusterHarness(53, 3);
  harness.createTopic("t", [ALL], { "min.insync.replicas": "2" });
  harness.produce("t", "one");
  harness.node(1).disk.capacityBytes = 1 << 20;
  harness.until(() => harness.partition("t").leader !== 1, 5_000);
  expect(harness.produce("t", "two")).toMatchObject({ errorCode: 0, baseOffset: 1 });
  // Broker 2 stays in the ISR despite its full disk, because min.insync.replicas requires a second replica.
  harness.node(2).disk.capacityBytes = 1 << 20;
  harness.world.time.advance(5_000);
  expect(harness.partition("t").isr.toSorted()).toEqual([2, 3]);
  harness.node(1).disk.capacityBytes = Infinity;
  harness.until(() => harness.partition("t").isr.includes(1));
});

test("a follower that cannot cut its log for want of room does so when there is some", () => {
  const harness = new ClusterHarness(54, 3);
  harness.createTopic("t", [ALL]);
  harness.produce("t", "one");
  // Only the leader gets the next record, so it must truncate it after another broker takes over.
  const { network } = harness.world;
  for (const id of [2, 3]) network.cut("n1", `n${id}`);
  expect(harness.produce("t", "of nobody else", 0, 1).errorCode).toBe(0);
  for (const id of [2, 3]) network.resetConnections("n1", `n${id}`);
  harness.node(1).kill();
  network.mendAll();
  harness.until(() => harness.partition("t").leader > 1);
  expect(harness.produce("t", "two")).toMatchObject({ errorCode: 0, baseOffset: 1 });
  let isFull = true;
  let refused = 0;
  harness.node(1).disk.plan = ({ kind, path }) => {
    const isCut = isFull && kind === "write" && path.includes("checkpoint") && harness.node(1).store !== null;
    if (isCut) refused++;
    return isCut ? "ENOSPC" : "go";
  };
  harness.world.wait(harness.node(1).start());
  harness.until(() => refused > 0);
  harness.world.time.advance(1_000);
  isFull = false;
  harness.until(() => harness.partition("t").isr.length === 3);
  expect(harness.valuesAt(1, "t")).toEqual(["one", "two"]);
});

test("replicas that could not be opened on a full disk are followed when there is room", () => {
  const harness = new ClusterHarness(55, 3);
  harness.createTopic("t", [ALL]);
  harness.produce("t", "one");
  const node = harness.node(3);
  node.kill();
  node.disk.plan = ({ kind, path }) => (kind === "write" && /t-0\/.*index/.test(path) ? "ENOSPC" : "go");
  harness.world.wait(node.start());
  harness.world.time.advance(3_000);
  expect(harness.partition("t").isr).toEqual([1, 2]);
  node.disk.plan = null;
  harness.until(() => harness.partition("t").isr.length === 3);
});

test("a sync that finds no descriptor for a folder waits for one", () => {
  const harness = new ClusterHarness(56, 3);
  harness.createTopic("t", [ALL]);
  const node = harness.node(1);
  node.disk.plan = ({ kind, path }) => {
    if (kind !== "sync" || !path.endsWith(".log")) return "go";
    node.disk.plan = null;
    node.exhaustAllDescriptors(500);
    return "go";
  };
  expect(harness.produce("t", "one").errorCode).toBe(0);
  expect(node.disk.plan).toBeNull();
});

test("no power cut leaves a replica its later segments without the first", () => {
  const harness = new ClusterHarness(57, 3, { "flush.mode": "os" });
  harness.createTopic("t", [ALL], { "internal.segment.bytes": "100" });
  const values = ["one", "two", "three"];
  const node = harness.node(3);
  node.stallDisk(2_000);
  for (const value of values) expect(harness.produce("t", value).errorCode).toBe(0);
  node.kill();
  node.disk = node.disk.crash({ sector: () => true, size: () => true, name: ({ path }) => !path.endsWith("00.log") });
  harness.until(() => harness.partition("t").isr.length === 2);
  harness.world.wait(node.start());
  harness.until(() => harness.partition("t").isr.length === 3);
  expect(harness.valuesAt(3, "t")).toEqual(values);
});
