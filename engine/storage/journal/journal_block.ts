import { alignedBytes } from "../../../native/builtins.ts";
import { assert } from "../../core/base/assert.ts";
import type { AppendedBytes, JointEntry, JournalNote } from "../segment/syncer.ts";
import {
  BLOCK_HEADER_BYTES, PAGE_BYTES, beginSeal, encodePlace, pagesUpTo, writeEntryHead, writeOverlap,
} from "./journal_format.ts";
import type { Use } from "./journal_format.ts";
import type { PageCopy, PageWork } from "../../../native/page_work.ts";
import type { FileReader } from "../../io/disk.ts";
import { Pins } from "../../io/pins.ts";

/** What the place of an entry takes at most: names of directory and file, ids. */
const PLACE_BYTES_MAX = 512;

const BUFFER_BYTES_MIN = 256 * 1024;

/** No use of a journal file has this generation. */
const NEVER = 0;

/** Whole pages, and what the thread that writes them has to do first. */
export interface SealedBlock {
  readonly pages: Uint8Array;
  readonly work: PageWork;
}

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
  readonly #pinnedFromBytes: number;
  #bytes: Uint8Array = new Uint8Array(0);
  #length = BLOCK_HEADER_BYTES;
  /** Batches that are still in their receive buffers. */
  #copies: PageCopy[] = [];
  readonly #pins = new Pins();

  /** `dir`: the data directory, from which entries name their files. */
  constructor(dir: string, bytesMax: number, pinnedFromBytes: number) {
    this.#pinnedFromBytes = pinnedFromBytes;
    this.#dir = dir;
    this.#bytesMax = bytesMax;
  }

  /** Before the first entry, whose room covers it: the file is durable only up to here as this block begins. */
  overlap(durableBytes: number): void {
    this.#reserve(PAGE_BYTES);
    this.#length = writeOverlap(this.#bytes, durableBytes);
  }

  /** From the tail of the log's file, or its page cache. Throws a DiskFault. */
  add(tail: AppendedBytes): void {
    const { file, from, to } = tail;
    const origin = this.#begin(tail) - from;
    const heldFrom = from + file.storedLength(from, to - from);
    if (from < heldFrom) this.#read(file, from, heldFrom - from, origin + from);
    for (let position = heldFrom; position < to;) {
      const source = file.viewAt(position, to - position);
      const at = origin + position;
      if (source.length >= this.#pinnedFromBytes && this.#pins.add(source)) this.#copies.push({ source, at });
      else this.#bytes.set(source, at);
      position += source.length;
    }
    this.#length = origin + to;
  }

  addUnwritten({ pieces, tail }: JointEntry): void {
    this.#length = this.#begin(tail);
    for (const piece of pieces) {
      this.#bytes.set(piece, this.#length);
      this.#length += piece.length;
    }
    assert(this.#length <= this.#bytesMax, "a joint commit larger than a block", this.#length);
  }

  #read(file: FileReader, position: number, length: number, at: number): void {
    let count = file.readCached(this.#bytes, at, length, position);
    if (count < length) count = file.read(this.#bytes, at, length, position);
    assert(count === length, "a log file shorter than what was appended", file.path, position + length);
  }

  /** It stays as it is until `clear`. */
  seal(use: Use): SealedBlock {
    const work = beginSeal(this.#bytes, this.#length, use, this.#copies);
    return { pages: this.#bytes.subarray(0, this.pageBytes), work };
  }

  get pageBytes(): number {
    return pagesUpTo(this.#length);
  }

  clear(): void {
    this.#copies = [];
    this.#pins.release();
    this.#length = BLOCK_HEADER_BYTES;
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
