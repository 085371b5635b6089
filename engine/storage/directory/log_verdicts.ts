import { probe } from "../../core/base/probes.ts";
import { DiskFault } from "../../core/model/errors.ts";
import type { Disk } from "../../io/disk.ts";
import type { Logger } from "../../io/logger.ts";
import { removeDamageNote, withDamageNote, writeDamageNote } from "../log/damage_note.ts";
import { CRASH_NOTE_FILE } from "../log/directory_names.ts";
import { Log } from "../log/log.ts";
import type { LogOptions } from "../log/log.ts";
import { LogDamaged, LogSalvaged } from "../log/verdict.ts";
import { keepsOrder } from "../log/run_end.ts";
import type { CheckpointedOffsets } from "../log/directory_checkpoints.ts";
import type { Damage } from "../log/verdict.ts";
import { REMOTE_METADATA_TOPIC } from "../../core/model/topic_name.ts";

export interface LogVerdictsOptions {
  readonly disk: Disk;
  readonly dir: string;
  readonly nodeDirs?: readonly string[] | undefined;
  readonly logger: Logger;
  /** See Evidence. */
  readonly isOrdered: boolean;
  /** See ReplayReport. */
  readonly journalEnds: ReadonlyMap<string, number>;
}

/** A single node builds this topic again from the tiered store, so its removal loses nothing. */
export function isRebuilt(topic: string): boolean {
  return topic === REMOTE_METADATA_TOPIC;
}

/** Of a partition whose directory is gone. */
export function removalDamage(offsets: CheckpointedOffsets, journalEnd = 0): Damage {
  const durableOffset = Math.max(offsets.recoveryPoint, offsets.highWatermark ?? 0, journalEnd);
  const extent = { endOffset: offsets.logStartOffset, durableOffset, isEndUnknown: durableOffset === 0 };
  return { kind: "damaged", broken: null, isRemoved: true, ...extent };
}

/** Opens the logs of one data directory against what that directory knows to have been durable. */
export class LogVerdicts {
  readonly #options: LogVerdictsOptions;
  readonly #journalEnds: Map<string, number>;

  constructor(options: LogVerdictsOptions) {
    this.#options = options;
    this.#journalEnds = new Map(options.journalEnds);
  }

  /** See Evidence. */
  get isOrdered(): boolean {
    return this.#options.isOrdered;
  }

  journalEndOf(folder: string): number {
    return this.#journalEnds.get(folder) ?? 0;
  }

  /** Throws LogDamaged, DiskFault. */
  open(options: LogOptions, frontOffset: number | null): Log {
    const { dir, disk, logger } = this.#options;
    const { logStartOffset, partition, recoveryPoint, topic } = options;
    const folder = options.dir.slice(dir.length + 1);
    const durableOffset = Math.max(recoveryPoint, this.journalEndOf(folder));
    const isOrdered = keepsOrder(options.runEnd);
    const known = { startOffset: logStartOffset, frontOffset, durableOffset, isOrdered };
    const evidence = withDamageNote(disk, options.dir, known);
    const hasNote = evidence !== known;
    if (evidence.salvagedFrom !== undefined && options.environment.hasPeers) {
      throw new LogSalvaged(options.dir, evidence.salvagedFrom, evidence.durableOffset);
    }
    // Replay has not rewritten the bytes of a lost block.
    const fsyncedOffset = hasNote ? recoveryPoint : durableOffset;
    try {
      const log = Log.open({ ...options, evidence, fsyncedOffset });
      this.#opened(log, hasNote);
      this.forget(folder);
      return log;
    } catch (error) {
      if (!(error instanceof LogDamaged)) throw error;
      probe("recovery finds a damaged log");
      const damaged = error.onNode(this.#options.nodeDirs);
      logger.error("a log is damaged", { topic, partition, reason: damaged.message });
      this.note(damaged, isOrdered, options.runEnd === "clean" && !options.environment.hasPeers);
      throw damaged;
    }
  }

  /** For a partition directory that is gone. */
  removed(path: string, offsets: CheckpointedOffsets): LogDamaged {
    const journalEnd = this.journalEndOf(path.slice(this.#options.dir.length + 1));
    return new LogDamaged(path, removalDamage(offsets, journalEnd), this.#options.nodeDirs);
  }

  /** The partition was truncated or removed, so the journal says nothing about it any more. */
  forget(folder: string): void {
    this.#journalEnds.delete(folder);
  }

  #opened(log: Log, hasNote: boolean): void {
    const { dir, disk } = this.#options;
    try {
      if (hasNote) removeDamageNote(disk, log.dir);
      // A torn tail may be damage, and after another kill no trace of it would stop the broker's claim to be whole.
      if (log.recovery.truncatedBytes + log.recovery.deletedSegments > 0) disk.remove(`${dir}/${CRASH_NOTE_FILE}`);
    } catch (error) {
      log.discard();
      throw error;
    }
  }

  /** Preserves the evidence for the next start, if the disk allows. */
  note({ damage, dir }: LogDamaged, isOrdered: boolean, isEndExact = false): void {
    try {
      writeDamageNote(this.#options.disk, dir, { ...damage, isOrdered, isEndExact });
    } catch (error) {
      if (!(error instanceof DiskFault)) throw error; // the damage is the more important error
    }
  }
}
