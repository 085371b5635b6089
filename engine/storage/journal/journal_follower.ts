import type { Uuid } from "../../core/base/uuid.ts";
import { batchesIn } from "../../core/model/batch_run.ts";
import { nextOffsetOf } from "../../core/model/record_batch.ts";
import type { Clock } from "../../io/clock.ts";
import type { Disk } from "../../io/disk.ts";
import { FileMemo } from "../../io/file_memo.ts";
import { scans } from "../../io/scans.ts";
import { withFile } from "../../io/with_file.ts";
import { JOURNAL_DIRECTORY } from "../log/directory_names.ts";
import type { JournalWatch } from "../log/read_only_log.ts";
import {
  JOURNAL_FILES,
  PAGE_BYTES,
  blockLength,
  isOfUse,
  pagesUpTo,
  readBlock,
  readEntries,
} from "./journal_format.ts";
import type { Entry, Place, Use } from "./journal_format.ts";
import { RECEIPTS_SUFFIX, USE_END, blockEndOf, endsOf, receiptsIn, useIn } from "./receipts.ts";
import type { LogEnd } from "./receipts.ts";
import { unlessGone } from "./stored_journal.ts";

/** How far one use of a journal file has been followed. */
interface Cursor {
  readonly path: string;
  readonly use: Use;
  nextReceiptAt: number;
  nextBlockAt: number;
}

/** A durable block that has an entry of a watched log. */
interface KnownBlock {
  readonly cursor: Cursor;
  readonly position: number;
  readonly endOffset: number;
}

/**
 * Follows another process's journal by its receipts, and reads a block only if a watched log lacks its part. The parts
 * of a joint commit reach their segments one by one, but all after the receipt. Errors: DiskFault.
 */
export class JournalFollower {
  readonly #disk: Disk;
  /** Loading it reads the new receipts. */
  readonly #receipts: FileMemo<void>;
  readonly #cursors = new Map<string, Cursor>();
  /** By `keyOf`. */
  readonly #watched = new Map<string, KnownBlock[]>();

  constructor(disk: Disk, clock: Clock, dir: string) {
    this.#disk = disk;
    const paths = JOURNAL_FILES.map((name) => `${dir}/${JOURNAL_DIRECTORY}/${name}`);
    const receipts = paths.map((path) => path + RECEIPTS_SUFFIX);
    const load = (): void => paths.forEach((path) => unlessGone(() => this.#readReceipts(path)));
    this.#receipts = new FileMemo({ disk, clock, paths: () => receipts, load });
  }

  /** Covers the blocks from now on; `journaledRuns` finds the earlier ones. */
  watch(topicId: Uuid, folder: string): JournalWatch {
    const key = keyOf({ topicId, path: `${folder}/` });
    this.#receipts.get();
    this.#watched.set(key, []);
    return {
      durableEnd: () => {
        this.#receipts.get();
        return (this.#watched.get(key) ?? []).reduce((end, { endOffset }) => Math.max(end, endOffset), 0);
      },
      entriesBeyond: (offset) => this.#entriesBeyond(key, offset),
      close: () => void this.#watched.delete(key),
    };
  }

  /**
   * `journaledRuns` also finds blocks that have no receipt, after a crash or during their fsync. This makes them
   * durable, and known to the other watched logs.
   */
  adoptUnreceipted(sync: (path: string) => void): void {
    this.#receipts.get();
    for (const cursor of this.#cursors.values()) {
      for (let block; (block = this.#blockAt(cursor, cursor.nextBlockAt)) !== null;) {
        sync(cursor.path);
        this.#note(
          cursor,
          Array.from(readEntries(block, block.length), endOf),
          cursor.nextBlockAt + pagesUpTo(block.length),
        );
      }
    }
  }

  #readReceipts(path: string): void {
    const size = this.#disk.fileSize(path + RECEIPTS_SUFFIX);
    if (size < 0) return this.#forget(path);
    const use = useIn(this.#read(path + RECEIPTS_SUFFIX, 0, USE_END));
    const known = this.#cursors.get(path)?.use;
    if (use === null) return;
    if (use.generation !== known?.generation || use.key !== known.key) {
      this.#forget(path);
      this.#cursors.set(path, { path, use, nextReceiptAt: PAGE_BYTES, nextBlockAt: 0 });
    }
    const cursor = this.#cursors.get(path)!;
    if (size <= cursor.nextReceiptAt) return;
    const bytes = this.#read(path + RECEIPTS_SUFFIX, cursor.nextReceiptAt, size - cursor.nextReceiptAt);
    for (const receipt of receiptsIn(bytes, use)) {
      cursor.nextReceiptAt += receipt.length;
      if (blockEndOf(receipt) > cursor.nextBlockAt) this.#note(cursor, endsOf(receipt), blockEndOf(receipt));
    }
  }

  #note(cursor: Cursor, ends: Iterable<LogEnd>, blockEnd: number): void {
    for (const end of this.#watched.size === 0 ? [] : ends) {
      this.#watched.get(keyOf(end))?.push({ cursor, position: cursor.nextBlockAt, endOffset: end.endOffset });
    }
    cursor.nextBlockAt = blockEnd;
  }

  /** A use ends only when the segments have all of it. */
  #forget(path: string): void {
    if (!this.#cursors.delete(path)) return;
    for (const [key, blocks] of this.#watched) {
      this.#watched.set(
        key,
        blocks.filter(({ cursor }) => cursor.path !== path),
      );
    }
  }

  #entriesBeyond(key: string, offset: number): Entry[] {
    const blocks = this.#watched.get(key)?.filter(({ endOffset }) => endOffset > offset);
    if (blocks === undefined) return [];
    this.#watched.set(
      key,
      blocks.sort((one, other) => one.endOffset - other.endOffset),
    );
    return blocks.flatMap(({ cursor, position }) => {
      const block = this.#blockAt(cursor, position);
      return block === null ? [] : [...readEntries(block, block.length)].filter((entry) => keyOf(entry) === key);
    });
  }

  /** Null if no whole block of the cursor's use is there. */
  #blockAt({ path, use }: Cursor, position: number): Uint8Array | null {
    return unlessGone(() => {
      const page = this.#read(path, position, PAGE_BYTES);
      const length = blockLength(page);
      if (length === null) return null;
      const block = length <= page.length ? page.subarray(0, length) : this.#read(path, position, length);
      return readBlock(block, scans().crc32c) !== null && isOfUse(block, use) ? block : null;
    });
  }

  /** By name each time, because the owner removes the journal and creates it again. */
  #read(path: string, position: number, length: number): Uint8Array {
    const bytes = new Uint8Array(length);
    return withFile(this.#disk, path, (file) => bytes.subarray(0, file.read(bytes, 0, length, position)));
  }
}

function keyOf({ path, topicId }: Place): string {
  return `${topicId} ${path.slice(0, path.indexOf("/"))}`;
}

function endOf(entry: Entry): LogEnd {
  const last = [...batchesIn(entry.bytes, 0, entry.bytes.length)].at(-1);
  return { ...entry, endOffset: last === undefined ? 0 : nextOffsetOf(entry.bytes, last.start) };
}
