/** Batches too large to decompress in one piece are split into batches with the same records, and can be compacted. */
import { expect, test } from "bun:test";
import { INT64_MAX } from "../../../../engine/core/base/int64.ts";
import { RecordHeaderParser } from "../../../../engine/storage/log/record_headers.ts";
import { createLogEnvironment } from "../../../../engine/storage/segment/log_environment.ts";
import { splitBatch } from "../../../../engine/storage/cleaner/split_batch.ts";
import { batchesIn, recordsOfBatch } from "../../../../engine/core/model/batch_run.ts";
import { Codec } from "../../../../engine/core/model/compression.ts";
import type { Offset, TimestampMs } from "../../../../engine/core/model/offsets.ts";
import * as batch from "../../../../engine/core/model/record_batch.ts";
import type { RecordInput } from "../../../../engine/core/model/records.ts";
import { clean, readSeen } from "../../../support/clean_harness.ts";
import {
  DATA_DIR,
  NOW,
  appended,
  codecs,
  crc32c,
  logProblems,
  makeBatch,
  noRandom,
  openLog,
  simulatedDisk,
} from "../../../support/log_harness.ts";
import { ManualClock } from "../../../support/manual_clock.ts";

const MIB = 1024 * 1024;
/** This timeout only guards against hangs. */
const TIMEOUT_MS = 60_000;

/** Creates records with the given value sizes. Each value repeats one letter. */
const records = (sizes: readonly number[], keys = Infinity): RecordInput[] =>
  sizes.map((bytes, index) => ({
    key: Buffer.from(`key ${index % keys}`),
    value: Buffer.alloc(bytes, 97 + (index % 26)),
    headers: index % 3 === 0 ? [{ key: "h", value: Buffer.from("x") }] : [],
  }));

function recordsIn(bytes: Uint8Array) {
  return [...batchesIn(bytes, 0, bytes.length)].flatMap((span) =>
    [...recordsOfBatch(bytes, span, 0 as Offset, codecs)].map(({ key, value, ...rest }) => ({
      ...rest,
      key: Bun.hash(key!),
      value: Bun.hash(value!),
    })),
  );
}

test.each(["gzip", "snappy", "lz4", "zstd"] as const)(
  "a batch of %s keeps its records as several",
  async (name) => {
    // The batch has small records, one larger than a part, and one that ends just after a part boundary.
    const sizes = [...new Array<number>(300).fill(5_000), 3 * MIB, 10, MIB - 40, ...new Array<number>(40).fill(70_000)];
    const whole = makeBatch(records(sizes), {
      codec: Codec[name],
      producerId: 5,
      producerEpoch: 1,
      baseSequence: 2 ** 31 - 100,
    });
    batch.stampBatch(whole, 0, 1_000 as Offset, 3 as never);
    const parts = await splitBatch(whole, codecs, crc32c);
    expect(recordsIn(parts)).toEqual(recordsIn(whole));
    let at = 0;
    let nextOffset = 1_000;
    for (; at < parts.length; at += batch.batchBytesOf(parts, at)) {
      const { length } = parts.subarray(at, at + batch.batchBytesOf(parts, at));
      expect(crc32c(parts, at + batch.ATTRIBUTES_AT, at + length)).toBe(batch.crcOf(parts, at));
      expect(batch.baseOffsetOf(parts, at) as number).toBe(nextOffset);
      expect(batch.baseSequenceOf(parts, at)).toBe((2 ** 31 - 100 + nextOffset - 1_000) % 2 ** 31);
      expect([batch.producerIdOf(parts, at), batch.leaderEpochOf(parts, at) as number]).toEqual([5, 3]);
      nextOffset = batch.nextOffsetOf(parts, at);
    }
    expect(nextOffset).toBe(1_000 + sizes.length);
    // The count depends on the codec, because a part is at least as large as one decompressed chunk.
    expect([...batchesIn(parts, 0, parts.length)].length).toBeGreaterThan(2);
  },
  TIMEOUT_MS,
);

test("damage in one is reported, and not made into a batch", async () => {
  const whole = makeBatch(records([10, 10, 10]), { codec: Codec.zstd });
  whole[batch.RECORDS_COUNT_AT + 3] = 4;
  await expect(splitBatch(whole, codecs, crc32c)).rejects.toThrow("do not end where");
});

test("the last part keeps the batch's last offset where a compaction has removed that record", async () => {
  const whole = makeBatch(records([10, 2 * MIB]), { codec: Codec.zstd });
  whole[batch.LAST_OFFSET_DELTA_AT + 3] = 9;
  const parts = await splitBatch(whole, codecs, crc32c);
  expect<number>(batch.lastOffsetOf(parts, [...batchesIn(parts, 0, parts.length)].at(-1)!.start)).toBe(9);
});

test.each([1, 2, 3, 7, 1_000])("record heads are read from pieces of %d bytes", (size) => {
  const timed = records([0, 300, 5]).map((record, at) => ({
    ...record,
    timestamp: (NOW + at * 100_000) as TimestampMs,
  }));
  const bytes = makeBatch(timed).subarray(batch.RECORDS_AT);
  const heads = new RecordHeaderParser();
  const seen = [] as number[][];
  for (let at = 0; at < bytes.length; at += size)
    heads.take(bytes.subarray(at, at + size), (...deltas) => seen.push(deltas));
  expect([seen, heads.isComplete, heads.largestRecordBytes]).toEqual([
    [
      [0, 0],
      [1, 100_000],
      [2, 200_000],
    ],
    true,
    316,
  ]);
});

/** A compacted log of a node that decompresses at most 4 MiB in one piece. */
function tightLog() {
  const config = {
    cleanupPolicy: ["compact" as const],
    flushMode: "os" as const,
    messageTimestampAfterMaxMs: INT64_MAX,
  };
  const clock = new ManualClock(NOW);
  const disk = simulatedDisk();
  const limits = { unrememberedBytesMax: Infinity, unpackedBytesMax: 4 * MIB };
  const environment = createLogEnvironment({ disk, clock, random: noRandom, codecs, ...limits });
  return { clock, disk, environment, log: openLog({ clock, config, disk, environment }).log };
}

test.each(["gzip", "snappy", "lz4", "zstd"] as const)(
  "a compacted log refuses a %s record that the cleaner cannot hold",
  async (name) => {
    const prepare = (sizes: number[]) =>
      tightLog().log.appender.prepare([makeBatch(records(sizes), { codec: Codec[name] })]);
    expect(await prepare([3 * MIB, 3 * MIB])).toMatchObject({ ok: true });
    expect(await prepare([10, 5 * MIB])).toMatchObject({
      errorCode: 10,
      message: expect.stringContaining("memory.budget.bytes"),
    });
  },
  TIMEOUT_MS,
);

test(
  "a stored record of that size stops the compaction with a remedy, and is still found by time",
  async () => {
    const { clock, environment, log } = tightLog();
    appended(log, makeBatch(records([10, 8 * MIB], 1), { codec: Codec.zstd }));
    await log.roll();
    clock.endTick();
    await log.flush();
    await expect(clean(log, environment)).rejects.toThrow("raise the broker's memory.budget.bytes");
    expect(await log.offsetForTimestamp(0 as TimestampMs, log.stableOffset)).toMatchObject({ offset: 0 });
  },
  TIMEOUT_MS,
);

test(
  "a batch that is too large to be unpacked in one piece is searched by time, and compacted",
  async () => {
    const { clock, disk, environment, log } = tightLog();
    appended(log, makeBatch(records([10]), { codec: Codec.zstd }));
    const many = records(new Array<number>(1_400).fill(2 * 1024), 10);
    const timed = many.map((record, index) => ({ ...record, timestamp: (NOW + index) as TimestampMs }));
    appended(log, makeBatch(timed, { codec: Codec.zstd }));
    appended(log, makeBatch([{ key: Buffer.from("key 3"), value: Buffer.from("newest") }]));
    await log.roll();
    clock.endTick();
    await log.flush();
    const end = log.stableOffset;
    expect(await log.offsetForTimestamp((NOW + 1_234) as TimestampMs, end)).toMatchObject({ offset: 1_235 });
    expect(await log.offsetOfMaxTimestamp(end)).toMatchObject({ offset: 1_400, timestamp: NOW + 1_399 });
    const result = await clean(log, environment, { settings: { dedupeBufferBytes: 1 << 16 } });
    expect(result.recordsRead).toBe(1_402);
    const seen = readSeen(log);
    expect(seen.map(({ key }) => key).sort()).toEqual([0, 1, 2, 3, 4, 5, 6, 7, 8, 9].map((index) => `key ${index}`));
    expect(seen.map(({ offset }) => offset)).toEqual([1391, 1392, 1393, 1395, 1396, 1397, 1398, 1399, 1400, 1401]);
    expect(seen.at(-1)!.value).toBe("newest");
    // The verifier expects gaps below this.
    disk.install(`${DATA_DIR}/cleaner-offset-checkpoint`, Buffer.from(`0\n1\nt 0 ${result.endOffset}\n`));
    expect(logProblems(disk)).toEqual([]);
  },
  TIMEOUT_MS,
);
