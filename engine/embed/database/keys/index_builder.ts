import { DiskFault } from "../../../core/model/errors.ts";
import { crcOf, lastOffsetOf } from "../../../core/model/record_batch.ts";
import { ignore } from "../../../io/async/wait.ts";
import type { Partition } from "../../../storage/partition/partition.ts";
import type { LogReader } from "../../log_reader.ts";
import type { Machine } from "../../machine.ts";
import { emptyState, loadCheckpoint, removeIndexFiles, saveCheckpoint } from "./index_files.ts";
import type { IndexState } from "./index_state.ts";

/** A checkpoint is due when indexing the unsaved records again would cost about as much as writing it. */
const UNSAVED_RECORDS_MIN = 100_000;
const UNSAVED_BYTES_PER_RECORD = 512;
/** At a close, a smaller backlog is already worth a checkpoint. */
const CLOSING_SHARE = 0.02;
/** A rebuild forgets deleted keys. It is due when the log has lost half of what was indexed, and at least this. */
const DELETED_BYTES_MIN = 1 << 20;

/**
 * Keeps an IndexState level with the committed records of a partition: loads or builds it, follows the log, writes
 * checkpoints, and replaces it when it is outdated.
 *
 * Invariants:
 *  B1  a state has every committed record of the log below its end offset, and no other record
 *  B2  one task at a time adds to a state
 *  B3  no file is touched once the partition is gone, because its name may be another topic's
 */
export class IndexBuilder {
  /** Null until the first `catchUp`. */
  state: IndexState | null = null;
  readonly #partition: Partition;
  readonly #reader: LogReader;
  readonly #machine: Machine;
  /** Whether the state could have missed a tombstone that compaction has since removed. */
  #hasBeenCurrent = false;
  #isStateInvalid = false;
  #catchingUp: Promise<void> | null = null;
  #rebuilding: Promise<void> | null = null;
  #rebuilt: IndexState | null = null;
  #hasRebuildFailed = false;
  #saving: Promise<void> = Promise.resolve();
  #isClosed = false;

  constructor(partition: Partition, reader: LogReader, machine: Machine) {
    this.#partition = partition;
    this.#reader = reader;
    this.#machine = machine;
  }

  /** Indexes at least up to where the last stable offset was when the running pass began. */
  catchUp(): Promise<void> {
    return (this.#catchingUp ??= this.#pass().finally(() => (this.#catchingUp = null)));
  }

  /** The next `catchUp` starts from an empty state. */
  invalidate(): void {
    this.#isStateInvalid = true;
  }

  /** Builds a new state in the background, while the current one serves lookups. */
  rebuildSoon(): void {
    if (this.#rebuilt !== null || this.#hasRebuildFailed || this.#isClosed) return;
    this.#rebuilding ??= this.#rebuild().finally(() => (this.#rebuilding = null));
  }

  /** The owner has closed the reader, which ends the running passes. */
  async close(keepsFiles: boolean): Promise<void> {
    this.#isClosed = true;
    await Promise.all([this.#catchingUp?.catch(ignore), this.#rebuilding]);
    const { state } = this;
    if (keepsFiles && state !== null && !this.#isStateInvalid) this.#saveIfDue(state, CLOSING_SHARE);
    await this.#saving;
    for (const each of [state, this.#rebuilt]) each?.history.file.close();
    if (keepsFiles && state === null) return;
    this.#tryFiles(() => removeIndexFiles(this.#partition.log, keepsFiles ? state : null));
  }

  async #pass(): Promise<void> {
    if (this.state === null) await this.#load();
    if (this.#rebuilt !== null) this.#replace(this.#rebuilt, true);
    if (this.#isStateInvalid) this.#replace(this.#empty(), false);
    while (!(await this.#feed(this.state!, this.#hasBeenCurrent))) this.#replace(this.#empty(), false);
    this.#hasBeenCurrent = true;
    const state = this.state!;
    const { log } = this.#partition;
    this.#saveIfDue(state, 1);
    // A tiered log's size does not count its remote segments.
    const hasShrunk = state.progress.logBytes > 2 * log.sizeBytes + DELETED_BYTES_MIN;
    if (hasShrunk && !log.config.remoteStorageEnable) this.rebuildSoon();
  }

  async #load(): Promise<void> {
    const { log } = this.#partition;
    let loaded = await loadCheckpoint(log);
    if (loaded !== null && !(await this.#matchesLog(loaded))) {
      loaded.history.file.close();
      loaded = null;
    }
    this.#tryFiles(() => removeIndexFiles(log, loaded));
    this.#hasBeenCurrent = loaded !== null;
    this.state = loaded ?? this.#empty();
  }

  /** The log may have been truncated, restored or replaced since the checkpoint. */
  async #matchesLog({ progress: { lastBatch } }: IndexState): Promise<boolean> {
    const { lastStableOffset, log } = this.#partition;
    if (lastBatch === null || lastBatch.lastOffset < log.logStartOffset) return false;
    if (lastBatch.lastOffset >= lastStableOffset) return false;
    for await (const { bytes } of this.#reader.batches({ from: lastBatch.lastOffset, maxBytes: 1 }, false)) {
      return lastOffsetOf(bytes, 0) === lastBatch.lastOffset && crcOf(bytes, 0) === lastBatch.crc;
    }
    return false;
  }

  /** Resolves to false if `state` is unusable because compaction has overtaken it. */
  async #feed(state: IndexState, rejectsGaps: boolean): Promise<boolean> {
    const { lastStableOffset, log } = this.#partition;
    const from = Math.max(state.endOffset, log.logStartOffset);
    if (from < lastStableOffset) {
      for await (const run of this.#reader.runs({ from, isolation: "committed", onOutOfRange: "earliest" })) {
        if (this.#partition.isGone) return true; // B3
        if (rejectsGaps && state.hasGapIn(run, log.logStartOffset)) return false;
        state.add(run, this.#machine.codecs);
      }
      if (rejectsGaps && Math.max(state.endOffset, log.logStartOffset) < lastStableOffset) return false;
    }
    state.endOffset = Math.max(state.endOffset, lastStableOffset);
    return true;
  }

  async #rebuild(): Promise<void> {
    const state = this.#empty();
    try {
      await this.#feed(state, false);
      this.#rebuilt = state;
      // The next lookup reports an error of this pass.
      if (!this.#isClosed) this.catchUp().catch(ignore);
    } catch (error) {
      this.#discard(state);
      this.#hasRebuildFailed = true;
      if (this.#isClosed || this.#partition.isGone) return;
      this.#warn("a key index could not be rebuilt", error as Error);
    }
  }

  #replace(state: IndexState, hasBeenCurrent: boolean): void {
    const before = this.state!;
    if (state === this.#rebuilt) this.#rebuilt = null;
    [this.state, this.#hasBeenCurrent, this.#isStateInvalid] = [state, hasBeenCurrent, false];
    this.#saving = this.#saving.then(() => this.#discard(before));
  }

  #discard({ history: { file } }: IndexState): void {
    file.close();
    this.#tryFiles(() => this.#partition.log.disk.remove(file.path));
  }

  #saveIfDue(state: IndexState, share: number): void {
    const { table, unsaved } = state;
    const records = share * Math.max(UNSAVED_RECORDS_MIN, table.count);
    if (unsaved.records < records && unsaved.bytes < records * UNSAVED_BYTES_PER_RECORD) return;
    unsaved.records = unsaved.bytes = 0;
    const { log } = this.#partition;
    const isWanted = () => !this.#partition.isGone && this.state === state;
    this.#saving = this.#saving
      .then(() => (isWanted() && !state.isInsideBatch ? saveCheckpoint(log, state, isWanted) : undefined))
      .catch((error: unknown) => {
        if (!(error instanceof DiskFault)) throw error;
        if (isWanted()) this.#warn("a key index could not be saved: the next start takes longer", error);
      });
  }

  #empty(): IndexState {
    return emptyState(this.#partition.log, this.#machine.random);
  }

  #tryFiles(action: () => unknown): void {
    try {
      if (!this.#partition.isGone) action(); // B3
    } catch (error) {
      if (!(error instanceof DiskFault)) throw error;
      this.#warn("an unused key index file could not be removed", error);
    }
  }

  #warn(message: string, { message: reason }: Error): void {
    this.#machine.logger.warn(message, { topic: this.#partition.topic, partition: this.#partition.index, reason });
  }
}
