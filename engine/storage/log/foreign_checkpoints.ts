import type { Clock } from "../../io/clock.ts";
import type { Disk } from "../../io/disk.ts";
import { FileMemo } from "../../io/file_memo.ts";
import {
  CLEANER_FILE,
  LOG_START_FILE,
  OffsetCheckpoint,
  intactEntries,
  parseOffsetCheckpoint,
} from "./checkpoint_file.ts";
import { readUntorn } from "./overwrite_sector.ts";

/** The checkpoints that a read of another process's log needs. */
export class ForeignCheckpoints {
  readonly starts: FileMemo<OffsetCheckpoint>;
  readonly cleaned: FileMemo<OffsetCheckpoint>;

  constructor(disk: Disk, clock: Clock | null, dir: string) {
    this.starts = memoOf(disk, clock, `${dir}/${LOG_START_FILE}`);
    this.cleaned = memoOf(disk, clock, `${dir}/${CLEANER_FILE}`);
  }
}

function memoOf(disk: Disk, clock: Clock | null, path: string): FileMemo<OffsetCheckpoint> {
  return new FileMemo({ disk, clock, paths: () => [path], load: () => readForeignCheckpoint(disk, path) });
}

/** Damaged entries count as missing, as they do at startup. Throws DiskFault. */
export function readForeignCheckpoint(disk: Disk, path: string): OffsetCheckpoint {
  const bytes = readUntorn(disk, path);
  if (bytes === null) return new OffsetCheckpoint();
  const parsed = parseOffsetCheckpoint(bytes);
  return parsed.ok ? parsed.value : intactEntries(bytes);
}
