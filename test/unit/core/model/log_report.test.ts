import { expect, test } from "bun:test";
import { EMPTIED_EPOCH, extendsLog, isNewerLog } from "../../../../engine/core/model/log_report.ts";
import { ZERO_UUID } from "../../../../engine/core/base/uuid.ts";

/** One digit for each record's leader epoch; a dot for a record before the log start. */
const log = (text: string) => ({
  topicId: ZERO_UUID,
  partitionIndex: 0,
  leaderEpoch: 9,
  isLost: false,
  damagedEnd: -1,
  endOffset: text === "?" ? -1 : text.length,
  epochs: [...text.matchAll(/(\d)\1*/g)].map((run) => ({ epoch: Number(run[1]), startOffset: run.index })),
});

test.each([
  ["111", "11", true, true],
  ["112", "11", true, true],
  ["1", "", true, true],
  ["...3", "11", true, true],
  ["122", "11", false, true],
  ["12", "111", false, true],
  ["111", "12", false, false],
  ["11", "11", false, false],
  ["11", "?", false, false],
  ["?", "", false, false],
])("the log %p against %p: extends it %p, is newer %p", (one, other, doesExtend, isNewer) => {
  expect([extendsLog(log(one), log(other)), isNewerLog(log(one), log(other))]).toEqual([doesExtend, isNewer]);
});

test("any longer log extends one that recovery has emptied, but not one whose records were deleted", () => {
  const emptied = { ...log(".."), epochs: [{ epoch: EMPTIED_EPOCH, startOffset: 2 }] };
  expect([extendsLog(log("111"), emptied), extendsLog(log("111"), log(".."))]).toEqual([true, false]);
  expect([extendsLog(log("1"), emptied), isNewerLog(log("1"), emptied)]).toEqual([false, false]);
});

test("a log without records may not know its last epoch, so a longer one with a later epoch extends it", () => {
  const deleted = { ...log(".."), epochs: [{ epoch: 2, startOffset: 2 }] };
  expect(["255", "222", "111"].map((longer) => extendsLog(log(longer), deleted))).toEqual([true, true, false]);
});
