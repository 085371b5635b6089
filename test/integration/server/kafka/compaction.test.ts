/** A topic that is made a compacted one while it is served, by a broker that is told over the wire to hurry. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import type { Client } from "../../../../engine/cluster/client/client.ts";
import { batchesIn, recordsOfBatch } from "../../../../engine/core/model/batch_run.ts";
import { Codec } from "../../../../engine/core/model/compression.ts";
import { lastOffsetOf } from "../../../../engine/core/model/record_batch.ts";
import { produceRequest, produceResponse } from "../../../../engine/core/wire/api/00_produce.ts";
import { fetchRequest, fetchResponse } from "../../../../engine/core/wire/api/01_fetch.ts";
import { createTopicsRequest, createTopicsResponse } from "../../../../engine/core/wire/api/19_create_topics.ts";
import {
  incrementalAlterConfigsRequest,
  incrementalAlterConfigsResponse,
} from "../../../../engine/core/wire/api/44_incremental_alter_configs.ts";
import { batchOf, codecs, startTestBroker, until } from "../../../support/broker/harness.ts";
import type { TestBroker } from "../../../support/broker/harness.ts";

/** Versions that name topics, not ids. */
const PRODUCE = 9;
const FETCH = 12;
const BROKER = 4;
const TOPIC = 2;
const NEVER = "1000000000";
let running: TestBroker;
let client: Client;

beforeAll(async () => {
  running = await startTestBroker({ properties: { "log.cleaner.backoff.ms": NEVER } });
  client = await running.connect();
});
afterAll(async () => {
  client.close();
  await running.stop();
});

async function alter(resourceType: number, resourceName: string, configs: Record<string, string>): Promise<void> {
  const answer = await client.call(
    { request: incrementalAlterConfigsRequest, response: incrementalAlterConfigsResponse },
    {
      resources: [{
        resourceType,
        resourceName,
        configs: Object.entries(configs).map(([name, value]) => ({ name, configOperation: 0, value })),
      }],
      validateOnly: false,
    },
  );
  expect(answer.responses.map((each) => each.errorMessage)).toEqual([null]);
}

async function produce(records: Uint8Array): Promise<number> {
  const answer = await client.call({ request: produceRequest, response: produceResponse }, {
    acks: -1,
    timeoutMs: 120_000,
    topicData: [{ name: "c", topicId: undefined, partitionData: [{ index: 0, records }] }],
  }, PRODUCE);
  return answer.responses[0]!.partitionResponses[0]!.errorCode;
}

/** All that a consumer reads from the start, one fetch after the other. */
async function consume(): Promise<{ offset: number; key: string; value: string }[]> {
  const seen: { offset: number; key: string; value: string }[] = [];
  for (let fetchOffset = 0; ; ) {
    const answer = await client.call({ request: fetchRequest, response: fetchResponse }, {
      maxWaitMs: 0,
      minBytes: 0,
      topics: [{ topic: "c", partitions: [{ partition: 0, fetchOffset, partitionMaxBytes: 2_000 }] }],
      forgottenTopicsData: [],
    }, FETCH);
    const { errorCode, records } = answer.responses[0]!.partitions[0]!;
    expect(errorCode).toBe(0);
    const bytes = records ?? new Uint8Array(0);
    const before = fetchOffset;
    for (const span of batchesIn(bytes, 0, bytes.length)) {
      for (const { offset, key, value } of recordsOfBatch(bytes, span, fetchOffset as never, codecs)) {
        seen.push({ offset, key: String(Buffer.from(key!)), value: String(Buffer.from(value!)) });
      }
      fetchOffset = lastOffsetOf(bytes, span.start) + 1;
    }
    if (fetchOffset === before) return seen;
  }
}

test("a topic that becomes a compacted one keeps the newest of each key, and is served all the while", async () => {
  await client.call({ request: createTopicsRequest, response: createTopicsResponse }, {
    topics: [{ name: "c", numPartitions: 1, replicationFactor: 1, assignments: [], configs: [] }],
  });
  await alter(TOPIC, "c", {
    "cleanup.policy": "compact",
    "min.cleanable.dirty.ratio": "0.01",
    "segment.ms": "1000", // of the records' time
    "file.delete.delay.ms": "0",
  });
  const startMs = Date.now() - 1_000_000;
  const write = async (index: number) => {
    const codec = [Codec.none, Codec.gzip, Codec.snappy, Codec.lz4, Codec.zstd][index % 5]!;
    const record = (key: string) => ({ key: Buffer.from(key), value: Buffer.from(`${key} at ${index}`) });
    const records = [record(`k${index % 7}`), record(`k${index % 3}`)];
    expect(await produce(batchOf(records, { codec, timestamp: startMs + index * 100 }))).toBe(0);
  };
  for (let index = 0; index < 300; index++) await write(index);
  expect(await produce(batchOf(["no key"]))).not.toBe(0);
  const before = await consume();
  expect(before).toHaveLength(600);
  // A broker that sleeps is told to look at once.
  await alter(BROKER, "", { "log.cleaner.backoff.ms": "5" });
  for (let index = 300; index < 320; index++) await write(index); // goes on meanwhile
  await until(async () => (await consume()).length < 80, "what is superseded is gone");
  const after = await consume();
  const newest = (records: typeof before) => Object.fromEntries(records.map(({ key, value }) => [key, value]));
  const last = Object.fromEntries(Array.from({ length: 7 }, (_, key) => {
    let at = 319;
    while (at % 7 !== key && at % 3 !== key) at--;
    return [`k${key}`, `k${key} at ${at}`];
  }));
  expect(newest(after)).toEqual(last);
  const offsets = after.map(({ offset }) => offset);
  expect(offsets).toEqual(offsets.toSorted((one, other) => one - other));
  expect(offsets.at(-1)).toBe(639);
}, 180_000);
