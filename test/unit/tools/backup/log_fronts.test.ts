import { expect, test } from "bun:test";
import { withTieredFront } from "../../../../engine/tools/backup/log_fronts.ts";
import type { SavedLog, SavedSegment } from "../../../../engine/tools/backup/manifest.ts";
import type { Tools } from "../../../../engine/tools/backup/tools.ts";

/** Its only local segment begins at offset 100. */
function tieredLog(logStartOffset: number): SavedLog {
  const segment: SavedSegment = { baseOffset: 100, chunks: [], modifiedMs: 0, identity: "file", lastBatch: null };
  return {
    topic: "t",
    partition: 0,
    topicId: null,
    directory: 0,
    startOffset: Math.max(logStartOffset, 100),
    remote: logStartOffset < 100 ? { logStartOffset, localStartOffset: 100, producers: null } : undefined,
    settledOffset: 0,
    cleanedOffset: null,
    segments: [segment],
  };
}

test.each([
  ["stays", 10, 10, [100, undefined]],
  ["moves within the remote part", 10, 50, [100, 10]],
  ["leaves the remote part", 10, 105, [100, 10]],
  ["moves within the local part", 102, 105, [102, undefined]],
])("the start of a tiered log %s after the backup time", async (_, before, after, expected) => {
  const front = { topicId: null, startOffset: Math.max(before, 100), checkpointedStart: before, skipped: undefined };
  const { lostFrom, startOffset } = await withTieredFront({} as Tools, tieredLog(after), front, tieredLog(before));
  expect([startOffset, lostFrom]).toEqual(expected);
});
