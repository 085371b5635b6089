/** Tests reads that bypass the page cache, on real files. */
import { afterAll, expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { nodeDisk } from "../../support/log_harness.ts";
import { dropCache } from "../../support/drop_cache.ts";

const root = mkdtempSync(join(tmpdir(), "millrace-direct-"));
afterAll(() => rmSync(root, { recursive: true }));

const HALF = 4 << 20;

test("a direct reader returns any range, and leaves the page cache as it was", async () => {
  const disk = nodeDisk();
  const file = disk.file(join(root, "segment"));
  const bytes = Uint8Array.from({ length: 2 * HALF + 100 }, (_, at) => at % 251);
  file.create();
  file.write([bytes], 0);
  file.syncNow();
  dropCache(file, HALF, bytes.length);
  const residency = (): boolean[] => [file.isResident(0, HALF), file.isResident(HALF + 8192, 4096)];
  const before = residency();

  const reader = disk.directReader(file.path);
  for (const [position, length] of [
    [5, 61],
    [4090, 300_000],
    [0, bytes.length],
    [2 * HALF + 50, 4096],
  ] as const) {
    expect(Buffer.compare(await reader.read(position, length), bytes.subarray(position, position + length))).toBe(0);
  }
  reader.close();
  expect(residency()).toEqual(before);
  file.close();
});

test("its errors do not latch the disk", async () => {
  const disk = nodeDisk();
  const error: unknown = await disk
    .directReader(join(root, "absent"))
    .read(0, 1)
    .catch((fault: unknown) => fault);
  expect([error, disk.fault]).toMatchObject([{ systemCode: "ENOENT" }, null]);
});
