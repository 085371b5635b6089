import type { Disk, DiskFile } from "../../io/disk.ts";
import { scans } from "../../io/scans.ts";
import {
  BLOCK_HEADER_BYTES,
  PAGE_BYTES,
  blockLength,
  isOfUse,
  pagesUpTo,
  readBlock,
  readEntries,
} from "./journal_format.ts";
import type { Block, Entry } from "./journal_format.ts";

/** Reads the blocks of one use of a journal file, up to the first that is torn or not of that use. */
export class JournalReader {
  corruptBlocks = 0;
  readonly #file: DiskFile;
  #bytes = new Uint8Array(PAGE_BYTES);
  #position = 0;
  readonly #first: Block | null;

  constructor(disk: Disk, path: string) {
    this.#file = disk.file(path);
    this.#first = this.#next(null);
  }

  /** -1: it is void. */
  get generation(): number {
    return this.#first?.generation ?? -1;
  }

  *entries(): Generator<Entry, void, undefined> {
    for (let block = this.#first; block !== null; block = this.#next(this.#first)) {
      yield* readEntries(this.#bytes, block.length);
    }
  }

  close(): void {
    this.#file.close();
  }

  #next(use: Block | null): Block | null {
    if (!this.#load() || (use !== null && !isOfUse(this.#bytes, use))) return null;
    const block = readBlock(this.#bytes, scans().crc32c);
    if (block !== null) return block;
    // A block is written only once the one before is durable, so one with a successor is not the torn end.
    const header = this.#bytes.slice(0, BLOCK_HEADER_BYTES);
    const successor = this.#load() ? readBlock(this.#bytes, scans().crc32c) : null;
    if (successor === null || !isOfUse(header, successor)) return null;
    this.corruptBlocks++;
    return successor;
  }

  /** Reads the next block, unchecked. False: none begins here. */
  #load(): boolean {
    const count = this.#file.read(this.#bytes, 0, PAGE_BYTES, this.#position);
    const length = blockLength(this.#bytes.subarray(0, count));
    if (length === null) return false;
    if (length > this.#bytes.length) this.#bytes = new Uint8Array(pagesUpTo(length));
    if (length > count) this.#file.read(this.#bytes, 0, length, this.#position);
    this.#position += pagesUpTo(length);
    return true;
  }
}
