/** Three nodes replicate large requests over TLS with all work on their threads, while nodes are killed. */
import { afterAll, expect, test } from "bun:test";
import { readFileSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { Client } from "../../../engine/cluster/client/client.ts";
import { readClientSecurity } from "../../../engine/cluster/client/client_security.ts";
import { batchesIn, recordsOfBatch } from "../../../engine/core/model/batch_run.ts";
import type { Offset } from "../../../engine/core/model/offsets.ts";
import { produceRequest, produceResponse } from "../../../engine/core/wire/api/00_produce.ts";
import { metadataRequest, metadataResponse } from "../../../engine/core/wire/api/03_metadata.ts";
import { createTopicsRequest, createTopicsResponse } from "../../../engine/core/wire/api/19_create_topics.ts";
import { TRUST } from "../../support/broker/secured.ts";
import { certificatePath } from "../../support/certificates.ts";
import { codecs, makeBatch } from "../../support/log_harness.ts";
import { Nodes, eventually } from "../../support/node/nodes.ts";
import { until } from "../../support/programs/until.ts";

const PARTITIONS = [0, 1, 2, 3, 4, 5];
const SIZES = [50, 5_000, 70_000];
const KEYS = { "ssl.keystore.type": "PEM", "ssl.keystore.location": certificatePath("server"), ...TRUST };
const CLIENT: Record<string, string> = { "security.protocol": "SSL", ...KEYS };
const BOTH = "broker,controller";
const nodes = new Nodes([BOTH, BOTH, BOTH], {
  "listener.security.protocol.map": "PLAINTEXT:SSL,CONTROLLER:SSL",
  "ssl.client.auth": "required",
  "min.insync.replicas": "2",
  // Retention runs from the start, so that the result does not depend on whether a run is slow enough to meet it.
  "log.initial.task.delay.ms": "1000",
  "log.retention.check.interval.ms": "1000",
  "broker.session.timeout.ms": "4000",
  "replica.lag.time.max.ms": "10000",
  ...KEYS,
});
for (const node of nodes.all) node.env = { MILLRACE_IO: "threads" };
afterAll(() => nodes.remove());

async function connected(id: number) {
  const security = readClientSecurity((name) => CLIENT[name] ?? null);
  const client = await Client.connect({ host: "127.0.0.1", port: nodes.node(id).port, clientId: "test", ...security });
  return { client, [Symbol.dispose]: () => client.close() };
}

function untilInSync() {
  const describe = async () => {
    using node = await connected(1);
    const call = { request: metadataRequest, response: metadataResponse };
    return (await node.client.call(call, { topics: [{ name: "t" }] })).topics[0]!.partitions;
  };
  return eventually(
    describe,
    (all) => all.filter(({ isrNodes }) => isrNodes.length === 3).length === PARTITIONS.length,
  );
}

/** Values by partition and offset. */
const acknowledged = PARTITIONS.map(() => new Map<number, string>());
let made = 0;

/** A node takes the batches of the partitions that it leads. It gets three requests at a time. */
async function produceTo(id: number): Promise<void> {
  using node = await connected(id);
  const send = async () => {
    const values = PARTITIONS.map(() => `${++made} `.padEnd(SIZES[(made % 7) % 3]!, String(made)));
    const partitionData = values.map((value, index) => ({ index, records: makeBatch([value], { nowMs: Date.now() }) }));
    const body = { acks: -1, timeoutMs: 30_000, topicData: [{ name: "t", partitionData }] };
    const { responses } = await node.client.call({ request: produceRequest, response: produceResponse }, body, 9);
    for (const { baseOffset, errorCode, index } of responses[0]!.partitionResponses) {
      if (errorCode === 0) acknowledged[index]!.set(baseOffset, values[index]!);
    }
  };
  for (let round = 0; round < 3; round++) await Promise.all([send(), send(), send()]);
}

async function produceMore(): Promise<void> {
  const wanted = acknowledged.map(({ size }) => size + 20);
  await until("every partition takes records", async () => {
    await Promise.allSettled([1, 2, 3].map(produceTo));
    return acknowledged.every(({ size }, index) => size >= wanted[index]!);
  });
}

function storedAt(id: number, partition: number): Map<number, string> {
  const bytes = readFileSync(join(nodes.node(id).dir, `t-${partition}`, "00000000000000000000.log"));
  const spans = [...batchesIn(bytes, 0, bytes.length)];
  const records = spans.flatMap((span) => [...recordsOfBatch(bytes, span, 0 as Offset, codecs)]);
  return new Map(records.map(({ offset, value }) => [offset, Buffer.from(value!).toString()]));
}

function threadsOf(id: number): string[] {
  const tasks = `/proc/${nodes.node(id).pid}/task`;
  return readdirSync(tasks).map((task) => readFileSync(`${tasks}/${task}/comm`, "latin1").trim());
}

test("every replica ends with every acknowledged record", async () => {
  await nodes.startAll();
  {
    using node = await connected(1);
    const topic = { name: "t", numPartitions: PARTITIONS.length, replicationFactor: 3, assignments: [], configs: [] };
    const call = { request: createTopicsRequest, response: createTopicsResponse };
    await eventually(
      () => node.client.call(call, { topics: [topic], timeoutMs: 30_000 }),
      ({ topics }) => topics[0]!.errorCode === 0,
    );
  }
  await untilInSync();
  for (const id of [1, 2]) {
    await produceMore();
    expect(threadsOf(id)).toContainValues(["network", "scan", "io", "sync"]);
    const before = made;
    const producing = produceMore();
    await until("requests are in flight", () => made > before + 60);
    await nodes.node(id).kill();
    await producing;
    await nodes.node(id).start();
    await untilInSync();
  }
  await produceMore();
  for (const node of nodes.all) await node.stop();
  for (const partition of PARTITIONS) {
    for (const id of [1, 2, 3]) {
      const stored = storedAt(id, partition);
      const wrong = [...acknowledged[partition]!].filter(([offset, value]) => stored.get(offset) !== value);
      expect(wrong.map(([offset]) => offset)).toEqual([]);
    }
  }
}, 300_000);
