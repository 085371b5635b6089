import {
  readInt32, readInt64, readUint16, writeInt16, writeInt32, writeInt64,
} from "../../core/base/int64.ts";
import { assert } from "../../core/base/assert.ts";
import { uuidFromBytes } from "../../core/base/uuid.ts";
import type { Uuid } from "../../core/base/uuid.ts";
import { writeUuid } from "../../core/wire/uuid_text.ts";
import { finishPages } from "../../../native/page_work.ts";
import type { PageCopy, PageWork } from "../../../native/page_work.ts";

/**
 * The bytes of a journal file: blocks, each written with one sync, each at the start of a page.
 *
 *   block   magic | crc32c | generation | key | length | entry ... entry |  ... to the next page
 *   entry   bytes | path bytes | topic id | position | path | the bytes that stand there in that file
 *
 * `crc32c` covers everything behind it. `generation` is the same in all blocks of one use of the file, and
 * higher in the next: what is left of an earlier use ends the reading. `key` is drawn for each journal: what
 * a client sends cannot pass for a block where an entry of an earlier use is read as one.
 *
 * A block that began while earlier ones were in flight starts with an entry without a path, whose position says how
 * far the file was durable then. Without one, it was durable up to the block itself.
 */
const MAGIC = 0x4d52_4a31; // "MRJ1"
const CRC_AT = 4;
const GENERATION_AT = 8;
const KEY_AT = 16;
const LENGTH_AT = 32;
export const BLOCK_HEADER_BYTES = 36;

const PATH_BYTES_AT = 4;
const TOPIC_ID_AT = 6;
const POSITION_AT = 22;
const PATH_AT = 30;
const NO_PLACE = new Uint8Array(PATH_AT);

/** Blocks start at multiples of this: no page with something acknowledged is ever written again. */
export const PAGE_BYTES = 4096;

/** A block is read and written whole. Three thousand logs with a record of 1 KiB each fit into one. */
export const BLOCK_BYTES_MAX = 4 << 20;

/** They take turns, so the generation of each rises in steps of two. */
export const JOURNAL_FILES = ["0", "1"] as const;

export type Crc32c = (bytes: Uint8Array, start: number, end: number) => number;

/** Where the bytes of an entry belong. */
export interface Place {
  readonly topicId: Uuid;
  /** Within the data directory: `orders-0/00000000000000000042.log`. */
  readonly path: string;
}

/** One use of one journal file. */
export interface Use {
  readonly generation: number;
  readonly key: Uuid;
}

export interface Entry extends Place {
  readonly position: number;
  readonly bytes: Uint8Array;
}

/** What is the same in all entries of one file; length and position are filled in by `writeEntryHead`. */
export function encodePlace({ topicId, path }: Place): Uint8Array {
  const head = new Uint8Array(PATH_AT + path.length);
  writeInt16(head, PATH_BYTES_AT, path.length);
  writeUuid(topicId, head, TOPIC_ID_AT);
  const { read, written } = new TextEncoder().encodeInto(path, head.subarray(PATH_AT));
  assert(read === written && written === path.length, "names are of one byte a character", path);
  return head;
}

/** Writes an entry's head at `at` and returns where its `length` bytes go. */
export function writeEntryHead(
  block: Uint8Array,
  at: number,
  place: Uint8Array,
  position: number,
  length: number,
): number {
  block.set(place, at);
  writeInt32(block, at, length);
  writeInt64(block, at + POSITION_AT, position);
  return at + place.length;
}

/** Begins the entries of a block that overlaps others, and returns where the next goes. */
export function writeOverlap(block: Uint8Array, durableBytes: number): number {
  return writeEntryHead(block, BLOCK_HEADER_BYTES, NO_PLACE, durableBytes, 0);
}

/** How far the file was durable when the whole block at `position` began. */
export function durableBefore(block: Uint8Array, length: number, position: number): number {
  return overlaps(block, length) ? readInt64(block, BLOCK_HEADER_BYTES + POSITION_AT) : position;
}

function overlaps(block: Uint8Array, length: number): boolean {
  return length > BLOCK_HEADER_BYTES && readUint16(block, BLOCK_HEADER_BYTES + PATH_BYTES_AT) === 0;
}

/** Completes a block whose entries stand in [BLOCK_HEADER_BYTES, length). */
export function sealBlock(block: Uint8Array, length: number, use: Use, crc32c: Crc32c): void {
  finishPages(block, beginSeal(block, length, use, []), crc32c);
}

/** Writes the header, and returns the work that completes the block. `copies`: what its entries still lack. */
export function beginSeal(block: Uint8Array, length: number, use: Use, copies: readonly PageCopy[]): PageWork {
  writeInt32(block, 0, MAGIC);
  writeInt64(block, GENERATION_AT, use.generation);
  writeUuid(use.key, block, KEY_AT);
  writeInt32(block, LENGTH_AT, length);
  return { copies, checkedStart: GENERATION_AT, checkedEnd: length, checksumAt: CRC_AT };
}

export function pagesUpTo(length: number): number {
  return Math.ceil(length / PAGE_BYTES) * PAGE_BYTES;
}

export interface Block extends Use {
  readonly length: number;
}

/** How long the block that begins with these bytes says that it is; null when none begins there. */
export function blockLength(bytes: Uint8Array): number | null {
  if (bytes.length < BLOCK_HEADER_BYTES || readInt32(bytes, 0) !== MAGIC) return null;
  const length = readInt32(bytes, LENGTH_AT);
  return length >= BLOCK_HEADER_BYTES && length <= BLOCK_BYTES_MAX ? length : null;
}

/** The block at the start of `bytes`; null when there is no whole one. */
export function readBlock(bytes: Uint8Array, crc32c: Crc32c): Block | null {
  const length = blockLength(bytes);
  if (length === null || length > bytes.length) return null;
  if ((crc32c(bytes, GENERATION_AT, length) | 0) !== readInt32(bytes, CRC_AT)) return null;
  return { ...useOf(bytes), length };
}

/** What the header says, which may be that of a corrupt block. */
export function useOf(header: Uint8Array): Use {
  return { generation: readInt64(header, GENERATION_AT), key: uuidFromBytes(header, KEY_AT) };
}

/** Whether the header, which may be that of a corrupt block, names this use. */
export function isOfUse(header: Uint8Array, { generation, key }: Use): boolean {
  return readInt64(header, GENERATION_AT) === generation && uuidFromBytes(header, KEY_AT) === key;
}

/** Copies the generation and the key from one block header to another. */
export function copyUse(source: Uint8Array, target: Uint8Array): void {
  target.set(source.subarray(GENERATION_AT, LENGTH_AT), GENERATION_AT);
}

/** The entries of a block that `readBlock` found whole. `bytes` are views. */
export function* readEntries(block: Uint8Array, length: number): Generator<Entry, void, undefined> {
  for (let at = BLOCK_HEADER_BYTES + (overlaps(block, length) ? PATH_AT : 0); at < length; ) {
    const bytesAt = at + PATH_AT + readUint16(block, at + PATH_BYTES_AT);
    const end = bytesAt + readInt32(block, at);
    assert(end <= length, "an entry beyond the end of its block", end, length);
    yield {
      topicId: uuidFromBytes(block, at + TOPIC_ID_AT),
      path: new TextDecoder().decode(block.subarray(at + PATH_AT, bytesAt)),
      position: readInt64(block, at + POSITION_AT),
      bytes: block.subarray(bytesAt, end),
    };
    at = end;
  }
}
