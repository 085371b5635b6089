import { alignedBytes } from "../../../native/builtins.ts";
import { DIRECT_ZERO_BYTES_MAX } from "../../../native/io_threads.ts";
import { assert } from "../../core/base/assert.ts";
import type { DiskFile } from "../../io/disk.ts";
import type { JournaledLog } from "../segment/syncer.ts";
import type { Use } from "./journal_format.ts";
import { PAGE_BYTES } from "./journal_format.ts";

/**
 * The first use of a file makes it grow, and each fsync then has to write metadata too. So a block of up to
 * this size takes zeros along, which the next blocks overwrite. For larger ones the zeros cost more than they
 * save.
 */
const ZEROED_BLOCK_BYTES_MAX = 32 * 1024;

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
    const wantsZeros = end > this.#writtenBytes && pages.length <= ZEROED_BLOCK_BYTES_MAX;
    const room = Math.max(0, Math.floor((this.#bytesMax - end) / PAGE_BYTES) * PAGE_BYTES);
    const zeroBytes = wantsZeros ? Math.min(DIRECT_ZERO_BYTES_MAX, room) : 0;
    this.#isVoid = false; // a write that fails may have written the whole block
    await this.#file.writeDurably({ pages, zeroBytes, position: this.#position });
    this.#writtenBytes = Math.max(this.#writtenBytes, end + zeroBytes);
    this.#position = end;
  }

  /** Nothing in it is ever replayed once this resolves. */
  async void(): Promise<void> {
    assert(this.logs.size === 0, "a journal file made void while logs need it", this.logs.size);
    if (this.isVoid) return;
    await this.#file.writeDurably({ pages: alignedBytes(PAGE_BYTES, PAGE_BYTES), zeroBytes: 0, position: 0 });
    this.#position = 0;
    this.#isVoid = true;
  }

  remove(): Promise<void> {
    return this.#file.removeLater();
  }
}
