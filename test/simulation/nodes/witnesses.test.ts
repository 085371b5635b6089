/** After a power cut of all nodes, two that had fsynced everything serve without the third. */
import { expect, test } from "bun:test";
import { RecoveryState } from "../../../engine/cluster/controller/partition_change.ts";
import { Chance } from "../../support/chance.ts";
import { DATA_DIR, readValues } from "../../support/log_harness.ts";
import { IdempotentProducer, TOPIC } from "../actors/actors.ts";
import { History } from "../history.ts";
import type { WholeClusterOptions } from "../whole_cluster.ts";
import { WholeHarness } from "../whole_harness.ts";
import type { WholeNode } from "../whole_node.ts";

/** Long enough for the high watermark checkpoint, and for every session to expire. */
const LONG_MS = 10_000;

function running(properties: Record<string, string> = {}, options: Partial<WholeClusterOptions> = {}) {
  const harness = new WholeHarness({ ...options, properties: { "flush.mode": "commit", ...properties } });
  const { caller, cluster, world } = harness;
  harness.createTopic(TOPIC, [1, 2, 3]);
  const producer = new IdempotentProducer(caller, new History());
  const state = () => cluster.image.topic(TOPIC)!.partitions[0]!;
  const recoveryStates = new Set<number>();
  cluster.onCommit = () => void recoveryStates.add(state().leaderRecoveryState);
  const pause = () => world.wait(caller.pause(LONG_MS));
  const produce = (value: string) => world.wait(producer.produce(0, value));
  const cutPower = (nodes = cluster.machines) => {
    for (const node of nodes) node.powerOff(new Chance(node.id));
  };
  const start = (...nodes: WholeNode[]) => {
    for (const node of nodes) node.powerOn();
    world.wait(Promise.all(nodes.map((node) => node.start())));
    pause();
  };
  const valuesAt = (id: number) => readValues(cluster.nodes[id - 1]!.store!.partitions.find(TOPIC, 0)!.log);
  produce("one");
  pause();
  const nodes = cluster.nodes as [WholeNode, WholeNode, WholeNode];
  return { cluster, cutPower, nodes, pause, produce, recoveryStates, start, state, valuesAt };
}

const straysOf = ({ disk }: WholeNode) => disk.list(DATA_DIR).filter((name) => name.endsWith("-stray"));

test.each(["1", "2"].flatMap((minIsr) => [0, 1, 2].map((absent) => [minIsr, absent] as const)))(
  "min.insync.replicas=%s: all but node index %p return, and nothing may be lost",
  (minIsr, absent) => {
    const { cutPower, nodes, produce, recoveryStates, start, state, valuesAt } = running({
      "min.insync.replicas": minIsr,
    });
    produce("two");
    cutPower();
    const returning = nodes.toSpliced(absent, 1);
    start(...returning);
    expect(state().isr.toSorted()).toEqual(returning.map(({ id }) => id));
    produce("three");
    start(nodes[absent]!);
    expect([1, 2, 3].map(valuesAt)).toEqual(Array(3).fill(["one", "two", "three"]));
    expect([[...recoveryStates], state().lastKnownElr, nodes.flatMap(straysOf)]).toEqual([
      [RecoveryState.RECOVERED],
      [],
      [],
    ]);
  },
);

test("one witness waits, also through another outage, and the second may come much later", () => {
  const { cluster, cutPower, nodes, start, state, valuesAt } = running({}, { isApart: true });
  const voters = cluster.controllers;
  cutPower();
  start(...voters, nodes[1]);
  expect(state().leader).toBe(-1);
  cutPower([...voters, nodes[1]]);
  start(...voters, nodes[1]);
  expect(state().leader).toBe(-1);
  start(nodes[2]);
  expect(valuesAt(state().leader)).toEqual(["one"]);
});

test.each([0, 1])("the longer log leads when node index %p returns from an old snapshot", (old) => {
  const { cutPower, nodes, produce, start, state, valuesAt } = running();
  const restore = nodes[old]!.takeSnapshot();
  produce("two");
  cutPower();
  restore();
  start(nodes[0], nodes[1]);
  expect(state().isr.toSorted()).toEqual([1, 2]);
  expect([1, 2].map(valuesAt)).toEqual(Array(2).fill(["one", "two"]));
});

test("the third sets aside what two old snapshots lacked, even beyond its checkpointed high watermark", () => {
  const { cutPower, nodes, produce, start, valuesAt } = running();
  const restores = [nodes[0], nodes[1]].map((node) => node.takeSnapshot());
  produce("only on the third");
  cutPower();
  for (const restore of restores) restore();
  start(nodes[0], nodes[1]);
  start(nodes[2]);
  expect(valuesAt(3)).toEqual(["one"]);
  const [stray] = straysOf(nodes[2]);
  const kept = nodes[2].disk.readAll(`${DATA_DIR}/${stray}/00000000000000000000.log`)!;
  expect(Buffer.from(kept).includes("only on the third")).toBe(true);
  expect(nodes[2].store!.problems.list(10).problems.map(({ path }) => path)).toContain(`${DATA_DIR}/${stray}`);
});

test("two that were out of the ISR while the third committed are no witnesses", () => {
  const { cluster, cutPower, nodes, pause, produce, start, state, valuesAt } = running({}, { isApart: true });
  cutPower([nodes[0], nodes[1]]);
  pause();
  produce("two");
  cutPower([...cluster.controllers, nodes[2]]);
  start(...cluster.controllers, nodes[0], nodes[1]);
  expect(state().leader).toBe(-1);
  start(nodes[2]);
  expect([1, 2, 3].map(valuesAt)).toEqual(Array(3).fill(["one", "two"]));
});

test("two brokers of one machine are one witness", () => {
  const propertiesOf = (id: number) => ({ "machine.name": id < 3 ? "left" : "right" });
  const { cutPower, nodes, start, state } = running({}, { propertiesOf });
  cutPower();
  start(nodes[0], nodes[1]);
  expect(state().leader).toBe(-1);
  start(nodes[2]);
  expect(state().isr).toHaveLength(3);
});
