import { INT64_MAX } from "../../core/base/int64.ts";
import type { Clock } from "../../io/clock.ts";
import { SLICE_MS } from "../../io/async/turn.ts";
import type { DiskFile } from "../../io/disk.ts";
import type { Background, SizedFile } from "../../io/volume/background.ts";

/** A debt of less is not worth a timer. */
const DEBT_MS_MIN = 5;

/**
 * How long a cleaning may hold the loop in return for a program's own long turns. With short slices alone, a program
 * that writes a thousand records in each turn would fill the disk faster than the cleaner frees it.
 */
export const MATCHED_SLICE_MS_MAX = 100;

/** The cleaning was called off: its log goes away, or changed under it. Nothing is wrong with the log. */
export class CleaningAborted extends Error {
  override readonly name = "CleaningAborted";
}

/** log.cleaner.io.max.bytes.per.second, over all cleanings: who has spent too much waits. */
export class CleaningBudget {
  readonly #clock: Clock;
  /** Infinity, or what the config says: no limit. */
  bytesPerSecond: number;
  /** Null: a repair, which does not yield to acks. */
  readonly background: Background | null;
  #paidUntilMs = 0;

  constructor(clock: Clock, bytesPerSecond: number, background: Background | null = null) {
    this.background = background;
    this.#clock = clock;
    this.bytesPerSecond = bytesPerSecond;
  }

  spend(bytes: number): void {
    if (this.bytesPerSecond >= INT64_MAX) return;
    const nowMs = this.#clock.monotonicMs();
    this.#paidUntilMs = Math.max(this.#paidUntilMs, nowMs) + (bytes * 1000) / this.bytesPerSecond;
  }

  /** How long to wait until what was spent is within the limit. */
  get debtMs(): number {
    return Math.max(0, this.#paidUntilMs - this.#clock.monotonicMs());
  }
}

/**
 * CleaningPace: one cleaning's turns on the loop. Work asks `isOver` now and then, and `rest`s when it is.
 *
 * Owner: one cleaning. `abort` ends it at its next rest or check; every wait of it ends at once.
 */
export class CleaningPace {
  readonly #clock: Clock;
  readonly #budget: CleaningBudget;
  readonly #cleaningsAtOnce: number;
  readonly #sliceMsMax: number;
  #sliceMs: number;
  #sliceEndMs: number;
  #isAborted = false;
  #wake: (() => void) | null = null;
  /** The longest that the loop was held, for benchmarks. */
  longestSliceMs = 0;

  /** A slice is as long as others have held the loop before it, up to `sliceMsMax`. */
  constructor(clock: Clock, budget: CleaningBudget, cleaningsAtOnce = 1, sliceMsMax = SLICE_MS) {
    this.#cleaningsAtOnce = cleaningsAtOnce;
    this.#sliceMsMax = sliceMsMax;
    this.#clock = clock;
    this.#budget = budget;
    this.#sliceMs = SLICE_MS / cleaningsAtOnce; // all cleanings of a directory together take one
    this.#sliceEndMs = clock.monotonicMs() + this.#sliceMs;
  }

  abort(): void {
    this.#isAborted = true;
    this.#wake?.();
  }

  /** Throws CleaningAborted when it was called off. */
  check(): void {
    if (this.#isAborted) throw new CleaningAborted("compaction was cancelled");
  }

  spend(bytes: number): void {
    this.#budget.spend(bytes);
  }

  get isOver(): boolean {
    return this.#clock.monotonicMs() >= this.#sliceEndMs || this.#budget.debtMs > DEBT_MS_MIN;
  }

  /** Gives way to others. Rejects with CleaningAborted. */
  async rest(): Promise<void> {
    this.#endSlice();
    this.check();
    const { debtMs } = this.#budget;
    const dueMs = this.#clock.monotonicMs() + debtMs;
    await this.#sleep(debtMs);
    this.#wake = null;
    this.check();
    const nowMs = this.#clock.monotonicMs();
    this.#sliceMs = Math.min(this.#sliceMsMax, Math.max(SLICE_MS, nowMs - dueMs)) / this.#cleaningsAtOnce;
    this.#sliceEndMs = nowMs + this.#sliceMs;
  }

  #sleep(ms: number): Promise<void> {
    return new Promise<void>((resolve) => {
      const cancel = this.#clock.after(ms, resolve);
      this.#wake = () => {
        cancel();
        resolve();
      };
    });
  }

  readonly #sleepUnlessAborted = async (ms: number): Promise<void> => {
    this.check();
    await this.#sleep(ms);
    this.check();
  };

  /** Whether its reads and writes go through `warm` and `writeBack`. */
  get yieldsToAcks(): boolean {
    return this.#budget.background?.isPacing === true;
  }

  /** See Background. */
  warm(source: SizedFile, position: number, length: number): Promise<void> {
    return this.during(this.#budget.background!.warm(source, position, length, this.#sleepUnlessAborted));
  }

  /** See Background. */
  writeBack(file: DiskFile, dirtyBytes: number): Promise<number> {
    return this.during(this.#budget.background!.writeBack(file, dirtyBytes, this.#sleepUnlessAborted));
  }

  /** Waits for what happens off the loop. Rejects with its error, or CleaningAborted once it is over. */
  async during<Result>(work: Promise<Result>): Promise<Result> {
    this.#endSlice();
    const result = await work;
    this.check();
    this.#sliceEndMs = this.#clock.monotonicMs() + this.#sliceMs;
    return result;
  }

  /** As `during`, for work that need not be waited for once this is called off. */
  async unlessAborted<Result>(work: Promise<Result>): Promise<Result> {
    this.check();
    const aborted = new Promise<void>((resolve) => (this.#wake = resolve));
    await this.during(Promise.race([work, aborted]));
    return work;
  }

  #endSlice(): void {
    const heldMs = this.#clock.monotonicMs() - (this.#sliceEndMs - this.#sliceMs);
    if (heldMs > this.longestSliceMs) this.longestSliceMs = heldMs;
  }
}
