import { crcOf, lastOffsetOf } from "../../core/model/record_batch.ts";
import { ignore } from "../../io/async/wait.ts";
import type { ErasureNote } from "../../storage/erasure/erasure_record.ts";
import type { LogReader } from "../reader/log_reader.ts";
import type { Machine } from "../machine.ts";
import type { SourcePartition } from "../source_partition.ts";
import type { BatchMark, Checkpoint, IndexFiles } from "./index_files.ts";
import { IndexState } from "./index_state.ts";
import { ERASURE_ENTRIES, noteOfEntry } from "./own_entries.ts";
import { CorruptIndex } from "./runs/run_store.ts";
import { storedPages } from "./stored_pages.ts";

const NO_CHECKPOINT: Checkpoint = { runs: [], lastBatch: null };
/** Merges and the program get a turn after each read. */
const READ_BYTES = 256 << 10;

export interface IndexHost {
  readonly partition: SourcePartition;
  readonly machine: Machine;
  /** See ErasureNote. */
  readonly erasureId: string | null;
  readonly mayBeCompacted: boolean;
}

/**
 * Keeps an IndexState level with the committed records of a partition: loads or builds it, follows the log, and
 * replaces it when it is outdated.
 *
 * Invariants:
 *  B1  a state has every committed record of the log below its end offset, and no record that was never committed
 *  B2  one task at a time adds to a state
 */
export class IndexBuilder {
  readonly #host: IndexHost;
  readonly #partition: SourcePartition;
  readonly #reader: LogReader;
  readonly #machine: Machine;
  readonly #files: IndexFiles;
  #state: IndexState | null = null;
  /** Whether the state could have missed a tombstone that compaction has since removed. */
  #hasBeenCurrent = false;
  #catchingUp: Promise<void> | null = null;
  #rebuilding: Promise<void> | null = null;
  #rebuilt: IndexState | null = null;
  /** Lookups start no rebuild until the next compaction, because each would fail on the same batch. */
  #hasRebuildFailed = false;
  /** The log's `finishedSwapCount` when the latest build began. A stored state predates all swaps. */
  #builtAfterSwaps = 0;
  /** The log's `recopyCount` when each state was begun. */
  readonly #recopyCounts = new WeakMap<IndexState, number>();
  #discarding: Promise<unknown> = Promise.resolve();
  /** The purge corrects the positions of the records that it moves. */
  #isPurging = false;
  #isClosed = false;

  constructor(host: IndexHost, reader: LogReader, files: IndexFiles) {
    const { machine, partition } = (this.#host = host);
    this.#partition = partition;
    this.#reader = reader;
    this.#machine = machine;
    this.#files = files;
  }

  /** Null if there is none to use until the next `catchUp`. Another process's log can end earlier than it did. */
  get state(): IndexState | null {
    const state = this.#state;
    // A repair may have brought back erased records that it has forgotten.
    const isRepaired = state !== null && this.#recopyCounts.get(state) !== this.#partition.log.compaction.recopyCount;
    if (isRepaired && state.ledger.id !== null) return null;
    return state === null || state.runs.isCorrupt || state.endOffset > this.#partition.log.logEndOffset ? null : state;
  }

  /** Indexes at least up to where the last stable offset was when the running pass began. */
  catchUp(): Promise<void> {
    return (this.#catchingUp ??= this.#pass().finally(() => (this.#catchingUp = null)));
  }

  /** Builds a new state while the current one serves lookups. Never rejects. */
  async rebuild(): Promise<void> {
    if (this.#hasRebuildFailed || this.#isClosed || this.#isPurging) return;
    await (this.#rebuilding ??= this.#rebuild().finally(() => (this.#rebuilding = null)));
  }

  /** Rebuilds a state that has entries of records which compaction has since removed or moved. Never rejects. */
  async followCompaction(): Promise<void> {
    await this.#rebuilding;
    // An earlier run may have closed before its merges.
    this.#state?.runs.maintain();
    if (
      this.#state !== null &&
      !this.#isPurging &&
      this.#builtAfterSwaps < this.#partition.log.compaction.finishedSwapCount
    ) {
      this.#hasRebuildFailed = false;
      await this.rebuild();
    }
  }

  /** Runs `purge` on a state that has caught up. It resolves to the number of its swaps, once that state has them. */
  async whilePurging(purge: (state: IndexState) => Promise<number>): Promise<void> {
    await this.followCompaction();
    this.#isPurging = true;
    try {
      await this.#rebuilding;
      await this.#catchingUp;
      await this.catchUp();
      const state = this.#state!;
      const swapCount = await purge(state);
      if (state !== this.#state) return;
      this.#builtAfterSwaps += swapCount;
      if (swapCount > 0 && state.lastBatch !== null) state.remark(await this.#markAt(state.lastBatch.lastOffset));
    } finally {
      this.#isPurging = false;
    }
  }

  /** The owner has closed the reader, which ends the running passes. */
  async close(keepsFiles: boolean): Promise<void> {
    this.#isClosed = true;
    await Promise.all([this.#catchingUp?.catch(ignore), this.#rebuilding]);
    await this.#discarding;
    if (keepsFiles && this.#files.isWritable) this.state?.flushAtClose();
    await this.#state?.close();
  }

  async #pass(): Promise<void> {
    if (this.#rebuilt !== null) this.#replace(this.#rebuilt, true);
    if (this.#state === null) await this.#load();
    if (this.state === null) this.#replace(this.#stateOf(NO_CHECKPOINT), false);
    while (!(await this.#feed(this.#state!, this.#hasBeenCurrent))) this.#replace(this.#stateOf(NO_CHECKPOINT), false);
    this.#hasBeenCurrent = true;
    if (this.#state!.runs.forgottenBelow < this.#partition.log.logStartOffset) this.#state!.runs.maintain();
  }

  async #load(): Promise<void> {
    const loaded = await this.#files.load();
    if (loaded === null) return;
    try {
      if (!(await this.#matchesLog(loaded))) return;
      this.#state = this.#stateOf(loaded);
      // The owner rebuilds its files, and a reader then loads them again.
      if (!this.#files.isWritable) this.#builtAfterSwaps = this.#partition.log.compaction.finishedSwapCount;
      this.#hasBeenCurrent = this.#state.runs.isSaved = true;
    } finally {
      if (this.#state === null) for (const { store } of loaded.runs) this.#files.release(store);
    }
  }

  /** The log may have been truncated, restored or replaced since the checkpoint. */
  async #matchesLog({ lastBatch }: Checkpoint): Promise<boolean> {
    const { lastStableOffset, log } = this.#partition;
    if (lastBatch === null || lastBatch.lastOffset < log.logStartOffset) return false;
    if (lastBatch.lastOffset >= lastStableOffset) return false;
    const found = await this.#markAt(lastBatch.lastOffset);
    return found?.lastOffset === lastBatch.lastOffset && found.crc === lastBatch.crc;
  }

  async #markAt(from: number): Promise<BatchMark | null> {
    const options = { from, maxBytes: 1, isolation: "uncommitted", onOutOfRange: "earliest" } as const;
    for await (const { bytes } of this.#reader.batches(options, false)) {
      return { lastOffset: lastOffsetOf(bytes, 0), crc: crcOf(bytes, 0) };
    }
    return null;
  }

  /** Resolves to false if `state` is unusable because compaction has overtaken it. */
  async #feed(state: IndexState, hasBeenCurrent: boolean): Promise<boolean> {
    const { lastStableOffset, log } = this.#partition;
    if (state.ledger.needsLoad && !(await this.#loadLedger(state))) return false;
    // A purge on another replica leaves gaps too, but keeps what the index needs.
    const rejectsGaps = hasBeenCurrent && (state.ledger.id === null || this.#host.mayBeCompacted);
    const from = Math.max(state.endOffset, log.logStartOffset);
    state.skipTo(from);
    if (from < lastStableOffset) {
      const options = { from, maxBytes: READ_BYTES, isolation: "committed", onOutOfRange: "earliest" } as const;
      for await (const run of this.#reader.runs(options)) {
        if (rejectsGaps && state.hasGapIn(run, log.logStartOffset)) return false;
        state.skipTo(log.logStartOffset);
        state.add(run, this.#machine.codecs);
      }
      if (rejectsGaps && Math.max(state.endOffset, log.logStartOffset) < lastStableOffset) return false;
    }
    state.endOffset = Math.max(state.endOffset, lastStableOffset);
    return true;
  }

  /** Resolves to false if the state is corrupt. */
  async #loadLedger(state: IndexState): Promise<boolean> {
    const found: [ErasureNote, number][] = [];
    try {
      for await (const entries of storedPages(state, ERASURE_ENTRIES, this.#machine.clock)) {
        for (const [key, { timestamp }] of entries) found.push([noteOfEntry(key), timestamp]);
      }
    } catch (error) {
      if (error instanceof CorruptIndex) return false;
      throw error;
    }
    state.ledger.load(found);
    // It removes the files that a crash has left, which may have erased keys.
    state.runs.save();
    const { logStartOffset, readableSegments } = this.#partition.log;
    // The last run may have deleted an erasure, and ended before its purge.
    if ((readableSegments[0]?.baseOffset ?? Infinity) < logStartOffset) state.ledger.dueSinceMs = -Infinity;
    return true;
  }

  async #rebuild(): Promise<void> {
    const state = this.#stateOf(NO_CHECKPOINT);
    try {
      await this.#feed(state, false);
    } catch (error) {
      this.#discard(state);
      this.#hasRebuildFailed = true;
      if (!this.#isClosed) this.#files.warn("a key index could not be rebuilt", error as Error);
      return;
    }
    // The next lookup reports an error of this pass.
    for (this.#rebuilt = state; this.#rebuilt !== null;) await this.catchUp().catch(ignore);
  }

  #replace(state: IndexState, hasBeenCurrent: boolean): void {
    if (state === this.#rebuilt) this.#rebuilt = null;
    if (this.#state !== null) this.#discard(this.#state);
    [this.#state, this.#hasBeenCurrent, state.runs.isSaved] = [state, hasBeenCurrent, true];
    state.runs.save();
  }

  #discard(state: IndexState): void {
    state.runs.isSaved = false;
    this.#discarding = Promise.all([this.#discarding, state.close()]).then(() => this.#state?.runs.save());
  }

  #stateOf(checkpoint: Checkpoint): IndexState {
    if (checkpoint === NO_CHECKPOINT) this.#builtAfterSwaps = this.#partition.log.compaction.finishedSwapCount;
    const parts = { partition: this.#partition, files: this.#files, clock: this.#machine.clock };
    const state = new IndexState(parts, checkpoint, () => this.#host.erasureId);
    this.#recopyCounts.set(state, this.#partition.log.compaction.recopyCount);
    return state;
  }
}
