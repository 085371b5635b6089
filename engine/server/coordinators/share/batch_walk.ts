import type { FileRange } from "../../../storage/segment/read_plan.ts";
import { LEGACY_BYTES_MIN, describeLegacy, legacyBytesOf } from "../../../io/codecs/legacy_message.ts";
import * as batch from "../../../core/model/record_batch.ts";
import type { Offset } from "../../../core/model/offsets.ts";
import type { OffsetRange } from "./in_flight.ts";

/**
 * One whole batch in a segment file. Its header stands at `at` of `bytes` until the next is asked for. A
 * message of format 0 or 1 is one, too; `first` of a compressed one is then the end of the batch before it.
 */
export interface WalkedBatch extends OffsetRange {
  readonly range: FileRange;
  readonly bytes: Uint8Array;
  readonly at: number;
}

/** Some headers of small batches with one read. */
const CHUNK_BYTES = 4 * 1024;

/**
 * The whole batches in file ranges, in order, by their headers alone. A last one that is cut off is left out.
 * `from`: the offset that is wanted of the first. Reads as far as it is walked. Throws DiskFault.
 */
export function* walkBatches(
  ranges: readonly FileRange[],
  from: Offset,
): Generator<WalkedBatch, void, undefined> {
  // Behind what is read, a header for what has another one.
  const chunk = new Uint8Array(CHUNK_BYTES + batch.BATCH_HEADER_BYTES);
  let expected = from;
  for (const { file, length, position } of ranges) {
    const end = position + length;
    let chunkStart = 0;
    let chunkEnd = 0;
    let next = position;
    while (next + LEGACY_BYTES_MIN <= end) {
      const headerEnd = Math.min(end, next + batch.BATCH_HEADER_BYTES);
      if (next < chunkStart || headerEnd > chunkEnd) {
        const count = file.read(chunk, 0, Math.min(CHUNK_BYTES, end - next), next);
        if (next + count < headerEnd) return;
        chunkStart = next;
        chunkEnd = next + count;
      }
      let at = next - chunkStart;
      const isLegacy = batch.magicOf(chunk, at) < batch.MAGIC_V2;
      if (isLegacy) {
        if (legacyBytesOf(chunk, at, chunkEnd - chunkStart) === 0) return;
        describeLegacy(chunk, at, chunk, CHUNK_BYTES);
        at = CHUNK_BYTES;
      }
      const size = batch.batchBytesOf(chunk, at);
      if ((!isLegacy && size < batch.BATCH_HEADER_BYTES) || next + size > end) return;
      const isWrapper = isLegacy && (batch.attributesOf(chunk, at) & batch.CODEC_MASK) !== 0;
      const last: Offset = batch.lastOffsetOf(chunk, at);
      const first: Offset = isWrapper && expected < last ? expected : batch.baseOffsetOf(chunk, at);
      expected = (last + 1) as Offset;
      yield { first, last, range: { file, position: next, length: size }, bytes: chunk, at };
      next += size;
    }
  }
}

/** Ranges that follow each other in a file as one. */
export function joinRanges(ranges: readonly FileRange[]): FileRange[] {
  const joined: FileRange[] = [];
  for (const range of ranges) {
    const previous = joined.at(-1);
    const follows = previous !== undefined && previous.file === range.file &&
      previous.position + previous.length === range.position;
    if (follows) joined[joined.length - 1] = { ...previous, length: previous.length + range.length };
    else joined.push(range);
  }
  return joined;
}
