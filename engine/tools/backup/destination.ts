import type { Disk, DiskLock } from "../../io/disk.ts";
import * as checkpoint from "../../storage/log/checkpoint_file.ts";
import {
  BROKERS_DIRECTORY,
  LOCK_FILE,
  LOST_AND_FOUND,
  RESTORING_DIRECTORY,
} from "../../storage/log/directory_names.ts";
import { createLogEnvironment } from "../../storage/segment/log_environment.ts";
import type { LogEnvironment } from "../../storage/segment/log_environment.ts";
import { DiskFault, UsageError } from "../../core/model/errors.ts";
import type { DirectoryPlace } from "../../cluster/store/several_directories.ts";
import { makeDirectories } from "../../cluster/store/held_directories.ts";
import type { Tools } from "./tools.ts";

const KEPT: readonly string[] = [LOCK_FILE, LOST_AND_FOUND];

/**
 * Throws UsageError unless the directory is absent, empty, or left over from an unfinished restore. Empty directories
 * for further brokers may be there, because they can be mount points.
 */
export function requireVacant({ dir, disk }: DirectoryPlace): void {
  if (!disk.exists(dir)) return;
  const isUnfinished = disk.isDirectory(`${dir}/${RESTORING_DIRECTORY}`);
  const isSpare = (name: string): boolean => KEPT.includes(name) || name === BROKERS_DIRECTORY;
  if (!isUnfinished && !(disk.isDirectory(dir) && disk.list(dir).every(isSpare))) {
    throw new UsageError(`${dir} is not empty, and a restore overwrites nothing: name a new directory`);
  }
  // The marker says nothing about what a link leads to.
  for (const path of slotPaths(disk, dir))
    if (!isUnfinished || isLink(disk, dir, path)) requireVacant({ dir: path, disk });
}

function slotPaths(disk: Disk, dir: string): string[] {
  const parent = `${dir}/${BROKERS_DIRECTORY}`;
  const names = disk.isDirectory(parent) ? disk.list(parent) : [];
  return names.filter((name) => name !== LOST_AND_FOUND).map((name) => `${parent}/${name}`);
}

function isLink(disk: Disk, dir: string, path: string): boolean {
  return disk.exists(path) && disk.realPath(path) !== disk.realPath(dir) + path.slice(dir.length);
}

function empty(disk: Disk, dir: string, spared: readonly string[]): void {
  for (const name of disk.list(dir))
    if (!KEPT.includes(name) && !spared.includes(name)) disk.removeTree(`${dir}/${name}`);
}

/** A data directory being restored. Until `finish`, a marker in it prevents a broker from starting. */
export class Destination {
  readonly dir: string;
  readonly disk: Disk;
  readonly environment: LogEnvironment;
  readonly ends = new checkpoint.OffsetCheckpoint();
  readonly starts = new checkpoint.OffsetCheckpoint();
  readonly cleaned = new checkpoint.OffsetCheckpoint();
  readonly fronts = new checkpoint.OffsetCheckpoint();
  readonly #lock: DiskLock;

  constructor({ clock, codecs, random }: Tools, { dir, disk }: DirectoryPlace) {
    this.dir = dir;
    this.disk = disk;
    this.environment = createLogEnvironment({ disk, clock, random, codecs });
    makeDirectories(disk, dir);
    const lock = disk.lock(`${dir}/${LOCK_FILE}`);
    if (lock === null) throw new UsageError(`another process uses ${dir}: name a new directory`);
    this.#lock = lock;
    requireVacant(this);
    const isUnfinished = disk.isDirectory(`${dir}/${RESTORING_DIRECTORY}`);
    disk.makeDirectory(`${dir}/${RESTORING_DIRECTORY}`);
    disk.syncDirectory(dir);
    this.#empty();
    if (isUnfinished) this.#removeSlots();
  }

  writeCheckpoints(): void {
    const write = (name: string, offsets: checkpoint.OffsetCheckpoint) =>
      this.disk.replaceFile(`${this.dir}/${name}`, checkpoint.formatOffsetCheckpoint(offsets));
    write(checkpoint.RECOVERY_POINT_FILE, this.ends);
    write(checkpoint.LOG_START_FILE, this.starts);
    write(checkpoint.CLEANER_FILE, this.cleaned);
    if (this.fronts.size > 0) write(checkpoint.FRONTS_FILE, this.fronts);
  }

  finish(): void {
    this.disk.removeTree(`${this.dir}/${RESTORING_DIRECTORY}`);
    this.disk.syncDirectory(this.dir);
    this.#lock.unlinkAndRelease();
  }

  /** Frees the disk space but keeps the marker, because a broker would treat an empty directory as a new one. */
  abandon(): void {
    if (this.disk.fault === null) this.#empty();
    this.#lock.release();
  }

  #empty(): void {
    empty(this.disk, this.dir, [RESTORING_DIRECTORY, BROKERS_DIRECTORY]);
  }

  /** The unfinished restore may have been of a backup with more brokers. Links and mount points stay, emptied. */
  #removeSlots(): void {
    const { dir, disk } = this;
    const parent = `${dir}/${BROKERS_DIRECTORY}`;
    for (const path of slotPaths(disk, dir)) {
      if (disk.isDirectory(path)) empty(disk, path, []);
      if (isLink(disk, dir, path) || !this.#removeUnlessMounted(path)) disk.syncDirectory(path);
    }
    if (!disk.isDirectory(parent)) return;
    if (disk.list(parent).length > 0 || !this.#removeUnlessMounted(parent)) disk.syncDirectory(parent);
  }

  #removeUnlessMounted(path: string): boolean {
    if (this.disk.exists(`${path}/${LOST_AND_FOUND}`)) return false;
    try {
      this.disk.removeTree(path);
      return true;
    } catch (error) {
      if (error instanceof DiskFault && error.systemCode === "EBUSY") return false;
      throw error;
    }
  }
}
