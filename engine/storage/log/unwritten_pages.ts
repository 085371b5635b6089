/** Recovery writes again what it accepts without proof of an fsync: see segment/rewrite_pages.ts. */
import type { Offset } from "../../core/model/offsets.ts";
import type { Disk, DiskFile } from "../../io/disk.ts";
import { withFile } from "../../io/with_file.ts";
import type { ActiveSegment } from "../segment/active_segment.ts";
import { rewritePages } from "../segment/rewrite_pages.ts";
import type { SealedSegment } from "../segment/sealed_segment.ts";
import { EPOCH_CHECKPOINT_FILE } from "./epoch_checkpoint.ts";
import { PARTITION_METADATA_FILE } from "./partition_metadata.ts";
import type { RunEnd } from "./run_end.ts";

export interface Writeback {
  /** The segments are known to be on the device below this offset. */
  readonly fsyncedOffset: number;
  readonly runEnd: RunEnd;
}

/** See RecoveredLog. */
interface RecoveredFiles {
  readonly active: ActiveSegment | null;
  readonly remembered: readonly SealedSegment[];
  readonly indexFiles: readonly DiskFile[];
  readonly writtenFiles: readonly DiskFile[];
}

/** A process that is killed during a failing fsync sees no fault. This covers that write, at a bounded cost. */
const LAST_WRITE_BYTES = 1 << 20;

/**
 * Comes before the segment is truncated to `validBytes`, which would make its last page dirty. The caller fsyncs the
 * file. Throws DiskFault.
 */
export function rewriteSegment(segment: ActiveSegment | SealedSegment, validBytes: number, writeback: Writeback): void {
  const { fsyncedOffset, runEnd } = writeback;
  if (runEnd === "clean") return;
  const mayHaveFailed = runEnd === "unknown";
  if (segment.nextOffset > fsyncedOffset) {
    const least = mayHaveFailed ? 0 : validBytes - LAST_WRITE_BYTES;
    rewritePages(segment.files.log, Math.max(segment.positionBefore(fsyncedOffset as Offset), least), validBytes);
  } else if (mayHaveFailed) {
    // A failed write may begin in the page that the next append uses.
    rewritePages(segment.files.log, validBytes, validBytes);
  }
}

/** For the files that recovery has not passed to `rewriteSegment`. The caller fsyncs them. Throws DiskFault. */
export function rewriteUnproven(disk: Disk, dir: string, recovered: RecoveredFiles, writeback: Writeback): void {
  const { fsyncedOffset, runEnd } = writeback;
  if (runEnd === "clean") return;
  const mayHaveFailed = runEnd === "unknown";
  const { active, indexFiles, remembered, writtenFiles } = recovered;
  let laterBytes = active?.readableBytes ?? 0;
  for (const segment of remembered.toReversed()) {
    if (laterBytes >= LAST_WRITE_BYTES && !mayHaveFailed) break;
    rewriteSegment(segment, segment.readableBytes, writeback);
    laterBytes += segment.readableBytes;
  }
  if (!mayHaveFailed) return;
  for (const { path } of new Set([...indexFiles, ...writtenFiles])) rewriteFile(disk, path);
  // Only a new log writes these two in place.
  if (fsyncedOffset > 0) return;
  for (const name of [PARTITION_METADATA_FILE, EPOCH_CHECKPOINT_FILE]) rewriteFile(disk, `${dir}/${name}`);
}

function rewriteFile(disk: Disk, path: string): void {
  const sizeBytes = disk.fileSize(path);
  if (sizeBytes > 0) withFile(disk, path, (file) => rewritePages(file, 0, sizeBytes));
}
