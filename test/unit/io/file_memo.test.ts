import { expect, test } from "bun:test";
import type { Disk, PathFacts } from "../../../engine/io/disk.ts";
import { FileMemo } from "../../../engine/io/file_memo.ts";
import { ManualClock } from "../../support/manual_clock.ts";

const NOW_MS = 1_000_000_000;

/** A file whose content is a number, and whose size never changes. */
function world(modifiedMs: number, loadMs = 0) {
  const clock = new ManualClock(NOW_MS);
  const file = { content: 1, modifiedMs, loads: 0 };
  const stat = (): PathFacts => ({ sizeBytes: 1, isDirectory: false, modifiedMs: file.modifiedMs });
  const load = (): number => {
    file.loads++;
    clock.advance(loadMs);
    return file.content;
  };
  return { clock, file, memo: new FileMemo({ disk: { stat } as unknown as Disk, clock, paths: () => ["f"], load }) };
}

test("an unchanged file is loaded once a second, and a changed one at once", () => {
  const { clock, file, memo } = world(NOW_MS - 5_001);
  const loadsAfter = (ms: number): number => (clock.advance(ms), memo.get(), file.loads);
  expect([0, 30, 0, 999, 1, 999].map(loadsAfter)).toEqual([1, 2, 2, 2, 3, 3]);
  Object.assign(file, { content: 2, modifiedMs: clock.now + 1 });
  expect([memo.isCurrent, memo.get()]).toEqual([false, 2]);
});

test("a load that takes over a second is kept", () => {
  const { file, memo } = world(NOW_MS - 5_001, 1_500);
  for (let gets = 0; gets < 10; gets++) memo.get();
  expect(file.loads).toBe(2);
});

test.each([
  ["agrees with ours", NOW_MS - 1, 28],
  ["is behind", NOW_MS - 3_600_001, 29],
  ["is behind, and counts in seconds", NOW_MS - 3_600_000, 1_999],
])("a change within one tick is seen if the file system's clock %s", (_, modifiedMs, tickMs) => {
  const { clock, file, memo } = world(modifiedMs);
  memo.get();
  clock.advance(tickMs);
  memo.get();
  file.content = 2;
  expect(memo.get()).toBe(2);
});

test("a file is kept if the file system's clock is ahead", () => {
  const { clock, memo } = world(NOW_MS + 3_600_001);
  memo.get();
  clock.advance(30);
  memo.get();
  expect(memo.isCurrent).toBe(true);
});
