import type { Disk, DiskLock } from "../../io/disk.ts";
import * as checkpoint from "../../storage/log/checkpoint_file.ts";
import { LOCK_FILE, LOST_AND_FOUND, RESTORING_DIRECTORY } from "../../storage/log/directory_names.ts";
import { createLogEnvironment } from "../../storage/segment/log_environment.ts";
import type { LogEnvironment } from "../../storage/segment/log_environment.ts";
import { UsageError } from "../../core/model/errors.ts";
import type { DirectoryPlace } from "../../cluster/store/several_directories.ts";
import { makeDirectories } from "../../cluster/store/held_directories.ts";
import type { Tools } from "./tools.ts";

const KEPT: readonly string[] = [LOCK_FILE, LOST_AND_FOUND];

/** Throws UsageError unless the directory is absent, empty, or left over from an unfinished restore. */
export function requireVacant({ dir, disk }: DirectoryPlace): void {
  if (!disk.exists(dir) || disk.isDirectory(`${dir}/${RESTORING_DIRECTORY}`)) return;
  if (disk.isDirectory(dir) && disk.list(dir).every((name) => KEPT.includes(name))) return;
  throw new UsageError(`${dir} is not empty, and a restore overwrites nothing: name a new directory`);
}

/** A data directory being restored. Until `finish`, a marker in it prevents a broker from starting. */
export class Destination {
  readonly dir: string;
  readonly disk: Disk;
  readonly environment: LogEnvironment;
  readonly ends = new checkpoint.OffsetCheckpoint();
  readonly starts = new checkpoint.OffsetCheckpoint();
  readonly cleaned = new checkpoint.OffsetCheckpoint();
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
    disk.makeDirectory(`${dir}/${RESTORING_DIRECTORY}`);
    disk.syncDirectory(dir);
    this.#empty();
  }

  writeCheckpoints(): void {
    const write = (name: string, offsets: checkpoint.OffsetCheckpoint) =>
      this.disk.replaceFile(`${this.dir}/${name}`, checkpoint.formatOffsetCheckpoint(offsets));
    write(checkpoint.RECOVERY_POINT_FILE, this.ends);
    write(checkpoint.LOG_START_FILE, this.starts);
    write(checkpoint.CLEANER_FILE, this.cleaned);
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
    for (const name of this.disk.list(this.dir)) {
      if (!KEPT.includes(name) && name !== RESTORING_DIRECTORY) this.disk.removeTree(`${this.dir}/${name}`);
    }
  }
}
