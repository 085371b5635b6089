import type { Disk, DiskFile } from "../../io/disk.ts";
import { scans } from "../../io/scans.ts";
import {
  BLOCK_BYTES_MAX,
  BLOCK_HEADER_BYTES,
  PAGE_BYTES,
  blockLength,
  copyUse,
  isOfUse,
  pagesUpTo,
  readBlock,
  readEntries,
  useOf,
} from "./journal_format.ts";
import type { Block, Entry, Use } from "./journal_format.ts";

/** Reads the blocks of one use of a journal file. It skips corrupt ones, and ends at a torn one. */
export class JournalReader {
  corruptBlocks = 0;
  readonly #file: DiskFile;
  #bytes = new Uint8Array(PAGE_BYTES);
  #position = 0;
  readonly #first: Block | null = null;

  constructor(disk: Disk, path: string) {
    this.#file = disk.file(path);
    const header = new Uint8Array(BLOCK_HEADER_BYTES);
    this.#file.read(header, 0, header.length, 0);
    if (header.every((byte) => byte === 0)) return;
    this.#first = this.#next(useOf(header)) ?? this.#repairFirst(header);
    // Without the first header, the reader cannot tell this use from an old one that it must not replay.
    if (this.#first === null && blockLength(header) === null) this.corruptBlocks++;
  }

  /** -1 if the file has no valid block. */
  get generation(): number {
    return this.#first?.generation ?? -1;
  }

  *entries(): Generator<Entry, void, undefined> {
    for (let block = this.#first; block !== null; block = this.#next(block)) {
      yield* readEntries(this.#bytes, block.length);
    }
  }

  close(): void {
    this.#file.close();
  }

  #next(use: Use): Block | null {
    const position = this.#position;
    const block = this.#load(position, use);
    if (block !== null) return block;
    // A block is written only once the one before is durable, so one with a successor is not the torn end.
    const successorAt = this.#findAfter(position, use);
    if (successorAt === null) return null;
    // The owner of the directory may have written both blocks in the meantime.
    const completed = this.#load(position, use);
    if (completed !== null) return completed;
    this.corruptBlocks++;
    return this.#load(successorAt, use);
  }

  /** The first block's checksum proves whether its generation and key were those of the second block. */
  #repairFirst(header: Uint8Array): Block | null {
    const length = blockLength(header);
    if (length === null) return null;
    const secondAt = pagesUpTo(length);
    this.#bytes = new Uint8Array(secondAt + PAGE_BYTES);
    this.#file.read(this.#bytes, 0, this.#bytes.length, 0);
    copyUse(this.#bytes.subarray(secondAt), this.#bytes);
    const block = readBlock(this.#bytes, scans().crc32c);
    if (block?.length !== length) return null;
    if (!isOfUse(header, block)) this.corruptBlocks++;
    this.#position = secondAt;
    return block;
  }

  /** The length in a corrupt header means nothing, so the reader tries every page that a block could span. */
  #findAfter(position: number, use: Use): number | null {
    const pages = new Uint8Array(BLOCK_BYTES_MAX + BLOCK_HEADER_BYTES);
    const count = this.#file.read(pages, 0, pages.length, position);
    for (let at = PAGE_BYTES; at + BLOCK_HEADER_BYTES <= count; at += PAGE_BYTES) {
      if (isOfUse(pages.subarray(at), use) && this.#load(position + at, use) !== null) return position + at;
    }
    return null;
  }

  /** Reads the block at `position`, and advances past it. Null: no whole block of this use begins there. */
  #load(position: number, use: Use): Block | null {
    const count = this.#file.read(this.#bytes, 0, PAGE_BYTES, position);
    const length = blockLength(this.#bytes.subarray(0, count));
    if (length === null || !isOfUse(this.#bytes, use)) return null;
    if (length > this.#bytes.length) this.#bytes = new Uint8Array(pagesUpTo(length));
    if (length > count) this.#file.read(this.#bytes, 0, length, position);
    const block = readBlock(this.#bytes, scans().crc32c);
    if (block !== null) this.#position = position + pagesUpTo(length);
    return block;
  }
}
