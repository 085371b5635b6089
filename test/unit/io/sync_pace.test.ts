import { expect, test } from "bun:test";
import { SyncPace } from "../../../engine/io/system/sync_pace.ts";

const MIB = 1 << 20;

/** How the second of two fsyncs runs. */
function secondWay({ bytes = 100, mayBlock = true, meanwhile = (_: SyncPace): unknown => 0, pauseMs = 0, tookMs = 0.2 }) {
  const pace = new SyncPace(mayBlock);
  expect(pace.begin(100, 0)).toBe("thread");
  meanwhile(pace);
  pace.end(0, tookMs);
  pace.wrote();
  return pace.begin(bytes, tookMs + pauseMs);
}

test("only a program that awaits one small append after the other, on a fast disk, fsyncs on its event loop", () => {
  expect(secondWay({})).toBe("inline");
  expect(secondWay({ mayBlock: false })).toBe("early");
  expect(secondWay({ pauseMs: 2 })).toBe("early");
  expect(secondWay({ meanwhile: (pace) => pace.wrote() })).toBe("early");
  expect(secondWay({ meanwhile: (pace) => pace.begin(100, 0) })).toBe("early");
  expect(secondWay({ tookMs: 2 })).toBe("thread");
  expect(secondWay({ bytes: MIB })).toBe("thread");
});

test("small writebacks come one at a time with pauses, and large ones at once", () => {
  const pace = new SyncPace(false);
  expect(pace.beginsWriteBack(MIB, 0, 49)).toBe(false); // its owner fsyncs it anyway
  expect(pace.beginsWriteBack(MIB, 0, 50)).toBe(true);
  expect(pace.beginsWriteBack(MIB, 0, 500)).toBe(false);
  pace.wroteBack(500);
  expect(pace.beginsWriteBack(MIB, 0, 549)).toBe(false);
  expect(pace.beginsWriteBack(MIB, 0, 550)).toBe(true);
  expect(pace.beginsWriteBack(32 * MIB, 550, 550)).toBe(true);
});
