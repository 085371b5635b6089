/** The partition of a key is where Kafka looks for it. */
import { expect, test } from "bun:test";
import { partitionOfKey } from "../../../../../engine/server/coordinators/runtime/key_partition.ts";

test("the hash is Java's, its absolute value taken", () => {
  expect(partitionOfKey("", 50)).toBe(0);
  expect(partitionOfKey("a", 50)).toBe(97 % 50);
  // As Java prints them: 99162322, and -1237460524.
  expect(partitionOfKey("hello", 50)).toBe(99162322 % 50);
  expect(partitionOfKey("groups", 1000)).toBe(1237460524 % 1000);
  // One of the texts whose hash is -2^31, which has no absolute value.
  expect(partitionOfKey("polygenelubricants", 50)).toBe(0);
  // Over UTF-16 units: a surrogate pair counts twice.
  expect(partitionOfKey("\u{1f600}", 1000)).toBe((0xd83d * 31 + 0xde00) % 1000);
});
