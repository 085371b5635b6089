/** Index files have no checksum. Damage to one must not stop a log or change what it finds. */
import { describe, expect, test } from "bun:test";
import type { Offset, TimestampMs } from "../../../../engine/core/model/offsets.ts";
import { TRANSACTIONAL_BIT } from "../../../../engine/core/model/record_batch.ts";
import type { Log } from "../../../../engine/storage/log/log.ts";
import { truncateFiles } from "../../../../engine/storage/log/truncate_files.ts";
import { HeaderScanner } from "../../../../engine/storage/segment/header_scanner.ts";
import type { ReadPlan } from "../../../../engine/storage/segment/read_plan.ts";
import {
  LOG_DIR,
  NOW,
  appended,
  batchOfSize,
  logProblems,
  makeBatch,
  marker,
  openLog,
} from "../../../support/log_harness.ts";
import { planNow } from "../../../support/plan_now.ts";
import type { SimulatedDisk } from "../../../support/simulated/disk_simulated.ts";

const config = { segmentBytes: 1_700, indexIntervalBytes: 250 };
const COUNT = 15;
const SEALED = 0;
const ACTIVE = 8;
const timeOf = (offset: number): TimestampMs => (NOW + 10 * offset) as TimestampMs;
const batchAt = (offset: number): Uint8Array => batchOfSize(200, { nowMs: timeOf(offset) });
const BATCH_BYTES = batchAt(0).length;

/** Each has the file cut or garbled from one byte on, or one bit flipped. */
function* damagedCopies(bytes: Uint8Array): Generator<readonly [string, Uint8Array]> {
  for (let at = 0; at < bytes.length; at++) {
    yield [`cut at ${at}`, bytes.slice(0, at)];
    for (const fill of [0, 0x12, 0xee]) yield [`${fill} from ${at}`, bytes.slice().fill(fill, at)];
    for (const bit of [1, 2, 4, 16, 128]) yield [`bit ${bit} at ${at}`, bytes.with(at, bytes[at]! ^ bit)];
  }
}

/** Runs `check` on a cleanly closed log for each damage of one file. */
async function forEachDamage(
  base: number,
  suffix: string,
  check: (disk: SimulatedDisk) => Promise<void>,
  more: readonly Uint8Array[] = [],
): Promise<void> {
  const { disk, log } = openLog({ config });
  for (let offset = 0; offset < COUNT; offset++) appended(log, batchAt(offset));
  for (const bytes of more) appended(log, bytes, "coordinator");
  await log.close();
  const path = pathOf(base, suffix);
  for (const [name, bytes] of damagedCopies(disk.readAll(path)!)) {
    const copy = disk.kill();
    copy.install(path, bytes);
    await check(copy).catch((cause: unknown) => Promise.reject(new Error(`${name}: ${cause}`, { cause })));
  }
}

function pathOf(base: number, suffix: string): string {
  return `${LOG_DIR}/${String(base).padStart(20, "0")}.${suffix}`;
}

async function expectRightLookups(log: Log, count: number): Promise<void> {
  const end = count as Offset;
  expect<unknown>((await log.offsetOfMaxTimestamp(end))?.offset).toBe(count - 1);
  for (let offset = 0; offset < count; offset++) {
    expect<unknown>((await log.offsetForTimestamp(timeOf(offset), end))?.offset).toBe(offset);
    const plan = planNow(log, offset as Offset, end, 2 * BATCH_BYTES, true) as ReadPlan;
    expect<unknown>(plan.startOffset).toBe(offset);
  }
}

describe.each([
  [SEALED, "index"],
  [SEALED, "timeindex"],
  [ACTIVE, "index"],
  [ACTIVE, "timeindex"],
])("damage to %i.%s", (base, suffix) => {
  test.each(["clean", "killed", "crashed"])("changes no lookup, and stops no append (%s)", (runEnd) =>
    forEachDamage(base, suffix, async (disk) => {
      const ending = { cleanStop: runEnd === "clean", isRemembered: runEnd === "killed" };
      const { log } = openLog({ disk, config, recoveryPoint: COUNT, ...ending });
      await expectRightLookups(log, COUNT);
      for (let offset = COUNT; offset < COUNT + 3; offset++) appended(log, batchAt(offset));
      await log.close();
      await expectRightLookups(openLog({ disk: disk.kill(), config, cleanStop: true }).log, COUNT + 3);
    }),
  );
});

test("a damaged time index changes no lookup if the batches have left the page cache", () =>
  forEachDamage(ACTIVE, "timeindex", async (disk) => {
    const { log } = openLog({ disk, config, cleanStop: true });
    disk.chill(pathOf(ACTIVE, "log"));
    await expectRightLookups(log, COUNT);
  }));

test.each([SEALED, ACTIVE])("damage to %i.index does not lower the offset up to which aborts are listed", (base) => {
  const aborted = [makeBatch(["t"], { producerId: 9, attributes: TRANSACTIONAL_BIT }), marker(9, 0, true)];
  const check = async (disk: SimulatedDisk): Promise<void> => {
    const { log } = openLog({ disk, config, cleanStop: true });
    for (let offset = 0; offset < COUNT; offset++) {
      const plan = planNow(log, offset as Offset, COUNT as Offset, 2 * BATCH_BYTES, true) as ReadPlan;
      expect(plan.endOffset).toBeGreaterThanOrEqual(offset + plan.byteCount / BATCH_BYTES);
    }
  };
  return forEachDamage(base, "index", check, aborted);
});

test("a damaged offset index does not move a truncation", () =>
  forEachDamage(ACTIVE, "index", async (disk) => {
    await truncateFiles(disk, new HeaderScanner(), LOG_DIR, (ACTIVE + 5) as Offset);
    expect(disk.fileSize(pathOf(ACTIVE, "log"))).toBe(5 * BATCH_BYTES);
  }));

test("the rebuilt index of an active segment replaces a longer file", async () => {
  const { disk, log } = openLog({ config });
  appended(log, batchAt(0));
  await log.close();
  disk.install(pathOf(0, "timeindex"), new Uint8Array(120).fill(0x12));
  const reopened = openLog({ disk: disk.kill(), config, cleanStop: true });
  appended(reopened.log, batchAt(1));
  await reopened.log.close();
  expect(logProblems(reopened.disk)).toEqual([]);
});
