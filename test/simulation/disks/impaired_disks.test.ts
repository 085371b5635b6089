/** Disks that hang or fill up in whole nodes: the controller moves partitions away from them one by one. */
import { expect, test } from "bun:test";
import type { PartitionImage } from "../../../engine/cluster/metadata/image.ts";
import { ErrorCode } from "../../../engine/core/model/error_code.ts";
import { DiskHarness } from "../disk_harness.ts";
import { WholeHarness } from "../whole_harness.ts";

const MIB = 1 << 20;
/** Between the threshold at which produce requests are rejected and the one at which followers stop fetching. */
const NEARLY_FULL_BYTES = 100 * MIB;
const HOUR_MS = 3_600_000;
/** The defaults: with the simulation's short lag time the leader would shrink the ISR by itself. */
const TIMES = {
  "replica.lag.time.max.ms": "30000",
  "broker.heartbeat.interval.ms": "2000",
  "broker.session.timeout.ms": "9000",
};

const isrOf = ({ isr }: PartitionImage): number[] => isr.toSorted();

test.each([true, false])(
  "a leader whose fsyncs hang hands over within 10 s; it is the active controller: %p",
  (isActive) => {
    const harness = new DiskHarness(TIMES);
    const { cluster, world } = harness;
    const hung = cluster.nodes.find((node) => (node === cluster.active) === isActive)!;
    const others = [1, 2, 3].filter((id) => id !== hung.id);
    harness.createTopic("t", [hung.id, ...others]);
    harness.createTopic("single", [hung.id]);
    expect(harness.produce("t", "one")).toBe(ErrorCode.NONE);

    hung.stallDisk(30_000);
    const waiting = harness.send("t", "waits");
    harness.until(() => harness.state("t").leader !== hung.id, 10_000);
    expect(isrOf(harness.state("t"))).toEqual(others);
    expect(world.wait(waiting, 2_000)).toBe(ErrorCode.NOT_LEADER_OR_FOLLOWER);
    expect(harness.produce("t", "two")).toBe(ErrorCode.NONE);
    // Clients that query the hung node must also learn of the new leader.
    expect(hung.store!.image.topic("t")!.partitions[0]!.leader).toBe(harness.state("t").leader);
    expect(hung.broker!.health()).toMatchObject({ ok: false, details: { problems: [{ kind: "disk_stalled" }] } });
    expect(harness.logged(`${hung.name} error disk is stalled`)).toBe(true);
    expect(harness.logged("its fsyncs hang")).toBe(true);
    expect(harness.state("single").leader).toBe(hung.id);

    harness.until(() => harness.state("t").isr.length === 3 && harness.state("t").leader === hung.id);
    expect(hung.broker!.health().ok).toBe(true);
    expect(harness.valuesAt(hung.id, "t")).toEqual(harness.valuesAt(others[0]!, "t"));
  },
);

test.each([true, false])(
  "so does one whose writes hang, without fsyncs; it is the active controller: %p",
  (isActive) => {
    const harness = new DiskHarness({ ...TIMES, "flush.mode": "os" });
    const { cluster } = harness;
    const hung = cluster.nodes.find((node) => (node === cluster.active) === isActive)!;
    const others = [1, 2, 3].filter((id) => id !== hung.id);
    harness.createTopic("t", [hung.id, ...others]);
    expect(harness.produce("t", "one")).toBe(ErrorCode.NONE);
    hung.stallDisk(30_000, "everything");
    void harness.send("t", "waits");
    harness.until(() => harness.state("t").leader !== hung.id, 10_000);
    expect(harness.produce("t", "two")).toBe(ErrorCode.NONE);
    expect(hung.broker!.health()).toMatchObject({ ok: false, details: { problems: [{ kind: "disk_stalled" }] } });
    harness.until(() => harness.state("t").isr.length === 3);
    for (const id of [1, 2, 3]) expect(harness.valuesAt(id, "t")).toEqual(["one", "two"]);
  },
);

test("brokers find the next active controller at once when the last one's fsyncs hang", () => {
  const harness = new WholeHarness({ isApart: true, properties: { "log.flush.stall.timeout.ms": "400" } });
  const { cluster, world } = harness;
  const hung = cluster.active!;
  let wasFenced = false;
  cluster.onCommit = ({ brokers }) => (wasFenced ||= brokers.values().some(({ fenced }) => fenced));
  hung.stallDisk(HOUR_MS);
  harness.until(() => cluster.active !== undefined && cluster.active !== hung);
  world.time.advance(10_000);
  expect(wasFenced).toBe(false);
});

test("a follower whose fsyncs hang leaves the ISR long before it counts as lagging, and stays out", () => {
  const harness = new DiskHarness(TIMES);
  harness.createTopic("t", [1, 2, 3]);
  harness.produce("t", "one");
  harness.node(3).stallDisk(HOUR_MS);
  expect(harness.world.wait(harness.send("t", "two"), 10_000)).toBe(ErrorCode.NONE);
  const before = harness.state("t");
  expect(isrOf(before)).toEqual([1, 2]);
  harness.world.time.advance(20_000);
  expect(harness.state("t")).toEqual(before);
});

test("a full disk hands over what others can lead, keeps a single replica, and is not made leader again", () => {
  const harness = new DiskHarness();
  harness.createTopic("t", [1, 2, 3]);
  harness.createTopic("single", [1]);
  harness.produce("t", "one");
  harness.node(1).disk.capacityBytes = NEARLY_FULL_BYTES;
  harness.until(() => harness.state("t").leader !== 1, 5_000);
  expect(harness.produce("t", "two")).toBe(ErrorCode.NONE);
  const before = harness.state("t");
  harness.world.time.advance(20_000);
  expect(harness.state("t")).toEqual(before);
  expect(harness.state("single").leader).toBe(1);
  harness.node(1).disk.capacityBytes = Infinity;
  harness.until(() => harness.state("t").leader === 1);
});

test.each([NEARLY_FULL_BYTES, MIB])(
  "disks of %d bytes fill together: the ISR keeps its minimum, and retention frees them",
  (bytes) => {
    const harness = new DiskHarness({ "log.segment.delete.delay.ms": "0", "replica.lag.time.max.ms": "30000" });
    const { cluster, world } = harness;
    harness.createTopic("t", [2, 1, 3]);
    harness.produce("t", "one");
    for (const id of [1, 3]) harness.node(id).disk.capacityBytes = bytes;
    world.time.advance(3_000);
    expect(harness.produce("t", "of the leader", 1)).toBe(ErrorCode.NONE);
    harness.node(2).disk.capacityBytes = bytes;
    world.time.advance(3_000);
    expect(harness.produce("t", "refused")).toBe(ErrorCode.KAFKA_STORAGE_ERROR);
    expect([...cluster.image.brokers.values()].filter(({ fenced }) => fenced)).toEqual([]);
    expect(harness.state("t").isr.length).toBeGreaterThanOrEqual(2);

    harness.setConfig("t", "retention.ms", "1");
    // Long before the next regular retention check, the followers have deleted all that they have.
    harness.until(() => [1, 3].every((id) => harness.logAt(id, "t").sizeBytes === 0), 15_000);
    for (const id of [1, 3]) harness.node(id).disk.capacityBytes = Infinity;
    harness.until(() => harness.logAt(2, "t").sizeBytes === 0, 15_000);
  },
);

test("a follower stops copying before its disk has no room left for the metadata log", () => {
  const harness = new DiskHarness(TIMES);
  harness.createTopic("t", [1, 2, 3]);
  harness.produce("t", "one");
  harness.node(3).disk.capacityBytes = MIB;
  harness.world.time.advance(1_000);
  for (let count = 0; count < 5; count++) expect(harness.produce("t", "x".repeat(MIB / 4))).toBe(ErrorCode.NONE);
  expect(harness.valuesAt(3, "t")).toEqual(["one"]);
  harness.createTopic("later", [1]);
  harness.until(() => harness.node(3).store!.image.topic("later") !== undefined);
  harness.node(3).disk.capacityBytes = Infinity;
  harness.until(() => harness.state("t").isr.length === 3);
});
