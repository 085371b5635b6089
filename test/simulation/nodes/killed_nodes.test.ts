/** A killed node that has lost nothing stays an eligible leader; one that may have lost records does not. */
import { expect, test } from "bun:test";
import { RecoveryState } from "../../../engine/cluster/controller/partition_change.ts";
import { CRASH_NOTE_FILE, LOCK_FILE, WITNESS_NOTE_FILE } from "../../../engine/storage/log/directory_names.ts";
import { Chance } from "../../support/chance.ts";
import { DATA_DIR } from "../../support/log_harness.ts";
import { IdempotentProducer, TOPIC } from "../actors/actors.ts";
import { History } from "../history.ts";
import { WholeHarness } from "../whole_harness.ts";
import type { WholeNode } from "../whole_node.ts";

const DIR = `${DATA_DIR}/${TOPIC}-0`;
const SEGMENT = `${DIR}/00000000000000000000.log`;
const RECORDS = 3;
/** Long enough for the high watermark checkpoint, and for every session to expire. */
const LONG_MS = 10_000;

function reboot(node: WholeNode): void {
  node.powerOff(new Chance(1));
  node.powerOn();
}

/** Three nodes with records in TOPIC and a topic of one replica, all killed in one instant. */
function allKilled(properties: Readonly<Record<string, string>> = {}) {
  /** For each start that gave up, whether it left the lock file, which identifies the page cache. */
  const keptLocks: boolean[] = [];
  const gaveUp = ({ disk }: WholeNode): void => void keptLocks.push(disk.exists(`${DATA_DIR}/${LOCK_FILE}`));
  const harness = new WholeHarness({ gaveUp, properties: { "flush.mode": "commit", ...properties } });
  const { caller, cluster, world } = harness;
  harness.createTopic(TOPIC, [1, 2, 3]);
  harness.createTopic("lone", [1]);
  const producer = new IdempotentProducer(caller, new History());
  for (let count = 0; count < RECORDS; count++) world.wait(producer.produce(0, "value"));
  world.wait(caller.pause(LONG_MS));
  for (const node of cluster.nodes) node.kill();
  const stateOf = (topic = TOPIC) => cluster.image.topic(topic)!.partitions[0]!;
  const start = (...nodes: WholeNode[]): void => {
    world.wait(Promise.all(nodes.map((node) => node.start())));
    world.wait(caller.pause(LONG_MS));
  };
  return { harness, keptLocks, producer, start, stateOf, nodes: cluster.nodes as [WholeNode, WholeNode, WholeNode] };
}

test.each([
  ["1", 0],
  ["1", 2],
  ["2", 0],
  ["2", 1],
  ["2", 2],
])("min.insync.replicas=%s: all are killed, and all but node index %p return and lead", (minIsr, absent) => {
  const { harness, nodes, producer, start, stateOf } = allKilled({ "min.insync.replicas": minIsr });
  const returning = nodes.toSpliced(absent, 1);
  start(...returning);
  expect(stateOf().isr.toSorted()).toEqual(returning.map(({ id }) => id));
  expect(nodes[stateOf().leader - 1]!.store!.partitions.find(TOPIC, 0)!.log.logEndOffset as number).toBe(RECORDS);
  harness.world.wait(producer.produce(0, "after"));
});

test("the first to return may give up waiting for a quorum, and still leads later", () => {
  const {
    harness: { caller, world },
    keptLocks,
    nodes: [first, second],
    start,
    stateOf,
  } = allKilled({ "initial.broker.registration.timeout.ms": "2000" });
  void first.start();
  world.wait(caller.pause(LONG_MS));
  expect(new Set(keptLocks)).toEqual(new Set([true]));
  second.disk.remove(`${DATA_DIR}/${CRASH_NOTE_FILE}`);
  start(second);
  expect(stateOf().leader).toBe(first.id);
});

test("the only replica of a partition leads again without an unclean election", () => {
  const {
    harness: { cluster },
    nodes,
    start,
    stateOf,
  } = allKilled();
  const recoveryStates = new Set<number>();
  cluster.onCommit = () => void recoveryStates.add(stateOf("lone").leaderRecoveryState);
  start(...nodes);
  expect([stateOf("lone").leader, ...recoveryStates]).toEqual([1, RecoveryState.RECOVERED]);
});

const LOSSES: readonly [what: string, lose: (node: WholeNode) => void, properties?: Record<string, string>][] = [
  ["ran with flush.mode=os", () => {}, { "flush.mode": "os" }],
  [
    "were rebooted, one of them from a backup",
    (node) => {
      reboot(node);
      if (node.id === 1) node.disk.remove(`${DATA_DIR}/${WITNESS_NOTE_FILE}`);
    },
  ],
  ["ran with flush.mode=os, and were rebooted", reboot, { "flush.mode": "os" }],
  [
    "have a flipped bit in the last batch",
    ({ disk }) => {
      const bytes = disk.readAll(SEGMENT)!;
      bytes[bytes.findLastIndex((byte) => byte !== 0)]! ^= 1;
      disk.install(SEGMENT, bytes);
    },
  ],
  ["have an emptied segment", ({ disk }) => disk.install(SEGMENT, new Uint8Array())],
  ["have lost the partition's folder", ({ disk }) => disk.removeTree(DIR)],
];

test.each(LOSSES.map(([what, lose, properties = {}]) => [what, lose, properties] as const))(
  "two that %s wait for the third, and no record is lost",
  (_, lose, properties) => {
    const { nodes, start, stateOf } = allKilled({ "min.insync.replicas": "2", ...properties });
    const [first, second, third] = nodes;
    for (const node of [first, second]) lose(node);
    start(first, second);
    expect(stateOf().leader).toBe(-1);
    start(third);
    expect(nodes.map(({ store }) => store!.partitions.find(TOPIC, 0)!.log.logEndOffset as number)).toEqual([
      RECORDS,
      RECORDS,
      RECORDS,
    ]);
  },
);
