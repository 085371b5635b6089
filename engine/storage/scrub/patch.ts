import type { Disk } from "../../io/disk.ts";
import type { SegmentFile } from "../segment/segment_file.ts";
import type { Offset } from "../../core/model/offsets.ts";
import { ATTRIBUTES_AT, crcOf } from "../../core/model/record_batch.ts";
import { scans } from "../../io/scans.ts";
import type { CleaningPace } from "../cleaner/clean_pace.ts";
import type { Log } from "../log/log.ts";
import { headerAt } from "../log/batch_header.ts";
import { copyBatches } from "./copy_stream.ts";
import type { CopySource } from "./copy_stream.ts";
import type { DamagedRange } from "../log/damage.ts";

export interface PatchTask {
  readonly disk: Disk;
  readonly log: Log;
  readonly file: SegmentFile;
  readonly range: DamagedRange;
  readonly isCompacted: boolean;
  readonly bytesMax: number;
  readonly primary: CopySource;
  readonly fallbacks: readonly CopySource[];
  readonly pace: CleaningPace;
  /** Throws CleaningAborted once the file is not part of the log any more. */
  readonly guard: () => void;
}

/**
 * Overwrites a damaged range in place with the same batches from another replica. Nothing else in the file
 * changes and the indexes stay valid, so a crash at any point leaves the range repaired or still damaged.
 *
 * False, with nothing written: the range cannot be patched, mostly because the replicas were compacted
 * differently. Rejects with NoGoodCopy, CleaningAborted or a DiskFault.
 */
export async function patchRange(task: PatchTask): Promise<boolean> {
  const { file, guard, log, pace, range } = task;
  const sizeBytes = range.endPosition - range.position;
  if (range.isUnreadable || sizeBytes > task.bytesMax) return false;
  const damaged = await pace.during(readDamaged(task));
  const patch = new Uint8Array(sizeBytes);
  let filled = 0;
  const from = Math.max(range.from, log.logStartOffset) as Offset;
  const request = { ...task, native: scans(), from, to: range.to, knowsLength: true };
  for await (const run of copyBatches(request)) {
    for (const { bytes } of run) {
      if (filled + bytes.length > sizeBytes || isAnotherBatch(damaged.subarray(filled), bytes)) return false;
      patch.set(bytes, filled);
      filled += bytes.length;
    }
  }
  if (filled < sizeBytes) return false;
  guard();
  await pace.during(file.patch(patch, range.position));
  return true;
}

async function readDamaged({ disk, file, range: { endPosition, position } }: PatchTask): Promise<Uint8Array> {
  const reader = disk.directReader(file.path);
  try {
    return await file.readFromDevice(reader, position, endPosition - position);
  } finally {
    reader.close();
  }
}

/** Damage seldom changes both a batch's checksum and what it covers while it leaves the length alone. */
function isAnotherBatch(damaged: Uint8Array, copy: Uint8Array): boolean {
  const header = headerAt(damaged, 0);
  if (header === null || header.isLegacy || header.sizeBytes !== copy.length) return false;
  if (crcOf(damaged, 0) === crcOf(copy, 0)) return false;
  return Buffer.compare(damaged.subarray(ATTRIBUTES_AT, copy.length), copy.subarray(ATTRIBUTES_AT)) !== 0;
}
