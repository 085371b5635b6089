import type { ReadableSegment } from "../../storage/segment/segment.ts";
import type { LatestOfKey } from "./index_part.ts";
import type { QuickReads } from "./quick_reads.ts";
import type { RecordLocation } from "./record_location.ts";

/** Each partition that is read by key keeps up to this much memory. */
const KEPT_BYTES_MAX = 32 << 10;
/** Copying this much costs less than another system call. */
const GAP_BYTES_MAX = 2 << 10;

/**
 * The bytes of a segment that were read last. Keys that were written in order have neighboring records, so a listing
 * gets many of them with one read. The caller validates each record by its checksum.
 */
export class SegmentWindow {
  bytes = new Uint8Array(0);
  readonly #reads: QuickReads;
  #segment: ReadableSegment | null = null;
  #from = 0;
  #to = 0;

  constructor(reads: QuickReads) {
    this.#reads = reads;
  }

  static holds({ length }: RecordLocation): boolean {
    return length <= KEPT_BYTES_MAX;
  }

  /**
   * Returns where the record is in `bytes`, or -1 if the segment ends before it. `upcoming` has the records that are
   * wanted after it, with the next one last. Throws PendingRead and DiskFault.
   */
  load(segment: ReadableSegment, location: RecordLocation, upcoming: readonly LatestOfKey[]): number {
    const { length, position } = location;
    if (segment !== this.#segment || position < this.#from || position + length > this.#to) {
      this.#read(segment, location, upcoming);
    }
    return position + length <= this.#to ? position - this.#from : -1;
  }

  forget(): void {
    this.#segment = null;
  }

  #read(segment: ReadableSegment, first: RecordLocation, upcoming: readonly LatestOfKey[]): void {
    const { baseOffset, readableBytes, readableEnd } = segment;
    let from = first.position;
    let to = from + first.length;
    for (let at = upcoming.length - 1; at >= 0; at--) {
      const { length, offset, position } = upcoming[at]![1];
      const end = position + length;
      const isNear = position <= to + GAP_BYTES_MAX && end >= from - GAP_BYTES_MAX;
      if (!isNear || length === 0 || offset < baseOffset || offset >= readableEnd) break;
      if (Math.max(to, end) - Math.min(from, position) > KEPT_BYTES_MAX) break;
      from = Math.min(from, position);
      to = Math.max(to, end);
    }
    const length = Math.max(0, Math.min(to, readableBytes) - from);
    if (length > this.bytes.length) this.bytes = new Uint8Array(Math.min(2 * length, KEPT_BYTES_MAX));
    this.#segment = null;
    this.#from = from;
    this.#to = from + (length === 0 ? 0 : this.#reads.read(segment.file, this.bytes, length, from));
    this.#segment = segment;
  }
}
