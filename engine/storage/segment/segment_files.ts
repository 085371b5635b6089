import type { Disk, DiskFile } from "../../io/disk.ts";
import type { Offset } from "../../core/model/offsets.ts";
import { TailedFile } from "./segment_file.ts";
import type { SegmentFileState } from "./segment_names.ts";
import {
  LOG_SUFFIX,
  OFFSET_INDEX_SUFFIX,
  TIME_INDEX_SUFFIX,
  TXN_INDEX_SUFFIX,
  segmentPath,
} from "./segment_names.ts";

/** Handles of the files of one segment. Handles touch nothing until used. */
export class SegmentFiles {
  readonly baseOffset: Offset;
  /** It lacks what write-behind holds, so batches are read from `batches`. */
  readonly log: DiskFile;
  readonly batches: TailedFile;
  readonly offsetIndex: DiskFile;
  readonly timeIndex: DiskFile;
  readonly txnIndex: DiskFile;

  /** `state`: the ending of names that are not in use yet. */
  constructor(disk: Disk, dir: string, baseOffset: Offset, state: SegmentFileState = "") {
    this.baseOffset = baseOffset;
    this.log = disk.file(segmentPath(dir, baseOffset, LOG_SUFFIX) + state);
    this.batches = new TailedFile(this.log);
    this.offsetIndex = disk.file(segmentPath(dir, baseOffset, OFFSET_INDEX_SUFFIX) + state);
    this.timeIndex = disk.file(segmentPath(dir, baseOffset, TIME_INDEX_SUFFIX) + state);
    this.txnIndex = disk.file(segmentPath(dir, baseOffset, TXN_INDEX_SUFFIX) + state);
  }

  *[Symbol.iterator](): IterableIterator<DiskFile> {
    yield this.log;
    yield this.offsetIndex;
    yield this.timeIndex;
    yield this.txnIndex;
  }

  close(): void {
    for (const file of this) file.close();
  }
}
