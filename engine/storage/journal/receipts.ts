/**
 * Beside each journal file, `N.receipts` says what that file must contain. Without it, a zeroed first sector would look
 * like a void file, and a truncation or a bad last block like a torn write.
 *
 *   byte 64     an empty block that names the current use. It is fsynced before that use begins
 *   byte 4096   one receipt for each durable block: its entries without their bytes, each with the log's end offset in
 *               place of the position, and then the int64 position at which the block ends
 *
 * Receipts are never fsynced, because fewer of them are still true. Earlier releases take the file for a void journal.
 */
import { readInt64, writeInt64 } from "../../core/base/int64.ts";
import { DiskFault } from "../../core/model/errors.ts";
import type { Disk, DiskFile, Soon } from "../../io/disk.ts";
import { attempt } from "../../io/file_steps.ts";
import { scans } from "../../io/scans.ts";
import type { AppendedBytes } from "../segment/syncer.ts";
import { BLOCK_HEADER_BYTES, PAGE_BYTES, readBlock, readEntries, sealBlock, writeEntryHead } from "./journal_format.ts";
import type { Place, Use } from "./journal_format.ts";
import { withFile } from "../../io/with_file.ts";
import { newBytes } from "../../io/small_arrays.ts";

export const RECEIPTS_SUFFIX = ".receipts";

const USE_AT = 64;
export const USE_END = USE_AT + BLOCK_HEADER_BYTES;
const END_BYTES = 8;

export interface LogEnd extends Place {
  readonly endOffset: number;
}

export interface Receipts {
  readonly use: Use;
  /** The journal file was durable up to here. */
  readonly durableBytes: number;
  /** Where each of those entries ended its log. */
  ends(): Generator<LogEnd, void, undefined>;
}

/** `path` is that of the journal file. Null: its receipts are missing or unreadable. Throws DiskFault. */
export function readReceipts(disk: Disk, path: string): Receipts | null {
  const bytes = disk.readAll(path + RECEIPTS_SUFFIX) ?? new Uint8Array(0);
  const use = useIn(bytes);
  if (use === null) return null;
  const receipts = receiptsIn(bytes.subarray(PAGE_BYTES), use);
  const last = receipts.at(-1);
  return {
    use,
    durableBytes: last === undefined ? 0 : blockEndOf(last),
    *ends(): Generator<LogEnd, void, undefined> {
      for (const receipt of receipts) yield* endsOf(receipt);
    },
  };
}

/** `bytes` are the first of the file. */
export function useIn(bytes: Uint8Array): Use | null {
  return readBlock(bytes.subarray(USE_AT), scans().crc32c);
}

/** The whole receipts of this use that `bytes` begin with. */
export function receiptsIn(bytes: Uint8Array, use: Use): Uint8Array[] {
  const receipts: Uint8Array[] = [];
  for (let at = 0; ;) {
    const block = readBlock(bytes.subarray(at), scans().crc32c);
    if (block?.generation !== use.generation || block.key !== use.key) return receipts;
    receipts.push(bytes.subarray(at, (at += block.length)));
  }
}

export function blockEndOf(receipt: Uint8Array): number {
  return readInt64(receipt, receipt.length - END_BYTES);
}

export function* endsOf(receipt: Uint8Array): Generator<LogEnd, void, undefined> {
  for (const entry of readEntries(receipt, receipt.length - END_BYTES)) yield { ...entry, endOffset: entry.position };
}

/** Before a journal file is removed, so that no reader misses its blocks. The use stays. Throws DiskFault. */
export function dropReceipts(disk: Disk, path: string): void {
  if (!disk.exists(path + RECEIPTS_SUFFIX)) return;
  withFile(disk, path + RECEIPTS_SUFFIX, (file) => {
    if (file.size() > PAGE_BYTES) file.truncate(PAGE_BYTES);
    file.syncNow();
  });
}

/** Owner: one JournalFile. */
export class ReceiptWriter {
  readonly #file: DiskFile;
  #position = PAGE_BYTES;
  #pending: Uint8Array[] = [];
  #writing: Promise<void> | null = null;

  constructor(disk: Disk, journalPath: string) {
    this.#file = disk.file(journalPath + RECEIPTS_SUFFIX);
  }

  /** Once this resolves, no block of an earlier use is replayed. Rejects with a DiskFault. */
  async begin(use: Use): Promise<void> {
    while (this.#writing !== null) await this.#writing;
    const header = new Uint8Array(USE_END);
    sealBlock(header.subarray(USE_AT), BLOCK_HEADER_BYTES, use, scans().crc32c);
    // The truncation spares the fsync all receipts that are still in the page cache.
    await (this.#position > PAGE_BYTES ? this.#file.truncateSoon(PAGE_BYTES) : this.#file.createSoon("keep"));
    await this.#file.writeSoon([header], 0);
    await this.#file.sync();
    this.#position = PAGE_BYTES;
  }

  /** For a durable block that ends at `blockEnd`. No acknowledgement waits for a write on an I/O thread. */
  add(use: Use, blockEnd: number, entries: readonly { readonly tail: AppendedBytes }[]): void {
    let length = BLOCK_HEADER_BYTES + END_BYTES;
    for (const { tail } of entries) length += tail.log.journalNote!.place.length;
    const receipt = newBytes(length);
    let at = BLOCK_HEADER_BYTES;
    for (const { tail } of entries) at = writeEntryHead(receipt, at, tail.log.journalNote!.place, tail.endOffset, 0);
    writeInt64(receipt, at, blockEnd);
    sealBlock(receipt, length, use, scans().crc32c);
    this.#pending.push(receipt);
    if (this.#writing === null) this.#write();
  }

  /** Resolves when other processes can read the receipts that were added. */
  written(): Soon<void> {
    return this.#writing?.then(() => this.written());
  }

  remove(): Promise<void> {
    return this.#file.removeLater();
  }

  #write(): void {
    const pieces = this.#pending;
    const position = this.#position;
    this.#writing = null;
    if (pieces.length === 0) return;
    this.#pending = [];
    for (const { length } of pieces) this.#position += length;
    const writing = attempt(
      () => this.#file.writeSoon(pieces, position),
      (error) => {
        if (!(error instanceof DiskFault)) throw error; // a reader stops at the missing receipt
      },
    );
    if (writing instanceof Promise) this.#writing = writing.then(() => this.#write());
  }
}
