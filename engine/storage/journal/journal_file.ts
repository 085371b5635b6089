import { assert } from "../../core/base/assert.ts";
import type { DiskFile } from "../../io/disk.ts";
import type { JournaledLog } from "../segment/syncer.ts";
import type { Use } from "./journal_format.ts";
import { PAGE_BYTES } from "./journal_format.ts";

/**
 * Zeros go ahead of the blocks when a file is used for the first time, since a sync of bytes that were
 * written before has nothing to tell the file system. Not more than this in one write: the page cache would
 * take larger pieces of memory for them, in which small blocks are written at 2.5 times the cost.
 */
const ZERO_BYTES = 64 * 1024;
const ZEROS_AHEAD_BYTES = 256 * 1024;

/**
 * JournalFile: one of the two files of a journal, written from front to back, then made void.
 *
 *   0 |-- block --|-- block --| #position     | #writtenBytes: behind it the file was never written
 *
 * Invariants:
 *  J1  `logs` are all logs of which a block tells
 *  J2  after `void` no reader finds a block, whatever happens
 *
 * Owner: one Journal. Errors: DiskFault; a block that failed is written over by the next.
 */
export class JournalFile {
  readonly logs = new Set<JournaledLog>();
  readonly #file: DiskFile;
  readonly #bytesMax: number;
  #use: Use | null = null;
  #position = 0;
  #isVoid = true;
  #writtenBytes = 0;

  constructor(file: DiskFile, bytesMax: number) {
    this.#file = file;
    this.#bytesMax = bytesMax;
  }

  get isVoid(): boolean {
    return this.#isVoid;
  }

  get use(): Use {
    assert(this.#use !== null, "a journal file that is not in use", this.#file.path);
    return this.#use;
  }

  begin(use: Use): void {
    assert(this.isVoid && this.logs.size === 0, "a journal file begun anew before it is void");
    this.#use = use;
  }

  /** The next block tells of `log`, which a block told of before or not. */
  tellOf(log: JournaledLog): void {
    const { generation } = this.use;
    const note = log.journalNote!;
    // Asked for each entry: cheaper than the set.
    if (note.generation === generation) return;
    note.generation = generation;
    this.logs.add(log);
  }

  /** Whether a block of so many bytes ends within `upTo`. */
  hasRoomFor(bytes: number, upTo: number): boolean {
    return this.#position + bytes <= upTo;
  }

  /** Writes whole pages and waits until they are on the device. */
  async append(pages: Uint8Array): Promise<void> {
    assert(pages.length % PAGE_BYTES === 0, "a block that ends within a page", pages.length);
    const end = this.#position + pages.length;
    if (end > this.#writtenBytes) this.#writeZeros(Math.min(end + ZEROS_AHEAD_BYTES, this.#bytesMax));
    this.#isVoid = false; // a write that fails may have written the whole block
    this.#file.write([pages], this.#position);
    await this.#file.sync();
    this.#position = end;
  }

  /** Nothing in it is ever replayed once this resolves. */
  async void(): Promise<void> {
    assert(this.logs.size === 0, "a journal file made void while logs need it", this.logs.size);
    if (this.isVoid) return;
    this.#file.write([ZEROS.subarray(0, PAGE_BYTES)], 0);
    await this.#file.sync();
    this.#position = 0;
    this.#isVoid = true;
  }

  remove(): void {
    this.#file.remove();
  }

  #writeZeros(upTo: number): void {
    while (this.#writtenBytes < upTo) {
      const bytes = Math.min(ZERO_BYTES, upTo - this.#writtenBytes);
      this.#file.write([ZEROS.subarray(0, bytes)], this.#writtenBytes);
      this.#writtenBytes += bytes;
    }
  }
}

const ZEROS = new Uint8Array(ZERO_BYTES);
