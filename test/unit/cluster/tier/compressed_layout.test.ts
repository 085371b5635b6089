/** The golden data was written by the classes of Aiven's plugin (see Compress.java next to it). */
import { expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { zstdCompressSync } from "node:zlib";
import { decompress, framesFor, parseFrameTable } from "../../../../engine/cluster/tier/objects/compressed_layout.ts";
import { FrameReader } from "../../../../engine/cluster/tier/reads/frame_reader.ts";
import { rangesOf } from "../../../../engine/io/object_store.ts";
import type { ByteRange, ObjectStore } from "../../../../engine/io/object_store.ts";

const GOLDEN = `${import.meta.dir}/../../../support/golden/aiven-plugin/compressed.json`;
const CASES = JSON.parse(readFileSync(GOLDEN, "utf8")) as { chunkIndex: object; log: string }[];
const ORIGINAL = "x".repeat(1000) + Array.from({ length: 400 }, (_, at) => `${at * at} `).join("");

function manifestOf(chunkIndex: object): Uint8Array {
  return Buffer.from(JSON.stringify({ compression: true, chunkIndex }));
}

test.each(CASES)("ranges are read, and each frame is downloaded once (%#)", async ({ chunkIndex, log }) => {
  const stored = Buffer.from(log, "base64");
  const table = parseFrameTable("key", manifestOf(chunkIndex), ORIGINAL.length)!;
  const get = (_: string, { length, position }: ByteRange): Promise<Uint8Array> =>
    Promise.resolve(stored.subarray(position, position + length));
  for (const length of [77, 200, 1100, ORIGINAL.length]) {
    const reader = new FrameReader({ get } as ObjectStore);
    const ranges = [...rangesOf(ORIGINAL.length, length)];
    const parts = await Promise.all(ranges.map((range) => reader.read("key", framesFor(table, range), range)));
    expect(Buffer.concat(parts.map(({ bytes }) => bytes)).toString()).toBe(ORIGINAL);
    expect(parts.reduce((sum, { downloadedBytes }) => sum + downloadedBytes, 0)).toBe(stored.length);
  }
});

test.each([
  { originalChunkSize: 0 },
  { originalChunkSize: 500 },
  { originalChunkSize: "200" },
  { originalFileSize: 1 },
  { transformedChunks: "" },
  { transformedChunks: "AAAA" },
])("a chunk index with %j is damaged", (change) => {
  const manifest = manifestOf({ ...CASES[0]!.chunkIndex, ...change });
  expect(() => parseFrameTable("key", manifest, ORIGINAL.length)).toThrow("key is damaged");
});

test("decompression is bounded", () => {
  expect(() => decompress("key", zstdCompressSync(new Uint8Array(1 << 20)), 1000)).toThrow("key is damaged");
  const manifest = manifestOf({ ...CASES[2]!.chunkIndex, originalChunkSize: 1 << 30, originalFileSize: 1 << 30 });
  expect(() => parseFrameTable("key", manifest, 1 << 30)).toThrow("compressed in chunks of 1073741824 bytes");
});
