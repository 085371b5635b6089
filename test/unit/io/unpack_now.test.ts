/** Synchronous gzip and zstd decompression. The fast decoders have no output limit, and must not need one. */
import { describe, expect, test } from "bun:test";
import zlib from "node:zlib";
import { CompressionError } from "../../../engine/core/model/compression.ts";
import { gunzipNow, unzstdNow } from "../../../engine/io/codecs/unpack_now.ts";
import { checkZstdFrames } from "../../../engine/io/codecs/zstd_frames.ts";

const MIB = 1024 * 1024;
const text = Buffer.from("so many words ".repeat(3000));

/** Compresses as the Java client does, without a content size in the frame header. */
function streamed(parts: readonly Uint8Array[]): Promise<Buffer> {
  return new Promise((resolve, reject) => {
    const pieces: Buffer[] = [];
    const stream = zlib.createZstdCompress();
    stream.on("data", (piece: Buffer) => pieces.push(piece));
    stream.on("end", () => resolve(Buffer.concat(pieces)));
    stream.on("error", reject);
    for (const part of parts) stream.write(part);
    stream.end();
  });
}

describe("gzip", () => {
  const packed = zlib.gzipSync(text);

  test("comes back whole, in one member or several, up to the cap", () => {
    expect(Buffer.compare(gunzipNow(packed, text.length), text)).toBe(0);
    expect(gunzipNow(Buffer.concat([packed, packed]), 2 * text.length).length).toBe(2 * text.length);
    expect(gunzipNow(zlib.gzipSync(""), 1).length).toBe(0);
    expect(() => gunzipNow(packed, text.length - 1)).toThrow("larger");
  });

  test("a small stream that lies about its size is stopped at the cap, and believed no more", () => {
    const lie = zlib.gzipSync(Buffer.alloc(8 * MIB));
    lie.writeUInt32LE(1000, lie.length - 4);
    expect(() => gunzipNow(lie, MIB)).toThrow("larger");
    expect(Buffer.compare(gunzipNow(packed, text.length), text)).toBe(0);
  });

  test("damaged streams are refused", () => {
    for (const cut of [1, 4, 9, packed.length >> 1]) {
      expect(() => gunzipNow(packed.subarray(0, packed.length - cut), MIB)).toThrow();
    }
  });
});

describe("zstd", () => {
  test("comes back whole, however it was written, up to the cap", async () => {
    const unsized = await streamed([text.subarray(0, 9000), text.subarray(9000)]);
    for (const packed of [unsized, zlib.zstdCompressSync(text)]) {
      expect(Buffer.compare(unzstdNow(packed, text.length), text)).toBe(0);
      expect(unzstdNow(Buffer.concat([packed, packed]), MIB).length).toBe(2 * text.length);
      expect(() => unzstdNow(packed, text.length - 1)).toThrow("larger");
    }
  });

  test("blocks say how much they unpack to at most", async () => {
    for (const size of [0, 1, 200_000, 3 * MIB]) {
      const zeros = Buffer.alloc(size);
      for (const packed of [zlib.zstdCompressSync(zeros), await streamed([zeros])]) {
        expect(checkZstdFrames(packed)).toBeGreaterThanOrEqual(size);
      }
    }
  });

  test("what is cut off, or followed by no frame, is refused", () => {
    const checked = zlib.zstdCompressSync(text, { params: { [zlib.constants.ZSTD_c_checksumFlag]: 1 } });
    for (const packed of [checked, zlib.zstdCompressSync(text)]) {
      for (let length = 1; length < packed.length; length++) {
        expect(() => checkZstdFrames(packed.subarray(0, length))).toThrow(CompressionError);
      }
      expect(() => checkZstdFrames(Buffer.concat([packed, Buffer.of(0)]))).toThrow(CompressionError);
      const skippable = Buffer.from("502a4d1803000000616263", "hex");
      expect(checkZstdFrames(Buffer.concat([packed, skippable]))).toBe(checkZstdFrames(packed));
    }
  });
});
