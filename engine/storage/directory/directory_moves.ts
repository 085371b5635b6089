import { assert } from "../../core/base/assert.ts";
import { isCompacted } from "../../core/config/log_config.ts";
import type { Offset } from "../../core/model/offsets.ts";
import type { DirectoryCheckpoints } from "../log/directory_checkpoints.ts";
import { partitionDirectoryName } from "../log/directory_names.ts";
import type { Log } from "../log/log.ts";
import type { DeletedFolders } from "./deleted_folders.ts";
import { closeForGood } from "./directory_parts.ts";
import type { DirectoryParts } from "./directory_parts.ts";
import type { FoundPartition } from "./directory_state.ts";
import type { LogRemoval } from "./log_removal.ts";
import type { LogTruncation } from "./log_truncation.ts";
import { markForRecovery } from "./partition_entries.ts";
import type { PartitionEntries } from "./partition_entries.ts";

/** What the checkpoint files say of a log that comes from another directory. */
export interface ArrivingLog {
  readonly highWatermark: Offset;
  readonly cleanedUpTo: Offset | null;
}

interface Others {
  readonly truncation: Pick<LogTruncation, "reopenLog">;
  readonly removal: Pick<LogRemoval, "deleteNow">;
  readonly deleted: Pick<DeletedFolders, "remove">;
}

/** One data directory's side of the moves between disks. partition_move.ts has the order of the steps. */
export class DirectoryMoves {
  readonly #parts: DirectoryParts;
  readonly #entries: PartitionEntries;
  readonly #checkpoints: DirectoryCheckpoints;
  readonly #others: Others;
  /** The copies of moves that the last run has not finished. */
  readonly #arrivals: FoundPartition[];

  constructor(parts: DirectoryParts, others: Others, found: readonly FoundPartition[]) {
    this.#parts = parts;
    this.#entries = parts.entries;
    this.#checkpoints = parts.checkpoints;
    this.#others = others;
    this.#arrivals = found.filter(({ kind }) => kind === "future");
  }

  /** Closes a log, which keeps its place until `dropLog` or `reviveLog`. Rejects with the DiskFault. */
  closeLog(log: Log): Promise<void> {
    return closeForGood(log, this.#parts);
  }

  /** Opens a log again that `closeLog` has closed, or failed to. Throws as LogDirectory.openLog. */
  reviveLog(log: Log): Log {
    const entry = this.#entries.find(log.topic, log.partition);
    assert(entry?.log === log, "a log of another directory is opened again", log.topic, log.partition);
    this.#checkpoints.setRecoveryPoint(log.topic, log.partition, log.syncedOffset);
    markForRecovery(entry, false);
    return this.#others.truncation.reopenLog(log);
  }

  /** The partition lies elsewhere: its folder goes. Throws as LogRemoval.deleteLogs. */
  dropLog(log: Log): void {
    const entry = this.#entries.find(log.topic, log.partition);
    if (entry !== null) entry.log = null;
    this.#others.removal.deleteNow(log.topic, [log.partition]);
  }

  /** Null: no compaction ever went over it. */
  cleanedUpTo(topic: string, partition: number): Offset | null {
    return this.#checkpoints.cleanedUpTo(topic, partition);
  }

  /** What is known of a closed log of another directory is on the device here when this resolves. */
  async expectLog(log: Log, { cleanedUpTo, highWatermark }: ArrivingLog): Promise<void> {
    const { compaction, front, logStartOffset, partition, syncedOffset, topic } = log;
    const { hasPeers } = this.#parts.environment;
    await this.#parts.environment.syncer.release(`${this.#parts.dir}/${partitionDirectoryName(topic, partition)}`);
    this.#checkpoints.setRecoveryPoint(topic, partition, syncedOffset);
    this.#checkpoints.setLogStart(topic, partition, hasPeers ? front.explainedStart : logStartOffset || null);
    if (hasPeers && isCompacted(log.config)) this.#checkpoints.setPurgedBelow(topic, partition, compaction.purgedBelow);
    this.#checkpoints.setHighWatermark(topic, partition, highWatermark);
    if (cleanedUpTo !== null) this.#checkpoints.setCleanedUpTo(topic, partition, cleanedUpTo);
    await this.#checkpoints.persistAll();
  }

  /** It does not come: whoever gets its name later must not inherit what was said of it. */
  unexpectLog({ partition, topic }: Log): void {
    if (this.#entries.find(topic, partition) === null) this.#checkpoints.forget(topic, partition);
  }

  /** Removes what a move that did not end has left here; what it was of. */
  async clearArrivals(): Promise<FoundPartition[]> {
    const arrivals = this.#arrivals.splice(0);
    for (const { directoryName } of arrivals) {
      const path = `${this.#parts.dir}/${directoryName}`;
      this.#parts.unused.delete(path);
      await this.#others.deleted.remove(path);
    }
    return arrivals;
  }

  /** Opens what came from another directory, whose files are in their place. Throws as LogDirectory.openLog. */
  takeInLog(closed: Log): Log {
    const { partition, topic } = closed;
    const log = this.#parts.openSuccessor(closed, { ...this.#checkpoints.of(topic, partition), runEnd: "clean" });
    this.#entries.add({ topic, partition, log });
    return log;
  }
}
