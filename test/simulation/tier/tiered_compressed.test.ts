/** Segments that Aiven's plugin has compressed. The format is checked in compressed_layout.test.ts. */
import { expect, test } from "bun:test";
import { zstdCompressSync } from "node:zlib";
import { rangesOf } from "../../../engine/io/object_store.ts";
import { TierHarness } from "./tier_harness.ts";

function compressed(frameBytes: number): TierHarness {
  const harness = new TierHarness(60, [1, 2]);
  harness.write(60);
  harness.untilOffloaded([1, 2]);
  const { objects } = harness.bucket;
  for (const [key, log] of [...objects].filter(([each]) => each.endsWith(".log"))) {
    const frames = Array.from(rangesOf(log.length, frameBytes), ({ length, position }) =>
      zstdCompressSync(log.subarray(position, position + length)),
    );
    const baseAndWidth = frames.length === 1 ? [] : [int32(0), Buffer.of(4)];
    const sizes = Buffer.concat([int32(frames.length), ...baseAndWidth, ...frames.map(({ length }) => int32(length))]);
    const transformedChunks = zstdCompressSync(sizes).toString("base64");
    const chunkIndex = {
      type: "variable",
      originalChunkSize: frameBytes,
      originalFileSize: log.length,
      transformedChunks,
    };
    const manifestKey = key.replace(/log$/, "rsm-manifest");
    const manifest = JSON.parse(Buffer.from(objects.get(manifestKey)!).toString()) as object;
    objects.set(manifestKey, Buffer.from(JSON.stringify({ ...manifest, chunkIndex, compression: true })));
    objects.set(key, Buffer.concat(frames));
  }
  return harness;
}

function int32(value: number): Buffer {
  const bytes = Buffer.alloc(4);
  bytes.writeInt32BE(value);
  return bytes;
}

test.each([50, 400, 4096])("frames of %d bytes serve consumers, lookups by time and a new replica", (frameBytes) => {
  const harness = compressed(frameBytes);
  expect(harness.offsetAt(0)).toMatchObject({ errorCode: 0, offset: 0 });
  for (const from of [17, 0]) expect(harness.read(from)).toEqual(harness.written.slice(from));
  harness.reassign("t", [1, 3]);
  harness.untilIsr("t", [1, 3]);
  expect(harness.logAt(3, "t").localStartOffset).toBeGreaterThan(40);
  expect(harness.read(0, { at: 3 })).toEqual(harness.written);
  expect(harness.problemsAt()).toEqual([]);
});

test("a damaged frame is not served until it is right", () => {
  const harness = compressed(400);
  const [key, bytes] = [...harness.bucket.objects].find(([each]) => each.endsWith(".log"))!;
  harness.bucket.objects.set(
    key,
    bytes.map((byte, at) => (at === 40 ? byte ^ 0x10 : byte)),
  );
  for (let round = 0; round < 5; round++)
    expect(harness.fetch(0)).toMatchObject({ errorCode: 0, records: { length: 0 } });
  expect(harness.problemsAt()[0]).toMatchObject({ reason: expect.stringContaining("is damaged") });
  harness.bucket.objects.set(key, bytes);
  expect(harness.read()).toEqual(harness.written);
});
