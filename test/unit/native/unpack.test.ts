/**
 * Decompressing and walking blocks in one pass, on or off the event loop, must give the same result as decompressing
 * with the codec packages and walking their output, for both valid and corrupt streams.
 */
import { describe, expect, setDefaultTimeout, test } from "bun:test";
import { blocksOf } from "../../../engine/io/codecs/packed_blocks.ts";
import { NativeCodecs } from "../../../engine/io/codecs/compression.ts";
import { Codec, CompressionError } from "../../../engine/core/model/compression.ts";
import { baseTimestampOf, recordsCountOf } from "../../../engine/core/model/record_batch.ts";
import type { Native } from "../../../native/native.ts";
import { RecordWalk } from "../../../native/record_walk.ts";
import { BLOCK_DAMAGED, UNPACKS_TO_MORE } from "../../../native/unpack.ts";
import { SCAN_OK } from "../../../native/scan.ts";
import { batchOfSize } from "../../support/log_harness.ts";
import { cutAtRandom, randomBatch, randomFrom } from "../../support/native/batches.ts";
import { BUILDS } from "../../support/native/builds.ts";

setDefaultTimeout(180_000); // thousands of rounds: seconds on a busy machine
const ROUNDS = 1500;
const codecs = new NativeCodecs();
const CODECS = [Codec.snappy, Codec.lz4] as const;
const MOST = 1 << 22;

/** What the walk of a batch's records found, or "damaged". */
type Found = readonly number[] | "damaged";

function foundIn(walk: RecordWalk, reason: number): Found {
  if (reason === BLOCK_DAMAGED) return "damaged";
  return [walk.finish(), walk.badRecord, walk.firstNullKey, walk.maxTimestamp, walk.minTimestamp];
}

function startWalk(batch: Uint8Array): RecordWalk {
  const walk = new RecordWalk();
  walk.start(baseTimestampOf(batch, 0), recordsCountOf(batch, 0));
  return walk;
}

function orDamaged(find: () => Found): Found {
  try {
    return find();
  } catch (error) {
    if (error instanceof CompressionError) return "damaged";
    throw error;
  }
}

/** Returns a compressed batch, possibly corrupt, and the expected result of walking it. */
function sample(native: Native, seed: number) {
  const random = randomFrom(seed);
  const codec = CODECS[random(2)]!;
  const batch = randomBatch(random, random(10) === 0 ? 200_000 : 300);
  const packed = Buffer.from(codecs.compressNow(codec, batch.subarray(61)));
  const flips = random(2) === 0 ? 0 : 1 + random(3);
  for (let flip = 0; flip < flips; flip++) packed[random(packed.length)]! ^= 1 << random(8);
  const expected = orDamaged(() => {
    const walk = startWalk(batch);
    const plain = codecs.decompressNow(codec, packed, MOST);
    return foundIn(walk, native.walkRecords(walk, plain, 0, plain.length));
  });
  return { codec, batch, packed, expected, pieces: cutAtRandom(random, packed) };
}

for (const { name, native, missing } of BUILDS) {
  describe(`blocks unpacked by build ${name}`, () => {
    if (native === null || !native.capabilities.unpacks) {
      test.skip(`not here: ${missing || "the packages unpack"}`, () => {});
      return;
    }
    test(`say the same as the packages, over ${ROUNDS} batches`, () => {
      let damaged = 0;
      for (let seed = 0; seed < ROUNDS; seed++) {
        const { codec, batch, packed, expected } = sample(native, seed);
        const found = orDamaged(() => {
          const walk = startWalk(batch);
          return foundIn(walk, native.unpackAndWalk(walk, packed, blocksOf(codec), MOST));
        });
        // A walk that stops at a bad record does not see that a later block is corrupt.
        const isSame = Bun.deepEquals(found, expected) || (expected === "damaged" && found[0] !== 0);
        if (!isSame) throw new Error(`seed ${seed}: ${String(found)} instead of ${String(expected)}`);
        if (expected === "damaged") damaged++;
      }
      expect(damaged).toBeGreaterThan(20);
    });

    test("stop at the size that is wanted", () => {
      const batch = batchOfSize(300_000);
      for (const codec of CODECS) {
        const packed = codecs.compressNow(codec, batch.subarray(61));
        const reasonUpTo = (bytesMax: number) =>
          native.unpackAndWalk(startWalk(batch), packed, blocksOf(codec), bytesMax);
        expect([reasonUpTo(batch.length - 61), reasonUpTo(batch.length - 62)]).toEqual([SCAN_OK, UNPACKS_TO_MORE]);
      }
    });

    test.skipIf(!native.capabilities.threads)("and so do the threads, many at a time", async () => {
      const jobs = Array.from({ length: 400 }, (_, seed) => {
        const { codec, batch, expected, pieces } = sample(native, seed);
        const walk = startWalk(batch);
        return new Promise<void>((resolve, reject) => {
          const compare = (found: Found): void => {
            if (Bun.deepEquals(found, expected) || (expected === "damaged" && found[0] !== 0)) resolve();
            else reject(new Error(`seed ${seed}: ${String(found)} instead of ${String(expected)}`));
          };
          const isTaken = native.unpackBeside({
            packed: pieces,
            walk,
            findBlocks: blocksOf(codec),
            done: (reason) => compare(foundIn(walk, reason)),
            failed: () => compare("damaged"),
          });
          if (!isTaken) reject(new Error("not taken"));
        });
      });
      await Promise.all(jobs);
    });
  });
}
