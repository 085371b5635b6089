import type { Disk, DiskFile } from "../../io/disk.ts";
import type { Offset } from "../../core/model/offsets.ts";
import { TailedFile } from "./segment_file.ts";
import type { SegmentFileKind, SegmentFileState } from "./segment_names.ts";
import {
  LOG_SUFFIX,
  OFFSET_INDEX_SUFFIX,
  TIME_INDEX_SUFFIX,
  TXN_INDEX_SUFFIX,
  segmentPath,
} from "./segment_names.ts";

/** Handles of the files of one segment. Each is made at its first use, because most segments are never read. */
export class SegmentFiles {
  readonly baseOffset: Offset;
  readonly #disk: Disk;
  readonly #dir: string;
  readonly #state: SegmentFileState;
  #log: DiskFile | null = null;
  #batches: TailedFile | null = null;
  #offsetIndex: DiskFile | null = null;
  #timeIndex: DiskFile | null = null;
  #txnIndex: DiskFile | null = null;
  #isClosed = false;

  /** `state`: the ending of names that are not in use yet. */
  constructor(disk: Disk, dir: string, baseOffset: Offset, state: SegmentFileState = "") {
    this.baseOffset = baseOffset;
    this.#disk = disk;
    this.#dir = dir;
    this.#state = state;
  }

  /** It lacks what write-behind holds, so batches are read from `batches`. */
  get log(): DiskFile {
    return (this.#log ??= this.#handle(LOG_SUFFIX));
  }

  get batches(): TailedFile {
    return (this.#batches ??= new TailedFile(this.log));
  }

  get offsetIndex(): DiskFile {
    return (this.#offsetIndex ??= this.#handle(OFFSET_INDEX_SUFFIX));
  }

  get timeIndex(): DiskFile {
    return (this.#timeIndex ??= this.#handle(TIME_INDEX_SUFFIX));
  }

  get txnIndex(): DiskFile {
    return (this.#txnIndex ??= this.#handle(TXN_INDEX_SUFFIX));
  }

  #handle(kind: SegmentFileKind): DiskFile {
    const file = this.#disk.file(segmentPath(this.#dir, this.baseOffset, kind) + this.#state);
    if (this.#isClosed) file.close();
    return file;
  }

  *[Symbol.iterator](): IterableIterator<DiskFile> {
    yield this.log;
    yield this.offsetIndex;
    yield this.timeIndex;
    yield this.txnIndex;
  }

  /** See DiskFile.closeIdle. */
  closeIdle(): void {
    for (const file of this.#made()) file?.closeIdle();
  }

  /** For files that were never renamed, and whose index handles nobody holds. */
  forgetIndexHandles(): void {
    for (const file of [this.#offsetIndex, this.#timeIndex, this.#txnIndex]) file?.close();
    this.#offsetIndex = this.#timeIndex = this.#txnIndex = null;
  }

  close(): void {
    this.#isClosed = true;
    for (const file of this.#made()) file?.close();
  }

  #made(): readonly (DiskFile | null)[] {
    return [this.#log, this.#offsetIndex, this.#timeIndex, this.#txnIndex];
  }
}
