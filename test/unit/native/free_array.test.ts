import { expect, test } from "bun:test";
import { freeArray, gunzipUnbounded, unzstdUnbounded } from "../../../native/builtins.ts";

const PLAIN = Buffer.alloc(30_000, "records");

test.each([
  ["gzip", () => gunzipUnbounded(Bun.gzipSync(PLAIN))],
  ["zstd", () => unzstdUnbounded(Bun.zstdCompressSync(PLAIN))],
])("the output of %s is freed at once, and the next output is intact", (_, decompress) => {
  const first = decompress();
  freeArray(first);
  expect(first.length).toBe(0);
  expect(PLAIN.equals(decompress())).toBe(true);
});

test("a view of a shared buffer is not freed", () => {
  const shared = Uint8Array.from(PLAIN);
  freeArray(shared.subarray(1));
  expect(PLAIN.equals(shared)).toBe(true);
});
