/** Takes backups from another process during every kind of file change. MILLRACE_ROUNDS sets the number of backups. */
import { expect, test } from "bun:test";
import { deleteTopics } from "../../../engine/cluster/store/metadata_changes.ts";
import { ZERO_UUID } from "../../../engine/core/base/uuid.ts";
import { until } from "../../support/broker/harness.ts";
import { printed } from "../../support/cli/harness.ts";
import { adminAt, producerAt } from "../../support/testing/clients.ts";
import { command, newPaths, restored, startNode } from "../../support/backup/world.ts";
import type { Node } from "../../support/backup/world.ts";

const ROUNDS = Number(process.env["MILLRACE_ROUNDS"] ?? 2);
const WRITERS = ["a", "b", "c"];
const KEYS = 5;
const path = newPaths();

/** Transaction n of a writer puts "writer n" into each partition, and commits offset n + 1 of `input`. */
async function transact(node: Node, writer: string, acknowledged: number[], isOver: () => boolean) {
  await using producer = await producerAt(node.brokers, { transactionalId: writer });
  for (let attempt = 1; !isOver(); attempt++) {
    const number = acknowledged.length;
    const aborts = attempt % 5 === 0;
    await node.append("input", ["x"]);
    const transaction = await producer.transaction();
    const value = `${writer} ${aborts ? "aborted" : number}`;
    for (const partition of [0, 1, 2]) await transaction.send({ topic: "ledger", messages: [{ partition, value }] });
    const topics = [{ topic: "input", partitions: [{ partition: 0, offset: String(number + 1) }] }];
    await transaction.sendOffsets({ consumerGroupId: writer, topics });
    await (aborts ? transaction.abort() : transaction.commit());
    if (!aborts) acknowledged.push(Date.now());
  }
}

async function churn(node: Node, acknowledged: number[], isOver: () => boolean) {
  await using producer = await producerAt(node.brokers, { idempotent: true });
  for (let number = 0; !isOver(); number++) {
    const messages = [{ key: String(number % KEYS), value: String(number) }];
    await producer.sendBatch({ topicMessages: ["plain", "table", "short"].map((topic) => ({ topic, messages })) });
    acknowledged.push(Date.now());
    if (number % 20 !== 0) continue;
    for (const topic of ["table", "short", ...(number % 100 === 0 ? ["plain", "ledger"] : [])])
      await node.partition(topic).log.roll();
    node.store.moves.request(node.partition("plain"), node.store.directories[(number / 20) % 2]!.dir);
    await deleteTopics(node.store, [{ name: "passing", topicId: ZERO_UUID }]);
    await node.create({ passing: 1 });
    await node.append("passing", [node.store.image.topic("passing")!.id]);
  }
}

const upTo = (count: number) => Array.from({ length: count }, (_, number) => String(number));

async function expectWhole(node: Node, acknowledged: Record<string, number[]>, timeMs: number) {
  const countOf = (name: string) => acknowledged[name]!.filter((at) => at < timeMs).length;
  const plain = node.values("plain");
  expect(plain).toEqual(upTo(Math.max(plain.length, countOf("plain"))));
  await using admin = await adminAt(node.brokers);
  const ledger = node.records("ledger");
  for (const writer of WRITERS) {
    const [offsets] = await admin.fetchOffsets({ groupId: writer, topics: ["input"] });
    const committed = Number(offsets!.partitions[0]!.offset);
    expect(committed).toBeGreaterThanOrEqual(countOf(writer));
    for (const index of [0, 1, 2]) {
      const own = ledger.filter(({ partition, value }) => partition === index && value![0] === writer);
      expect(own.map(({ value }) => value!.slice(2))).toEqual(upTo(committed));
      expect(node.partition("ledger", index).log.firstUnstableOffset).toBeNull();
    }
  }
  const passing = node.store.image.topic("passing");
  if (passing !== undefined) expect(node.values("passing").filter((id) => id !== passing.id)).toEqual([]);
  for (const { offset, value } of node.records("short")) expect(value).toBe(String(offset));
  return countOf("plain");
}

test("each has every acknowledged record, whole transactions, and the offsets that go with them", async () => {
  const backups = path();
  const dirs = [path(), path()];
  await using node = await startNode(
    dirs,
    {
      plain: 1,
      input: 1,
      ledger: 3,
      table: { config: { "cleanup.policy": "compact", "min.cleanable.dirty.ratio": 0.01 } },
      short: { config: { "retention.bytes": 2000 } },
    },
    {
      "log.cleaner.backoff.ms": 20,
      "log.retention.check.interval.ms": 20,
      "log.initial.task.delay.ms": 0,
      "log.segment.delete.delay.ms": 0,
    },
  );
  const acknowledged = Object.fromEntries([...WRITERS, "plain"].map((name) => [name, [] as number[]]));
  let isOver = false;
  const load = Promise.all([
    churn(node, acknowledged["plain"]!, () => isOver),
    ...WRITERS.map((writer) => transact(node, writer, acknowledged[writer]!, () => isOver)),
  ]);
  const starts: number[] = [];
  try {
    await until(
      () =>
        Object.values(acknowledged).every((times) => times.length > KEYS) &&
        node.partition("short").log.logStartOffset > 0 &&
        node.records("table")[0]!.offset > 0,
      "retention and compaction",
    );
    while (starts.length < ROUNDS) {
      starts.push(Date.now());
      await printed(["backup", ...dirs, backups]);
    }
  } finally {
    isOver = true;
    await load;
  }
  for (const [at, startMs] of starts.entries()) {
    await using whole = await restored(backups, path(), "--backup", at + 1);
    const count = await expectWhole(whole, acknowledged, startMs);
    const table = new Map(whole.records("table").map(({ key, value }) => [key, Number(value)]));
    expect([...table.values()].filter((value) => value >= count - KEYS)).toHaveLength(KEYS);
    await using past = await restored(backups, path(), "--to-time", startMs, "--force");
    const { time } = JSON.parse(
      await command("restore", backups, path(), "--to-time", startMs, "--dry-run", "--json"),
    ) as { time: string };
    await expectWhole(past, acknowledged, Date.parse(time));
    expect(past.records("plain").at(-1)!.timestamp).toBeLessThanOrEqual(startMs);
  }
  console.log(
    `${ROUNDS} backups during`,
    Object.entries(acknowledged)
      .map(([name, times]) => `${name}: ${times.length}`)
      .join(", "),
  );
}, 600_000);
