/** A broker under load reads its connections past Bun, into memory that it uses again: nobody can tell. */
import { afterEach, describe, expect, test } from "bun:test";
import { readFileSync, readdirSync } from "node:fs";
import type { Client } from "../../../../engine/cluster/client/client.ts";
import { Codec } from "../../../../engine/core/model/compression.ts";
import { MAGIC_AT } from "../../../../engine/core/model/record_batch.ts";
import { produceRequest, produceResponse } from "../../../../engine/core/wire/api/00_produce.ts";
import { fetchRequest, fetchResponse } from "../../../../engine/core/wire/api/01_fetch.ts";
import { metadataRequest, metadataResponse } from "../../../../engine/core/wire/api/03_metadata.ts";
import { Chance } from "../../../support/chance.ts";
import { batchOf, native, startTestBroker, until } from "../../../support/broker/harness.ts";
import type { TestBroker } from "../../../support/broker/harness.ts";

const PARTITIONS = 4;
let running: TestBroker;
let clients: Client[];

async function start(count: number, properties = {}) {
  running = await startTestBroker({ properties });
  const topic = { name: "t", numPartitions: PARTITIONS, replicationFactor: 1, assignments: [], configs: [] };
  await running.store.createTopics([topic], { validateOnly: false });
  clients = await Promise.all(Array.from({ length: count }, () => running.connect()));
}

const batchWith = (bytes: number, codec: Codec = Codec.none) =>
  batchOf([{ value: crypto.getRandomValues(new Uint8Array(bytes)) }], { codec });

const requestOf = (index: number, batch: Uint8Array, acks: number) =>
  ({ acks, timeoutMs: 120_000, topicData: [{ name: "t", partitionData: [{ index, records: batch }] }] });

async function produce(client: Client, index: number, batch: Uint8Array) {
  const answer = await client.call({ request: produceRequest, response: produceResponse }, requestOf(index, batch, -1), 9);
  const { baseOffset, errorCode } = answer.responses[0]!.partitionResponses[0]!;
  expect(errorCode).toBe(0);
  return { index, batch, baseOffset };
}

type Stored = Awaited<ReturnType<typeof produce>>;

async function expectStored(client: Client, { baseOffset, batch, index }: Stored) {
  const partitions = [{ partition: index, fetchOffset: baseOffset, partitionMaxBytes: batch.length }];
  const request = { maxWaitMs: 0, minBytes: 0, topics: [{ topic: "t", partitions }], forgottenTopicsData: [] };
  const answer = await client.call({ request: fetchRequest, response: fetchResponse }, request, 12);
  const records = answer.responses[0]!.partitions[0]!.records as Uint8Array;
  expect(Buffer.compare(records.subarray(MAGIC_AT), batch.subarray(MAGIC_AT))).toBe(0);
}

/** Until one round of requests was all read past Bun. */
async function makeBusy() {
  for (let before = Infinity; running.net.busySockets.reads - before < clients.length;) {
    before = running.net.busySockets.reads;
    await Promise.all(clients.map((client) => produce(client, 0, batchWith(10))));
  }
}

function helperCount(): number {
  return readdirSync("/proc/self/task").filter((id) => {
    try {
      return readFileSync(`/proc/self/task/${id}/comm`, "latin1") === "answers\n";
    } catch {
      return false; // it has just ended
    }
  }).length;
}

const ring = native.openSendRing();
ring?.close();
const canBeHelped = ring !== null && native.capabilities.threads && navigator.hardwareConcurrency > 1;

describe.skipIf(!native.capabilities.sendfile)("a busy broker", () => {
  afterEach(async () => {
    for (const client of clients) client.close();
    await running.stop();
  });

  test.each(["os", "commit"])("stores batches of every size as they came, in mode %s", async (mode) => {
    await start(16, { "flush.mode": mode });
    const chance = new Chance(1);
    const stored: Stored[] = [];
    await Promise.all([...clients, ...clients, ...clients, ...clients].map(async (client) => {
      while (running.net.busySockets.reads < 600) {
        const bytes = chance.below(chance.is(0.02) ? 300_000 : chance.one([100, 2_000, 16_000, 40_000]));
        const batch = batchWith(bytes, chance.one([Codec.none, Codec.none, Codec.gzip, Codec.lz4]));
        stored.push(await produce(client, chance.below(PARTITIONS), batch));
        if (chance.is(0.02)) await client.call({ request: metadataRequest, response: metadataResponse }, { topics: [] });
      }
    }));
    await Promise.all(stored.map((one, at) => expectStored(clients[at % clients.length]!, one)));
  });

  test("takes all that clients send before they go, and notices that they have gone", async () => {
    await start(16);
    await makeBusy();
    for (const client of clients) {
      for (let count = 0; count < 20; count++) client.tell(produceRequest, requestOf(1, batchWith(900), 0), 9);
      client.close();
    }
    await until(() => running.broker.connectionCount === 0, "all have gone");
    expect<number>(running.store.partitions.find("t", 1)!.log.logEndOffset).toBe(16 * 20);
  });

  test("leaves its connections to Bun again when they become quiet", async () => {
    await start(16);
    await makeBusy();
    await until(async () => {
      const before = running.net.busySockets.reads;
      await produce(clients[0]!, 0, batchWith(10));
      return running.net.busySockets.reads === before;
    }, "Bun reads");
    await makeBusy();
  });

  test.skipIf(!canBeHelped)("has a thread send answers, each to who asked, and ends it with the last client", async () => {
    await start(64);
    const others = helperCount();
    const stored = await Promise.all(clients.map((client) => produce(client, 0, batchWith(15_000))));
    for (let life = 0; life < 2; life++) {
      for (let helped = 0; helped < 30; helped += helperCount() - others) {
        await Promise.all(clients.map((client, at) => expectStored(client, stored[(at + helped) % stored.length]!)));
      }
      for (const client of clients) client.close();
      await until(() => helperCount() === others, "the thread has ended");
      clients = await Promise.all(clients.map(() => running.connect()));
    }
  });
});
