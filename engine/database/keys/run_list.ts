import { assert } from "../../core/base/assert.ts";
import { ErrorCode } from "../../core/model/error_code.ts";
import { DiskFault, KafkaError } from "../../core/model/errors.ts";
import { Lifetime } from "../../io/async/lifetime.ts";
import { Turn } from "../../io/async/turn.ts";
import type { Clock } from "../../io/clock.ts";
import type { SourcePartition } from "../source_partition.ts";
import type { BatchMark, Checkpoint, IndexFiles } from "./index_files.ts";
import type { Memtable } from "./memtable.ts";
import { mergeRuns, planMerge } from "./runs/merge.ts";
import type { EntryChange } from "./runs/merge.ts";
import type { Run, RunSummary } from "./runs/run.ts";
import { CorruptIndex, MemoryStore } from "./runs/run_store.ts";
import type { RunStore } from "./runs/run_store.ts";
import { writeMemtable } from "./runs/run_writer.ts";

/** With more runs, a close waits for their merges. A program that always runs briefly would never finish one. */
const RUNS_AT_CLOSE_MAX = 24;

export interface IndexParts {
  readonly partition: SourcePartition;
  readonly files: IndexFiles;
  readonly clock: Clock;
}

/** The runs of one index, oldest first, whose offsets never overlap. It merges them in the background. */
export class RunList {
  runs: readonly Run[];
  /** Entries below this offset may have been dropped, because the log had deleted their records. */
  forgottenBelow: number;
  isCorrupt = false;
  /** Unlike a merge, a rewrite changes what lookups find. */
  rewriteCount = 0;
  /** Only the index in use is saved, not one that is being rebuilt or has been replaced. */
  isSaved = false;
  readonly #parts: IndexParts;
  readonly #lifetime: Lifetime;
  readonly #merging = new Set<Run>();
  #lastBatch: BatchMark | null;
  /** A merge has failed on the disk. The next one is tried after the next flush. */
  #isPaused = false;
  /** A rewrite waits for the merges that are running. */
  #isHeld = false;

  constructor(parts: IndexParts, { lastBatch, runs }: Checkpoint) {
    this.runs = runs;
    this.forgottenBelow = parts.partition.log.logStartOffset;
    this.#parts = parts;
    this.#lifetime = new Lifetime(parts.clock);
    this.#lastBatch = lastBatch;
  }

  /** `memtable` has the records from the last flush up to `lastBatch`. */
  flush(memtable: Memtable, lastBatch: BatchMark | null): void {
    if (memtable.count > 0) {
      const run = this.#write(memtable);
      assert(run.summary.firstOffset > (this.runs.at(-1)?.summary.lastOffset ?? -1), "runs overlap", this.runs.length);
      this.runs = [...this.runs, run];
    }
    this.#lastBatch = lastBatch;
    this.#isPaused = false;
    this.save();
    this.maintain();
  }

  save(): void {
    if (this.isSaved) this.#parts.files.save({ runs: this.runs, lastBatch: this.#lastBatch });
  }

  /** Drops what the log has deleted, and starts the merges that are due. */
  maintain(): void {
    if (this.#lifetime.isStopped || this.isCorrupt) return;
    const { logStartOffset } = this.#parts.partition.log;
    for (const run of this.runs) {
      if (run.summary.lastOffset < logStartOffset && !this.#merging.has(run)) this.#replace([run], [], logStartOffset);
    }
    for (let runs = this.#nextMerge(logStartOffset); runs.length > 0; runs = this.#nextMerge(logStartOffset)) {
      for (const run of runs) this.#merging.add(run);
      this.#lifetime.track(this.#merge(runs, logStartOffset));
    }
  }

  /** Writes some runs anew, oldest first, and removes their old files. Rejects with KafkaError. */
  async rewrite(isAffected: (summary: RunSummary) => boolean, change: EntryChange): Promise<void> {
    const { files, partition } = this.#parts;
    this.#isHeld = true;
    await this.#lifetime.idle();
    this.#isHeld = false;
    const runs = this.runs.filter(({ summary }) => isAffected(summary));
    for (const run of runs) this.#merging.add(run);
    const rewriteAll = async (): Promise<boolean> => {
      for (const run of runs) if (!(await this.#merge([run], partition.log.logStartOffset, change))) return false;
      return true;
    };
    const rewriting = rewriteAll().finally(() => {
      for (const run of runs) this.#merging.delete(run);
      this.rewriteCount++;
    });
    this.#lifetime.track(rewriting);
    const isDone = await rewriting;
    this.save();
    if (isDone && this.isSaved && !(await files.hasUnused())) return;
    const text = `the key index of ${partition.topic}-${partition.index} could not be rewritten`;
    throw new KafkaError(ErrorCode.KAFKA_STORAGE_ERROR, `${text}: try again, and free space if its disk is full`);
  }

  async close(): Promise<void> {
    if (this.isSaved && this.runs.length > RUNS_AT_CLOSE_MAX) await this.#lifetime.idle();
    this.#lifetime.stop();
    await this.#lifetime.idle();
    await Promise.allSettled(this.runs.map(({ store }) => store.written()));
    await this.#parts.files.idle();
    for (const { store } of this.runs) this.#parts.files.release(store);
  }

  /** Lookups must keep working on a full disk, so the run then stays in memory. */
  #write(memtable: Memtable): Run {
    const { files } = this.#parts;
    const store = files.newStore();
    try {
      return files.reads.blocking(() => writeMemtable(memtable, store));
    } catch (error) {
      files.release(store);
      if (!(error instanceof DiskFault || error instanceof CorruptIndex)) throw error;
      return writeMemtable(memtable, new MemoryStore());
    }
  }

  #nextMerge(logStartOffset: number): readonly Run[] {
    if (this.#isPaused || this.#isHeld) return [];
    const { isWritable } = this.#parts.files;
    const isFree = (run: Run): boolean => !this.#merging.has(run) && (isWritable || run.store.file === null);
    const range = planMerge(
      this.runs.map((run) => (isFree(run) ? run.summary : null)),
      logStartOffset,
    );
    if (range !== null) return this.runs.slice(...range);
    // The disk may have room again for a run that had to stay in memory.
    return this.runs.filter((run) => isWritable && isFree(run) && run.store.file === null).slice(0, 1);
  }

  /** Resolves to whether the runs were replaced. */
  async #merge(runs: readonly Run[], logStartOffset: number, change?: EntryChange): Promise<boolean> {
    const { files } = this.#parts;
    const store = files.newStore();
    const merged = await this.#mergeInto(store, runs, logStartOffset, change).catch((error: unknown) => {
      if (!(error instanceof CorruptIndex || error instanceof DiskFault)) throw error;
      this.isCorrupt ||= error instanceof CorruptIndex;
      files.warn("the runs of a key index could not be merged", error);
      return null;
    });
    for (const run of runs) this.#merging.delete(run);
    if (merged === null) {
      this.#isPaused = true;
      files.release(store);
      this.save();
      return false;
    }
    const keepsNewest = merged[0]?.summary.lastOffset === runs.at(-1)!.summary.lastOffset;
    assert(keepsNewest || change !== undefined, "a merge has lost the newest entry", logStartOffset);
    if (merged.length === 0) files.release(store);
    this.#replace(runs, merged, logStartOffset);
    this.maintain();
    return true;
  }

  /** Null if it was stopped, or the disk is nearly full. */
  async #mergeInto(
    store: RunStore,
    runs: readonly Run[],
    logStartOffset: number,
    change?: EntryChange,
  ): Promise<Run[] | null> {
    const { clock, files, partition } = this.#parts;
    const bytes = runs.reduce((sum, { summary }) => sum + summary.sizeBytes, 0);
    if (store.file !== null && !(await files.hasRoomFor(bytes))) return null;
    for (const { store: input, summary } of runs) {
      // What could not be written is still in memory.
      const isInFile = await input.written().then(
        () => true,
        () => false,
      );
      if (isInFile && input.file !== null) await files.warm(input.file, 0, summary.sizeBytes);
    }
    const steps = mergeRuns(runs, logStartOffset, store, change);
    const turn = new Turn(clock);
    for (await turn.next(); !this.#lifetime.isStopped && !partition.isGone;) {
      const step = files.reads.blocking(() => steps.next());
      await store.written();
      if (step.done === true) return step.value === null ? [] : [step.value];
      if (turn.isOver) await turn.next();
    }
    return null;
  }

  #replace(old: readonly Run[], merged: readonly Run[], logStartOffset: number): void {
    const first = this.runs.indexOf(old[0]!);
    const areAdjacent = old.every((run, at) => this.runs[first + at] === run);
    assert(areAdjacent, "a merge replaces runs that are not adjacent", first, old.length);
    this.runs = this.runs.toSpliced(first, old.length, ...merged);
    this.forgottenBelow = Math.max(this.forgottenBelow, Math.min(logStartOffset, old.at(-1)!.summary.lastOffset + 1));
    for (const { store } of old) this.#parts.files.release(store);
    this.save();
  }
}
