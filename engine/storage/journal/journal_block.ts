import { alignedBytes } from "../../../native/builtins.ts";
import { assert } from "../../core/base/assert.ts";
import type { AppendedBytes, JournalNote } from "../segment/syncer.ts";
import {
  BLOCK_HEADER_BYTES, PAGE_BYTES, encodePlace, pagesUpTo, sealBlock, writeEntryHead,
} from "./journal_format.ts";
import type { Crc32c, Use } from "./journal_format.ts";

/** What the place of an entry takes at most: names of directory and file, ids. */
const PLACE_BYTES_MAX = 512;

const BUFFER_BYTES_MIN = 256 * 1024;

/** No use of a journal file has this generation. */
const NEVER = 0;

/** What an entry takes of a block at most. */
export function roomForEntry(appendedBytes: number): number {
  return PLACE_BYTES_MAX + appendedBytes;
}

/**
 * JournalBlock: the entries of the next block, in the order in which they came.
 *
 * Invariant: it is never longer than `bytesMax`; its buffer grows to what is used and stays.
 *
 * Owner: one Journal.
 */
export class JournalBlock {
  readonly #dir: string;
  readonly #bytesMax: number;
  #bytes: Uint8Array = new Uint8Array(0);
  #length = BLOCK_HEADER_BYTES;

  /** `dir`: the data directory, from which entries name their files. */
  constructor(dir: string, bytesMax: number) {
    this.#dir = dir;
    this.#bytesMax = bytesMax;
  }

  hasRoomFor(entryBytes: number): boolean {
    return this.#length + entryBytes <= this.#bytesMax;
  }

  /** From the tail of the log's file, or its page cache. Throws a DiskFault. */
  add(tail: AppendedBytes): void {
    const { file, from, to } = tail;
    const at = this.#begin(tail);
    let count = file.readCached(this.#bytes, at, to - from, from);
    if (count < to - from) count = file.read(this.#bytes, at, to - from, from);
    assert(count === to - from, "a log file shorter than what was appended", file.path, to);
    this.#length = at + count;
  }

  /** Complete, in whole pages. It stays as it is until `clear`. */
  seal(use: Use, crc32c: Crc32c): Uint8Array {
    sealBlock(this.#bytes, this.#length, use, crc32c);
    return this.#bytes.subarray(0, this.pageBytes);
  }

  get pageBytes(): number {
    return pagesUpTo(this.#length);
  }

  clear(): void {
    this.#length = BLOCK_HEADER_BYTES;
  }

  free(): void {
    this.clear();
    this.#bytes = new Uint8Array(0);
  }

  /** Writes the head of an entry; returns where its bytes go. */
  #begin(tail: AppendedBytes): number {
    const { place } = noteOn(tail, this.#dir);
    const bytes = tail.to - tail.from;
    this.#reserve(this.#length + place.length + bytes);
    return writeEntryHead(this.#bytes, this.#length, place, tail.from, bytes);
  }

  #reserve(wanted: number): void {
    if (pagesUpTo(wanted) <= this.#bytes.length) return;
    const size = Math.max(BUFFER_BYTES_MIN, 2 * this.#bytes.length, pagesUpTo(wanted));
    const larger = alignedBytes(size, PAGE_BYTES);
    larger.set(this.#bytes.subarray(0, this.#length));
    this.#bytes = larger;
  }
}

function noteOn({ file, log }: AppendedBytes, dir: string): JournalNote {
  let note = log.journalNote;
  if (note?.file !== file) {
    const path = file.path.slice(dir.length + 1);
    const place = encodePlace({ topicId: log.topicId, path });
    note = { file, dir: file.path.slice(0, file.path.lastIndexOf("/")), place, generation: NEVER };
    log.journalNote = note;
  }
  return note;
}
