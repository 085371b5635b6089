/** max.decompressed.message.bytes limits each record of a compressed batch. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { ZERO_UUID } from "../../../../engine/core/base/uuid.ts";
import type { Client } from "../../../../engine/cluster/client/client.ts";
import { Codec } from "../../../../engine/core/model/compression.ts";
import { ErrorCode } from "../../../../engine/core/model/error_code.ts";
import { produceRequest, produceResponse } from "../../../../engine/core/wire/api/00_produce.ts";
import { batchOf, startTestBroker } from "../../../support/broker/harness.ts";
import type { TestBroker } from "../../../support/broker/harness.ts";

const LIMIT = "max.decompressed.message.bytes";
/** What a record of about a kilobyte takes beside its value, without its length field. */
const OVERHEAD_BYTES = 7;
const TOPICS: Readonly<Record<string, Readonly<Record<string, string>>>> = {
  small: { [LIMIT]: "1000" },
  head: { [LIMIT]: "1000", "compressed.batch.check": "head" },
  recompressed: { [LIMIT]: "1000", "compression.type": "gzip" },
  inherited: {},
};

let running: TestBroker;
let client: Client;

beforeAll(async () => {
  running = await startTestBroker({ properties: { [LIMIT]: "300000" } });
  client = await running.connect();
  const topics = Object.entries(TOPICS).map(([name, configs]) => ({
    name,
    numPartitions: 1,
    replicationFactor: 1,
    assignments: [],
    configs: Object.entries(configs).map(([key, value]) => ({ name: key, value })),
  }));
  await running.store.createTopics(topics, { validateOnly: false });
});

afterAll(async () => {
  client.close();
  await running.stop();
});

async function produce(name: string, codec: Codec, ...sizes: number[]) {
  const records = batchOf(
    sizes.map((size) => "x".repeat(size)),
    { codec },
  );
  const topicData = [{ name, topicId: ZERO_UUID, partitionData: [{ index: 0, records }] }];
  const request = { transactionalId: null, acks: 1, timeoutMs: 120_000, topicData };
  const { responses } = await client.call({ request: produceRequest, response: produceResponse }, request, 9);
  return responses[0]!.partitionResponses[0]!;
}

describe.each(["gzip", "snappy", "lz4", "zstd"] as const)("with %s", (name) => {
  const codec = Codec[name];

  test.each(["small", "head", "recompressed"])("the topic %s takes records up to its limit", async (topic) => {
    const largest = 1000 - OVERHEAD_BYTES;
    expect((await produce(topic, codec, 10)).errorCode).toBe(ErrorCode.NONE);
    expect((await produce(topic, codec, largest, largest, largest)).errorCode).toBe(ErrorCode.NONE);
    expect(await produce(topic, codec, 10, largest + 1)).toMatchObject({
      errorCode: ErrorCode.INVALID_RECORD,
      errorMessage: "Invalid record size: 1001 exceeds the configured maximum record size of 1000.",
    });
  });

  test("the broker's limit is the default", async () => {
    expect((await produce("inherited", codec, 299_000, 299_000)).errorCode).toBe(ErrorCode.NONE);
    expect((await produce("inherited", codec, 299_000, 3_000_000)).errorCode).toBe(ErrorCode.INVALID_RECORD);
  });
});

test.each(["small", "recompressed"])("an uncompressed record is not limited in the topic %s", async (topic) => {
  expect((await produce(topic, Codec.none, 5000)).errorCode).toBe(ErrorCode.NONE);
});
