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
  readonly #lockIdentity: string | null;
  #isRemoved = false;
  #unchecked: Partition[] = [];
  /** A partition counts as removed at its second miss, because a move between log directories renames it. */
  #missed: Partition[] = [];

  constructor(store: Store, logger: Logger) {
    this.#store = store;
    this.#logger = logger;
    this.#lockIdentity = this.#readLockIdentity();
    const cancel = store.clock.every(CHECK_MS, () => {
      if (store.closing !== null || this.#check()) cancel();
      else this.#checkPartitions();
    });
  }

  requireIntact(): void {
    if (!this.#check()) return;
    const advice = "close its logs, databases and brokers before you remove it or open it again";
    throw new DataDirectoryError(
      "DAMAGED",
      `${this.#store.dir} was removed while it is open in this process: ${advice}`,
    );
  }

  #check(): boolean {
    if (this.#isRemoved || this.#isIntact()) return this.#isRemoved;
    this.#isRemoved = true;
    this.#report(this.#store);
    return true;
  }

  #checkPartitions(): void {
    const removed = this.#missed.find(isMissing);
    if (removed !== undefined) this.#report(removed.log);
    if (this.#unchecked.length === 0) this.#unchecked = [...this.#store.partitions.opened()];
    this.#missed = this.#unchecked.splice(-PARTITIONS_PER_CHECK).filter(isMissing);
  }

  #report({ dir, disk }: Pick<Store, "dir" | "disk">): void {
    disk.report(new DiskFault("write to the removed directory", dir, "ESTALE"));
    warnProgram(this.#logger, `${dir} was removed while it is open: its records are lost, and appends fail`);
  }

  #isIntact(): boolean {
    const { dir, disk } = this.#store;
    try {
      return this.#readLockIdentity() === this.#lockIdentity && disk.exists(`${dir}/${META_PROPERTIES_FILE}`);
    } catch (error) {
      // A failed stat is no evidence of a removal.
      if (error instanceof DiskFault) return true;
      throw error;
    }
  }

  /** Only the inode counts: where a file system has no birth time, the rest of an identity follows the ctime. */
  #readLockIdentity(): string | null {
    return this.#store.disk.identityOf(`${this.#store.dir}/${LOCK_FILE}`)?.split("-")[0] ?? null;
  }
}

function isMissing({ isGone, log }: Partition): boolean {
  try {
    return !isGone && log.isOnDisk && log.disk.fault === null && !log.disk.exists(log.dir);
  } catch (error) {
    if (error instanceof DiskFault) return false;
    throw error;
  }
}
