import { probe } from "../../core/base/probes.ts";
import type { Offset } from "../../core/model/offsets.ts";
import { unattended } from "../../io/file_steps.ts";
import type { Steps } from "../../io/file_steps.ts";
import type { FrozenProducers, ProducerSnapshots } from "../producers/producer_snapshots.ts";
import type { ProducerState } from "../producers/producer_state.ts";
import type { ActiveSegment } from "../segment/active_segment.ts";
import { synced } from "../segment/syncer.ts";
import type { Syncer } from "../segment/syncer.ts";
import type { EpochFile } from "./epoch_file.ts";
import type { GroupCommit } from "./write/group_commit.ts";
import type { LogSegments } from "./log_segments.ts";
import type { LogWriter } from "./write/log_writer.ts";

export interface RecoveryAidParts {
  readonly dir: string;
  readonly syncer: Syncer;
  readonly commit: GroupCommit;
  readonly writer: Pick<LogWriter, "run">;
  readonly segments: LogSegments;
  readonly snapshots: ProducerSnapshots;
  readonly producers: ProducerState;
  readonly epochFile: EpochFile;
  /** The largest log that may be closed without a producer snapshot. */
  readonly replayBytesMax: number;
}

/**
 * Writes the files that let startup skip most of the active segment: indexes, producer snapshots and epochs. Each
 * method captures the current state and returns steps to run once the appends up to that state are written.
 *
 * Owner: one Log. Errors: the steps throw DiskFault, which only costs a longer scan.
 */
export class RecoveryAids {
  readonly #parts: RecoveryAidParts;
  #isSyncingIndexes = false;

  constructor(parts: RecoveryAidParts) {
    this.#parts = parts;
  }

  /** A `checkpoint` waits for its fsync, and will use the writer afterwards. */
  get isSyncingIndexes(): boolean {
    return this.#isSyncingIndexes;
  }

  /**
   * Writes index entries, fsyncs them off the event loop, and only then writes the producer snapshot. A snapshot within
   * the active segment implies that the index entries below it are durable.
   */
  checkpoint(logStartOffset: Offset): Steps {
    const snapshot = this.#isSyncingIndexes ? null : this.#snapshotAbove(logStartOffset);
    return this.#checkpoint(this.#parts.epochFile.storeIfLacking(), snapshot);
  }

  *#checkpoint(storeEpochs: Steps, snapshot: FrozenProducers | null): Steps {
    yield* storeEpochs;
    if (snapshot === null) return;
    const active = this.#parts.segments.active!;
    yield* active.persistIndexes();
    unattended(this.#syncThenSnapshot(active, snapshot));
  }

  async #syncThenSnapshot(active: ActiveSegment, snapshot: FrozenProducers): Promise<void> {
    const { dir, segments, snapshots, syncer, writer } = this.#parts;
    const { offsetIndex, timeIndex } = active.files;
    this.#isSyncingIndexes = true;
    try {
      await synced(syncer, { files: new Set([offsetIndex, timeIndex]), directories: [dir], tail: null });
    } finally {
      this.#isSyncingIndexes = false;
    }
    if (segments.newest === active) await writer.run(() => snapshots.checkpoint(snapshot));
  }

  /**
   * Like `checkpoint` without the fsync, for recovery after a process kill. The steps run between a write and its
   * fsync, which therefore covers the index entries: the recovery point cannot pass the snapshot before they are
   * durable.
   */
  remember(): Steps {
    return this.#remember(this.#parts.epochFile.storeIfLacking(), this.#snapshotAbove(0 as Offset));
  }

  *#remember(storeEpochs: Steps, snapshot: FrozenProducers | null): Steps {
    const { commit, segments, snapshots } = this.#parts;
    yield* storeEpochs;
    if (snapshot === null) return;
    const active = segments.active!;
    yield* active.persistIndexes();
    probe("producer snapshot between checkpoints");
    commit.touchDerived(active.files.offsetIndex);
    commit.touchDerived(active.files.timeIndex);
    yield* snapshots.checkpoint(snapshot);
  }

  #snapshotAbove(offset: Offset): FrozenProducers | null {
    const { producers, segments, snapshots } = this.#parts;
    const isWithin = producers.endOffset > Math.max(offset, segments.newest?.baseOffset ?? Infinity);
    return isWithin ? snapshots.freeze(producers) : null;
  }

  /** Trims the log and indexes as for a shutdown; appends may still follow. Requires that no write is pending. */
  *trim(): Steps {
    const { commit, dir, segments } = this.#parts;
    const active = segments.active!;
    yield* active.finish();
    commit.touchFile(active.files.log);
    commit.touchFile(active.files.offsetIndex);
    commit.touchFile(active.files.timeIndex);
    commit.touchDirectory(dir);
  }

  /**
   * Writes the producer snapshot once `trim` is durable. Requires that no write is pending. Unless `isFinal`, the next
   * snapshot within the segment replaces this one.
   */
  *keepProducers(logStartOffset: Offset, isFinal: boolean): Steps {
    const { commit, dir, producers, snapshots } = this.#parts;
    const { endOffset } = producers;
    if ((endOffset <= logStartOffset && producers.size === 0) || this.#isSoonReplayed) return;
    const snapshot = snapshots.freezeFinal(producers);
    yield* isFinal ? snapshots.take(snapshot) : snapshots.checkpoint(snapshot);
    const file = snapshots.writtenFile(endOffset);
    if (file === undefined) return;
    commit.touchFile(file);
    commit.touchDirectory(dir);
  }

  /**
   * Most logs of a large directory are short and have no producer state, so replaying them is as fast as reading an
   * empty snapshot. Kafka also treats a log without snapshots as having no producers.
   */
  get #isSoonReplayed(): boolean {
    const { producers, segments, snapshots } = this.#parts;
    const isShort = segments.sealed.length === 0 && segments.active!.readableBytes <= this.#parts.replayBytesMax;
    return isShort && producers.size === 0 && snapshots.latestOffset === undefined;
  }
}
