import { expect, test } from "bun:test";
import { runEndOf, worstOf } from "../../../../engine/storage/log/run_end.ts";

const NOTHING = {
  isFormatted: true,
  hasCleanMarker: false,
  isInPageCache: false,
  isOfLastEpoch: false,
  sawNoFault: false,
};

test.each([
  [{ isFormatted: false, hasCleanMarker: true }, "none"],
  [{ hasCleanMarker: true, isInPageCache: true }, "clean"],
  [{ isInPageCache: true, isOfLastEpoch: true, sawNoFault: true }, "killed"],
  [{ isInPageCache: true, sawNoFault: true }, "killed earlier"],
  [{ isOfLastEpoch: true, sawNoFault: true }, "crashed"],
  [{ isOfLastEpoch: true }, "unknown"],
] as const)("a directory with %j says %s", (facts, end) => {
  expect(runEndOf({ ...NOTHING, ...facts })).toBe(end);
});

test("a node's run has ended as badly as that of its worst directory, and a new directory does not count", () => {
  expect([worstOf(["clean", "none"]), worstOf(["killed", "crashed", "clean"]), worstOf([])]).toEqual([
    "clean",
    "crashed",
    "none",
  ]);
});
