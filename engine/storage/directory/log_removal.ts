import { ErrorCode } from "../../core/model/error_code.ts";
import { DiskFault, KafkaError } from "../../core/model/errors.ts";
import type { DirectoryCheckpoints } from "../log/directory_checkpoints.ts";
import { partitionDirectoryName } from "../log/directory_names.ts";
import type { DeletedFolders } from "./deleted_folders.ts";
import { pathsFor, whyUnused } from "./directory_parts.ts";
import type { DirectoryParts } from "./directory_parts.ts";
import type { PartitionEntries } from "./partition_entries.ts";

/** Takes partitions out of a data directory: it deletes their folders, or sets them aside. */
export class LogRemoval {
  readonly #parts: DirectoryParts;
  readonly #entries: PartitionEntries;
  readonly #checkpoints: DirectoryCheckpoints;
  readonly #deleted: DeletedFolders;

  constructor(parts: DirectoryParts, deleted: DeletedFolders) {
    this.#parts = parts;
    this.#entries = parts.entries;
    this.#checkpoints = parts.checkpoints;
    this.#deleted = deleted;
  }

  /**
   * Deletes partitions of a topic with one sync of the directory for all. Throws the DiskFault for which some
   * of their directories are still there: whoever opens a log in their place sets them aside first. With I/O
   * threads the directories follow later, and `isForgetting` holds until then.
   */
  deleteLogs(topic: string, partitions: Iterable<number>): void {
    if (!this.#parts.environment.disk.hasThreads) return this.deleteNow(topic, partitions);
    const reason = new KafkaError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, `the partition of ${topic} was deleted`);
    const folders = Array.from(partitions, (partition) => {
      const log = this.#entries.findLog(topic, partition);
      log?.withdraw(reason);
      this.#drop(topic, partition);
      return { partition, log };
    });
    const pathsOf = (partition: number) => pathsFor(this.#parts, topic, partition, "delete");
    this.#deleted.rename({ topic, folders, pathsOf }, (left) => {
      for (const { partition } of left) this.#entries.add({ topic, partition });
      // Not earlier: a directory that a crash brings back needs its checkpoints.
      for (const { partition } of folders) this.#checkpoints.forget(topic, partition);
      void this.#checkpoints.writeCleaned();
    });
  }

  /** Resolves when the directories of the partitions that were deleted so far have their other names. */
  deletionsDone(): Promise<unknown> {
    return this.#deleted.renamed();
  }

  /** `deleteLogs` on the caller's time. */
  deleteNow(topic: string, partitions: Iterable<number>): void {
    let isRenamed = false;
    let fault: DiskFault | null = null;
    for (const partition of partitions) {
      const log = this.#entries.findLog(topic, partition);
      log?.withdraw();
      this.#checkpoints.forget(topic, partition);
      let path: string | null = null;
      try {
        path = this.#putAway(topic, partition, "delete");
      } catch (error) {
        if (!(error instanceof DiskFault)) throw error;
        fault ??= error; // the others go all the same
      }
      if (path === null) {
        log?.closeFiles();
        continue;
      }
      isRenamed = true;
      this.#deleted.add(path, log);
    }
    if (isRenamed) this.#parts.environment.disk.syncDirectory(this.#parts.dir);
    // A topic of the same name must not be taken for clean where the old one was.
    void this.#checkpoints.writeCleaned();
    if (fault !== null) throw fault;
  }

  /**
   * After this a topic may be made anew under the name of a deleted one: a crash would otherwise have its
   * logs start where the old ones did, and lose what lies below. Rejects with the DiskFault.
   */
  async persistDeletions(): Promise<void> {
    await this.deletionsDone();
    return this.#checkpoints.persistForgotten();
  }

  /** Whether `persistDeletions` has to come before a topic of this name. */
  isForgetting(topic: string): boolean {
    return this.#checkpoints.isForgetting(topic) || this.#deleted.isRenaming(topic);
  }

  /** Keeps a directory that the metadata does not know, under a name that nothing opens. */
  setAside(topic: string, partition: number, keepsCheckpoints = false): void {
    this.#entries.findLog(topic, partition)?.discard();
    if (!keepsCheckpoints) this.#checkpoints.forget(topic, partition);
    const path = this.#putAway(topic, partition, "stray");
    if (path === null) return;
    this.#parts.unused.set(path, whyUnused(this.#parts.environment.hasPeers, "stray"));
    this.#parts.environment.disk.syncDirectory(this.#parts.dir);
    this.#parts.logger.warn("partition directory set aside: the metadata does not know it", { path });
  }

  /**
   * Takes a partition whose log is closed out of use and renames its directory, which the caller syncs; the
   * new path, or null without one. After a DiskFault the directory is known still, as one without a log.
   */
  #putAway(topic: string, partition: number, kind: "delete" | "stray"): string | null {
    const entry = this.#entries.find(topic, partition);
    if (entry !== null) {
      entry.log = null;
      entry.needsRecovery = false;
    }
    const { from, to } = pathsFor(this.#parts, topic, partition, kind);
    const isThere = this.#parts.environment.disk.exists(from);
    if (isThere) this.#parts.environment.disk.rename(from, to);
    this.#drop(topic, partition);
    return isThere ? to : null;
  }

  #drop(topic: string, partition: number): void {
    this.#parts.verdicts.forget(partitionDirectoryName(topic, partition));
    this.#entries.remove(topic, partition);
  }
}
