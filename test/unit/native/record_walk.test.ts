/**
 * The C and TypeScript record walkers must agree with each other and with the scan of the uncompressed batch. Inputs
 * are random batches, valid and corrupt, split at random positions. A failing round prints its
 * seed; MILLRACE_SEED=n runs that round alone.
 */
import { describe, expect, setDefaultTimeout, test } from "bun:test";
import { baseTimestampOf, recordsCountOf } from "../../../engine/core/model/record_batch.ts";
import type { Native } from "../../../native/native.ts";
import { RecordWalk, walkRecords } from "../../../native/record_walk.ts";
import {
  BatchScan,
  SCAN_BAD_HEADERS,
  SCAN_BAD_OFFSET_DELTA,
  SCAN_BAD_RECORD_LENGTH,
  SCAN_BATCH_LEFT_OVER,
  SCAN_OK,
  SCAN_PRODUCE,
  scanReasonText,
} from "../../../native/scan.ts";
import { cutAtRandom, mutate, randomBatch, randomFrom, sealBatch } from "../../support/native/batches.ts";
import { BUILDS } from "../../support/native/builds.ts";

setDefaultTimeout(180_000); // thousands of rounds: seconds on a busy machine
const ROUNDS = 4000;
const onlySeed = process.env["MILLRACE_SEED"];
const seeds = onlySeed === undefined ? Array.from({ length: ROUNDS }, (_, i) => i) : [Number(onlySeed)];

type Walk = (walk: RecordWalk, bytes: Uint8Array, start: number, end: number) => number;

function walked(walkPiece: Walk, batch: Uint8Array, pieces: readonly Uint8Array[]) {
  const walk = new RecordWalk();
  walk.start(baseTimestampOf(batch, 0), recordsCountOf(batch, 0));
  for (const piece of pieces) walkPiece(walk, piece, 0, piece.length);
  const reason = walk.finish();
  const { badRecord, firstNullKey, firstUneven, maxTimestamp, minTimestamp } = walk;
  return { reason, badRecord, firstNullKey, firstUneven, maxTimestamp, minTimestamp };
}

/** Returns the result of scanning the same records as an uncompressed batch. */
function scanned(native: Native, batch: Uint8Array) {
  const scan = new BatchScan();
  const reason = native.scanBatch([batch], scan, SCAN_PRODUCE);
  return {
    reason,
    badRecord: scan.badRecord,
    firstNullKey: scan.firstNullKey,
    firstUneven: -1,
    maxTimestamp: scan.walkedMaxTimestamp,
    minTimestamp: scan.walkedMinTimestamp,
  };
}

function round(native: Native, seed: number): number {
  const random = randomFrom(seed ^ 0xa11);
  const whole = randomBatch(random, random(20) === 0 ? 20_000 : 60);
  whole[22]! &= ~7;
  let batch = sealBatch(whole);
  if (random(3) > 0) {
    const changed = mutate(random, batch);
    // The header stays intact, because only the records are walked.
    if (changed.length > 61) batch = sealBatch(Buffer.concat([batch.subarray(0, 61), changed.subarray(61)]));
  }
  const region = batch.subarray(61);
  const pieces = random(4) === 0 ? [region] : cutAtRandom(random, region);
  const ours = walked((...args) => native.walkRecords(...args), batch, pieces);
  const twin = walked(walkRecords, batch, cutAtRandom(random, region));
  const fields = (result: typeof ours) => (result.reason === SCAN_OK ? result : [result.reason, result.badRecord]);
  const complain = (what: string, other: typeof ours): never => {
    throw new Error(
      `seed ${seed}: ${scanReasonText(ours.reason)} against ${what}'s ${scanReasonText(other.reason)}\n` +
        `${JSON.stringify(ours)}\n${JSON.stringify(other)}\n${Buffer.from(batch).toString("hex")}`,
    );
  };
  if (!Bun.deepEquals(fields(ours), fields(twin))) complain("the twin", twin);
  const view = new DataView(batch.buffer, batch.byteOffset);
  view.setInt32(8, batch.length - 12);
  sealBatch(batch);
  const scan = scanned(native, batch);
  // Unlike the walk, the scan stops at a bad offset delta, and detects a truncated record before parsing it.
  const isCutOff = scan.reason === SCAN_BAD_RECORD_LENGTH || ours.reason === SCAN_BAD_RECORD_LENGTH;
  const agrees =
    scan.reason === SCAN_BAD_OFFSET_DELTA ||
    (isCutOff && scan.reason !== SCAN_OK && ours.reason !== SCAN_OK && ours.badRecord === scan.badRecord) ||
    Bun.deepEquals(fields(ours), fields(scan));
  if (!agrees) complain("the scan", scan);
  return ours.reason;
}

for (const { name, native, missing } of BUILDS) {
  describe(`records walked by build ${name}`, () => {
    if (native === null) {
      test.skip(`cannot be had here: ${missing}`, () => {});
      return;
    }
    test(`as the twin and the scan say, over ${seeds.length} batches`, () => {
      const reasons = new Set(seeds.map((seed) => round(native, seed)));
      if (onlySeed !== undefined) return;
      for (const reason of [SCAN_OK, SCAN_BAD_RECORD_LENGTH, SCAN_BAD_HEADERS, SCAN_BATCH_LEFT_OVER]) {
        expect(reasons).toContain(reason);
      }
    });
  });
}
