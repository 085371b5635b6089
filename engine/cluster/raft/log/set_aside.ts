/** Whatever leaves a Raft log without being known as obsolete goes to `set-aside/N` in its folder. */
import type { Disk } from "../../../io/disk.ts";
import type { Logger } from "../../../io/logger.ts";
import { SET_ASIDE_FOLDER } from "../../../storage/log/directory_names.ts";
import { EPOCH_CHECKPOINT_FILE } from "../../../storage/log/epoch_checkpoint.ts";
import { listLogFiles } from "../snapshots/find_snapshot.ts";
import type { LogBreak } from "../../../storage/log/verdict.ts";
import { parseSnapshotName } from "../snapshots/snapshot_file.ts";

/** Returns the path of a new, empty folder. */
function newAsideFolder(disk: Disk, folder: string): string {
  const parent = `${folder}/${SET_ASIDE_FOLDER}`;
  disk.makeDirectory(parent);
  disk.syncDirectory(folder);
  const path = `${parent}/${Math.max(0, ...disk.list(parent).map(Number).filter(Number.isInteger)) + 1}`;
  disk.makeDirectory(path);
  disk.syncDirectory(parent);
  return path;
}

/** Moves the files durably, in the given order. Returns where they are. */
export function setAside(
  disk: Disk,
  folder: string,
  names: readonly string[],
  aside = newAsideFolder(disk, folder),
): string {
  for (const name of names) {
    disk.rename(`${folder}/${name}`, `${aside}/${name}`);
    disk.syncDirectory(aside);
    disk.syncDirectory(folder);
  }
  return aside;
}

/** The files with a log's records, newest first: a crash while they are moved leaves a prefix of the log. */
export function recordFilesIn(disk: Disk, folder: string): string[] {
  const names = disk.list(folder);
  return [
    ...listLogFiles(disk, folder).logs.toReversed(),
    ...names.filter((name) => name === EPOCH_CHECKPOINT_FILE),
    ...names.filter((name) => parseSnapshotName(name) !== null).reverse(),
  ];
}

/** Truncates the log at the break, and keeps what followed it. */
export function truncateAtBreak(disk: Disk, folder: string, broken: LogBreak, logger: Logger): void {
  const { position, reason, segment } = broken;
  const path = `${folder}/${segment}`;
  const keptIn = newAsideFolder(disk, folder);
  if (position > 0) disk.replaceFile(`${keptIn}/${segment}.from-${position}`, tailOf(disk, path, position));
  const later = listLogFiles(disk, folder).logs.filter((name) => (position > 0 ? name > segment : name >= segment));
  setAside(disk, folder, later.reverse(), keptIn);
  logger.warn("a Raft log was truncated at an invalid batch", { path, position, reason, keptIn });
  if (position === 0) return;
  const file = disk.file(path);
  try {
    file.truncate(position);
    file.syncNow();
  } finally {
    file.close();
  }
}

function tailOf(disk: Disk, path: string, position: number): Uint8Array {
  return disk.readAll(path)!.subarray(position);
}
