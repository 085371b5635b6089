import { expect, test } from "bun:test";
import { txnOffsetCommitRequest } from "../../../engine/core/wire/api/28_txn_offset_commit.ts";
import { Chance } from "../../support/chance.ts";
import { TOPIC } from "../actors/actors.ts";
import { API_KEY_AT } from "../faults.ts";
import { GroupHarness } from "./group_harness.ts";

const LATE_MS = 6_000;

test("a KIP-848 group assigns partitions to new members after the wall clock is set back", () => {
  const harness = new GroupHarness("consumer", "plain");
  harness.world.wait(harness.join(0));
  for (const node of harness.cluster.nodes) node.jumpClock(-1_800_000);
  harness.world.wait(harness.group.run(new Chance(1)), 10_000);
  expect(harness.group.instances.map(({ assignment }) => assignment!.partitions.length)).toEqual([1, 1, 1]);
});

/** Leaves all replicas in place, and moves the leadership of the group's partition. */
function moveCoordinator(harness: GroupHarness, to: number): void {
  harness.reassign("__consumer_offsets", [to, ...[1, 2, 3].filter((id) => id !== to)]);
  harness.until(() => harness.partition("__consumer_offsets").leader === to && harness.isLed("__consumer_offsets"));
}

test("a TxnOffsetCommit on an abandoned connection does not join the producer's next transaction", () => {
  const harness = new GroupHarness("classic", "transactional");
  const { world } = harness;
  const task = { assignment: world.wait(harness.join(0)), partition: 0 };
  void harness.keepPolling(0);
  world.network.deliversAbandoned = true;
  world.network.delayOf = (_, bytes) => {
    if (bytes[API_KEY_AT] !== txnOffsetCommitRequest.apiKey) return 0;
    world.network.delayOf = null;
    return LATE_MS;
  };
  world.wait(harness.process(0, task));
  expect(harness.checkOutput()).toEqual([1, 0, 0]);
  harness.produce(TOPIC, "more");
  world.wait(
    harness.process(0, { ...task, beforeEnd: () => new Promise((resolve) => world.time.after(LATE_MS, resolve)) }),
  );
  expect(harness.checkOutput()).toEqual([2, 0, 0]);
});

test("a producer that keeps its connection commits offsets after the group's coordinator has moved", () => {
  const harness = new GroupHarness("classic", "transactional");
  const assignment = harness.world.wait(harness.join(0));
  void harness.keepPolling(0);
  for (const partition of [0, 1, 2]) {
    moveCoordinator(harness, 3 - partition);
    harness.world.wait(harness.process(0, { assignment, partition }));
  }
  expect(harness.checkOutput()).toEqual([1, 1, 1]);
});
