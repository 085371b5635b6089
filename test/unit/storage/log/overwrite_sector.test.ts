import { expect, test } from "bun:test";
import type { Disk } from "../../../../engine/io/disk.ts";
import { readForeignCheckpoint } from "../../../../engine/storage/log/foreign_checkpoints.ts";
import { changedSector } from "../../../../engine/storage/log/overwrite_sector.ts";

test("a change is in one sector only if all its bytes are, and the length stays", () => {
  const stored = new Uint8Array(1_200);
  expect(changedSector(stored, stored.slice().fill(1, 509, 512))).toBe(0);
  expect(changedSector(stored, stored.slice().fill(1, 1_024, 1_200))).toBe(1_024);
  expect(changedSector(stored, stored.slice().fill(1, 511, 513))).toBeNull();
  expect(changedSector(stored, new Uint8Array(1_201))).toBeNull();
});

test("another process does not take a mix of two offsets for the log start", () => {
  const reads = [2999, 2000, 2000];
  const disk = { readAll: () => Buffer.from(`0\n1\nt 0 ${reads.shift()}\n`) } as unknown as Disk;
  expect<unknown>(readForeignCheckpoint(disk, "checkpoint").get("t", 0)).toBe(2000);
});
