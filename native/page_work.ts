/** The copies and the checksum that complete the pages of a direct write, so that the sync thread can do them. */
import { writeInt32 } from "../engine/core/base/int64.ts";
import { addressOfView } from "./builtins.ts";

export interface PageCopy {
  /** The caller keeps it unchanged until the write is done. */
  readonly source: Uint8Array;
  readonly at: number;
}

export interface PageWork {
  readonly copies: readonly PageCopy[];
  /** After the copies, the CRC-32C of [checkedStart, checkedEnd) is stored at `checksumAt`, big-endian. */
  readonly checkedStart: number;
  readonly checkedEnd: number;
  readonly checksumAt: number;
}

const HEADER_WORDS = 4;
const COPY_WORDS = 3;

/** For a write that no sync thread takes. */
export function finishPages(
  pages: Uint8Array,
  { checkedEnd, checkedStart, checksumAt, copies }: PageWork,
  crc32c: (bytes: Uint8Array, start: number, end: number) => number,
): void {
  for (const { at, source } of copies) pages.set(source, at);
  writeInt32(pages, checksumAt, crc32c(pages, checkedStart, checkedEnd) | 0);
}

/** Returns a `struct page_work` of io_threads.c. The caller keeps `work` reachable while a thread uses it. */
export function describe(work: PageWork): Uint8Array {
  const { copies } = work;
  const memory = new ArrayBuffer(8 * (HEADER_WORDS + COPY_WORDS * copies.length));
  const words = new Float64Array(memory);
  words[0] = work.checkedStart;
  words[1] = work.checkedEnd;
  words[2] = work.checksumAt;
  words[3] = copies.length;
  let word = HEADER_WORDS;
  for (const { at, source } of copies) {
    words[word++] = addressOfView(source);
    words[word++] = source.length;
    words[word++] = at;
  }
  return new Uint8Array(memory);
}
