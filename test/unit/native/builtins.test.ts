/** Groups store these hashes, so all runtimes must agree. Expected values come from the reference implementations. */
import { expect, test } from "bun:test";
import { crc32Ieee, digest, xxHash3, xxHash32 } from "../../../native/builtins.ts";

/** Returns a view with a nonzero byte offset. */
const sample = (length: number) => Uint8Array.from({ length: length + 3 }, (_, at) => (at - 3) % 251).subarray(3);

test.each([
  [0, 0x2d06800538d394c2n, 0x2cc5d05, 0x0],
  [3, 0x5f4299fc161c9cbbn, 0x663e9a55, 0x854897f],
  [8, 0x3a1c2d7c85af88f8n, 0xa3ad90b9, 0x88aa689f],
  [16, 0x8355e3a6f61770dbn, 0xb72837f4, 0xcecee288],
  [128, 0x85c6174c7ff4c46bn, 0x6d6194b7, 0x24650d57],
  [240, 0x375a384d957fe865n, 0x1fd0fbb0, 0xa60b0b66],
  [5000, 0xb418500fc42320een, 0x449f80e0, 0xc1607408],
] as const)("hashes of %i bytes", (length, xxh3, xxh32, crc) => {
  expect([xxHash3(sample(length)), xxHash32(sample(length)), crc32Ieee(sample(length))]).toEqual([xxh3, xxh32, crc]);
});

test("an HMAC is that of RFC 4231", () => {
  expect(digest("sha256", "what do ya want for nothing?", Buffer.from("Jefe")).toString("hex", 0, 8)).toBe(
    "5bdcc146bf60754e",
  );
});
