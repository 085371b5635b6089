/** After a power cut of all nodes, the last leader returns from a volume snapshot, and the intact replica is late. */
import { expect, test } from "bun:test";
import { planUnregisterBroker } from "../../../engine/cluster/controller/plan_unregistration.ts";
import { lastKnownReplicas } from "../../../engine/cluster/metadata/last_known.ts";
import { electLeadersRequest, electLeadersResponse } from "../../../engine/core/wire/api/43_elect_leaders.ts";
import { LOG_START_FILE, REPLICATION_FILE } from "../../../engine/storage/log/checkpoint_file.ts";
import { CRASH_NOTE_FILE } from "../../../engine/storage/log/directory_names.ts";
import { DATA_DIR } from "../../support/log_harness.ts";
import { ClusterHarness } from "../cluster_harness.ts";
import { removeOldestSegments } from "../file_damage.ts";

const ELECT = { request: electLeadersRequest, response: electLeadersResponse } as const;
/** Dozens of sessions, and more than the interval at which the controller retries all elections. */
const LONG_MS = 400_000;

/** Broker 2 has registered again, which cost it its place among the eligible leaders, and has been silent since. */
function afterOutage(configs = {}) {
  const harness = new ClusterHarness(1, 3, { "flush.mode": "os" });
  const { cluster, world } = harness;
  harness.createTopic("t", [[1, 2]], { "min.insync.replicas": "2", ...configs });
  harness.produce("t", "a");
  const starts = () => Buffer.from(harness.node(2).disk.readAll(`${DATA_DIR}/${LOG_START_FILE}`) ?? []);
  harness.until(() => starts().includes("\nt 0 0"));
  const restore = harness.node(1).takeSnapshot();
  expect(harness.produce("t", "b").errorCode).toBe(0);
  harness.node(2).kill();
  harness.untilIsr("t", [1]);
  harness.node(1).kill();
  harness.untilIsr("t", []);
  restore();
  // Without a high watermark it serves no repair until the partition has a leader.
  harness.node(1).disk.remove(`${DATA_DIR}/${REPLICATION_FILE}`);
  harness.node(2).disk.remove(`${DATA_DIR}/${CRASH_NOTE_FILE}`);
  const { epoch } = cluster.image.brokers.get(2)!;
  void harness.node(2).start();
  harness.until(() => cluster.image.brokers.get(2)!.epoch > epoch);
  harness.node(2).kill();
  world.wait(harness.node(1).start());
  return harness;
}

function expectNothingLost(harness: ClusterHarness): void {
  harness.world.time.advance(LONG_MS);
  expect(harness.partition("t").leader).toBe(-1);
  expect(lastKnownReplicas(harness.partition("t"))).toEqual([1, 2]);
  harness.world.wait(harness.node(2).start());
  harness.untilIsr("t", [1, 2]);
  for (const id of [1, 2]) expect(harness.valuesAt(id, "t")).toEqual(["a", "b"]);
  expect(harness.partition("t").lastKnownElr).toEqual([]);
}

test("the partition waits for the intact replica, however long that takes", () => {
  expectNothingLost(afterOutage());
}, 60_000);

test("a replica that lacks its oldest segment ends the wait too, and its newest record survives", () => {
  const harness = afterOutage({ "internal.segment.bytes": "100" });
  removeOldestSegments(harness.node(2).disk, "t-0", 1);
  harness.world.wait(harness.node(2).start());
  harness.untilIsr("t", [1, 2]);
  harness.until(() => harness.node(2).store!.problems.list(10).problems.length === 0);
  for (const id of [1, 2]) expect(harness.valuesAt(id, "t")).toEqual(["a", "b"]);
}, 60_000);

test("a new controller waits for it too", () => {
  const harness = afterOutage();
  const [node] = harness.cluster.controllers;
  const { controller } = harness.cluster;
  node!.kill();
  harness.world.wait(node!.start());
  harness.world.time.advance(20_000);
  expect(harness.cluster.controller).not.toBe(controller);
  expectNothingLost(harness);
}, 60_000);

test.each(["an unclean election", "its unregistration"])(
  "if it never returns, %s ends the wait",
  (remedy) => {
    const harness = afterOutage();
    harness.world.time.advance(LONG_MS);
    expect(harness.partition("t").leader).toBe(-1);
    if (remedy === "an unclean election") {
      harness.call(3, ELECT, { electionType: 1, topicPartitions: [{ topic: "t", partitions: [0] }] });
    } else {
      harness.world.wait(harness.cluster.controller.change((context) => planUnregisterBroker(context, 2)));
    }
    harness.untilIsr("t", [1]);
  },
  60_000,
);

test("a dead replica that had left the ISR before the last commit is not waited for", () => {
  const harness = new ClusterHarness(1, 2, { "flush.mode": "os" });
  harness.createTopic("t", [[1, 2]]);
  harness.node(2).kill();
  harness.untilIsr("t", [1]);
  harness.produce("t", "a");
  harness.node(1).kill();
  harness.node(1).disk.remove(`${DATA_DIR}/${CRASH_NOTE_FILE}`);
  harness.world.wait(harness.node(1).start());
  expect(harness.produce("t", "b")).toMatchObject({ errorCode: 0, baseOffset: 1 });
}, 60_000);
