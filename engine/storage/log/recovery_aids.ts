import type { Offset } from "../../core/model/offsets.ts";
import type { Steps } from "../../io/file_steps.ts";
import type { EncodedSnapshot, ProducerSnapshots } from "../producers/producer_snapshots.ts";
import type { ProducerState } from "../producers/producer_state.ts";
import type { ActiveSegment } from "../segment/active_segment.ts";
import { synced } from "../segment/syncer.ts";
import type { Syncer } from "../segment/syncer.ts";
import type { EpochFile } from "./epoch_file.ts";
import type { GroupCommit } from "./group_commit.ts";
import type { LogSegments } from "./log_segments.ts";
import { unattended } from "./step_queue.ts";
import type { StepQueue } from "./step_queue.ts";

/** Of a log that is closed without a snapshot of its producers. */
const REPLAY_BYTES_MAX = 16 * 1024;

export interface RecoveryAidParts {
  readonly dir: string;
  readonly syncer: Syncer;
  readonly commit: GroupCommit;
  readonly queue: StepQueue;
  readonly segments: LogSegments;
  readonly snapshots: ProducerSnapshots;
  readonly producers: ProducerState;
  readonly epochFile: EpochFile;
}

/**
 * RecoveryAids: the files that let a start skip most of the active segment: indexes, producer snapshots,
 * epochs. Each method takes down the state of this moment, and returns steps to be run once all of that is
 * written.
 *
 * Owner: one Log. Errors: the steps throw DiskFault, which costs a longer scan and nothing else.
 */
export class RecoveryAids {
  readonly #parts: RecoveryAidParts;
  #isSyncingIndexes = false;

  constructor(parts: RecoveryAidParts) {
    this.#parts = parts;
  }

  /**
   * Writes index entries, syncs them off the loop, and only then the producers: a snapshot within the
   * active segment says that the entries below it are on the device.
   */
  checkpoint(logStartOffset: Offset): Steps {
    const snapshot = this.#isSyncingIndexes ? null : this.#snapshotAbove(logStartOffset);
    return this.#checkpoint(this.#parts.epochFile.storeIfLacking(), snapshot);
  }

  *#checkpoint(storeEpochs: Steps, snapshot: EncodedSnapshot | null): Steps {
    yield* storeEpochs;
    if (snapshot === null) return;
    const active = this.#parts.segments.active!;
    yield* active.persistIndexes();
    unattended(this.#syncThenSnapshot(active, snapshot));
  }

  async #syncThenSnapshot(active: ActiveSegment, snapshot: EncodedSnapshot): Promise<void> {
    const { dir, queue, segments, snapshots, syncer } = this.#parts;
    const { offsetIndex, timeIndex } = active.files;
    this.#isSyncingIndexes = true;
    try {
      await synced(syncer, { files: new Set([offsetIndex, timeIndex]), directories: [dir], tail: null });
    } finally {
      this.#isSyncingIndexes = false;
    }
    if (segments.newest === active) await queue.run(snapshots.checkpoint(snapshot));
  }

  /**
   * The same without a sync, for a start after this process was killed. The steps run between a write and the
   * sync of that write, which so covers the index entries, too: no recovery point passes the snapshot before
   * they are on the device.
   */
  remember(): Steps {
    return this.#remember(this.#parts.epochFile.storeIfLacking(), this.#snapshotAbove(0 as Offset));
  }

  *#remember(storeEpochs: Steps, snapshot: EncodedSnapshot | null): Steps {
    const { commit, segments, snapshots } = this.#parts;
    yield* storeEpochs;
    if (snapshot === null) return;
    const active = segments.active!;
    yield* active.persistIndexes();
    commit.touchDerived(active.files.offsetIndex);
    commit.touchDerived(active.files.timeIndex);
    yield* snapshots.checkpoint(snapshot);
  }

  #snapshotAbove(offset: Offset): EncodedSnapshot | null {
    const { producers, segments, snapshots } = this.#parts;
    const isWithin = producers.endOffset > Math.max(offset, segments.newest?.baseOffset ?? Infinity);
    return isWithin ? snapshots.encode(producers, true) : null;
  }

  /** Log and indexes as a stop leaves them; more may be appended all the same. Nothing may be unwritten. */
  *trim(): Steps {
    const { commit, dir, segments } = this.#parts;
    const active = segments.active!;
    yield* active.finish();
    commit.touchFile(active.file);
    commit.touchFile(active.files.offsetIndex);
    commit.touchFile(active.files.timeIndex);
    commit.touchDirectory(dir);
  }

  /**
   * The producers, once `trim` is on the device. Nothing may be unwritten. Unless it `isFinal`, the next
   * snapshot within the segment takes the place of this one.
   */
  *keepProducers(logStartOffset: Offset, isFinal: boolean): Steps {
    const { commit, dir, producers, snapshots } = this.#parts;
    const { endOffset } = producers;
    if (endOffset <= logStartOffset || this.#isSoonReplayed) return;
    const snapshot = snapshots.encodeFinal(producers);
    yield* isFinal ? snapshots.take(snapshot) : snapshots.checkpoint(snapshot);
    const file = snapshots.writtenFile(endOffset);
    if (file === undefined) return;
    commit.touchFile(file);
    commit.touchDirectory(dir);
  }

  /**
   * Most logs of a large directory are short and know no producer: to read their batches again takes as
   * long as to read that there is nobody. Kafka, too, takes a log without any snapshot for one.
   */
  get #isSoonReplayed(): boolean {
    const { producers, segments, snapshots } = this.#parts;
    const isShort = segments.sealed.length === 0 && segments.active!.readableBytes <= REPLAY_BYTES_MAX;
    return isShort && producers.size === 0 && snapshots.latestOffset === undefined;
  }
}
