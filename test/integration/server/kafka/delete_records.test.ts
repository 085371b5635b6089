/** What DeleteRecords answered for stays deleted, also when the process dies the moment after. */
import { afterAll, expect, spyOn, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Client } from "../../../../engine/cluster/client/client.ts";
import { ErrorCode } from "../../../../engine/core/model/error_code.ts";
import { plainBatch } from "../../../../engine/core/model/records.ts";
import { crc32c } from "../../../../native/crc32c.ts";
import type { TimestampMs } from "../../../../engine/core/model/offsets.ts";
import { produceRequest, produceResponse } from "../../../../engine/core/wire/api/00_produce.ts";
import { listOffsetsRequest, listOffsetsResponse } from "../../../../engine/core/wire/api/02_list_offsets.ts";
import { createTopicsRequest, createTopicsResponse } from "../../../../engine/core/wire/api/19_create_topics.ts";
import { deleteRecordsRequest, deleteRecordsResponse } from "../../../../engine/core/wire/api/21_delete_records.ts";
import { Millrace } from "../../../support/programs/millrace.ts";
import { startTestBroker } from "../../../support/broker/harness.ts";

const dir = mkdtempSync(join(tmpdir(), "millrace-delete-records-"));
afterAll(() => rmSync(dir, { recursive: true, force: true }));

const EARLIEST = -2;
/** Produce up to this version names topics, not ids. */
const NAMED = 9;

const connect = (broker: Millrace): Promise<Client> =>
  Client.connect({ host: "127.0.0.1", port: broker.port, clientId: "t" });

async function earliest(client: Client): Promise<number> {
  const answer = await client.call(
    { request: listOffsetsRequest, response: listOffsetsResponse },
    {
      replicaId: -1,
      isolationLevel: 0,
      topics: [{ name: "t", partitions: [{ partitionIndex: 0, timestamp: EARLIEST }] }],
    },
  );
  return answer.topics[0]!.partitions[0]!.offset;
}

test("a kill right after the answer does not bring the records back", async () => {
  let broker = await Millrace.start({ dataDir: dir });
  let client = await connect(broker);
  await client.call({ request: createTopicsRequest, response: createTopicsResponse }, {
    topics: [{ name: "t", numPartitions: 1, replicationFactor: 1, assignments: [], configs: [] }],
  });
  for (let index = 0; index < 5; index++) {
    const records = plainBatch([{ value: Uint8Array.of(index) }], Date.now() as TimestampMs, crc32c);
    const answer = await client.call({ request: produceRequest, response: produceResponse }, {
      acks: -1,
      timeoutMs: 120_000,
      topicData: [{ name: "t", topicId: undefined, partitionData: [{ index: 0, records }] }],
    }, NAMED);
    expect(answer.responses[0]!.partitionResponses[0]!.errorCode).toBe(0);
  }
  const deleted = await client.call({ request: deleteRecordsRequest, response: deleteRecordsResponse }, {
    topics: [{ name: "t", partitions: [{ partitionIndex: 0, offset: 3 }] }],
    timeoutMs: 120_000,
  });
  expect(deleted.topics[0]!.partitions[0]).toMatchObject({ errorCode: 0, lowWatermark: 3 });
  await broker.kill();
  client.close();
  broker = await Millrace.start({ dataDir: dir });
  client = await connect(broker);
  expect(await earliest(client)).toBe(3);
  client.close();
  await broker.kill();
});

test("a topic without a cleanup policy has none but this way, one that is only compacted has it not", async () => {
  const running = await startTestBroker();
  const client = await running.connect();
  const codes: number[] = [];
  for (const value of ["", "delete", "compact,delete", "compact"]) {
    const name = `policy-${value.replace(",", "-")}`;
    const options = { numPartitions: 1, replicationFactor: 1, assignments: [] };
    const configs = [{ name: "cleanup.policy", value }];
    await running.store.createTopics([{ name, ...options, configs }], { validateOnly: false });
    const answer = await client.call({ request: deleteRecordsRequest, response: deleteRecordsResponse }, {
      topics: [{ name, partitions: [{ partitionIndex: 0, offset: 0 }] }],
      timeoutMs: 120_000,
    });
    codes.push(answer.topics[0]!.partitions[0]!.errorCode);
  }
  expect(codes).toEqual([0, 0, 0, ErrorCode.POLICY_VIOLATION]);
  client.close();
  await running.stop();
});

test("a request touches only the logs that it names", async () => {
  const running = await startTestBroker();
  const client = await running.connect();
  const options = { numPartitions: 2, replicationFactor: 1, assignments: [], configs: [] };
  await running.store.createTopics([{ name: "t", ...options }], { validateOnly: false });
  const [named, other] = [0, 1].map((index) => running.store.partitions.find("t", index)!);
  for (const partition of [named!, other!]) {
    const batch = plainBatch([{ value: Uint8Array.of(1) }], Date.now() as TimestampMs, crc32c);
    const result = partition.append([batch], "client");
    if (result.ok) await result.settled;
  }
  using ofAll = spyOn(running.store, "persistLogStarts");
  using ofOne = spyOn(running.store, "persistLogStart");
  await client.call({ request: deleteRecordsRequest, response: deleteRecordsResponse }, {
    topics: [{ name: "t", partitions: [{ partitionIndex: 0, offset: 1 }] }],
    timeoutMs: 120_000,
  });
  expect([ofAll.mock.calls.length, ofOne.mock.calls.map(([log]) => log.partition)]).toEqual([0, [0]]);
  client.close();
  await running.stop();
});
