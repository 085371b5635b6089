import type { Offset } from "../../../core/model/offsets.ts";
import type { ByteRange } from "../../../io/object_store.ts";
import { OFFSET_ENTRY_BYTES, entryOffset, entryPosition } from "../../../storage/segment/offset_index.ts";
import type { RemoteSegment } from "../catalog/remote_segment.ts";

/** A chunk starts and ends at batch boundaries, so it can be verified on its own. */
export interface ChunkPlace extends ByteRange {
  /** All its offsets lie in [from, upTo). */
  readonly from: Offset;
  readonly upTo: Offset;
}

/** The columns of a row. Offsets are relative to the segment's first. */
const POSITION = 0;
/** No offset of the slice is lower. */
const FROM = 1;
/** No earlier slice has this offset, or a later one. */
const INDEXED = 2;
/** Like INDEXED, but lowered to the exact boundary by downloads. Verification does not use it. */
const BOUNDARY = 3;
const COLUMNS = 4;

/** SegmentSlices: a segment split at entries of its offset index. A chunk is a run of slices. */
export class SegmentSlices {
  readonly count: number;
  readonly #segment: RemoteSegment;
  readonly #rows: Uint32Array;

  private constructor(segment: RemoteSegment, rows: readonly number[]) {
    this.count = rows.length / COLUMNS;
    this.#segment = segment;
    this.#rows = Uint32Array.from(rows);
  }

  /** Null: the index is damaged. */
  static of(segment: RemoteSegment, index: Uint8Array, sliceBytes: number): SegmentSlices | null {
    const { baseOffset, nextOffset, sizeBytes } = segment;
    const rows = sizeBytes > 0 ? [0, 0, 0, 0] : [];
    let offsetBefore = baseOffset - 1;
    let positionBefore = -1;
    for (let entry = 0; (entry + 1) * OFFSET_ENTRY_BYTES <= index.length; entry++) {
      const offset = entryOffset(index, entry, baseOffset);
      const position = entryPosition(index, entry);
      if (offset <= offsetBefore || offset >= nextOffset) return null;
      if (position <= positionBefore || position >= sizeBytes) return null;
      if (position - rows.at(-COLUMNS)! >= sliceBytes) {
        rows.push(position, offsetBefore + 1 - baseOffset, offset - baseOffset, offset - baseOffset);
      }
      [offsetBefore, positionBefore] = [offset, position];
    }
    return new SegmentSlices(segment, rows);
  }

  /** The offset is in the returned slice, or in the first batch of the next one. */
  firstFor(offset: number): number {
    let low = 0;
    let high = this.count;
    while (high - low > 1) {
      const middle = (low + high) >>> 1;
      if (this.#offset(middle, BOUNDARY) <= offset) low = middle;
      else high = middle;
    }
    return low;
  }

  /** The byte and offset range of the slices [first, end). */
  place(first: number, end: number): ChunkPlace {
    const position = this.#rows[first * COLUMNS + POSITION]!;
    const length = (this.#rows[end * COLUMNS + POSITION] ?? this.#segment.sizeBytes) - position;
    const upTo = end < this.count ? this.#offset(end, INDEXED) : this.#segment.nextOffset;
    return { position, length, from: this.#offset(first, FROM), upTo };
  }

  /**
   * The index names a batch's last offset. Without the exact boundary, a reader who has finished a chunk
   * would need it again to learn that its next record is not in there.
   */
  noteBoundary(at: number, offset: Offset): void {
    if (at < this.count) this.#rows[at * COLUMNS + BOUNDARY] = offset - this.#segment.baseOffset;
  }

  #offset(at: number, column: number): Offset {
    return (this.#segment.baseOffset + this.#rows[at * COLUMNS + column]!) as Offset;
  }
}
