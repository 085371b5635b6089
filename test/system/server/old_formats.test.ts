/**
 * Every kind of reader can read a pre-0.11 topic, as Apache Kafka 4.3.1 leaves it. The broker sends the stored bytes
 * unchanged, and Millrace's own readers decode every record.
 */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import type { Client } from "../../../engine/cluster/client/client.ts";
import { openLog } from "../../../engine/embed/index.ts";
import { UNPACKED_BYTES_MAX, batchesIn, recordsOfBatch } from "../../../engine/core/model/batch_run.ts";
import { upgradedRun } from "../../../engine/io/codecs/legacy_upgrade.ts";
import type { Offset } from "../../../engine/core/model/offsets.ts";
import { produceRequest, produceResponse } from "../../../engine/core/wire/api/00_produce.ts";
import { fetchRequest, fetchResponse } from "../../../engine/core/wire/api/01_fetch.ts";
import { findCoordinatorRequest, findCoordinatorResponse } from "../../../engine/core/wire/api/10_find_coordinator.ts";
import { deleteRecordsRequest, deleteRecordsResponse } from "../../../engine/core/wire/api/21_delete_records.ts";
import {
  incrementalAlterConfigsRequest,
  incrementalAlterConfigsResponse,
} from "../../../engine/core/wire/api/44_incremental_alter_configs.ts";
import { printed } from "../../support/cli/harness.ts";
import { oldMessage } from "../../support/legacy_messages.ts";
import { unpackGolden } from "../../support/golden.ts";
import type { Golden, GoldenRecord } from "../../support/golden.ts";
import { ShareMemberClient } from "../../support/share/wire_shares.ts";
import { codecs, native, startTestBroker } from "../../support/broker/harness.ts";
import type { TestBroker } from "../../support/broker/harness.ts";

const TOPIC = "old";
let golden: Golden;
let running: TestBroker;
let client: Client;
let stored: Buffer;
let known: readonly { offset: number; timestamp: number; key: string | null; value: string | null }[];

const plain = ({ key, offset, payload, ts = -1 }: GoldenRecord) => ({ offset, timestamp: ts, key, value: payload });
const text = (bytes: Uint8Array | null) => (bytes === null ? null : Buffer.from(bytes).toString());

beforeAll(async () => {
  golden = unpackGolden("upgraded");
  known = golden.records[TOPIC]!.map(plain);
  const folder = join(golden.dir, `${TOPIC}-0`);
  stored = Buffer.concat(
    readdirSync(folder)
      .filter((name) => name.endsWith(".log"))
      .sort()
      .map((name) => readFileSync(join(folder, name))),
  );
  running = await startTestBroker({
    dir: golden.dir,
    properties: { "share.coordinator.state.topic.num.partitions": "1", "group.share.assignment.interval.ms": "0" },
  });
  client = await running.connect();
});
afterAll(async () => {
  client.close();
  await running.stop();
  golden.remove();
});

const topicId = () => running.store.image.topic(TOPIC)!.id;

async function fetched(offset: number, version: number, isolationLevel = 0, partitionMaxBytes = 1 << 20) {
  const response = await client.call(
    { request: fetchRequest, response: fetchResponse },
    {
      maxWaitMs: 0,
      minBytes: 0,
      maxBytes: 1 << 20,
      isolationLevel,
      forgottenTopicsData: [],
      topics: [
        { topic: TOPIC, topicId: topicId(), partitions: [{ partition: 0, fetchOffset: offset, partitionMaxBytes }] },
      ],
    },
    version,
  );
  const [partition] = response.responses[0]!.partitions;
  expect(partition!.errorCode).toBe(0);
  return partition!;
}

async function recordsIn(bytes: Uint8Array) {
  const crc32c = (data: Uint8Array, start: number, end: number) => native.crc32c(data, start, end);
  const { bytes: run } = await upgradedRun(bytes, { codecs, crc32c, unpackedBytesMax: UNPACKED_BYTES_MAX });
  return [...batchesIn(run, 0, run.length)].flatMap((span) => [...recordsOfBatch(run, span, 0 as Offset, codecs)]);
}

test("every version of Fetch sends the old segments as they are stored", async () => {
  for (let version = 4; version <= 17; version++) {
    for (const isolation of [0, 1]) {
      const { records, abortedTransactions } = await fetched(0, version, isolation);
      expect(Buffer.compare(records!, stored)).toBe(0);
      expect(abortedTransactions ?? []).toEqual([]);
    }
  }
  // This fetch starts inside a wrapper message, with a byte limit smaller than the wrapper.
  const [first] = await recordsIn((await fetched(10, 17, 0, 1)).records!);
  expect<number>(first!.offset).toBe(6);
});

test("the embedded log reads them, with no headers, and no time where there was none", async () => {
  await using log = await openLog({ dir: golden.dir, topic: TOPIC });
  for (const isolation of ["uncommitted", "committed"] as const) {
    const found = [];
    for await (const { headers, key, offset, timestamp, value } of log.read({ isolation, maxBytes: 900 })) {
      expect(headers).toEqual([]);
      found.push({ offset: offset as number, timestamp: timestamp as number, key: text(key), value: text(value) });
    }
    expect(found).toEqual([...known]);
  }
  const from = [];
  for await (const { offset } of log.read({ from: 100 })) from.push(offset as number);
  expect(from).toEqual(known.slice(100).map(({ offset }) => offset));
});

test("`millrace consume` reads them", async () => {
  const address = `127.0.0.1:${running.port}`;
  const args = ["consume", "-b", address, "--topic", TOPIC, "--from-beginning", "--exit-at-end", "--json"];
  const lines = (await printed(args))
    .trim()
    .split("\n")
    .map((line) => JSON.parse(line) as (typeof known)[number]);
  expect(lines.map(({ key, offset, timestamp, value }) => ({ offset, timestamp, key, value }))).toEqual([...known]);
});

test("a share group gets each record, compressed ones included", async () => {
  const configs = [{ name: "share.auto.offset.reset", value: "earliest", configOperation: 0 }];
  await client.call(
    { request: incrementalAlterConfigsRequest, response: incrementalAlterConfigsResponse },
    { resources: [{ resourceType: 32, resourceName: "shared", configs }], validateOnly: false },
  );
  const coordinator = { keyType: 0, coordinatorKeys: ["shared"] };
  await client.call({ request: findCoordinatorRequest, response: findCoordinatorResponse }, coordinator);
  const member = new ShareMemberClient(await running.connect(), "shared", "one");
  await member.join(TOPIC);
  await member.fetch(topicId(), { 0: [] }, { maxRecords: 0 });
  const got: number[] = [];
  for (let round = 0; got.length < known.length && round < 100; round++) {
    const topics = [{ topicId: topicId(), partitions: [{ partitionIndex: 0, acknowledgementBatches: [] }] }];
    const { responses } = await member.ask({ topics, maxRecords: 50, maxWaitMs: 500 });
    for (const { acquiredRecords, records } of responses.flatMap(({ partitions }) => partitions)) {
      if (records === null || records.length === 0) continue;
      const sent = new Set((await recordsIn(records)).map(({ offset }) => offset as number));
      for (const { firstOffset, lastOffset } of acquiredRecords) {
        for (let offset: number = firstOffset; offset <= lastOffset; offset++) {
          expect(sent.has(offset)).toBe(true);
          got.push(offset);
        }
        await member.acknowledge(topicId(), { 0: [[firstOffset, lastOffset, 1]] });
      }
    }
  }
  member.client.close();
  expect(got).toEqual(known.map(({ offset }) => offset));
});

test("producing in the old formats stays refused", async () => {
  const records = oldMessage(1, { offset: 0, timestamp: 1, value: "x".repeat(80) });
  const response = await client
    .call(
      { request: produceRequest, response: produceResponse },
      {
        transactionalId: null,
        acks: 1,
        timeoutMs: 1000,
        topicData: [{ name: TOPIC, topicId: topicId(), partitionData: [{ index: 0, records }] }],
      },
      9,
    )
    .catch((error: Error) => error);
  const code = response instanceof Error ? response.message : response.responses[0]!.partitionResponses[0]!.errorCode;
  expect(code).not.toBe(0);
  expect(running.store.partitions.find(TOPIC, 0)!.log.logEndOffset as number).toBe(known.length);
});

test("their records can be deleted, also up to within a wrapper", async () => {
  for (const before of [10, 200]) {
    const response = await client.call(
      { request: deleteRecordsRequest, response: deleteRecordsResponse },
      { topics: [{ name: TOPIC, partitions: [{ partitionIndex: 0, offset: before }] }], timeoutMs: 1000 },
    );
    expect<number>(response.topics[0]!.partitions[0]!.lowWatermark).toBe(before);
    await using log = await openLog({ dir: golden.dir, topic: TOPIC });
    const left = [];
    for await (const { offset } of log.read()) left.push(offset as number);
    expect(left).toEqual(known.slice(before).map(({ offset }) => offset));
  }
});
