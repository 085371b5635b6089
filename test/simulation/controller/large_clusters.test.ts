/** Whole nodes with changes that take many batches and turns. */
import { expect, spyOn, test } from "bun:test";
import { Replication } from "../../../engine/cluster/replication/replication.ts";
import { watchProbes } from "../../../engine/core/base/probes.ts";
import { PAGE_REPORTS_MAX } from "../../../engine/core/model/report_pages.ts";
import { Chance } from "../../support/chance.ts";
import { ClusterHarness } from "../cluster_harness.ts";

const TINY = { tuning: { metadata: { batchRecords: 1, turnSteps: 1, applyBytes: 1 } } };

function spread(count: number, brokers: number[]) {
  return Array.from({ length: count }, (_, index) => brokers.map((_id, at) => brokers[(index + at) % brokers.length]!));
}

test("a rolling restart in the smallest slices ends with every replica in sync and open", () => {
  const probes = new Set<string>();
  using _ = watchProbes((name) => probes.add(name));
  const harness = new ClusterHarness(1, 3, {}, TINY);
  harness.createTopic("t", spread(30, [1, 2, 3]));
  const isWhole = () => harness.cluster.image.topic("t")!.partitions.every(({ isr }) => isr.length === 3);
  for (const id of [1, 2, 3]) {
    harness.restart(id);
    expect([...harness.node(id).store!.partitions.opened()].filter(({ topic }) => topic === "t")).toHaveLength(30);
    harness.until(isWhole);
  }
  const wanted = [
    "metadata change is split",
    "committed metadata is applied in slices",
    "replicas wait in the backlog",
  ];
  expect([...probes]).toEqual(expect.arrayContaining(wanted));
});

test("a stopping broker does not follow the leaders that replace it", () => {
  const harness = new ClusterHarness(1, 2);
  harness.createTopic("t", [[1, 2]]);
  harness.until(() => harness.isLed("t"));
  using follow = spyOn(Replication.prototype, "follow");
  harness.world.wait(harness.node(1).stop());
  expect(harness.partition("t").leader).toBe(2);
  expect(follow.mock.calls.filter(([, { leader }]) => leader === 2)).toEqual([]);
});

test("after an outage with more leaderless replicas than a heartbeat takes, every partition gets a leader", () => {
  const harness = new ClusterHarness(1, 2, { "flush.mode": "os" });
  const count = PAGE_REPORTS_MAX + 100;
  harness.createTopic("t", spread(count, [1, 2]));
  harness.until(() => harness.isLed("t", count - 1));
  const { controller } = harness.cluster;
  const heartbeat = controller.heartbeat.bind(controller);
  const sizes = new Set<number | undefined>();
  controller.heartbeat = (sent) => {
    sizes.add(sent.leaderlessLogs?.length);
    return heartbeat(sent);
  };
  for (const id of [1, 2]) harness.node(id).powerOff(new Chance(id));
  harness.until(() => harness.cluster.image.tally.leaderless === count);
  for (const id of [1, 2]) harness.node(id).powerOn();
  harness.world.wait(Promise.all([1, 2].map((id) => harness.node(id).start())));
  harness.until(() => harness.cluster.image.tally.leaderless === 0);
  expect(sizes).toContain(PAGE_REPORTS_MAX);
  expect(sizes).not.toContain(count);
}, 120_000);
