import type { Codecs } from "../../core/model/compression.ts";
import { Codec } from "../../core/model/compression.ts";
import type { TimestampMs } from "../../core/model/offsets.ts";
import { NO_PRODUCER_EPOCH, NO_PRODUCER_ID, NO_SEQUENCE } from "../../core/model/record_batch.ts";
import { encodeRecords, sealBatch } from "../../core/model/records.ts";
import type { Crc32c } from "../../core/model/records.ts";
import type { LoadPlan } from "./plan.ts";
import { recordsOfBatch } from "./plan.ts";
import { seededRandom } from "./statistics.ts";

/** The one batch that a load sends again and again: encoded and summed before anything is measured. */
export interface EncodedBatch {
  readonly bytes: Uint8Array;
  readonly records: number;
  /** Of the records' values. */
  readonly payloadBytes: number;
}

/** Text of so many words packs to about a third, as log lines do. */
const WORDS = 256;
const WORD_LETTERS_MIN = 3;
const WORD_LETTERS_SPAN = 8;

export function encodeBatch(plan: LoadPlan, codecs: Codecs, crc32c: Crc32c, now: TimestampMs): EncodedBatch {
  const random = seededRandom(plan.seed);
  const values = payloads(plan.recordBytes, recordsOfBatch(plan), random);
  const region = encodeRecords(values.map((value) => ({ value })), now);
  const packed = plan.codec === Codec.none ? region.bytes : codecs.compressNow(plan.codec, region.bytes);
  const bytes = sealBatch(region, {
    packed,
    attributes: plan.codec,
    producerId: NO_PRODUCER_ID,
    producerEpoch: NO_PRODUCER_EPOCH,
    baseSequence: NO_SEQUENCE,
  }, crc32c);
  return { bytes, records: values.length, payloadBytes: values.length * plan.recordBytes };
}

/** Words of small letters from a fixed vocabulary, so that the codecs have something to do. */
function payloads(recordBytes: number, count: number, random: () => number): Uint8Array[] {
  const words = Array.from({ length: WORDS }, () => {
    const letters = WORD_LETTERS_MIN + Math.floor(random() * WORD_LETTERS_SPAN);
    return Array.from({ length: letters }, () => 0x61 + Math.floor(random() * 26));
  });
  return Array.from({ length: count }, () => {
    const value = new Uint8Array(recordBytes).fill(0x20);
    for (let at = 0; at < recordBytes; ) {
      const word = words[Math.floor(random() * WORDS)]!;
      value.set(word.slice(0, recordBytes - at), at);
      at += word.length + 1;
    }
    return value;
  });
}
