import type { Clock } from "../../io/clock.ts";
import type { Disk } from "../../io/disk.ts";
import { FileMemo } from "../../io/file_memo.ts";
import { CLEANER_FILE, LOG_START_FILE, OffsetCheckpoint, parseOffsetCheckpoint } from "./checkpoint_file.ts";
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

/** A missing or damaged file counts as empty, as it does at startup. Throws DiskFault. */
export function readForeignCheckpoint(disk: Disk, path: string): OffsetCheckpoint {
  const bytes = readUntorn(disk, path);
  const parsed = bytes && parseOffsetCheckpoint(bytes);
  return parsed?.ok === true ? parsed.value : new OffsetCheckpoint();
}
