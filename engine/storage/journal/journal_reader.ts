import type { Disk, DiskFile } from "../../io/disk.ts";
import { scans } from "../../io/scans.ts";
import {
  BLOCK_BYTES_MAX,
  BLOCK_HEADER_BYTES,
  PAGE_BYTES,
  blockLength,
  copyUse,
  durableBefore,
  isOfUse,
  pagesUpTo,
  readBlock,
  readEntries,
  useOf,
} from "./journal_format.ts";
import type { Block, Entry, Use } from "./journal_format.ts";
import { isZeros } from "../../core/base/zeros.ts";
import { RECEIPTS_SUFFIX, readReceipts } from "./receipts.ts";
import type { Receipts } from "./receipts.ts";
import { verdictOn } from "../log/verdict.ts";

/** Reads the blocks of one use of a journal file. Its findings are complete once `entries` has ended. */
export class JournalReader {
  readonly path: string;
  /** Null: an earlier release wrote the file, or its receipts are damaged. */
  readonly receipts: Receipts | null;
  /** Describes the first durable block that is lost. */
  damage: string | null = null;
  /** Counts the lost ranges for which no receipt says whose entries they had. */
  unknownLosses = 0;
  /** The file may end in a lost block, although nothing proves that. */
  isTorn = false;
  readonly #file: DiskFile | null;
  #bytes = new Uint8Array(PAGE_BYTES);
  #position = 0;
  readonly #first: Block | null;

  constructor(disk: Disk, path: string) {
    this.path = path;
    const receipts = readReceipts(disk, path);
    this.#file = disk.exists(path) ? disk.file(path) : null;
    const header = new Uint8Array(BLOCK_HEADER_BYTES);
    this.#read(header, 0);
    const first = this.#load(0, useOf(header));
    // The device may have lost the write that began this use in the receipts.
    this.receipts = (first?.generation ?? 0) > (receipts?.use.generation ?? 0) ? null : receipts;
    this.#position = 0;
    this.#first = this.receipts === null ? this.#firstBy(header) : this.#next(this.receipts.use);
    this.isTorn ||= this.receipts === null && disk.fileSize(path) > 0 && disk.exists(path + RECEIPTS_SUFFIX);
  }

  /** A file without any trace of its use counts as the newer one, because its lost blocks may be the last. */
  get generation(): number {
    return (this.receipts?.use ?? this.#first)?.generation ?? Number.MAX_SAFE_INTEGER;
  }

  *entries(): Generator<Entry, void, undefined> {
    for (let block = this.#first; block !== null; block = this.#next(block)) {
      yield* readEntries(this.#bytes, block.length);
    }
  }

  skipEntries(): void {
    for (let block = this.#first; block !== null;) block = this.#next(block);
  }

  close(): void {
    this.#file?.close();
  }

  #firstBy(header: Uint8Array): Block | null {
    if (isZeros(header)) return null;
    const first = this.#next(useOf(header)) ?? this.#repairFirst(header);
    // Without the first header, the reader cannot tell this use from an old one that it must not replay.
    if (first === null && blockLength(header) === null) this.#lose(0, PAGE_BYTES);
    return first;
  }

  #next(use: Use): Block | null {
    const position = this.#position;
    const block = this.#load(position, use);
    if (block !== null) return block;
    const successorAt = this.#findAfter(position, use);
    // The owner of the directory may have written both blocks in the meantime.
    const completed = this.#load(position, use);
    if (completed !== null) return completed;
    const isOfThisUse = isOfUse(this.#bytes, use);
    const durableOffset = Math.max(this.#durableBytes, this.#provenFrom(successorAt, use));
    const verdict = verdictOn(
      { endOffset: position, broken: null },
      { startOffset: 0, durableOffset, isOrdered: true },
    );
    // Blocks behind one that may never have landed were not acknowledged, and do not continue their segments.
    const continues = successorAt !== null && successorAt <= durableOffset;
    if (verdict.kind === "damaged") this.#lose(position, continues ? successorAt : durableOffset);
    else this.isTorn ||= isOfThisUse || successorAt !== null;
    return continues ? this.#load(successorAt, use) : null;
  }

  /** How far the blocks from `first` on say that the file was durable. It is enough to know that up to `first`. */
  #provenFrom(first: number | null, use: Use): number {
    let proven = 0;
    for (let at = first; at !== null && proven < first!;) {
      const block = this.#load(at, use);
      if (block !== null) proven = Math.max(proven, durableBefore(this.#bytes, block.length, at));
      at = block === null ? this.#findAfter(at, use) : this.#position;
    }
    return proven;
  }

  get #durableBytes(): number {
    return this.receipts?.durableBytes ?? 0;
  }

  #lose(from: number, to: number): void {
    this.damage ??= `${this.path} is damaged at bytes ${from} to ${to}`;
    // Receipts lag behind their blocks, so a file that was truncated may have lost more than they list.
    const isTruncated = (this.#file?.size() ?? 0) < to;
    if (isTruncated || to > this.#durableBytes) this.unknownLosses++;
  }

  /** Fills the rest with zeros where the file ends. */
  #read(target: Uint8Array, position: number): number {
    const count = this.#file?.read(target, 0, target.length, position) ?? 0;
    target.fill(0, count);
    return count;
  }

  /** The first block's checksum proves whether its generation and key were those of the second block. */
  #repairFirst(header: Uint8Array): Block | null {
    const length = blockLength(header);
    if (length === null) return null;
    const secondAt = pagesUpTo(length);
    this.#bytes = new Uint8Array(secondAt + PAGE_BYTES);
    this.#read(this.#bytes, 0);
    copyUse(this.#bytes.subarray(secondAt), this.#bytes);
    const block = readBlock(this.#bytes, scans().crc32c);
    if (block?.length !== length) return null;
    if (!isOfUse(header, block)) this.damage ??= `${this.path} is damaged in its first header`;
    this.#position = secondAt;
    return block;
  }

  /** The length in a corrupt header means nothing, so the reader tries every page that a block could span. */
  #findAfter(position: number, use: Use): number | null {
    const reach = Math.max(position, this.#durableBytes) + BLOCK_BYTES_MAX + BLOCK_HEADER_BYTES;
    const end = Math.min(reach, this.#file?.size() ?? 0);
    for (let from = position + PAGE_BYTES; from < end; from += BLOCK_BYTES_MAX) {
      const pages = new Uint8Array(Math.min(BLOCK_BYTES_MAX, end - from));
      const count = this.#read(pages, from);
      for (let at = 0; at + BLOCK_HEADER_BYTES <= count; at += PAGE_BYTES) {
        if (isOfUse(pages.subarray(at), use) && this.#load(from + at, use) !== null) return from + at;
      }
    }
    return null;
  }

  /** Reads the block at `position`, and advances past it. Null: no whole block of this use begins there. */
  #load(position: number, use: Use): Block | null {
    const count = this.#read(this.#bytes.subarray(0, PAGE_BYTES), position);
    const length = blockLength(this.#bytes.subarray(0, count));
    if (length === null || !isOfUse(this.#bytes, use)) return null;
    if (length > this.#bytes.length) this.#bytes = new Uint8Array(pagesUpTo(length));
    if (length > count) this.#read(this.#bytes.subarray(0, length), position);
    const block = readBlock(this.#bytes, scans().crc32c);
    if (block !== null) this.#position = position + pagesUpTo(length);
    return block;
  }
}
