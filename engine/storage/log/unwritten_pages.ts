/**
 * After a failed writeback, Linux keeps the pages readable and marks them clean, so no later fsync writes them.
 * Recovery therefore writes again what it accepts without proof of an fsync.
 */
import type { Offset } from "../../core/model/offsets.ts";
import type { Disk, DiskFile } from "../../io/disk.ts";
import { withFile } from "../../io/with_file.ts";
import { EPOCH_CHECKPOINT_FILE } from "./epoch_checkpoint.ts";
import { PARTITION_METADATA_FILE } from "./partition_metadata.ts";
import type { RecoveredLog } from "./recovery.ts";

export interface Writeback {
  /** The segments are known to be on the device below this offset. */
  readonly fsyncedOffset: number;
  /** False: the last run is known to have seen no disk fault. */
  readonly mayHaveFailed: boolean;
}

const CHUNK_BYTES = 1 << 20;
/** A process that is killed during a failing fsync sees no fault. This covers that write, at a bounded cost. */
const LAST_WRITE_BYTES = 1 << 20;

/** The caller fsyncs the files. Throws DiskFault. */
export function rewriteUnproven(disk: Disk, dir: string, recovered: RecoveredLog, writeback: Writeback): void {
  const { fsyncedOffset, mayHaveFailed } = writeback;
  const { active, indexFiles, sealed, writtenFiles } = recovered;
  if (!recovered.report.wasUnclean) return;
  let budget = mayHaveFailed ? Infinity : LAST_WRITE_BYTES;
  for (const segment of active === null ? [] : [active, ...sealed.toReversed()]) {
    const { file, readableBytes, readableEnd } = segment;
    if (readableEnd <= fsyncedOffset || budget === 0) break;
    const from = Math.max(segment.positionBefore(fsyncedOffset as Offset), readableBytes - budget);
    rewrite(file, from, readableBytes);
    budget -= readableBytes - from;
  }
  if (!mayHaveFailed) return;
  for (const { path } of new Set([...indexFiles, ...writtenFiles])) rewriteFile(disk, path);
  // Only a new log writes these two in place.
  if (fsyncedOffset > 0) return;
  for (const name of [PARTITION_METADATA_FILE, EPOCH_CHECKPOINT_FILE]) rewriteFile(disk, `${dir}/${name}`);
}

function rewriteFile(disk: Disk, path: string): void {
  const sizeBytes = disk.fileSize(path);
  if (sizeBytes > 0) withFile(disk, path, (file) => rewrite(file, 0, sizeBytes));
}

function rewrite(file: DiskFile, from: number, to: number): void {
  const chunk = new Uint8Array(Math.min(CHUNK_BYTES, to - from));
  for (let at = from; at < to; at += chunk.length) {
    file.write([chunk.subarray(0, file.read(chunk, 0, Math.min(chunk.length, to - at), at))], at);
  }
}
