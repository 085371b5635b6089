import type { Store } from "../cluster/store/store.ts";
import { DataDirectoryError, DiskFault } from "../core/model/errors.ts";
import type { Logger } from "../io/logger.ts";
import { META_PROPERTIES_FILE } from "../storage/directory/meta_properties.ts";
import { LOCK_FILE } from "../storage/log/directory_names.ts";
import type { Partition } from "../storage/partition/partition.ts";
import { warnProgram } from "./warnings.ts";

const CHECK_MS = 250;
const PARTITIONS_PER_CHECK = 50;

/**
 * Notices that an open data directory was removed or replaced, or a partition's directory removed, and latches the
 * disk. Writes and fsyncs of unlinked files succeed, so appends would otherwise be acknowledged and lost.
 */
export class RemovalWatch {
  readonly #store: Store;
  readonly #logger: Logger;
  /** The store keeps the lock file open, so no other file can get its inode. */
  readonly #lockInode: string | null;
  #isRemoved = false;
  #round: Promise<void> | null = null;
  #unchecked: Partition[] = [];
  /** A partition counts as removed at its second miss, because a move between log directories renames it. */
  #missed: Partition[] = [];

  constructor(store: Store, logger: Logger) {
    this.#store = store;
    this.#logger = logger;
    this.#lockInode = inodeOf(store.disk.identityOf(`${store.dir}/${LOCK_FILE}`));
    const cancel = store.clock.every(CHECK_MS, () => {
      if (this.#hasEnded()) cancel();
      else if (this.#round === null) this.#round = this.#check().finally(() => (this.#round = null));
    });
    void store.ended.then(cancel);
  }

  /** For another open of the directory. It waits for the disk, as the first open does. */
  requireIntact(): void {
    if (!this.#isRemoved && this.#isIntactNow()) return;
    this.#reportRemoval();
    const advice = "close its logs, databases and brokers before you remove it or open it again";
    throw new DataDirectoryError(
      "DAMAGED",
      `${this.#store.dir} was removed while it is open in this process: ${advice}`,
    );
  }

  /** Closing removes the lock file, so a stat that overlaps it proves nothing. */
  #hasEnded(): boolean {
    return this.#isRemoved || this.#store.closing !== null;
  }

  /** The stats run one after another, so that a mount that hangs holds only one thread of the runtime's pool. */
  async #check(): Promise<void> {
    if (await this.#isIntact()) await this.#checkPartitions();
    else if (!this.#hasEnded()) this.#reportRemoval();
  }

  async #checkPartitions(): Promise<void> {
    for (const partition of this.#missed.splice(0)) {
      if (!(await this.#isMissing(partition))) continue;
      // The report latches the disk, after which nothing can be written.
      await this.#store.noteRemoved();
      this.#report(partition.log);
    }
    if (this.#unchecked.length === 0) this.#unchecked = [...this.#store.partitions.opened()];
    for (const partition of this.#unchecked.splice(-PARTITIONS_PER_CHECK)) {
      if (await this.#isMissing(partition)) this.#missed.push(partition);
    }
  }

  #reportRemoval(): void {
    if (this.#isRemoved) return;
    this.#isRemoved = true;
    this.#report(this.#store);
  }

  #report({ dir, disk }: Pick<Store, "dir" | "disk">): void {
    disk.report(new DiskFault("write to the removed directory", dir, "ESTALE"));
    warnProgram(this.#logger, `${dir} was removed while it is open: its records are lost, and appends fail`);
  }

  async #isIntact(): Promise<boolean> {
    const { dir, disk } = this.#store;
    try {
      if (inodeOf(await disk.identityLater(`${dir}/${LOCK_FILE}`)) !== this.#lockInode) return false;
      return (await disk.identityLater(`${dir}/${META_PROPERTIES_FILE}`)) !== null;
    } catch (error) {
      // A failed stat is no evidence of a removal.
      if (error instanceof DiskFault) return true;
      throw error;
    }
  }

  #isIntactNow(): boolean {
    const { dir, disk } = this.#store;
    try {
      const isSameLock = inodeOf(disk.identityOf(`${dir}/${LOCK_FILE}`)) === this.#lockInode;
      return isSameLock && disk.exists(`${dir}/${META_PROPERTIES_FILE}`);
    } catch (error) {
      if (error instanceof DiskFault) return true;
      throw error;
    }
  }

  async #isMissing(partition: Partition): Promise<boolean> {
    const { log } = partition;
    // The partition can be deleted or moved during the stat.
    const isWatched = (): boolean =>
      !this.#hasEnded() && !partition.isGone && partition.log === log && log.isOnDisk && log.disk.fault === null;
    try {
      return isWatched() && (await log.disk.identityLater(log.dir)) === null && isWatched();
    } catch (error) {
      if (error instanceof DiskFault) return false;
      throw error;
    }
  }
}

/** Only the inode counts: where a file system has no birth time, the rest of an identity follows the ctime. */
function inodeOf(identity: string | null): string | null {
  return identity?.split("-")[0] ?? null;
}
