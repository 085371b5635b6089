/** Appending through the tick, settling in both modes, and reading back. */
import { describe, expect, test } from "bun:test";
import { SETTLED } from "../../../../engine/storage/log/write/offset_waiters.ts";
import {
  appended,
  batchOfSize,
  makeBatch,
  microtasks,
  openLog,
  outcomeOf,
  readValues,
  verifyAfterEach,
} from "../../../support/log_harness.ts";

verifyAfterEach();

describe("appending", () => {
  test("keeps the order where more logs have staged batches than there are stages", () => {
    const { clock, disk, environment } = openLog();
    const logs = Array.from({ length: 200 }, (_, index) =>
      openLog({ disk, clock, environment, dir: `/data/many-${index}`, config: { flushMode: "os" } }).log);
    const values = ["a", "b", "c", "d", "e"];
    for (const value of values) for (const log of logs) appended(log, makeBatch([value]));
    clock.endTick();
    for (const log of logs) expect(readValues(log)).toEqual(values);
  });

  test("offsets are decided at once, bytes are written at the end of the tick", async () => {
    const { log, disk, clock } = openLog({ config: { flushMode: "os" } });
    const first = appended(log, makeBatch(["a", "b"]));
    const second = appended(log, makeBatch(["c"]));
    expect([first.baseOffset, first.lastOffset, second.baseOffset]).toEqual([0, 1, 2] as never);
    expect(first.settled).toBe(second.settled);
    expect(log.logEndOffset).toBe(3 as never);
    expect(log.writtenOffset).toBe(0 as never);
    expect(await outcomeOf(first.settled)).toBe("pending");
    const points = disk.points;
    clock.endTick();
    expect(disk.points - points).toBe(1);
    expect(await outcomeOf(first.settled)).toBe("done");
    expect(log.stableOffset).toBe(3 as never);
    expect(readValues(log)).toEqual(["a", "b", "c"]);
  });

  test("a large batch is written, and may be acknowledged, when append returns: not in mode commit", () => {
    const large = () => batchOfSize(100_000);
    const { log } = openLog({ config: { flushMode: "os" } });
    expect(appended(log, large()).settled).toBe(SETTLED);
    expect(log.stableOffset).toBe(log.logEndOffset);
    const small = appended(log, batchOfSize(1000)).settled;
    expect(small).not.toBe(SETTLED);
    expect(appended(log, large()).settled).toBe(small);
    const synced = openLog({ config: { flushMode: "commit" } });
    expect(appended(synced.log, large()).settled).not.toBe(SETTLED);
  });

  test("mode commit settles only once synced", async () => {
    const { log, disk, clock } = openLog();
    disk.holdSyncs = true;
    const first = appended(log, makeBatch(["a"]));
    clock.endTick();
    expect(await outcomeOf(first.settled)).toBe("pending");
    expect(log.stableOffset).toBe(0 as never);
    expect(log.writtenOffset).toBe(1 as never);
    while (disk.heldSyncs > 0) {
      disk.releaseSyncs();
      await microtasks();
    }
    expect(await outcomeOf(first.settled)).toBe("done");
    expect(log.stableOffset).toBe(1 as never);
    expect(readValues(log)).toEqual(["a"]);
  });
});
