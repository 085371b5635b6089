/** Lookups and upkeep leave cold pages to a read off the event loop, however often those are evicted. */
import { expect, spyOn, test } from "bun:test";
import type { LogConfig } from "../../../../engine/core/config/log_config.ts";
import { DiskFault } from "../../../../engine/core/model/errors.ts";
import type { Offset, TimestampMs } from "../../../../engine/core/model/offsets.ts";
import { confirmOutcomes } from "../../../../engine/storage/cleaner/confirm_outcomes.ts";
import { CACHED_FOR_MS } from "../../../../engine/storage/segment/index_cache.ts";
import { LOOKS_MAX, PendingRead } from "../../../../engine/storage/segment/pending_read.ts";
import { LOG_DIR, NOW, appended, makeBatch, openLog } from "../../../support/log_harness.ts";
import type { OpenedLog } from "../../../support/log_harness.ts";

const COUNT = 20;
const FIRST = `${LOG_DIR}/${"0".repeat(20)}`;

/** One sealed segment. The timestamp of each record is NOW plus its offset. */
async function sealed(config: Partial<LogConfig> = {}): Promise<OpenedLog> {
  const opened = openLog({ config: { flushMode: "os", indexIntervalBytes: 100, ...config } });
  for (let offset = 0; offset < COUNT; offset++) {
    appended(opened.log, makeBatch([{ value: Uint8Array.of(1), timestamp: NOW + offset }]));
  }
  opened.clock.endTick();
  await opened.log.roll();
  return opened;
}

test("a read by offset waits for an index page that was evicted after its first use", async () => {
  const { clock, disk, log } = await sealed();
  const plan = (from: number): unknown => log.planRead(from as Offset, log.stableOffset, 1, true);
  expect(plan(3)).toMatchObject({ startOffset: 3 });
  clock.advance(CACHED_FOR_MS);
  disk.chill(`${FIRST}.index`);
  const pending = plan(12);
  expect(pending).toBeInstanceOf(PendingRead);
  await (pending as PendingRead).loadOrFail();
  expect([plan(12), disk.coldReads]).toMatchObject([{ startOffset: 12 }, 0]);
});

test("lookups in quick succession check an index page once", async () => {
  const { log } = await sealed();
  using reads = spyOn(log.sealedSegments[0]!.files.offsetIndex, "readCached");
  for (const from of [12, 3, 7]) log.planRead(from as Offset, log.stableOffset, 1, true);
  expect(reads).toHaveBeenCalledTimes(1);
});

test.each(["index", "timeindex"])("a lookup by time waits for an evicted page of the %s", async (suffix) => {
  const { clock, disk, log } = await sealed();
  const find = (ms: number): unknown => log.offsetForTimestamp((NOW + ms) as TimestampMs, log.stableOffset);
  expect(find(3)).toMatchObject({ offset: 3 });
  clock.advance(CACHED_FOR_MS);
  disk.chill(`${FIRST}.${suffix}`);
  expect([await find(12), disk.coldReads]).toMatchObject([{ offset: 12 }, 0]);
});

test.each([
  ["time", { retentionMs: 1 }],
  ["size", { retentionMs: -1, retentionBytes: 0 }],
])("retention by %s gives up on pages that do not stay, and deletes at its next pass", async (_, config) => {
  const { clock, disk, log } = await sealed(config);
  clock.now += 1_000;
  const enforce = async (): Promise<number> => log.retention.enforce(clock.wallMs(), log.stableOffset);
  const { file } = log.sealedSegments[0]!;
  const warm = file.warm.bind(file);
  let loadCount = 0;
  file.warm = async () => void loadCount++;
  disk.chill(`${FIRST}.log`);
  const error = await enforce().catch((thrown: unknown) => thrown);
  expect(error).toBeInstanceOf(DiskFault);
  expect(`${error}`).toContain("leave the page cache as fast as they are read");
  expect([loadCount, disk.coldReads, disk.fault, log.logStartOffset]).toEqual([LOOKS_MAX, 0, null, 0 as Offset]);
  file.warm = warm;
  expect([await enforce(), disk.coldReads, log.logStartOffset]).toEqual([1, 0, COUNT as Offset]);
});

test.each([
  ["time", { retentionMs: 1 }],
  ["size", { retentionMs: -1, retentionBytes: 0 }],
])("retention by %s deletes a segment that cannot be read", async (_, config) => {
  const { clock, disk, log } = await sealed(config);
  log.sealedSegments[0]!.file.warm = () => Promise.reject(new DiskFault("read", `${FIRST}.log`, "EMFILE"));
  disk.chill(`${FIRST}.log`);
  disk.setModifiedMs(`${FIRST}.log`, NOW);
  expect(await log.retention.enforce((clock.wallMs() + 1_000) as TimestampMs, log.stableOffset)).toBe(1);
  expect(disk.coldReads).toBe(0);
});

test("the cleaner's search for transaction markers waits for no cold page on the event loop", async () => {
  const { disk, log } = await sealed();
  disk.chill(`${FIRST}.log`);
  const transactions = { unfinished: () => new Map([[7, null]]) };
  const pace = { isOver: false, during: (wait: Promise<unknown>) => wait };
  using warm = spyOn(log.sealedSegments[0]!.file, "warm");
  await confirmOutcomes(log, transactions as never, 5 as Offset, pace as never);
  expect({ blockingReads: disk.coldReads, hasLoaded: warm.mock.calls.length > 0 }).toEqual({
    blockingReads: 0,
    hasLoaded: true,
  });
});
