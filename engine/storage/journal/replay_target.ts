import { METADATA_TOPIC_ID } from "../../core/base/uuid.ts";
import type { Offset } from "../../core/model/offsets.ts";
import { baseOffsetOf } from "../../core/model/record_batch.ts";
import type { Disk, DiskFile } from "../../io/disk.ts";
import { BatchSearch } from "../log/batch_search.ts";
import type { FoundBatch } from "../log/batch_search.ts";
import { parsePartitionDirectory } from "../log/directory_names.ts";
import { PARTITION_METADATA_FILE, parsePartitionMetadata } from "../log/partition_metadata.ts";
import { segmentNames } from "../log/recovery_files.ts";
import { indexedPosition } from "../log/truncate_files.ts";
import { rewritePages } from "../segment/rewrite_pages.ts";
import { LOG_SUFFIX, parseSegmentFileName } from "../segment/segment_names.ts";
import type { Entry, Place } from "./journal_format.ts";
import { isZeros } from "../../core/base/zeros.ts";

/**
 * How an entry relates to its segment.
 *
 *   present    the segment has the same bytes
 *   continues  it follows the valid batch before it, and replaces no other valid batch
 *   detached   it replaces no valid batch, but what should precede it is not there
 *   conflicts  the segment has a different valid batch there
 */
export type Fit = "present" | "continues" | "detached" | "conflicts";

const BASE_OFFSET_BYTES = 8;

/** The segment that some journal entries name. Errors: DiskFault. */
export class ReplayTarget {
  readonly folder: string;
  readonly file: DiskFile;
  exists: boolean;
  /** False: the topic id of the directory is unreadable. */
  readonly isIdentified: boolean;
  /** A batch boundary: the end of the last entry that was written. */
  writtenBytes = 0;
  hasConflict = false;
  /** No page of a failed writeback is left between the first entry and here. */
  #rewrittenBytes = 0;
  readonly #disk: Disk;
  readonly #dir: string;
  readonly #baseOffset: Offset;

  /** Null: the data directory `dir` does not have that log any more. */
  static find(disk: Disk, dir: string, { path, topicId }: Place): ReplayTarget | null {
    const [folder = "", fileName = "", ...rest] = path.split("/");
    const name = parseSegmentFileName(fileName);
    if (name?.kind !== LOG_SUFFIX || name.state !== "" || rest.length > 0) return null;
    if (parsePartitionDirectory(folder)?.kind !== "live" || !disk.isDirectory(`${dir}/${folder}`)) return null;
    const stored = disk.readAll(`${dir}/${folder}/${PARTITION_METADATA_FILE}`);
    const metadata = parsePartitionMetadata(stored ?? new Uint8Array(0));
    // A Raft log is never deleted or created anew.
    const storedId = topicId === METADATA_TOPIC_ID ? topicId : metadata.ok ? metadata.value.topicId : null;
    if (storedId !== null && storedId !== topicId) return null;
    return new ReplayTarget(disk, `${dir}/${path}`, name.baseOffset, storedId !== null);
  }

  private constructor(disk: Disk, path: string, baseOffset: Offset, isIdentified: boolean) {
    this.#disk = disk;
    this.#dir = path.slice(0, path.lastIndexOf("/"));
    this.#baseOffset = baseOffset;
    this.folder = this.#dir.slice(this.#dir.lastIndexOf("/") + 1);
    this.file = disk.file(path);
    this.exists = disk.exists(path);
    this.isIdentified = isIdentified;
  }

  /** Retention never deletes the last segment, so a missing one was lost, and the journal may have its only records. */
  recreateIfLost(): void {
    if (this.exists) return;
    if (segmentNames(this.#disk, this.#dir)?.bases.some((base) => base > this.#baseOffset) !== false) return;
    this.file.create();
    this.#disk.syncDirectory(this.#dir);
    this.exists = true;
  }

  has(entry: Entry): boolean {
    return Buffer.compare(this.#stored(entry), entry.bytes) === 0;
  }

  /** Also for an entry that is present, because the page cache may have what the device lacks. */
  write({ bytes, position }: Entry): void {
    const end = position + bytes.length;
    if (end > this.#rewrittenBytes) {
      this.#rewrittenBytes = rewritePages(this.file, Math.max(position, this.#rewrittenBytes), end);
    }
    this.file.write([bytes], position);
    this.writtenBytes = end;
  }

  fitOf(entry: Entry): Fit {
    const { bytes, position } = entry;
    const stored = this.#stored(entry);
    if (Buffer.compare(stored, bytes) === 0) return "present";
    if (position === this.writtenBytes && isZeros(stored)) return "continues";
    const search = new BatchSearch(this.file);
    let follows = position === this.writtenBytes;
    for (const batch of search.batches(
      this.#boundaryBefore(entry, search),
      this.#baseOffset,
      position + bytes.length,
    )) {
      const end = batch.position + batch.sizeBytes;
      if (end > position && !isPartOf(batch, entry)) return "conflicts";
      if (end === position) follows = batch.lastOffset < baseOffsetOf(bytes, 0);
    }
    return follows ? "continues" : "detached";
  }

  #boundaryBefore({ bytes, position }: Entry, search: BatchSearch): number {
    if (this.writtenBytes === position) return position;
    const indexed = indexedPosition(this.#disk, this.#dir, this.#baseOffset, baseOffsetOf(bytes, 0));
    const isBoundary = indexed > 0 && indexed < position && search.batchAt(indexed, this.#baseOffset) !== null;
    return Math.max(isBoundary ? indexed : 0, this.writtenBytes < position ? this.writtenBytes : 0);
  }

  #stored({ bytes: { length }, position }: Entry): Uint8Array {
    if (sharedBuffer.length < length) sharedBuffer = new Uint8Array(length);
    return sharedBuffer.subarray(0, this.file.read(sharedBuffer, 0, length, position));
  }
}

let sharedBuffer = new Uint8Array(0);

/** Finds each segment once. */
export class ReplayTargets {
  readonly #find: (place: Entry) => ReplayTarget | null;
  readonly #found = new Map<string, ReplayTarget | null>();

  constructor(disk: Disk, dir: string) {
    this.#find = (place) => ReplayTarget.find(disk, dir, place);
  }

  get all(): ReplayTarget[] {
    return [...this.#found.values()].filter((target) => target !== null);
  }

  /** Null: the segment is gone, or not known to be the entry's. */
  of(entry: Entry, isOfThisLife: boolean): ReplayTarget | null {
    const key = `${entry.topicId} ${entry.path}`;
    const known = this.#found.get(key);
    if (known !== undefined) return known;
    const target = this.#find(entry);
    if (isOfThisLife) target?.recreateIfLost();
    // Operators remove `partition.metadata`. The log is then known by the batches of its first entry.
    const isOurs = target?.exists === true && (target.isIdentified || isOfThisLife || target.has(entry));
    if (!isOurs) target?.file.close();
    this.#found.set(key, isOurs ? target : null);
    return isOurs ? target : null;
  }

  close(): void {
    for (const { file } of this.all) file.close();
  }
}

/** A torn write can spoil the base offset alone, which no checksum covers. */
function isPartOf(batch: FoundBatch, entry: Entry): boolean {
  const at = batch.position - entry.position;
  const expected = entry.bytes.subarray(at + BASE_OFFSET_BYTES, at + batch.sizeBytes);
  return at >= 0 && Buffer.compare(batch.bytes.subarray(BASE_OFFSET_BYTES), expected) === 0;
}
