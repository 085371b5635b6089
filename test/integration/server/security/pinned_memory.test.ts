/** The broker does not retain names that a client without permissions sends. */
import { heapStats } from "bun:jsc";
import { afterAll, beforeAll, expect, test } from "bun:test";
import { Client } from "../../../../engine/cluster/client/client.ts";
import { planClientQuotas } from "../../../../engine/server/security/client_quotas.ts";
import { fetchRequest, fetchResponse } from "../../../../engine/core/wire/api/01_fetch.ts";
import { metadataRequest, metadataResponse } from "../../../../engine/core/wire/api/03_metadata.ts";
import { startTestBroker } from "../../../support/broker/harness.ts";
import type { TestBroker } from "../../../support/broker/harness.ts";

let running: TestBroker;
beforeAll(async () => {
  running = await startTestBroker({ properties: { authorizer: "acl", "super.users": "User:admin" } });
});
afterAll(() => running.stop());

const MIB = 1 << 20;
const names = (tag: string, count: number, length: number) =>
  Array.from({ length: count }, (_, index) => `${tag}-${index}-`.padEnd(length, "x"));

function fetch(
  client: Client,
  topics: readonly string[],
  session = { sessionId: 0, sessionEpoch: 0 },
  partitions = [0],
) {
  const asked = topics.map((topic) => ({
    topic,
    partitions: partitions.map((partition) => ({ partition, fetchOffset: 0, partitionMaxBytes: 1 })),
  }));
  return client.call(
    { request: fetchRequest, response: fetchResponse },
    { maxWaitMs: 0, minBytes: 0, maxBytes: 1, ...session, topics: asked },
    12,
  );
}

async function keptMib(work: () => Promise<void>): Promise<number> {
  const size = () => (Bun.gc(true), heapStats().heapSize);
  const before = size();
  await work();
  return (size() - before) / MIB;
}

test("a fetch session takes in few partitions that its client cannot read, and no name that no topic can have", async () => {
  const client = await running.connect();
  for (const topics of [names("long", 1, 250), names("many", 33, 10)]) {
    const { responses, sessionId } = await fetch(client, topics);
    expect([sessionId, responses.length]).toEqual([0, topics.length]);
  }
  const { sessionId } = await fetch(client, names("few", 32, 10));
  expect([sessionId > 0, running.broker.sessions.size]).toEqual([true, 1]);
  expect(await fetch(client, ["more"], { sessionId, sessionEpoch: 1 })).toMatchObject({ errorCode: 70 });
  expect(running.broker.sessions.size).toBe(0);
  client.close();
});

test("nor topics without partitions", async () => {
  const client = await running.connect();
  const { sessionId } = await fetch(client, ["t"]);
  expect(
    await keptMib(async () => {
      for (let epoch = 1; epoch <= 20; epoch++)
        await fetch(client, names(`e${epoch}`, 100, 30_000), { sessionId, sessionEpoch: epoch }, []);
    }),
  ).toBeLessThan(30);
  client.close();
}, 60_000);

test("an idle connection remembers no verdict on such names", async () => {
  const clients = [await running.connect(), await running.connect()];
  expect(
    await keptMib(async () => {
      for (let part = 0; part < 20; part++) {
        const topics = names(`m${part}`, 99, 30_000).map((name) => ({ name }));
        await clients[part % 2]!.call({ request: metadataRequest, response: metadataResponse }, { topics });
      }
    }),
  ).toBeLessThan(30);
  for (const client of clients) client.close();
}, 60_000);

test("quotas keep no long client ids", async () => {
  const ops = [{ key: "request_percentage", value: 1e6, remove: false }];
  await running.store.change((context) =>
    planClientQuotas(context, [{ entity: [{ entityType: "client-id", entityName: null }], ops }]),
  );
  expect(
    await keptMib(async () => {
      // One id at a time: the collector scans the stack conservatively, and could keep the test's own list of them.
      for (let index = 0; index < 1_000; index++) {
        const clientId = `id-${index}-`.padEnd(30_000, "x");
        (await Client.connect({ host: "127.0.0.1", port: running.port, clientId })).close();
      }
    }),
  ).toBeLessThan(15);
}, 60_000);
