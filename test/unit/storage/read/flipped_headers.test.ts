/** A flipped bit in a header that a search passes over, or that no checksum covers, never gives a wrong answer. */
import { expect, spyOn, test } from "bun:test";
import { ErrorCode } from "../../../../engine/core/model/error_code.ts";
import type { Offset, TimestampMs } from "../../../../engine/core/model/offsets.ts";
import { LogCursor } from "../../../../engine/storage/read/log_cursor.ts";
import { localSource } from "../../../../engine/storage/read/log_source.ts";
import { LOG_DIR, NOW, appended, makeBatch, openLog } from "../../../support/log_harness.ts";

const LEADER_EPOCH_END = 15;
const LAST_OFFSET_DELTA_END = 26;
const MAX_TIMESTAMP_END = 42;
const START = NOW - (NOW % 256);

/** Five batches of ten records, whose timestamps are START plus their offsets. The third gets the flip. */
async function flipped(byte: number, mask: number, valueBytes = 1, lastTimestamp = (offset: number) => offset) {
  const { clock, disk, log } = openLog({ config: { flushMode: "os" } });
  let position = 0;
  for (let base = 0; base < 50; base += 10) {
    if (base === 20) position = log.sizeBytes + byte;
    const records = Array.from({ length: 10 }, (_, at) => ({
      value: new Uint8Array(valueBytes),
      timestamp: START + lastTimestamp(base + at),
    }));
    appended(log, makeBatch(records));
    clock.endTick();
  }
  await log.roll();
  const file = disk.file(`${LOG_DIR}/${"0".repeat(20)}.log`);
  const stored = new Uint8Array(1);
  file.read(stored, 0, 1, position);
  file.write([Uint8Array.of(stored[0]! ^ mask)], position);
  log.sealedSegments[0]!.file.verified.forget(0, Infinity);
  return log;
}

/** The bytes that a fetch gets, or its error. */
async function fetched(log: Awaited<ReturnType<typeof flipped>>, offset: number): Promise<number | string> {
  for (;;) {
    try {
      const plan = new LogCursor(localSource(log), offset as Offset, "written", "replica").plan(1 << 20, true, 0);
      if (plan.pending === undefined) return plan.errorCode === ErrorCode.NONE ? plan.byteCount : "damaged";
      await plan.pending.loadOrFail();
    } catch (error) {
      return /damaged/.test(String(error)) ? "damaged" : String(error);
    }
  }
}

test.each([1, 20_000])("a lowered last offset is not taken for a gap, with values of %d bytes", async (valueBytes) => {
  const log = await flipped(LAST_OFFSET_DELTA_END, 8, valueBytes);
  expect(await fetched(log, 23)).toBe("damaged");
  expect(await fetched(log, 30)).toBeGreaterThan(0);
});

test.each([1, 2_000])("a flipped leader epoch is not served, with values of %d bytes", async (valueBytes) => {
  const log = await flipped(LEADER_EPOCH_END, 4, valueBytes);
  const batchBytes = log.sizeBytes / 5;
  const outcomes = [];
  for (const offset of [25, 0, 20, 30]) outcomes.push(await fetched(log, offset));
  expect(outcomes).toEqual(["damaged", 2 * batchBytes, "damaged", 2 * batchBytes]);
});

test.each([1, 20_000])("a lowered timestamp fails a lookup by time, with values of %d bytes", async (valueBytes) => {
  const log = await flipped(MAX_TIMESTAMP_END, 8, valueBytes);
  const lookUp = async () => log.offsetForTimestamp((START + 23) as TimestampMs, log.logEndOffset);
  await expect(lookUp()).rejects.toThrow("the CRC does not match");
});

test("a lookup by time that passes megabytes leaves the event loop between them", async () => {
  const log = await flipped(0, 0, 60_000, (offset) => (offset < 45 ? 0 : offset));
  using warm = spyOn(log.sealedSegments[0]!.file, "warm");
  expect((await log.offsetForTimestamp((START + 1) as TimestampMs, log.logEndOffset))?.offset).toBe(45 as Offset);
  expect(warm).toHaveBeenCalled();
});
