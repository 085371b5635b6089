import { expect, test } from "bun:test";
import { TRUNCATION_TABLE, RANGE_TABLE } from "../../engine/cluster/replication/log_truncation.ts";
import { oddCombinations } from "../../engine/core/base/decision_table.ts";
import { SEGMENT_OPENINGS } from "../../engine/storage/log/segment_opening.ts";

test("every segment that recovery finds meets exactly one row", () => {
  expect(oddCombinations(SEGMENT_OPENINGS)).toEqual([]);
});

test("every diverging or out-of-range follower meets exactly one row", () => {
  expect(oddCombinations(TRUNCATION_TABLE)).toEqual([]);
  expect(oddCombinations(RANGE_TABLE)).toEqual([]);
});
