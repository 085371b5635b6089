/** Reading: by offset within bounds, by time to the record, aborted transactions. */
import { describe, expect, spyOn, test } from "bun:test";
import { writeInt64, writeInt32 } from "../../../../engine/core/base/int64.ts";
import { Codec } from "../../../../engine/core/model/compression.ts";
import { ErrorCode } from "../../../../engine/core/model/error_code.ts";
import type { Offset, TimestampMs } from "../../../../engine/core/model/offsets.ts";
import * as batch from "../../../../engine/core/model/record_batch.ts";
import { isOutOfRange } from "../../../../engine/storage/segment/read_plan.ts";
import {
  LOG_DIR,
  NOW,
  appended,
  batchOfSize,
  crc32c,
  makeBatch,
  marker,
  openLog,
  readBatches,
  readBytes,
} from "../../../support/log_harness.ts";
import type { OpenedLog } from "../../../support/log_harness.ts";
import { planNow } from "../../../support/plan_now.ts";

const os = { flushMode: "os" as const };
const offset = (value: number) => value as Offset;
const time = (value: number) => value as TimestampMs;

/** 30 batches of 3 records each over several segments, with a dense index. */
function filled(): OpenedLog {
  const opened = openLog({ config: { ...os, segmentBytes: 2000, indexIntervalBytes: 300 } });
  for (let index = 0; index < 30; index++) {
    appended(opened.log, makeBatch(["a".repeat(20 + index * 3), "b", "c"]));
  }
  opened.clock.endTick();
  return opened;
}

describe("by offset", () => {
  test("every range is whole batches from the one that holds `from` to the last below the bound", () => {
    const { log } = filled();
    const all = readBatches(log);
    expect(log.segments.length).toBeGreaterThan(2);
    for (let from = 0; from < 90; from++) {
      for (const upTo of [from, from + 1, from + 2, from + 7, 89, 90]) {
        if (upTo > 90 || upTo < from) continue;
        const expected = all.filter((each) => each.lastOffset >= from && each.lastOffset < upTo);
        const plan = planNow(log, offset(from), offset(upTo), 1e6, false);
        if (isOutOfRange(plan)) throw new Error("out of range");
        expect(Buffer.compare(readBytes(log, from, upTo), Buffer.concat(expected.map((each) => each.bytes)))).toBe(0);
        expect<number>(plan.startOffset).toBe(expected[0]?.baseOffset ?? from);
      }
    }
  });

  /** Batches of 3 records, some small and some beyond what a walk over headers reads at once. */
  function mixed(sizes: readonly number[]): OpenedLog {
    const opened = openLog({ config: { ...os, segmentBytes: 200_000 } });
    for (const size of sizes) appended(opened.log, makeBatch(["a".repeat(size), "b", "c"]));
    opened.clock.endTick();
    return opened;
  }

  test("large batches between small ones are found, in sealed segments and in the one that grows", () => {
    const { log } = mixed(Array.from({ length: 60 }, (_, index) => [10, 12_000, 5000, 30_000, 100, 8000][index * index % 6]!));
    expect(log.segments.length).toBeGreaterThan(2);
    for (const { baseOffset, lastOffset, bytes } of readBatches(log)) {
      for (const from of [baseOffset, baseOffset + 1, lastOffset]) {
        for (const maxBytes of [1, 16_000, 100_000]) {
          const plan = planNow(log, offset(from), log.stableOffset, maxBytes, true);
          expect(plan).toMatchObject({ startOffset: baseOffset });
          expect(Buffer.compare(readBytes(log, from, lastOffset + 1), bytes)).toBe(0);
        }
      }
    }
  });

  test("one read finds a large batch and brings it along", () => {
    const { log } = mixed(Array.from({ length: 10 }, () => 15_000));
    const taken = (from: number) => {
      const plan = planNow(log, offset(from), log.stableOffset, 15_500, true);
      if (isOutOfRange(plan)) throw new Error("out of range");
      return plan.ranges[0]!;
    };
    const read = spyOn(taken(0).file, "readCached");
    for (let from = 6; from < 30; from++) {
      const { loaded, length } = taken(from);
      expect(loaded?.take()?.length).toBe(length);
    }
    expect(read).toHaveBeenCalledTimes(24);
  });

  test("who goes on where a read ended reads nothing that lies before", () => {
    const { log, clock } = mixed([10, 10, 10, 10, 10]);
    const taken = (from: number, maxBytes: number) => {
      const plan = planNow(log, offset(from), log.stableOffset, maxBytes, true);
      if (isOutOfRange(plan)) throw new Error("out of range");
      return plan.ranges[0]!;
    };
    const read = spyOn(taken(0, 1).file, "readCached");
    const positions = [taken(3, 1), taken(6, 1e6)].map(({ position }) => position);
    appended(log, makeBatch(["at the end"]));
    clock.endTick();
    positions.push(taken(15, 1e6).position);
    expect(read.mock.calls.map((call) => call[3])).toEqual(positions);
  });

  test("records of small reads come along with their headers, until something else is read", () => {
    const { log } = filled();
    const taken = (from: number) => {
      const plan = planNow(log, offset(from), offset(90), 400, true);
      if (isOutOfRange(plan)) throw new Error("out of range");
      return plan.ranges[0]!;
    };
    for (let from = 0; from < 90; from++) {
      const { file, position, length, loaded } = taken(from);
      const stored = new Uint8Array(length);
      file.read(stored, 0, length, position);
      expect(Buffer.compare(loaded!.take()!, stored)).toBe(0);
    }
    const { loaded } = taken(3);
    taken(60);
    expect(loaded!.take()).toBeNull();
  });

  test("the limit cuts the last batch; the first comes whole or, without minOneBatch, not at all", () => {
    const { log } = filled();
    const first = readBatches(log)[0]!.bytes.length;
    const count = (maxBytes: number, minOneBatch: boolean) => {
      const plan = planNow(log, offset(0), log.stableOffset, maxBytes, minOneBatch);
      return isOutOfRange(plan) ? -1 : plan.byteCount;
    };
    expect([0, 1, first, first + 5].map((max) => count(max, true))).toEqual([first, first, first, first + 5]);
    expect([0, 1, first, first + 5].map((max) => count(max, false))).toEqual([0, 0, first, first + 5]);
    expect(count(1e9, true)).toBe(log.sizeBytes);
  });

  test("the end of what comes is known to within the next index entries, sealed or not", async () => {
    const { log } = filled();
    const all = readBatches(log);
    for (let from = 0; from < 90; from += 3) {
      for (const maxBytes of [1, 150, 500, 1500, 1e6]) {
        const plan = planNow(log, offset(from), offset(87), maxBytes, true);
        if (isOutOfRange(plan)) throw new Error("out of range");
        const start = all.findIndex((each) => each.lastOffset >= from);
        let left = plan.byteCount;
        let end = from;
        for (let at = start; left > 0; at++) {
          left -= all[at]!.bytes.length;
          if (left >= 0) end = all[at]!.lastOffset + 1;
        }
        expect(plan.endOffset).toBeGreaterThanOrEqual(end);
        expect(plan.endOffset).toBeLessThanOrEqual(Math.min(Math.max(87, from), end + 15));
      }
    }
  });

  test("below the start and beyond the end is out of range, between the bound and the end is nothing", () => {
    const { log } = filled();
    log.deleteRecordsBefore(offset(4));
    const read = (from: number, upTo = 90) => {
      const plan = planNow(log, offset(from), offset(upTo), 1e6, true);
      return isOutOfRange(plan) ? "out" : plan.byteCount > 0 ? plan.startOffset : "nothing";
    };
    expect([3, 4, 89, 90, 91].map((from) => read(from)) as unknown[]).toEqual(["out", 3, 87, "nothing", "out"]);
    expect(read(60, 50)).toBe("nothing");
  });

  test("nothing that is staged is read", () => {
    const { log } = filled();
    const before = log.sizeBytes;
    appended(log, makeBatch(["staged"]));
    const plan = planNow(log, offset(0), log.logEndOffset, 1e6, true);
    expect(isOutOfRange(plan) ? -1 : plan.byteCount).toBe(before);
  });

  test("an index that lies is not believed", async () => {
    const opened = filled();
    const all = readBatches(opened.log);
    await opened.log.close();
    const disk = opened.disk.kill();
    for (const name of disk.list(LOG_DIR)) {
      if (!/\.index$/.test(name)) continue;
      const bytes = disk.readAll(`${LOG_DIR}/${name}`)!.slice();
      // Every entry points 7 bytes into its batch; the last segment's end is what an opening checks.
      const isLast = name === disk.list(LOG_DIR).filter((each) => each.endsWith(".index")).at(-1);
      if (isLast) continue;
      for (let entry = 0; entry < bytes.length; entry += 8) bytes[entry + 7]! += 7;
      disk.install(`${LOG_DIR}/${name}`, bytes);
    }
    const { log } = openLog({ disk, config: opened.log.config, cleanStop: true });
    for (const each of all) {
      expect(planNow(log, offset(each.baseOffset + 1), log.stableOffset, 10, true))
        .toMatchObject({ startOffset: each.baseOffset });
    }
  });

  test("damage in the way is an error, never bytes", async () => {
    const opened = filled();
    opened.disk.flip(`${LOG_DIR}/00000000000000000000.log`, batch.MAGIC_AT, 0x7f);
    let code: unknown = null;
    try {
      planNow(opened.log, offset(0), opened.log.stableOffset, 1e6, true);
    } catch (error) {
      code = (error as { errorCode: number }).errorCode;
    }
    expect(code).toBe(ErrorCode.CORRUPT_MESSAGE);
  });
});

describe("by time", () => {
  const record = (ms: number) => ({ value: Uint8Array.of(1), timestamp: NOW + ms });

  function timed(codec: Codec = Codec.none): OpenedLog {
    const opened = openLog({ config: { ...os, segmentBytes: 600, indexIntervalBytes: 100 } });
    const batches = [[0, 5, 3], [10, 10], [7], [30, 20], [25], [40, 41, 42], [42]];
    for (const times of batches) appended(opened.log, makeBatch(times.map(record), { codec }));
    opened.clock.endTick();
    return opened;
  }
  /** The same by looking at every record. */
  const TIMES = [0, 5, 3, 10, 10, 7, 30, 20, 25, 40, 41, 42, 42];

  test.each(Object.values(Codec))("the first record at or after the time, codec %d", async (codec) => {
    const { log } = timed(codec);
    for (let target = -5; target <= 45; target++) {
      const expected = TIMES.findIndex((each) => each >= target);
      const found = await log.offsetForTimestamp(time(NOW + target), log.stableOffset);
      expect<unknown>(found === null ? -1 : found.offset).toBe(expected);
      if (found !== null) expect<number>(found.timestamp).toBe(NOW + TIMES[expected]!);
    }
    expect<unknown>(await log.offsetOfMaxTimestamp(log.stableOffset)).toMatchObject({ offset: 11, timestamp: NOW + 42 });
  });

  test("an uncompressed answer takes no promise", () => {
    const { log } = timed();
    expect(log.offsetForTimestamp(time(NOW + 20), log.stableOffset)).not.toBeInstanceOf(Promise);
  });

  test.each(Object.values(Codec))("bounds count: the log start and the high watermark, codec %d", async (codec) => {
    const { log } = timed(codec);
    for (const start of [0, 1, 4, 7]) {
      log.deleteRecordsBefore(offset(start));
      for (const upTo of [8, 9, 12, 13]) { // a high watermark lies between batches
        const within = TIMES.map((each, index) => (index >= start && index < upTo ? each : -1));
        for (const target of [0, 5, 21, 42]) {
          const found = await log.offsetForTimestamp(time(NOW + target), offset(upTo));
          expect<unknown>(found?.offset ?? -1).toBe(within.findIndex((each) => each >= target));
        }
        const largest = await log.offsetOfMaxTimestamp(offset(upTo));
        expect<unknown>(largest?.offset ?? -1).toBe(within.indexOf(Math.max(...within)));
      }
    }
  });

  test("a header that promises more than its records hold is passed over", async () => {
    const opened = openLog({ config: os });
    const boast = makeBatch([record(1)], { codec: Codec.gzip });
    writeInt64(boast, batch.MAX_TIMESTAMP_AT, NOW + 1000);
    writeInt32(boast, batch.CRC_AT, crc32c(boast, batch.ATTRIBUTES_AT, boast.length));
    appended(opened.log, boast);
    appended(opened.log, makeBatch([record(2)], { codec: Codec.gzip }));
    appended(opened.log, makeBatch([record(500)], { codec: Codec.gzip }));
    opened.clock.endTick();
    expect(await opened.log.offsetForTimestamp(time(NOW + 3), opened.log.stableOffset)).toMatchObject({ offset: 2 });
    expect(await opened.log.offsetForTimestamp(time(NOW + 600), opened.log.stableOffset)).toBe(null);
  });

  test("on a topic that stamps, every record has the batch's time", () => {
    const opened = openLog({ config: { ...os, messageTimestampType: "LogAppendTime" } });
    opened.clock.now = NOW + 100;
    appended(opened.log, makeBatch([record(-9), record(-8)], { codec: Codec.lz4 }));
    opened.clock.now = NOW + 200;
    appended(opened.log, makeBatch([record(-9), record(-8)], { codec: Codec.lz4 }));
    opened.clock.endTick();
    expect(opened.log.offsetForTimestamp(time(NOW + 101), opened.log.stableOffset))
      .toEqual({ offset: 2, timestamp: NOW + 200, leaderEpoch: 0 } as never);
  });

  test("after a clean stop the sealed indexes answer the same", async () => {
    const opened = timed();
    await opened.log.close();
    const { log } = openLog({ disk: opened.disk.kill(), config: opened.log.config, cleanStop: true });
    for (let target = 0; target <= 43; target++) {
      const found = await log.offsetForTimestamp(time(NOW + target), log.stableOffset);
      expect<unknown>(found?.offset ?? -1).toBe(TIMES.findIndex((each) => each >= target));
    }
  });

  test("damaged records are an error of the stored data", async () => {
    const opened = timed(Codec.gzip);
    opened.disk.flip(`${LOG_DIR}/00000000000000000000.log`, 75, 0xff);
    let code: unknown = null;
    try {
      await opened.log.offsetForTimestamp(time(NOW + 1), opened.log.stableOffset);
    } catch (error) {
      code = (error as { errorCode: number }).errorCode;
    }
    expect(code).toBe(ErrorCode.CORRUPT_MESSAGE);
  });

  test.each([
    ["a record's timestamp", batch.BATCH_HEADER_BYTES + 2, 2],
    ["the base timestamp", batch.BASE_TIMESTAMP_AT + 7, 1],
    ["the base offset, upwards", batch.BASE_OFFSET_AT + 7, 2],
    ["the base offset, downwards", batch.BASE_OFFSET_AT + 7, 1],
    ["the base offset, beyond the log", batch.BASE_OFFSET_AT + 5, 1],
    ["the magic byte", batch.MAGIC_AT, 4],
  ])("a flipped bit in %s fails the lookup, and is reported to the scrub", async (_, at, mask) => {
    const { clock, disk, environment, log } = openLog({ config: os });
    const batches = [1, 9, 2, 3].map((ms) => makeBatch([record(ms)]));
    for (const each of batches) appended(log, each);
    clock.endTick();
    const path = `${LOG_DIR}/00000000000000000000.log`;
    disk.flip(path, batches[0]!.length + at, mask);
    const suspects: unknown[] = [];
    environment.suspects.listener = (place, isCertain) => suspects.push({ ...place, isCertain });
    const found = (async () => log.offsetForTimestamp(time(NOW + 5), log.stableOffset))();
    await expect(found).rejects.toMatchObject({ errorCode: ErrorCode.CORRUPT_MESSAGE });
    const largest = (async () => log.offsetOfMaxTimestamp(log.stableOffset))();
    await expect(largest).rejects.toMatchObject({ errorCode: ErrorCode.CORRUPT_MESSAGE });
    expect(suspects).toEqual([{ topic: "t", partition: 0, offset: 0, isCertain: true }]);
  });
});

test("aborted transactions are found in every segment that a range overlaps", () => {
  const opened = openLog({ config: { ...os, segmentBytes: 700 } });
  const transactional = (producerId: number, sequence: number) => makeBatch(["t".repeat(100)], {
    producerId,
    baseSequence: sequence,
    attributes: batch.TRANSACTIONAL_BIT,
  });
  for (let round = 0; round < 5; round++) {
    appended(opened.log, transactional(1, round));
    appended(opened.log, transactional(2, round));
    appended(opened.log, marker(1, 0, true), "coordinator");
    appended(opened.log, batchOfSize(200));
    appended(opened.log, marker(2, 0, round % 2 === 0), "coordinator");
  }
  opened.clock.endTick();
  const { log } = opened;
  expect(log.segments.length).toBeGreaterThan(3);
  const all = log.abortedTransactions(offset(0), log.logEndOffset);
  expect(all).toHaveLength(8);
  for (let from = 0; from < 25; from++) {
    for (let upTo = from + 1; upTo <= 25; upTo++) {
      const expected = all.filter((each) => each.lastOffset >= from && each.firstOffset < upTo);
      const found = log.abortedTransactions(offset(from), offset(upTo));
      // More than needed may be told of, never less.
      expect(expected.every((each) => found.some((one) => one.lastOffset === each.lastOffset))).toBe(true);
      expect(found.every((each) => each.lastOffset >= from && each.firstOffset < upTo)).toBe(true);
    }
  }
});
