import { copyCached } from "../../storage/read/copy_ranges.ts";
import type { FileRange } from "../../storage/segment/read_plan.ts";
import { SMALL_FETCH_BYTES_MAX } from "../net/broker_limits.ts";
import { FileHole } from "../net/exchange.ts";

const NO_RECORDS = new Uint8Array(0);
/** The sender copies a larger range from a file's tail straight to the socket, which saves two copies. */
const TAIL_BYTES_MAX = 2048;

/**
 * Records of an answer: small ranges are read now, or were when they were looked for, and are sent with its
 * head; the others go from their files. What was read stays valid until the answer is encoded, for `scratch`
 * is everybody's.
 */
export class GatheredRecords {
  readonly #scratch: Uint8Array;
  #byteCount = 0;

  constructor(scratch: Uint8Array) {
    this.#scratch = scratch;
  }

  recordsOf(ranges: readonly FileRange[], byteCount: number): Uint8Array | FileHole {
    if (byteCount === 0) return NO_RECORDS;
    const loaded = ranges.length === 1 ? ranges[0]!.loaded?.take() : null;
    if (loaded != null) return loaded;
    const start = this.#byteCount;
    const fits = byteCount <= bytesMaxOf(ranges[0]!) && start + byteCount <= this.#scratch.length;
    // A miss since the plan has made them unverified, even if they are back in the page cache.
    const isCopied = fits && ranges.every(isVerified) && copyCached(ranges, this.#scratch, start) === byteCount;
    if (!isCopied) return new FileHole(ranges, byteCount);
    this.#byteCount += byteCount;
    return this.#scratch.subarray(start, this.#byteCount);
  }
}

function bytesMaxOf({ file, length, position }: FileRange): number {
  return file.storedLength(position, length) === 0 ? TAIL_BYTES_MAX : SMALL_FETCH_BYTES_MAX;
}

function isVerified({ file, position, length }: FileRange): boolean {
  return file.verified.covers(position, position + length);
}
