import type { Offset } from "../../core/model/offsets.ts";
import { CODEC_MASK, MAGIC_V2 } from "../../core/model/record_batch.ts";
import { HeaderScanner } from "../segment/header_scanner.ts";
import type { FileRange } from "../segment/read_plan.ts";

/**
 * One whole batch in a segment file. Its header stands at `at` of `bytes` until the next is asked for. A
 * message of format 0 or 1 is one, too; `first` of a compressed one is then the end of the batch before it.
 */
export interface WalkedBatch {
  readonly first: Offset;
  readonly last: Offset;
  readonly range: FileRange;
  readonly bytes: Uint8Array;
  readonly at: number;
}

/** Shared, because a walk ends in the turn in which it began. */
let sharedScanner: HeaderScanner | null = null;

/**
 * The whole batches of a plan, in order, by their headers alone. It ends before one that is cut off or not in the page
 * cache. `from`: the offset that is wanted of the first. Reads as far as it is walked. Throws DiskFault.
 */
export function* walkBatches(ranges: readonly FileRange[], from: Offset): Generator<WalkedBatch, void, undefined> {
  const scanner = (sharedScanner ??= new HeaderScanner());
  const next = (): boolean => scanner.next();
  let expected = from;
  for (const { file, length, position, segment } of ranges) {
    scanner.start(file, position, position + length);
    while (scanner.look(false, next) === true) {
      const { at, bytes, lastOffset: last } = scanner;
      const isWrapper = scanner.magic < MAGIC_V2 && (scanner.attributes & CODEC_MASK) !== 0;
      const first = isWrapper && expected < last ? expected : scanner.baseOffset;
      const range = { segment, file, position: scanner.position, length: scanner.sizeBytes, baseOffset: first };
      expected = (last + 1) as Offset;
      yield { first, last, range, bytes, at };
    }
    if (scanner.nextPosition < position + length) return;
  }
}

/** Ranges that follow each other in a file as one. */
export function joinRanges(ranges: readonly FileRange[]): FileRange[] {
  const joined: FileRange[] = [];
  for (const range of ranges) {
    const previous = joined.at(-1);
    const follows =
      previous !== undefined && previous.file === range.file && previous.position + previous.length === range.position;
    if (follows) joined[joined.length - 1] = { ...previous, length: previous.length + range.length };
    else joined.push(range);
  }
  return joined;
}
