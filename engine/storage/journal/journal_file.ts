import { alignedBytes } from "../../../native/builtins.ts";
import { DIRECT_ZERO_BYTES_MAX } from "../../../native/io_threads.ts";
import { assert } from "../../core/base/assert.ts";
import type { Disk, DiskFile, Soon } from "../../io/disk.ts";
import type { AppendedBytes, JournaledLog } from "../segment/syncer.ts";
import type { Use } from "./journal_format.ts";
import { JOURNAL_FILES, PAGE_BYTES } from "./journal_format.ts";
import { ReceiptWriter } from "./receipts.ts";
import type { SealedBlock } from "./journal_block.ts";
import { reserveBlocks } from "../../io/reserve_blocks.ts";

/**
 * The first use of a file makes it grow, and each fsync then has to write metadata too. So a block of up to
 * this size takes zeros along, which the next blocks overwrite. For larger ones the zeros cost more than they
 * save.
 */
const ZEROED_BLOCK_BYTES_MAX = 32 * 1024;

export interface Appending {
  readonly end: number;
  /** The next block must wait for it: it writes zeros there, or replaces a failed one that replay would take for it. */
  readonly isLast: boolean;
  readonly written: Promise<void>;
}

/**
 * JournalFile: one of the two files of a journal, written from front to back, then made void.
 *
 *   0 |-- block --| durableBytes |-- in flight --| #position    | writtenBytes: the rest was never written
 *
 * Invariants:
 *  J1  `logs` are all logs of which a block tells
 *  J2  after `void` no reader finds a block, whatever happens
 *
 * Owner: one Journal. Errors: DiskFault; a block that failed is written over by the next.
 */
export class JournalFile {
  readonly logs = new Set<JournaledLog>();
  /** The partition directories that its entries name. */
  readonly dirs = new Set<string>();
  readonly #file: DiskFile;
  readonly #receipts: ReceiptWriter;
  readonly #bytesMax: number;
  #use: Use;
  #position = 0;
  #durableBytes = 0;
  /** Whole blocks may lie behind `#position`, and the next one could end where one of them begins. */
  #isSpoiled = false;
  /** A block at `#durableBytes` has failed, and may be whole all the same. */
  #hasFailed = false;
  #isVoid = true;
  #mustWipe = false;
  #writtenBytes = 0;
  #growsTo = 0;

  constructor(disk: Disk, path: string, use: Use, bytesMax: number) {
    this.#file = disk.file(path);
    this.#receipts = new ReceiptWriter(disk, path);
    this.#use = use;
    this.#bytesMax = bytesMax;
  }

  /** The caller fsyncs the directory. */
  async create(): Promise<void> {
    await this.#file.createSoon("keep");
    await this.#receipts.begin(this.#use);
  }

  /** For a new file. The second write is a plain one, which shows the disk the latency of its volume. */
  async timeWrite(): Promise<void> {
    const write = { pages: zeroPage(), zeroBytes: 0, position: 0 };
    for (const grows of [true, false]) await this.#file.writeDurably({ ...write, grows });
  }

  get writtenBytes(): number {
    return this.#writtenBytes;
  }

  /** Whether a block of so many bytes would make it grow. */
  growsWith(bytes: number): boolean {
    return this.#position + bytes > this.#writtenBytes;
  }

  /** Makes a void file a step longer, with zeros. */
  async grow(): Promise<void> {
    assert(this.#isVoid, "zeros are written to a journal file in use");
    const [position, zeroBytes] = [this.#writtenBytes, DIRECT_ZERO_BYTES_MAX - PAGE_BYTES];
    await this.#file.writeDurably({ pages: zeroPage(), zeroBytes, position, grows: true });
    this.#writtenBytes = position + DIRECT_ZERO_BYTES_MAX;
  }

  get isVoid(): boolean {
    return this.#isVoid;
  }

  get durableBytes(): number {
    return this.#durableBytes;
  }

  /** Of its blocks, or of its next ones while it is void. */
  get use(): Use {
    return this.#use;
  }

  /** The next block tells of `log`, which a block told of before or not. */
  tellOf(log: JournaledLog): void {
    const { generation } = this.use;
    const note = log.journalNote!;
    // Asked for each entry: cheaper than the set.
    if (note.generation === generation) return;
    note.generation = generation;
    this.logs.add(log);
    this.dirs.add(note.dir);
  }

  /** Whether a block of so many bytes ends within `upTo`. */
  hasRoomFor(bytes: number, upTo: number): boolean {
    return !this.#isSpoiled && this.#position + bytes <= upTo;
  }

  /** After this, a full disk cannot fail the `append` of so many bytes. */
  reserve(bytes: number): Soon<void> {
    const missing = this.#position + bytes - this.#writtenBytes;
    if (missing > 0) return reserveBlocks(this.#file, this.#writtenBytes, missing + DIRECT_ZERO_BYTES_MAX);
  }

  /** Begins to write whole pages. The caller then calls `landed` or `failed`, for all blocks in their order. */
  append({ pages, work }: SealedBlock): Appending {
    assert(pages.length % PAGE_BYTES === 0, "a block that ends within a page", pages.length);
    const end = this.#position + pages.length;
    const grows = this.growsWith(pages.length);
    const wantsZeros = grows && pages.length <= ZEROED_BLOCK_BYTES_MAX;
    const room = Math.max(0, Math.floor((this.#bytesMax - end) / PAGE_BYTES) * PAGE_BYTES);
    const zeroBytes = wantsZeros ? Math.min(DIRECT_ZERO_BYTES_MAX, room) : 0;
    this.#isVoid = false; // a write that fails may have written the whole block
    const written = this.#file.writeDurably({ pages, zeroBytes, position: this.#position, grows, work });
    this.#position = end;
    if (grows) this.#growsTo = end + zeroBytes;
    return { end, isLast: grows || this.#hasFailed, written };
  }

  landed(end: number, entries: readonly { readonly tail: AppendedBytes }[]): void {
    if (end > this.#writtenBytes) this.#writtenBytes = this.#growsTo;
    this.#durableBytes = end;
    this.#hasFailed = false;
    this.#receipts.add(this.#use, end, entries);
  }

  /** So many blocks have not landed, and no other is in flight. */
  failed(count: number): void {
    this.#position = this.#durableBytes;
    this.#hasFailed = true;
    this.#isSpoiled ||= count > 1;
  }

  receiptsWritten(): Soon<void> {
    return this.#receipts.written();
  }

  /** Nothing in it is ever replayed once this resolves. */
  async void(): Promise<void> {
    assert(this.logs.size === 0, "a journal file made void while logs need it", this.logs.size);
    if (this.isVoid) return;
    const next = { ...this.#use, generation: this.#use.generation + JOURNAL_FILES.length };
    await this.#receipts.begin(next);
    // A reader without the receipts, such as an earlier release, knows a void file by its first page.
    await this.#file.writeDurably({ pages: zeroPage(), zeroBytes: 0, position: 0 });
    if (this.#mustWipe) await this.#wipe();
    this.#use = next;
    this.#position = this.#durableBytes = 0;
    this.#isSpoiled = false;
    this.#isVoid = true;
    this.dirs.clear();
  }

  /** Removes the bytes of its blocks, now or at the next `void`. */
  async wipeWhenVoid(): Promise<void> {
    this.#mustWipe = true;
    if (this.#isVoid) await this.#wipe();
  }

  async #wipe(): Promise<void> {
    this.#writtenBytes = Math.min(this.#writtenBytes, PAGE_BYTES);
    await this.#file.truncateSoon(this.#writtenBytes);
    await this.#file.sync();
    this.#mustWipe = false;
  }

  /** Frees the space of a void file beyond `bytes`. */
  async shrinkTo(bytes: number): Promise<void> {
    if (!this.#isVoid || this.#writtenBytes <= bytes) return;
    this.#writtenBytes = bytes;
    await this.#file.truncateSoon(bytes);
  }

  async remove(): Promise<void> {
    await this.#file.removeLater();
    await this.#receipts.remove();
  }
}

function zeroPage(): Uint8Array {
  return alignedBytes(PAGE_BYTES, PAGE_BYTES);
}
