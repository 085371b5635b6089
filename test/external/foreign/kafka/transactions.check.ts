/**
 * One data directory, transactions in it, two brokers: what is committed, what was aborted and what is open
 * is the same to both, after clean stops and after kill -9; producers end on one what they began on the other.
 */
import { afterAll, afterEach, describe, expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Millrace, problemsIn, recover } from "../../../support/programs/millrace.ts";
import { Program } from "../../../support/programs/process.ts";
import { connected, fillTransactions, readTransactions } from "../../../support/programs/transactions.ts";
import type { TransactionalProducer, TransactionsTold } from "../../../support/programs/transactions.ts";
import { formatKafka, Kafka, whyNoKafka } from "../../../support/kafka/kafka.ts";

const TIMEOUT_MS = 900_000;
const WHY_NOT = whyNoKafka();
if (WHY_NOT !== null) console.error(`skipped: exchange of transactions: ${WHY_NOT}`);

type Kind = "Millrace" | "Kafka";
type End = "stop" | "kill";

const roots: string[] = [];
afterEach(async () => {
  await Program.killAll();
});
afterAll(() => {
  for (const root of roots) rmSync(root, { recursive: true, force: true });
});

async function newDir(first: Kind): Promise<string> {
  const root = mkdtempSync(join(tmpdir(), "millrace-transactions-"));
  roots.push(root);
  const dataDir = join(root, "data");
  if (first === "Kafka") await formatKafka({ dataDir });
  return dataDir;
}

async function withBroker<T>(kind: Kind, dataDir: string, end: End, work: (port: number) => Promise<T>): Promise<T> {
  const broker = kind === "Kafka" ? await Kafka.start({ dataDir }) : await Millrace.start({ dataDir });
  const result = await work(broker.port);
  await (end === "stop" ? broker.stop() : broker.kill());
  if (kind === "Millrace") {
    expect(await problemsIn(dataDir), "millrace check").toBe("");
    if (end === "kill") await recover(dataDir);
  }
  return result;
}

/** Everything is loaded and nothing is being ended any more, so that two looks see the same. */
async function readSettled(port: number, topics: readonly string[]): Promise<TransactionsTold> {
  const deadline = performance.now() + 180_000;
  for (;;) {
    const told = await readTransactions(port, topics);
    // A Kafka that has just started knows of no transactions, nor that it should.
    const isLoaded = topics.every((topic) => topic.replace("-tx", "-producer-3") in told);
    const isSettled = isLoaded && !JSON.stringify(told).includes('"Prepare');
    if (isSettled || performance.now() > deadline) return told;
    await Bun.sleep(50);
  }
}

/** The producers go on where they were: one commits, one aborts, and each begins anew. */
async function goOn(port: number, producers: readonly TransactionalProducer[], topic: string): Promise<void> {
  await connected(port, async (client) => {
    for (const [each, producer] of producers.entries()) {
      await producer.send(client, topic, 0, `${producer.id} goes on`);
      await producer.end(client, each % 2 === 0);
      await producer.send(client, topic, 1, `${producer.id} begins anew`);
    }
  });
}

describe.skipIf(WHY_NOT !== null)("transactions in one directory, two brokers", () => {
  for (const [first, second] of [["Millrace", "Kafka"], ["Kafka", "Millrace"]] as const) {
    for (const end of ["stop", "kill"] as const) {
      test(`${first} writes, then a ${end}, ${second} goes on, and back`, async () => {
        const dataDir = await newDir(first);
        const begun = await withBroker(first, dataDir, end, async (port) => {
          const open = await fillTransactions(port, "a");
          return { open, told: await readSettled(port, ["a-tx"]) };
        });
        const next = await withBroker(second, dataDir, end, async (port) => {
          expect(await readSettled(port, ["a-tx"])).toEqual(begun.told);
          await goOn(port, begun.open, "a-tx");
          const open = await fillTransactions(port, "b");
          return { open, told: await readSettled(port, ["a-tx", "b-tx"]) };
        });
        const last = await withBroker(first, dataDir, "stop", async (port) => {
          expect(await readSettled(port, ["a-tx", "b-tx"])).toEqual(next.told);
          await goOn(port, [...begun.open, ...next.open], "b-tx");
          return readSettled(port, ["a-tx", "b-tx"]);
        });
        await withBroker(second, dataDir, "stop", async (port) => {
          expect(await readSettled(port, ["a-tx", "b-tx"])).toEqual(last);
        });
      }, TIMEOUT_MS);
    }
  }
});
