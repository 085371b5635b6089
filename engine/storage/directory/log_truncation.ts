import { assert } from "../../core/base/assert.ts";
import { ErrorCode } from "../../core/model/error_code.ts";
import { DiskFault, KafkaError } from "../../core/model/errors.ts";
import type { Offset } from "../../core/model/offsets.ts";
import { ignore } from "../../io/async/wait.ts";
import { removeDamageNote, replaceDamageNote, withDamageNote, writeDamageNote } from "../log/damage_note.ts";
import type { DirectoryCheckpoints } from "../log/directory_checkpoints.ts";
import { partitionDirectoryName } from "../log/directory_names.ts";
import type { Log } from "../log/log.ts";
import { writeRemoteStart } from "../log/remote_start.ts";
import type { RemoteStart } from "../log/remote_start.ts";
import { endAfterTruncation, removeSegments, removeSnapshots, truncateFiles } from "../log/truncate_files.ts";
import { LogDamaged, LogSalvaged } from "../log/verdict.ts";
import type { RestoredFront } from "../scrub/restore_front.ts";
import { closeForGood, pathsFor } from "./directory_parts.ts";
import type { DirectoryParts } from "./directory_parts.ts";
import { discardKeyIndex } from "../log/outdated_index.ts";
import { keepSegments } from "./kept_segments.ts";
import { linkFolder } from "./linked_folder.ts";
import type { LinkSource } from "./linked_folder.ts";
import { markForRecovery } from "./partition_entries.ts";
import type { PartitionEntries, PartitionEntry } from "./partition_entries.ts";
import { SALVAGE_NOTE_FILE } from "../log/salvage_note.ts";

const REOPEN_MS = 1_000;

/** Where a log starts and ends after a truncation. */
interface NewBounds {
  readonly logStartOffset: Offset;
  readonly endOffset: Offset;
  /** See Cut. It is asked for once the log is closed. */
  readonly keptOffset: () => Offset;
  /** The new files are durable up to here. Absent: as far as the old ones were. */
  readonly recoveryPoint?: Offset;
}

const KEPT = {
  committed: {
    warning: "the leader lacks committed records, or some that may be: they are set aside",
    problem: "it has records that the leader lacks, and that may have been committed: save or delete it",
  },
  damaged: {
    warning: "the damaged part of a replica is set aside, and fetched again from the leader",
    problem: "it has the damaged part of a replica: delete it if the leader has all of its records",
  },
};

/** Closes a log, truncates or repairs its files, and opens the log that takes its place. */
export class LogTruncation {
  readonly #parts: DirectoryParts;
  readonly #entries: PartitionEntries;
  readonly #checkpoints: DirectoryCheckpoints;
  /** A log that is left in the middle of one would make the stop an unclean one. */
  readonly #replacing = new Set<Promise<unknown>>();

  constructor(parts: DirectoryParts) {
    this.#parts = parts;
    this.#entries = parts.entries;
    this.#checkpoints = parts.checkpoints;
  }

  /** Null if none is under way. */
  ended(): Promise<unknown> | null {
    return this.#replacing.size > 0 ? Promise.allSettled(this.#replacing) : null;
  }

  /** For a salvaged replica that was elected: its log gets an ordinary verdict from now on. Throws DiskFault. */
  acceptSalvage(topic: string, partition: number): void {
    const entry = this.#entries.find(topic, partition);
    assert(entry?.failure instanceof LogSalvaged, "a log that was not salvaged is accepted", topic, partition);
    const note = withDamageNote(this.#parts.environment.disk, entry.failure.dir, {
      durableOffset: 0,
      isOrdered: false,
    });
    replaceDamageNote(this.#parts.environment.disk, entry.failure.dir, { ...note, salvagedFrom: undefined });
    entry.failure = null;
  }

  /**
   * For a replica whose leader has the records: moves the damage and all that follows it to a stray directory, after
   * which the log can be opened. One call at a time for a partition. Rejects with a DiskFault, and is safe to retry.
   */
  setAsideDamage(topic: string, partition: number): Promise<void> {
    return this.#whileReplacing(this.#setAsideDamage(this.#entries.find(topic, partition)!));
  }

  async #setAsideDamage(entry: PartitionEntry): Promise<void> {
    const { failure, partition, topic } = entry;
    assert(failure instanceof LogDamaged, "an intact log is set aside", topic, partition);
    const { damage, dir } = failure;
    const { disk, scanner } = this.#parts.environment;
    const endOffset = damage.endOffset as Offset;
    const keptOffset = endAfterTruncation(disk, scanner, dir, endOffset);
    const steps = [
      () => this.#checkpoints.persistCut(topic, partition, { endOffset, keptOffset, startsAnew: false }),
      () => (damage.broken !== null || failure instanceof LogSalvaged) && this.#keepFrom(entry, endOffset, "damaged"),
      () => discardKeyIndex(disk, dir),
      () => (keptOffset === 0 ? removeSegments(disk, dir) : truncateFiles(disk, scanner, dir, endOffset)),
      () => failure instanceof LogSalvaged && disk.remove(`${dir}/${SALVAGE_NOTE_FILE}`),
      () => removeDamageNote(disk, dir),
    ];
    for (const step of steps) if (this.#entries.find(topic, partition) === entry) await step();
    this.#parts.verdicts.forget(partitionDirectoryName(topic, partition));
    markForRecovery(entry, true);
    entry.failure = null;
  }

  /** Whatever fails, the log is opened again with the segments that it has by then. */
  addFront(log: Log, front: RestoredFront): Promise<void> {
    return this.#whileReplacing(this.#addFront(log, front));
  }

  async #addFront(log: Log, { addSegments, mustRescan }: RestoredFront): Promise<void> {
    const { dir, front, partition, topic } = log;
    const isThere = (): boolean => this.#entries.findLog(topic, partition) === log;
    this.#checkpoints.setLogStart(topic, partition, front.explainedStart);
    try {
      await closeForGood(log, this.#parts);
      if (isThere()) await this.#checkpoints.persistRecoveryPoint(topic, partition, log.syncedOffset);
      if (isThere() && mustRescan) {
        // The note takes over from the recovery point as the evidence of what was durable.
        writeDamageNote(this.#parts.environment.disk, dir, { durableOffset: log.syncedOffset, isOrdered: true });
        await this.#checkpoints.persistRecoveryPoint(topic, partition, 0 as Offset);
        if (isThere()) await removeSnapshots(this.#parts.environment.disk, dir, log.snapshotOffsets);
      }
      if (isThere()) await addSegments();
    } finally {
      if (isThere()) {
        const entry = this.#entries.find(topic, partition)!;
        markForRecovery(entry, false);
        this.#reopenRepaired(entry, log);
      }
    }
  }

  /** The partition keeps the closed log until this succeeds. Meanwhile `problems` has the entry's failure. */
  #reopenRepaired(entry: PartitionEntry, closed: Log): void {
    if (this.#parts.isClosed() || this.#entries.find(entry.topic, entry.partition) !== entry) return;
    try {
      const reopened = this.reopenLog(closed);
      this.#parts.onReopened(reopened);
    } catch (error) {
      if (error instanceof LogDamaged) return; // the next start sets it aside
      if (!(error instanceof DiskFault)) throw error;
      this.#parts.environment.clock.after(REOPEN_MS, () => this.#reopenRepaired(entry, closed));
    }
  }

  /**
   * Takes everything at and beyond `offset` off a log whose leader has something else there. Resolves to
   * the log that takes its place when the truncation is on the device: nothing brings back what went. The old one
   * is closed, and nobody appends to it from the call on. Rejects with a DiskFault; who asks for the log
   * opens it again then.
   */
  truncateLog(log: Log, offset: Offset, losesCommitted = false): Promise<Log> {
    assert(offset >= log.logStartOffset, "cut off more than there is", offset, log.logStartOffset);
    const keptOffset = () =>
      endAfterTruncation(this.#parts.environment.disk, this.#parts.environment.scanner, log.dir, offset);
    // The recovery that follows ends the log at damage in its last segment.
    const last = log.readableSegments.findLast(({ baseOffset }) => baseOffset <= offset);
    const isDamaged = log.damage.known.some(({ file, ranges }) => file === last?.file && ranges[0]!.from < offset);
    return this.#replaceLog(log, { logStartOffset: log.logStartOffset, endOffset: offset, keptOffset }, async (dir) => {
      if (log.isOnDisk && losesCommitted) await this.#keepFrom(log, offset, "committed");
      else if (isDamaged) await this.#keepFrom(log, offset, "damaged");
      if (log.config.remoteStorageEnable) await this.#persistStart(log, log.logStartOffset);
      if (log.isOnDisk) await truncateFiles(this.#parts.environment.disk, this.#parts.environment.scanner, dir, offset);
    });
  }

  /** This may be the last copy of these records. */
  async #keepFrom({ partition, topic }: Log | PartitionEntry, offset: Offset, why: keyof typeof KEPT): Promise<void> {
    const { from, to } = pathsFor(this.#parts, topic, partition, "stray");
    await keepSegments(this.#parts.environment.disk, from, to, offset);
    this.#parts.unused.set(to, KEPT[why].problem);
    this.#parts.logger.warn(KEPT[why].warning, { path: to, offset });
  }

  /**
   * Empties a log, which goes on at `offset`: its leader has nothing any more of where it ends. As
   * `truncateLog`.
   */
  restartLog(log: Log, offset: Offset, remote?: RemoteStart): Promise<Log> {
    const logStartOffset = remote?.logStartOffset ?? offset;
    return this.#replaceLog(log, { logStartOffset, endOffset: offset, keptOffset: () => 0 as Offset }, async (dir) => {
      if (log.isOnDisk) await removeSegments(this.#parts.environment.disk, dir);
      if (remote !== undefined) await writeRemoteStart(this.#parts.environment.disk, dir, log.topicId, remote);
      else if (log.config.remoteStorageEnable) await this.#persistStart(log, offset);
    });
  }

  /** Gives a log without files the records of another broker's folder. As `truncateLog`; until then it stays empty. */
  linkLog(log: Log, source: LinkSource, isWanted: () => boolean): Promise<Log> {
    return this.#whileReplacing(this.#linkLog(log, source, isWanted));
  }

  async #linkLog(log: Log, source: LinkSource, isWanted: () => boolean): Promise<Log> {
    const { disk } = this.#parts.environment;
    const { partition, topic, topicId } = log;
    const { cleanedUpTo, endOffset, logStartOffset, purgedBelow } = source;
    const checkWanted = (): void => {
      const isThere = !this.#parts.isClosed() && this.#entries.findLog(topic, partition) === log && log.isOpen;
      if (!isThere || log.isOnDisk || !isWanted()) throw gone(topic, partition);
    };
    // After a crash, the next start removes a folder of this kind.
    const { to: prepared } = pathsFor(this.#parts, topic, partition, "delete");
    try {
      checkWanted();
      if (cleanedUpTo >= 0 || purgedBelow > 0) await log.compaction.notePurge(purgedBelow);
      await linkFolder(disk, source, prepared, topicId, checkWanted);
      checkWanted();
      const bounds = { logStartOffset, endOffset, keptOffset: () => 0 as Offset, recoveryPoint: endOffset };
      const linked = await this.#truncateAndReopen(log, bounds, async (dir) => {
        disk.removeTree(dir);
        disk.rename(prepared, dir);
        await disk.syncDirectoryLater(this.#parts.dir);
        // Not earlier: after a crash, it would be taken for true of records that are fetched instead.
        if (cleanedUpTo < 0 || this.#entries.findLog(topic, partition) !== log) return;
        this.#checkpoints.setCleanedUpTo(topic, partition, cleanedUpTo);
        await this.#checkpoints.persistCleaned();
      });
      // Without it, the start after a crash would scan every linked segment.
      const isCurrent = !this.#parts.isClosed() && this.#entries.findLog(topic, partition) === linked;
      if (isCurrent) await this.#checkpoints.persistRecoveryPoint(topic, partition, endOffset).catch(ignore);
      return linked;
    } finally {
      await disk.removeLater(prepared).catch(ignore);
    }
  }

  /** A tiered log cannot tell its start from its first segment. */
  async #persistStart({ partition, topic }: Log, offset: Offset): Promise<void> {
    this.#checkpoints.setLogStart(topic, partition, offset);
    await this.#checkpoints.persistLogStarts();
  }

  /**
   * What is there of a log whose truncation was rejected. Throws DiskFault, and KafkaError when the log is of nobody
   * any more.
   */
  reopenLog({ config, partition, topic, topicId }: Log): Log {
    if (this.#parts.isClosed() || this.#entries.find(topic, partition) === null) throw gone(topic, partition);
    return this.#parts.openLog(topic, partition, topicId, config);
  }

  #replaceLog(log: Log, bounds: NewBounds, truncate: (dir: string) => Promise<void>): Promise<Log> {
    return this.#whileReplacing(this.#truncateAndReopen(log, bounds, truncate));
  }

  #whileReplacing<Result>(replacing: Promise<Result>): Promise<Result> {
    this.#replacing.add(replacing);
    return replacing.finally(() => this.#replacing.delete(replacing));
  }

  async #truncateAndReopen(
    log: Log,
    { endOffset, keptOffset, logStartOffset, recoveryPoint }: NewBounds,
    truncate: (dir: string) => Promise<void>,
  ): Promise<Log> {
    const { config, partition, topic } = log;
    const entry = this.#entries.find(topic, partition);
    assert(entry?.log === log, "a log of another directory is truncated", topic, partition);
    try {
      await closeForGood(log, this.#parts);
      const startsAnew = logStartOffset !== log.logStartOffset;
      if (entry.log === log) {
        await this.#checkpoints.persistCut(topic, partition, { endOffset, keptOffset: keptOffset(), startsAnew });
      }
      if (entry.log === log) await truncate(log.dir);
    } finally {
      if (entry.log === log) markForRecovery(entry, true);
    }
    if (this.#entries.find(topic, partition) !== entry || this.#parts.isClosed()) {
      throw gone(topic, partition);
    }
    const isStartKnown = log.front.missingBelow !== null || (config.remoteStorageEnable && log.front.isStartKnown);
    const offsets = { recoveryPoint: recoveryPoint ?? log.syncedOffset, logStartOffset, isStartKnown };
    const replacement = this.#parts.openSuccessor(log, { ...offsets, runEnd: "killed" });
    entry.log = replacement;
    entry.needsRecovery = false;
    entry.isDistrusted = false;
    entry.isTruncating = false;
    try {
      await replacement.persistEmptyStart();
    } catch (error) {
      // Its offsets are in memory alone: whoever asks for the log gets what a restart would find.
      replacement.discard();
      if (entry.log === replacement) markForRecovery(entry, true);
      throw error;
    }
    return replacement;
  }
}

function gone(topic: string, partition: number): KafkaError {
  return new KafkaError(ErrorCode.NOT_LEADER_OR_FOLLOWER, `${topic}-${partition} is gone`);
}
