import { expect, test } from "bun:test";
import { SegmentState } from "../../../../engine/cluster/tier/catalog/remote_segment.ts";
import type { PartitionId, RemoteSegment } from "../../../../engine/cluster/tier/catalog/remote_segment.ts";
import { SegmentList } from "../../../../engine/cluster/tier/catalog/segment_list.ts";
import { erasuresFor, overlappingRuns, suspectTest } from "../../../../engine/cluster/tier/erasure/suspects.ts";
import type { TieredLog } from "../../../../engine/cluster/tier/plans.ts";
import { Erasures } from "../../../../engine/storage/erasure/erasures.ts";

const EPOCHS = [
  { epoch: 0, startOffset: 0 },
  { epoch: 2, startOffset: 100 },
];
const LOG = { epochs: EPOCHS, logStartOffset: 5, localStartOffset: 200, logEndOffset: 200 } as unknown as TieredLog;

function copy(id: string, baseOffset: number, nextOffset: number): RemoteSegment {
  return { id, baseOffset, nextOffset, epochs: [{ epoch: 0, startOffset: baseOffset }] } as unknown as RemoteSegment;
}

const listOf = (...copies: RemoteSegment[]) => SegmentList.of({} as PartitionId, copies);

test("suspects have a found offset, deleted records or another history, or lie around an interrupted purge", () => {
  const front = copy("front", 0, 10);
  const clean = copy("clean", 10, 20);
  const found = copy("a", 20, 30);
  const overlapping = copy("b", 25, 40);
  const interrupted = [copy("old", 50, 60), copy("new", 50, 60), copy("around", 55, 70)];
  const list = listOf(front, clean, found, overlapping, ...interrupted, copy("later", 70, 90), copy("fork", 90, 120));
  const suspects = list.finished.filter(suspectTest(list, LOG, new Map([[27, 28]])));
  const runs = overlappingRuns(suspects).map((run) => run.map(({ id }) => id).join());
  expect(runs).toEqual(["front", "a,b", "old,new,around", "fork"]);
});

test("in another history, a key is erased at any offset", () => {
  const erasures = erasuresFor(copy("fork", 90, 120), LOG, new Erasures([{ id: "", key: "k", offset: 92 }]));
  expect([91, 95, 110].map((offset) => erasures.hides("k", offset))).toEqual([true, false, true]);
});

test("the log start may not pass a copy that was only replaced", () => {
  const list = listOf(copy("old", 0, 10), copy("new", 0, 10));
  const ends = [...list.finished].map(({ id }) => {
    list.apply({ kind: "updated", id, state: SegmentState.DELETE_STARTED });
    return list.deletedUpTo;
  });
  expect(ends).toEqual([0, 10]);
});
