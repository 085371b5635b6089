import { expect, test } from "bun:test";
import { standInFor } from "../../../../engine/cluster/controller/damaged_leader.ts";
import { ZERO_UUID } from "../../../../engine/core/base/uuid.ts";

const COMMON = { topicId: ZERO_UUID, partitionIndex: 0, leaderEpoch: 3, isLost: false, epochs: [] };
const intact = (endOffset: number) => ({ ...COMMON, endOffset, damagedEnd: -1 });
const damaged = (damagedEnd: number) => ({ ...COMMON, endOffset: -1, damagedEnd });

test.each([
  ["an intact last leader stays the candidate", [intact(5)], 2, 1],
  ["a damaged one waits for every replica", [damaged(10), intact(9)], 2, null],
  ["and then gives way to the most complete", [damaged(10), intact(7), intact(9)], 2, 3],
  ["unless it may have committed alone", [damaged(10), intact(7), intact(9)], 1, null],
  ["or with another damaged replica", [damaged(10), damaged(10), intact(9)], 2, null],
  ["or with one whose disk is empty now", [damaged(10), intact(0), intact(9)], 2, null],
  ["which does not matter if a replica reaches its end", [damaged(10), damaged(10), intact(10)], 2, 3],
  ["nobody leads if all are damaged", [damaged(10), damaged(10), damaged(10)], 2, null],
])("%s", (_, logs, minIsr, expected) => {
  const reports = new Map(logs.map((log, index) => [index + 1, log]));
  expect(standInFor(1, [1, 2, 3], minIsr, { reports, wait: "over" })).toBe(expected);
});
