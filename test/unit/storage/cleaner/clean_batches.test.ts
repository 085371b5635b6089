/** What becomes of single batches: headers that stay, times, markers, emptied ones. */
import { describe, expect, test } from "bun:test";
import { INT64_MAX } from "../../../../engine/core/base/int64.ts";
import type { LogConfig } from "../../../../engine/core/config/log_config.ts";
import { Codec } from "../../../../engine/core/model/compression.ts";
import * as batch from "../../../../engine/core/model/record_batch.ts";
import { clean, readSeen } from "../../../support/clean_harness.ts";
import { NOW, appended, makeBatch, marker, openLog, readBatches } from "../../../support/log_harness.ts";
import type { BatchOptions, OpenedLog } from "../../../support/log_harness.ts";

const utf8 = new TextEncoder();
const CONFIG: Partial<LogConfig> = {
  cleanupPolicy: ["compact"],
  flushMode: "os",
  messageTimestampAfterMaxMs: INT64_MAX,
  deleteRetentionMs: 100,
};

type Pair = readonly [key: string, value: string | null, timestamp?: number];

async function put(opened: OpenedLog, pairs: readonly Pair[], options: BatchOptions = {}): Promise<void> {
  const records = pairs.map(([key, value, timestamp = NOW]) => ({
    key: utf8.encode(key),
    value: value === null ? null : utf8.encode(value),
    timestamp,
  }));
  appended(opened.log, makeBatch(records, options));
}

async function cleaned(opened: OpenedLog) {
  opened.log.roll();
  opened.clock.endTick();
  await opened.log.flush();
  opened.log.producers.onHighWatermark(opened.log.stableOffset);
  await clean(opened.log, opened.environment);
  return readBatches(opened.log).map(({ baseOffset, lastOffset, bytes }) => ({
    from: baseOffset,
    to: lastOffset,
    count: batch.recordsCountOf(bytes, 0),
    attributes: batch.attributesOf(bytes, 0),
    base: batch.baseTimestampOf(bytes, 0),
    max: batch.maxTimestampOf(bytes, 0),
    bytes,
  }));
}

describe("a batch that loses records", () => {
  test("keeps offsets, epoch and sequence; the first kept record dates it", async () => {
    for (const codec of [Codec.none, Codec.gzip, Codec.snappy, Codec.lz4, Codec.zstd]) {
      const opened = openLog({ config: CONFIG });
      const producer = { producerId: 5, producerEpoch: 3, baseSequence: 0 };
      await put(opened, [["a", "1", NOW - 9], ["b", "1", NOW - 5], ["c", "1", NOW - 7], ["a", "2", NOW - 1]], { ...producer, codec });
      await put(opened, [["a", "3"]]);
      const [first] = await cleaned(opened);
      expect(first).toMatchObject({ from: 0, to: 3, count: 2, attributes: codec, base: NOW - 5, max: NOW - 5 });
      expect(batch.producerIdOf(first!.bytes, 0)).toBe(5);
      expect(batch.producerEpochOf(first!.bytes, 0)).toBe(3);
      expect(batch.baseSequenceOf(first!.bytes, 0)).toBe(0);
      expect(readSeen(opened.log).map(({ offset, key, timestamp }) => [offset, key, timestamp]))
        .toEqual([[1, "b", NOW - 5], [2, "c", NOW - 7], [4, "a", NOW]]);
    }
  });

  test("whose time is the broker's keeps that", async () => {
    const opened = openLog({ config: { ...CONFIG, messageTimestampType: "LogAppendTime" } });
    await put(opened, [["a", "1", 17], ["b", "1", 18]]);
    opened.clock.advance(50);
    await put(opened, [["a", "2", 17], ["b", null, 18]]);
    const [only] = await cleaned(opened);
    expect(only).toMatchObject({ from: 2, to: 3, count: 2, max: NOW + 50, base: NOW + 150 });
    expect(readSeen(opened.log).map(({ timestamp }) => timestamp)).toEqual([NOW + 50, NOW + 50]);
  });

  test("and dates its records in nanoseconds is not calculated with", async () => {
    const opened = openLog({ config: CONFIG });
    const NANOS = 1_700_000_000_000_000_000;
    await put(opened, [["a", "1", NANOS], ["b", "1", NANOS + 4_096], ["c", null, NANOS + 8_192]]);
    await put(opened, [["a", "2", NANOS]]);
    opened.clock.endTick();
    const before = readSeen(opened.log);
    const [first] = await cleaned(opened);
    expect(first).toMatchObject({ count: 2, attributes: 0, base: NANOS, max: NANOS + 8_192 });
    expect(readSeen(opened.log)).toEqual([before[1]!, before[2]!, before[3]!]);
  });
});

describe("a delete marker", () => {
  test("gets its time once, is kept until then, and goes", async () => {
    const opened = openLog({ config: CONFIG });
    await put(opened, [["a", "1"], ["b", "1"]]);
    await put(opened, [["a", null, NOW - 3], ["c", "1"]]);
    const [, second] = await cleaned(opened);
    expect(second).toMatchObject({ from: 2, count: 2, attributes: batch.DELETE_HORIZON_BIT, base: NOW + 100, max: NOW });
    expect(readSeen(opened.log).map(({ key, timestamp }) => [key, timestamp]))
      .toEqual([["b", NOW], ["a", NOW - 3], ["c", NOW]]);
    for (const [advanceMs, left] of [[99, ["b", "a", "c", "x"]], [1, ["b", "c", "x"]]] as const) {
      opened.clock.advance(advanceMs);
      await put(opened, [["x", "1"]]);
      await cleaned(opened);
      expect(readSeen(opened.log).map(({ key }) => key)).toEqual([...left]);
    }
    const kept = readBatches(opened.log).find(({ baseOffset }) => baseOffset === 2)!;
    expect(batch.attributesOf(kept.bytes, 0)).toBe(batch.DELETE_HORIZON_BIT);
    expect(batch.baseTimestampOf(kept.bytes, 0)).toBe(NOW + 100 as never);
  });

  test("of a topic that keeps them for ever gets none", async () => {
    const opened = openLog({ config: { ...CONFIG, deleteRetentionMs: INT64_MAX } });
    await put(opened, [["a", null]]);
    const [only] = await cleaned(opened);
    expect(only).toMatchObject({ count: 1, attributes: 0, base: NOW });
  });
});

describe("an aborted transaction", () => {
  test.each([
    ["takes in a committed one", 0, false],
    ["leaves out its records", 3, false],
    ["takes in a committed one whose marker is not cleaned", 0, true],
  ])("whose index entry %s removes nothing", async (_, firstOffset, isMarkerActive) => {
    const first = openLog({ config: CONFIG });
    const transaction = { producerId: 9, producerEpoch: 0, attributes: batch.TRANSACTIONAL_BIT };
    await put(first, [["a", "committed"]], { ...transaction, baseSequence: 0 });
    if (isMarkerActive) await first.log.roll();
    appended(first.log, marker(9, 0, false), "coordinator");
    await put(first, [["a", "never"]], { ...transaction, baseSequence: 1 });
    appended(first.log, marker(9, 0, true), "coordinator");
    if (!isMarkerActive) await first.log.roll();
    first.clock.endTick();
    await first.log.close();
    const path = `${first.log.dir}/${first.disk.list(first.log.dir).find((name) => name.endsWith(".txnindex"))}`;
    first.disk.install(path, first.disk.readAll(path)!.with(17, firstOffset));
    const { environment, log } = openLog({ disk: first.disk, config: CONFIG, cleanStop: true });
    await expect(clean(log, environment)).rejects.toThrow("the transaction index contradicts the marker");
    expect(readSeen(log).map(({ value }) => value)).toEqual(["committed", "never"]);
  });

  test("goes step by step: its data, then the time for its marker, then the marker", async () => {
    const opened = openLog({ config: CONFIG });
    const { clock, log } = opened;
    const transaction = { producerId: 9, producerEpoch: 0, attributes: batch.TRANSACTIONAL_BIT };
    await put(opened, [["a", "1"]]);
    await put(opened, [["a", "never"], ["b", "never"]], { ...transaction, baseSequence: 0 });
    appended(log, marker(9, 0, true), "coordinator");
    // Another epoch, so that nothing is kept for the producer's sake.
    await put(opened, [["z", "1"]], { producerId: 9, producerEpoch: 1, baseSequence: 0 });
    const shape = async () => (await cleaned(opened)).map(({ from, count, attributes }) => [from, count, attributes]);
    expect(await shape()).toEqual([[0, 1, 0], [3, 1, 0x30], [4, 1, 0]]);
    expect(log.abortedTransactions(0 as never, log.logEndOffset)).toMatchObject([{ firstOffset: 1, lastOffset: 3 }]);
    await put(opened, [["y", "1"]]);
    expect(await shape()).toEqual([[0, 1, 0], [3, 1, 0x70], [4, 1, 0], [5, 1, 0]]);
    expect(log.abortedTransactions(0 as never, log.logEndOffset)).toEqual([]);
    clock.advance(100);
    await put(opened, [["x", "1"]]);
    expect(await shape()).toEqual([[0, 1, 0], [4, 1, 0], [5, 1, 0], [6, 1, 0]]);
  });
});

test("an emptied batch at the end of what is cleaned goes if a committed one follows", async () => {
  const opened = openLog({ config: CONFIG });
  await put(opened, [["a", "1"]]);
  await put(opened, [["b", null]]);
  await cleaned(opened);
  opened.clock.advance(100);
  await put(opened, [["c", "1"]]);
  opened.clock.endTick();
  await opened.log.flush();
  await clean(opened.log, opened.environment);
  expect(readBatches(opened.log).map(({ baseOffset }): number => baseOffset)).toEqual([0, 2]);
});

test("the last batch of what is cleaned stays, without records if need be", async () => {
  const opened = openLog({ config: CONFIG });
  await put(opened, [["a", "1"]]);
  opened.log.roll();
  await put(opened, [["a", "2"]]);
  opened.log.roll();
  await put(opened, [["a", "3"]], { producerId: 4, baseSequence: 0 });
  appended(opened.log, makeBatch([{ key: utf8.encode("a"), value: null }]));
  opened.log.roll();
  opened.clock.endTick();
  await opened.log.flush();
  opened.clock.advance(100);
  await clean(opened.log, opened.environment);
  opened.clock.advance(100);
  await put(opened, [["b", "1"]]);
  const shape = (await cleaned(opened)).map(({ from, count, base }) => [from, count, base as number]);
  expect(shape).toEqual([[2, 0, -1], [4, 1, NOW]]);
  expect(opened.log.segments[0]!.baseOffset).toBe(0 as never);
});
