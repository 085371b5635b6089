/** A segment scan finds all corruption, and reports only the affected batches. */
import { expect, test } from "bun:test";
import type { DamagedRange } from "../../../../engine/storage/log/damage.ts";
import { targetAt } from "../../../../engine/storage/scrub/scrub_targets.ts";
import { SCAN_CHUNK_BYTES, scanSegment } from "../../../../engine/storage/scrub/segment_scan.ts";
import type { ReadBytes } from "../../../../engine/storage/scrub/segment_scan.ts";
import { parsePartitionDirectory } from "../../../../engine/storage/log/directory_names.ts";
import { DiskFault } from "../../../../engine/core/model/errors.ts";
import type { LeaderEpoch, Offset } from "../../../../engine/core/model/offsets.ts";
import { stampBatch } from "../../../../engine/core/model/record_batch.ts";
import { diskOf, goldenFiles } from "../../../support/golden_disk.ts";
import { batchOfSize, makeBatch, native } from "../../../support/log_harness.ts";

const BASE = 100;
const EPOCHS = [
  { epoch: 2 as LeaderEpoch, startOffset: 0 as Offset },
  { epoch: 5 as LeaderEpoch, startOffset: 103 as Offset },
];

interface Segment {
  readonly bytes: Uint8Array;
  /** Where each batch starts, and the end. */
  readonly starts: readonly number[];
  readonly endOffset: number;
}

/** Batches of one record each, `step` offsets apart. */
function segmentOf(batches: readonly Uint8Array[], step = 1): Segment {
  const starts = [0];
  batches.forEach((batch, index) => {
    const offset = BASE + index * step;
    stampBatch(batch, 0, offset as Offset, (offset < 103 ? 2 : 5) as LeaderEpoch);
    starts.push(starts.at(-1)! + batch.length);
  });
  return { bytes: new Uint8Array(Buffer.concat(batches)), starts, endOffset: BASE + batches.length * step };
}

function scan(
  { bytes, endOffset, starts }: Segment,
  read?: ReadBytes,
  epochs = EPOCHS,
): Promise<readonly DamagedRange[]> {
  const target = { baseOffset: BASE as Offset, endOffset: endOffset as Offset, sizeBytes: starts.at(-1)!, epochs };
  return scanSegment(native, target, read ?? ((at, length) => Promise.resolve(bytes.subarray(at, at + length))));
}

function rangeOf({ starts }: Segment, first: number, last = first): object {
  return { position: starts[first], endPosition: starts[last + 1], from: BASE + first, to: BASE + last + 1 };
}

const small = (): Uint8Array[] => ["a", "b", "c", "d", "e", "f"].map((value) => makeBatch([value]));

test("any flipped bit is found in exactly its batch", async () => {
  const segment = segmentOf(small());
  const { bytes, starts } = segment;
  expect(await scan(segment)).toEqual([]);
  for (let at = 0; at < bytes.length; at++) {
    for (let bit = 1; bit < 256; bit <<= 1) {
      bytes[at]! ^= bit;
      const index = starts.findLastIndex((start) => start <= at);
      expect({ at, bit, found: await scan(segment) }).toMatchObject({ at, bit, found: [rangeOf(segment, index)] });
      bytes[at]! ^= bit;
    }
  }
});

test("of two batches behind damage that claim one offset, neither is believed", async () => {
  const segment = segmentOf(small());
  segment.bytes[segment.starts[2]! - 1]! ^= 1;
  segment.bytes[segment.starts[3]! + 7]! ^= 1;
  expect(await scan(segment)).toMatchObject([rangeOf(segment, 1, 3)]);
});

test("gaps between offsets, and an epoch history that is wrong as a whole, are no damage", async () => {
  expect(await scan(segmentOf(small(), 7))).toEqual([]);
  expect(await scan(segmentOf(small()), undefined, [{ epoch: 9 as LeaderEpoch, startOffset: 0 as Offset }])).toEqual(
    [],
  );
});

test.each([[[]], [[{ epoch: 9 as LeaderEpoch, startOffset: 0 as Offset }]]])(
  "an epoch that stops readers is found although the history is %j",
  async (epochs) => {
    const segment = segmentOf(small());
    stampBatch(segment.bytes, segment.starts[4]!, (BASE + 4) as Offset, 7 as LeaderEpoch);
    expect(await scan(segment, undefined, epochs)).toMatchObject([rangeOf(segment, 4)]);
  },
);

test("lost writes, batches larger than a read, and a file that ends early", async () => {
  const sizes = [5_000, 3 * SCAN_CHUNK_BYTES, 5_000, 5_000, 2 * SCAN_CHUNK_BYTES, 5_000, 5_000, 5_000];
  const segment = segmentOf(sizes.map((size) => batchOfSize(size)));
  const { bytes, starts } = segment;
  expect(await scan(segment)).toEqual([]);
  bytes[starts[2]! - 1]! ^= 1;
  bytes.fill(0, starts[3]! + 100, starts[4]! + 100);
  const cut = { ...segment, bytes: bytes.subarray(0, starts[6]! + 70) };
  expect(await scan(cut)).toMatchObject([rangeOf(segment, 1), rangeOf(segment, 3, 4), rangeOf(segment, 6, 7)]);
});

test("a block that the disk cannot read costs only the batches in it", async () => {
  const segment = segmentOf(Array.from({ length: 8 }, () => batchOfSize(10_000)));
  const bad = 8 * 4096;
  const read: ReadBytes = (at, length) =>
    at < bad + 4096 && at + length > bad
      ? Promise.reject(new DiskFault("read", "segment", "EIO"))
      : Promise.resolve(segment.bytes.subarray(at, at + length));
  expect(await scan(segment, read)).toMatchObject([{ ...rangeOf(segment, 3), isUnreadable: true }]);
});

test.each(["clean", "trimmed", "transactions", "upgraded"] as const)(
  "Kafka's directory %s has no damage",
  async (name) => {
    const disk = diskOf(goldenFiles(name));
    let scannedBytes = 0;
    for (const folder of disk.list("/data").map(parsePartitionDirectory)) {
      if (folder?.kind !== "live") continue;
      const entry = { ...folder, log: null, needsRecovery: false };
      for (let target = targetAt(disk, "/data", entry, 0 as Offset); target !== null;) {
        const reader = disk.directReader(target.path);
        expect(await scanSegment(native, target, (at, length) => reader.read(at, length))).toEqual([]);
        scannedBytes += target.sizeBytes;
        target = target.isActive ? null : targetAt(disk, "/data", entry, target.endOffset);
      }
    }
    expect(scannedBytes).toBeGreaterThan(0);
  },
);
