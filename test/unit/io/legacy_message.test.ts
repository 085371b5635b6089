/** Message formats 0 and 1, including the quirks of wrapper messages that old clients wrote. */
import { describe, expect, test } from "bun:test";
import { crc32 } from "../../../engine/io/crypto/crc32.ts";
import { writeInt64 } from "../../../engine/core/base/int64.ts";
import { Codec } from "../../../engine/core/model/compression.ts";
import { withRightChecksum } from "../../../engine/io/codecs/legacy_lz4.ts";
import { legacyBytesOf, looksLegacy, packedLegacyOf, readWrapped } from "../../../engine/io/codecs/legacy_message.ts";
import { oldMessage, oldWrapper } from "../../support/legacy_messages.ts";
import { codecs, makeBatch } from "../../support/log_harness.ts";

test("CRC-32 of a part", () => {
  expect(crc32(new TextEncoder().encode("-123456789-"), 1, 10)).toBe(0xcbf4_3926);
});

const three = [
  { offset: 5, value: "a" },
  { offset: 6, value: "b" },
  { offset: 9, value: "c" },
];

describe("wrappers", () => {
  test("an LZ4 frame with the checksum of old Java producers is read in format 0, and only there", () => {
    const old = oldWrapper(0, Codec.lz4, three);
    const value = old.subarray(26);
    expect(() => codecs.decompressNow(Codec.lz4, value, 1000)).toThrow("checksum");
    expect(withRightChecksum(value)).not.toEqual(value);
    const stored = Buffer.from(value);
    withRightChecksum(stored);
    expect(stored).toEqual(Buffer.from(value));
    const packed = packedLegacyOf(old, 0, old.length)!;
    const found = readWrapped(old, 0, codecs.decompressNow(packed.codec, packed.bytes, 1000));
    expect(found.map(({ offset }) => offset as number)).toEqual([5, 6, 9]);
  });

  test("offsets inside format 1 count from the first; a wrapper at 0 leaves them alone", () => {
    const wrapper = oldWrapper(1, Codec.gzip, three);
    const packed = packedLegacyOf(wrapper, 0, wrapper.length)!;
    const unpacked = codecs.decompressNow(packed.codec, packed.bytes, 1000);
    const offsets = () => readWrapped(wrapper, 0, unpacked).map(({ offset }) => offset as number);
    expect(offsets()).toEqual([5, 6, 9]);
    writeInt64(wrapper, 0, 0);
    expect(offsets()).toEqual([0, 1, 4]);
    writeInt64(wrapper, 0, 3);
    expect(offsets).toThrow("too small");
  });
});

test("a torn header of format 2 is no message, though its magic reads as 0", () => {
  const torn = makeBatch(["x".repeat(100)]);
  torn.fill(0, 16);
  const size = legacyBytesOf(torn, 0, torn.length);
  expect(size).toBe(torn.length);
  expect(looksLegacy(torn, 0, size, 61)).toBe(false);
  for (const magic of [0, 1] as const) {
    const message = oldMessage(magic, { offset: 3, value: "x".repeat(100) });
    expect(looksLegacy(message, 0, message.length, 61)).toBe(true);
  }
});
