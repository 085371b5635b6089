import { expect, test } from "bun:test";
import { DirtyRun, SyncPace } from "../../../engine/io/system/sync_pace.ts";

const MIB = 1 << 20;

/** Whether the second of two fsyncs runs on the event loop. */
function isInline({
  bytes = 100,
  mayBlock = true,
  meanwhile = (_: SyncPace): unknown => 0,
  pauseMs = 0,
  tookMs = 0.2,
}) {
  const pace = new SyncPace(mayBlock);
  expect(pace.begin(100, 0)).toBe(false);
  meanwhile(pace);
  pace.end(0, tookMs);
  pace.wrote(new DirtyRun(), 0, bytes);
  return pace.begin(bytes, tookMs + pauseMs);
}

test("only a program that awaits one small append after the other, on a fast disk, fsyncs on its event loop", () => {
  expect(isInline({})).toBe(true);
  expect(isInline({ mayBlock: false })).toBe(false);
  expect(isInline({ pauseMs: 2 })).toBe(false);
  expect(isInline({ meanwhile: (pace) => pace.wrote(new DirtyRun(), 0, 1) })).toBe(false);
  expect(isInline({ meanwhile: (pace) => pace.begin(100, 0) })).toBe(false);
  expect(isInline({ tookMs: 2 })).toBe(false);
  expect(isInline({ bytes: MIB })).toBe(false);
});

test("a few outliers keep fsyncs on the event loop, but a slow disk or one stall moves them off", () => {
  const places = (...durations: number[]) => {
    const pace = new SyncPace(true);
    let nowMs = 0;
    return durations.map((tookMs) => {
      const place = pace.begin(100, nowMs) ? "loop" : "thread";
      pace.end(nowMs, (nowMs += tookMs));
      return place;
    });
  };
  expect(places(0.2, 2, 2, 2, 2, 2).join()).toBe("thread,loop,loop,loop,loop,thread");
  expect(places(0.2, 6, 2, 0.2, 0.2).join()).toBe("thread,loop,thread,thread,loop");
});

test("inline fsyncs give the event loop a turn after each millisecond", async () => {
  const pace = new SyncPace(true);
  const hadTurn = async (beganMs: number) => {
    let hasTurned = false;
    setImmediate(() => (hasTurned = true));
    await new Promise((done) => pace.afterInline(done, null, beganMs));
    return hasTurned;
  };
  expect(await Array.fromAsync([0, 0.4, 0.8, 1.2, 1.6, 2.4], hadTurn)).toEqual([true, false, false, true, false, true]);
});

test("small writebacks come one at a time with pauses, and large ones at once", () => {
  let nowMs = 0;
  const pace = new SyncPace(false, () => nowMs);
  const one = new DirtyRun();
  const other = new DirtyRun();
  const writesBack = (run: DirtyRun, atMs: number, bytes = MIB) => {
    nowMs = atMs;
    return pace.wrote(run, run.end, run.end + bytes);
  };
  expect([writesBack(one, 0), writesBack(other, 0)]).toEqual([false, false]);
  expect(writesBack(one, 49)).toBe(false); // its owner fsyncs it anyway
  expect(writesBack(one, 50)).toBe(true);
  expect(writesBack(other, 500)).toBe(false);
  pace.wroteBack(one);
  expect(writesBack(other, 549)).toBe(false);
  expect(writesBack(other, 550)).toBe(true);
  expect(writesBack(one, 550, 32 * MIB)).toBe(true);
  expect(writesBack(one, 550, 32 * MIB)).toBe(false);
});
