/** Retries of batches that are older than the five that the producer state remembers. */
import { expect, spyOn, test } from "bun:test";
import { ErrorCode } from "../../../../engine/core/model/error_code.ts";
import { TRANSACTIONAL_BIT } from "../../../../engine/core/model/record_batch.ts";
import {
  NOW,
  append,
  appended,
  makeBatch,
  marker,
  microtasks,
  openLog,
  outcomeOf,
} from "../../../support/log_harness.ts";

const OUT_OF_ORDER = { errorCode: ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER };
const RETRIABLE = { errorCode: ErrorCode.REQUEST_TIMED_OUT };

const one = (baseSequence: number, options = {}) => makeBatch(["v"], { producerId: 1, baseSequence, ...options });
const run = (from: number, count: number, options = {}) =>
  Array.from({ length: count }, (_, at) => one(from + at, options));

async function logWith(batches: Uint8Array[], opening = {}) {
  const opened = openLog(opening);
  for (const bytes of batches) appended(opened.log, bytes.slice());
  await opened.log.flush();
  return opened;
}

test.each([1, 2, 7, 40])(
  "every batch of %i interleaved producers gets its offsets, also after a restart",
  async (count) => {
    const config = { segmentBytes: 4000, indexIntervalBytes: 300 };
    const { log, clock, disk } = openLog({ config });
    const sequences = Array.from({ length: count }, () => 2 ** 31 - 20);
    const sent = Array.from({ length: 600 }, (_, at) => {
      const producerId = Math.floor(Math.abs(Math.sin(at)) * count);
      const values = Array.from({ length: 1 + (at % 4) }, () => `v${at}`);
      const bytes = makeBatch(values, { producerId, baseSequence: sequences[producerId] % 2 ** 31 });
      sequences[producerId] += values.length;
      const { baseOffset, lastOffset } = appended(log, bytes.slice());
      return { bytes, baseOffset, lastOffset };
    });
    const retryAll = (at: typeof log) => {
      for (const { bytes, ...offsets } of sent) {
        clock.advance(100);
        expect(append(at, bytes.slice())).toMatchObject({ duplicate: true, ...offsets });
      }
      expect<number>(at.logEndOffset).toBe(1500);
    };
    await log.flush();
    retryAll(log);
    await log.close();
    retryAll(openLog({ disk, clock, config, cleanStop: true }).log);
  },
);

test("a batch that is not stored is never acknowledged", async () => {
  const { log } = await logWith([...run(0, 30, { producerId: 2 }), ...run(3, 20)]);
  expect(append(log, one(2))).toMatchObject(OUT_OF_ORDER);
  expect(append(log, one(24))).toMatchObject(OUT_OF_ORDER);
  expect(append(log, one(4, { producerEpoch: 1 }))).toMatchObject(OUT_OF_ORDER);
  for (const values of [["w"], ["v", "v"]]) {
    expect(append(log, makeBatch(values, { producerId: 1, baseSequence: 4 }))).toMatchObject(OUT_OF_ORDER);
  }
  expect(append(log, one(4))).toMatchObject({ duplicate: true, baseOffset: 31 });
});

test("markers and an earlier epoch with the same sequences do not mislead the search", async () => {
  const { log } = await logWith(run(0, 50));
  const batches = run(0, 30, { producerEpoch: 1, attributes: TRANSACTIONAL_BIT });
  for (const bytes of batches) {
    appended(log, bytes.slice());
    appended(log, marker(1, 1, false), "coordinator");
  }
  await log.flush();
  expect<number[]>(batches.map((bytes) => appended(log, bytes).baseOffset)).toEqual(
    batches.map((_, at) => 50 + 2 * at),
  );
  expect(append(log, one(0))).toMatchObject({ errorCode: ErrorCode.INVALID_PRODUCER_EPOCH });
});

test("the response has the original's log append time", async () => {
  const batches = run(0, 10, { nowMs: NOW - 5 });
  const { log, clock } = await logWith(batches, { config: { messageTimestampType: "LogAppendTime" } });
  clock.advance(1000);
  expect(append(log, batches[1])).toMatchObject({ duplicate: true, baseOffset: 1, logAppendTimeMs: NOW });
});

test("the retry is not acknowledged before the original is written and fsynced", async () => {
  const { log, clock, disk } = await logWith([one(0)], { config: { flushMode: "commit" } });
  disk.holdSyncs = true;
  for (const bytes of run(1, 10)) appended(log, bytes);
  expect(append(log, one(2))).toMatchObject(RETRIABLE);
  clock.endTick();
  const { settled } = appended(log, one(2));
  expect(await outcomeOf(settled)).toBe("pending");
  disk.holdSyncs = false;
  disk.releaseSyncs();
  await settled;
});

test("a cold header is read off the loop, for the next retry", async () => {
  const { log, disk } = await logWith(run(0, 10));
  disk.chill(`${log.dir}/00000000000000000000.log`);
  expect(append(log, one(1))).toMatchObject(RETRIABLE);
  await microtasks();
  expect(append(log, one(1))).toMatchObject({ duplicate: true, baseOffset: 1 });
  expect(disk.coldReads).toBe(0);
});

test("retries do not pile up reads on a disk that hangs", async () => {
  const { log, disk } = await logWith(run(0, 10));
  const { file } = log.batchRange(log.logStartOffset, 1, null)!;
  const read = Promise.withResolvers<void>();
  const warm = spyOn(file, "warm").mockImplementationOnce(() => read.promise);
  disk.chill(file.path);
  for (let retry = 0; retry < 50; retry++) expect(append(log, one(1))).toMatchObject(RETRIABLE);
  expect(warm).toHaveBeenCalledTimes(1);
  read.reject(new Error("EIO"));
  await microtasks();
  expect(append(log, one(1))).toMatchObject(RETRIABLE);
  expect(warm).toHaveBeenCalledTimes(2);
});

test("the original is found after kill -9", async () => {
  const { disk } = await logWith(run(0, 10));
  expect(append(openLog({ disk: disk.kill() }).log, one(1))).toMatchObject({ duplicate: true, baseOffset: 1 });
});

test("the search skips most of a long log", async () => {
  const { log } = await logWith(run(0, 10_000).flatMap((bytes) => [bytes, makeBatch(["a", "b"])]));
  expect(append(log, one(7))).toMatchObject({ duplicate: true, baseOffset: 21 });
});

test("one search is bounded, and so is the rate of searches", async () => {
  const { log, clock } = await logWith([one(0), ...run(0, 20_000, { producerId: 2 }), ...run(1, 10)]);
  expect(append(log, one(0))).toMatchObject(OUT_OF_ORDER);
  expect(append(log, one(1))).toMatchObject(RETRIABLE);
  expect(append(log, one(12))).toMatchObject(OUT_OF_ORDER);
  clock.advance(200);
  expect(append(log, one(1))).toMatchObject({ duplicate: true, baseOffset: 20_001 });
});
