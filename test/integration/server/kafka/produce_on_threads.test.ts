/** A large request of compressed batches has the same outcome whether a thread or the event loop validates it. */
import { expect, spyOn, test } from "bun:test";
import { writeInt32, writeInt64 } from "../../../../engine/core/base/int64.ts";
import { Codec } from "../../../../engine/core/model/compression.ts";
import { ErrorCode } from "../../../../engine/core/model/error_code.ts";
import * as header from "../../../../engine/core/model/record_batch.ts";
import { produceRequest, produceResponse } from "../../../../engine/core/wire/api/00_produce.ts";
import { listOffsetsRequest, listOffsetsResponse } from "../../../../engine/core/wire/api/02_list_offsets.ts";
import { createTopicsRequest, createTopicsResponse } from "../../../../engine/core/wire/api/19_create_topics.ts";
import { batchOf, native, startTestBroker } from "../../../support/broker/harness.ts";
import { Chance } from "../../../support/chance.ts";

const NOW = Date.now();
const XERIAL_HEADER = Buffer.from("82534e41505059000000000100000001", "hex");
const KEY = Uint8Array.of(1);

function compressed(codec: Codec, count = 100, key: Uint8Array | null = KEY): Uint8Array {
  const valueAt = (at: number) => Buffer.from(`${Bun.hash(String(at))} `.repeat(4));
  const records = Array.from({ length: count }, (_, at) => ({ key, value: valueAt(at) }));
  return batchOf(records, { codec, timestamp: NOW });
}

function resealed(batch: Uint8Array, change: (batch: Uint8Array) => unknown): Uint8Array {
  change(batch);
  writeInt32(batch, header.CRC_AT, native.crc32c(batch, header.ATTRIBUTES_AT, batch.length));
  return batch;
}

async function startIn(mode: string) {
  const usual = process.env["MILLRACE_IO"];
  process.env["MILLRACE_IO"] = mode;
  try {
    return await startTestBroker();
  } finally {
    if (usual === undefined) delete process.env["MILLRACE_IO"];
    else process.env["MILLRACE_IO"] = usual;
  }
}

/** Sends each batch to a partition of its own, in a request that is large enough for a scan thread. */
async function outcomeOf(mode: string, batches: Uint8Array[], configs: { name: string; value: string }[] = []) {
  const broker = await startIn(mode);
  try {
    const client = await broker.connect();
    const topic = { name: "t", numPartitions: batches.length, replicationFactor: 1, assignments: [], configs };
    const create = { request: createTopicsRequest, response: createTopicsResponse };
    await client.call(create, { topics: [topic], timeoutMs: 30_000 });
    const partitionData = [...batches, batchOf(["x".repeat(70_000)])].map((records, index) => ({ index, records }));
    using onLoop = spyOn(native, "unpackAndWalk");
    using scans = spyOn(broker.store.directories[0]!.disk.scanner!, "scan");
    const request = { acks: -1, timeoutMs: 30_000, topicData: [{ name: "t", partitionData }] };
    const { responses } = await client.call({ request: produceRequest, response: produceResponse }, request, 9);
    expect(scans).toHaveBeenCalledTimes(mode === "threads" ? 1 : 0);
    const partitions = batches.map((_, partitionIndex) => ({ partitionIndex, timestamp: NOW }));
    const lookup = { replicaId: -1, isolationLevel: 0, topics: [{ name: "t", partitions }] };
    const { topics } = await client.call({ request: listOffsetsRequest, response: listOffsetsResponse }, lookup);
    return {
      responses: responses[0]!.partitionResponses.slice(0, -1),
      offsetsAtNow: topics[0]!.partitions.map(({ offset }) => offset),
      onLoop: onLoop.mock.calls.length,
      inScan: scans.mock.calls[0]?.[2]?.size ?? 0,
    };
  } finally {
    await broker.stop();
  }
}

const withThreads = test.skipIf(!native.capabilities.threads);

withThreads.each(["lz4", "snappy"] as const)("the scan decompresses small %s batches", async (name) => {
  const batches = Array.from({ length: 20 }, () => compressed(Codec[name]));
  const { inScan, offsetsAtNow, onLoop } = await outcomeOf("threads", batches);
  expect(offsetsAtNow).toEqual(batches.map(() => 0));
  // A batch that spans two reads stays on the loop.
  expect(inScan).toBeGreaterThan(10);
  expect(onLoop).toBe(batches.length - inScan);
  const unchecked = await outcomeOf("threads", batches, [{ name: "compressed.batch.check", value: "head" }]);
  expect(unchecked).toMatchObject({ offsetsAtNow, inScan: 0, onLoop: 0 });
});

withThreads.each(["lz4", "snappy"] as const)("unusual and damaged %s batches get the loop's verdicts", async (name) => {
  const codec = Codec[name];
  const chance = new Chance(1);
  const flip = (batch: Uint8Array) => {
    batch[chance.one([...batch.keys()].slice(header.BATCH_HEADER_BYTES))]! ^= chance.one([1, 16, 128]);
    return batch;
  };
  const batches = [
    compressed(codec, 5, null),
    flip(compressed(codec)),
    resealed(compressed(codec), (batch) => batch.fill(0xff, header.BATCH_HEADER_BYTES)),
    batchOf([{ key: KEY, value: KEY }], { codec, timestamp: NOW + 86_400_000 }),
    ...[131_000, 131_072, 300_000].map((size) => batchOf([{ key: KEY, value: new Uint8Array(size) }], { codec })),
    ...Array.from({ length: 60 }, () => resealed(compressed(codec, 5), flip)),
  ];
  const verdictsIn = async (mode: string) => {
    const { responses } = await outcomeOf(mode, batches, [{ name: "cleanup.policy", value: "compact" }]);
    return responses.map(({ errorCode, recordErrors }) => [errorCode, recordErrors.map((one) => one.batchIndex)]);
  };
  const verdicts = await verdictsIn("threads");
  const { CORRUPT_MESSAGE, INVALID_RECORD, INVALID_TIMESTAMP } = ErrorCode;
  const known = [INVALID_RECORD, CORRUPT_MESSAGE, INVALID_RECORD, INVALID_TIMESTAMP, 0, 0, 0];
  expect(verdicts.slice(0, known.length).map(([errorCode]) => errorCode)).toEqual(known);
  expect(verdicts).toEqual(await verdictsIn("inline"));
});

withThreads("a scan decompresses 256 batches at most, and the loop the rest", async () => {
  const batches = Array.from({ length: 300 }, () => compressed(Codec.lz4, 2));
  const offsetsAtNow = batches.map(() => 0);
  expect(await outcomeOf("threads", batches)).toMatchObject({ offsetsAtNow, inScan: 256, onLoop: 44 });
});

withThreads.each([
  [8, 1],
  [9, 0],
])("of a batch with %i blocks, the scan takes %i", async (blocks, inScan) => {
  // A record has seven bytes of overhead, and each byte becomes a snappy block of its own.
  const values = ["x".repeat(blocks - 7)];
  const plain = batchOf(values).subarray(header.BATCH_HEADER_BYTES);
  const packed = Buffer.concat([XERIAL_HEADER, ...Array.from(plain, (byte) => Uint8Array.of(0, 0, 0, 3, 1, 0, byte))]);
  const batch = batchOf(values, { codec: Codec.snappy, timestamp: NOW, packed });
  expect(await outcomeOf("threads", [batch])).toMatchObject({ offsetsAtNow: [0], inScan });
});

withThreads.each(["inline", "threads"])("a wrong max timestamp is indexed as corrected, %s", async (mode) => {
  const batches = [Codec.lz4, Codec.gzip].flatMap((codec) =>
    [100, 3_000].flatMap((count) =>
      [-1, NOW - 1_000].map((claimed) =>
        resealed(compressed(codec, count), (batch) => writeInt64(batch, header.MAX_TIMESTAMP_AT, claimed)),
      ),
    ),
  );
  expect((await outcomeOf(mode, batches)).offsetsAtNow).toEqual(batches.map(() => 0));
});
