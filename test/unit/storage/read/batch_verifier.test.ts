import { expect, test } from "bun:test";
import type { Offset } from "../../../../engine/core/model/offsets.ts";
import { BatchVerifier } from "../../../../engine/storage/log/verify_batches.ts";
import { oldMessage } from "../../../support/legacy_messages.ts";
import { makeBatch } from "../../../support/log_harness.ts";

function batchAt(baseOffset: number, values: readonly string[]): Buffer {
  const bytes = Buffer.from(makeBatch(values));
  bytes.writeBigInt64BE(BigInt(baseOffset));
  return bytes;
}

function verify(bytes: Uint8Array, pieceBytes: number, upTo: number, sizeBytes = bytes.length) {
  const end = { position: sizeBytes, nextOffset: upTo as Offset };
  const verifier = new BatchVerifier({ position: 0, nextOffset: 0 as Offset }, end);
  for (let pieces = 0; verifier.verified.position < sizeBytes && !verifier.isDamaged; pieces++) {
    expect(pieces).toBeLessThan(100);
    const { neededBytes, position } = verifier;
    const asked = Math.min(Math.max(pieceBytes, neededBytes), sizeBytes - position);
    verifier.take(bytes.subarray(position, position + asked), asked);
  }
  return { intactBytes: verifier.verified.position, isDamaged: verifier.isDamaged };
}

const BATCHES = [batchAt(0, ["a", "b"]), batchAt(2, ["c".repeat(200)]), batchAt(3, ["d", "e"]), batchAt(5, ["f"])];
const STARTS = BATCHES.map((_, index) => Buffer.concat(BATCHES.slice(0, index)).length);
const DENSE = Buffer.concat(BATCHES);

test("gaps and old formats are intact in pieces of every size", () => {
  const old = (offset: number, bytes: number) => oldMessage(1, { offset, value: "x".repeat(bytes), timestamp: 1 });
  const mixed = Buffer.concat([old(0, 1), old(2, 150), batchAt(3, ["a"]), old(5, 1), batchAt(9, ["b"]), old(11, 1)]);
  for (let pieceBytes = 1; pieceBytes <= mixed.length; pieceBytes++) {
    expect(verify(mixed, pieceBytes, 20)).toEqual({ intactBytes: mixed.length, isDamaged: false });
  }
});

test.each([61, 100, 4_096])(
  "every flipped bit but a leader epoch's stops it at its batch, in pieces of %d",
  (piece) => {
    for (let bit = 0; bit < 8 * DENSE.length; bit++) {
      const start = STARTS.findLast((each) => each <= bit >> 3)!;
      const inBatch = (bit >> 3) - start;
      if (inBatch >= 12 && inBatch < 16) continue;
      const bytes = Buffer.from(DENSE);
      bytes[bit >> 3]! ^= 1 << (bit & 7);
      expect({ bit, ...verify(bytes, piece, 6) }).toEqual({ bit, intactBytes: start, isDamaged: true });
    }
  },
);

test("a file that ends early is intact up to its last whole batch", () => {
  for (let length = 0; length < DENSE.length; length++) {
    const intactBytes = STARTS.findLast((start) => start <= length)!;
    expect(verify(DENSE.subarray(0, length), 100, 6, DENSE.length)).toEqual({ intactBytes, isDamaged: true });
  }
});
