/** A broker under load moves connections between threads and reuses their buffers. Clients must not notice. */
import { afterEach, describe, expect, spyOn, test } from "bun:test";
import type { Client } from "../../../../engine/cluster/client/client.ts";
import { Codec } from "../../../../engine/core/model/compression.ts";
import { MAGIC_AT } from "../../../../engine/core/model/record_batch.ts";
import { produceRequest, produceResponse } from "../../../../engine/core/wire/api/00_produce.ts";
import { fetchRequest, fetchResponse } from "../../../../engine/core/wire/api/01_fetch.ts";
import { metadataRequest, metadataResponse } from "../../../../engine/core/wire/api/03_metadata.ts";
import { Outbox } from "../../../../engine/io/reactor/outbox.ts";
import { LoadGauge } from "../../../../engine/io/placement.ts";
import type { Poller } from "../../../../engine/io/reactor/reactor.ts";
import { Chance } from "../../../support/chance.ts";
import { batchOf, native, startTestBroker, until } from "../../../support/broker/harness.ts";
import type { TestBroker } from "../../../support/broker/harness.ts";
import { threadsNamed } from "../../../support/native/threads.ts";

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

const requestOf = (index: number, batch: Uint8Array, acks: number) => ({
  acks,
  timeoutMs: 120_000,
  topicData: [{ name: "t", partitionData: [{ index, records: batch }] }],
});

async function produce(client: Client, index: number, batch: Uint8Array) {
  const response = await client.call(
    { request: produceRequest, response: produceResponse },
    requestOf(index, batch, -1),
    9,
  );
  const { baseOffset, errorCode } = response.responses[0]!.partitionResponses[0]!;
  expect(errorCode).toBe(0);
  return { index, batch, baseOffset };
}

type Stored = Awaited<ReturnType<typeof produce>>;

async function expectStored(client: Client, { baseOffset, batch, index }: Stored) {
  const partitions = [{ partition: index, fetchOffset: baseOffset, partitionMaxBytes: batch.length }];
  const request = { maxWaitMs: 0, minBytes: 0, topics: [{ topic: "t", partitions }], forgottenTopicsData: [] };
  const response = await client.call({ request: fetchRequest, response: fetchResponse }, request, 12);
  const records = response.responses[0]!.partitions[0]!.records as Uint8Array;
  expect(Buffer.compare(records.subarray(MAGIC_AT), batch.subarray(MAGIC_AT))).toBe(0);
}

/** Sends one request from each client, and returns the reactor shards that sent the responses. */
async function senders(): Promise<Set<Poller>> {
  using starts = spyOn(Outbox.prototype, "start");
  await Promise.all(clients.map((client) => produce(client, 0, batchWith(10))));
  return new Set(starts.mock.calls.map(([pool]) => pool));
}

const followsLoad = native.capabilities.threads && process.env["MILLRACE_IO"] === undefined;

describe.skipIf(native.build === "off")("a busy broker", () => {
  afterEach(async () => {
    for (const client of clients) client.close();
    await running.stop();
  });

  test.each(["os", "commit"])("stores batches of every size as they came, in mode %s", async (mode) => {
    await start(16, { "flush.mode": mode, "num.network.threads": "3" });
    const chance = new Chance(1);
    using _ = spyOn(LoadGauge.prototype, "look").mockImplementation(function (this: LoadGauge) {
      if (chance.is(0.1)) this.isBusy = !this.isBusy;
    });
    const stored: Stored[] = [];
    await Promise.all(
      [...clients, ...clients, ...clients, ...clients].map(async (client) => {
        while (stored.length < 1_200) {
          const bytes = chance.below(chance.is(0.02) ? 300_000 : chance.one([100, 2_000, 16_000, 40_000]));
          const batch = batchWith(bytes, chance.one([Codec.none, Codec.none, Codec.gzip, Codec.lz4]));
          stored.push(await produce(client, chance.below(PARTITIONS), batch));
          if (chance.is(0.02))
            await client.call({ request: metadataRequest, response: metadataResponse }, { topics: [] });
        }
      }),
    );
    await Promise.all(stored.map((one, at) => expectStored(clients[at % clients.length]!, one)));
  });

  test("takes all that clients send before they go, and notices that they have gone", async () => {
    await start(16);
    for (const client of clients) {
      for (let count = 0; count < 20; count++) client.tell(produceRequest, requestOf(1, batchWith(900), 0), 9);
      client.close();
    }
    await until(() => running.broker.connectionCount === 0, "all have gone");
    expect<number>(running.store.partitions.find("t", 1)!.log.logEndOffset).toBe(16 * 20);
  });

  test.skipIf(!followsLoad)("uses num.network.threads threads, and none of them when it is quiet", async () => {
    await start(16, { "num.network.threads": "5" });
    let isBusy = true;
    using _ = spyOn(LoadGauge.prototype, "look").mockImplementation(function (this: LoadGauge) {
      this.isBusy = isBusy;
    });
    const areThreads = async () => Array.from(await senders(), ({ shard }) => shard.isThread).join();
    await until(async () => (await areThreads()) === "true,true,true,true,true", "five threads serve");
    expect(threadsNamed("network").length).toBeGreaterThanOrEqual(5);
    isBusy = false;
    await until(async () => (await areThreads()) === "false", "the loop serves");
  });

  test("sends many responses of some size in one turn, each to who asked", async () => {
    await start(64);
    const stored = await Promise.all(clients.map((client) => produce(client, 0, batchWith(15_000))));
    for (let round = 0; round < 30; round++) {
      await Promise.all(clients.map((client, at) => expectStored(client, stored[(at + round) % stored.length]!)));
    }
  });
});
