/** The time that a benchmark has promised to end in, and the progress lines that count it down. */
import { UsageError } from "../../core/model/errors.ts";
import { ignore, untilAborted, within } from "../../io/async/wait.ts";
import type { Cancel, Clock } from "../../io/clock.ts";
import { keepProcessAlive } from "../../io/keep_alive.ts";

export const MINUTE_MS = 60_000;
/** The end of the time is kept for the report and for removing what was made. */
export const CLEANUP_MS = 10_000;
const SILENCE_MS_MAX = 15_000;
const EXIT_NOTICE_MS = 2_000;

export interface TimeLimitOptions {
  readonly clock: Clock;
  readonly limitMs: number;
  readonly interrupted: AbortSignal;
  readonly tell: (line: string) => void;
}

/** Starts when it is made. Its owner disposes of it. */
export class TimeLimit implements Disposable {
  /** Aborted by Ctrl-C, by a failure, or when only the time for cleaning up is left. */
  readonly signal: AbortSignal;
  readonly #options: TimeLimitOptions;
  readonly #startedMs: number;
  readonly #cancels: readonly Cancel[];
  readonly #ended = new AbortController();
  readonly #failures: Promise<void>[] = [];
  #failure: string | null = null;
  #activity: string = "starting";
  #cancelReminder: Cancel = ignore;

  constructor(options: TimeLimitOptions) {
    const { clock, interrupted, limitMs } = options;
    this.#options = options;
    this.#startedMs = clock.monotonicMs();
    this.signal = AbortSignal.any([interrupted, this.#ended.signal]);
    this.#cancels = [clock.after(limitMs - CLEANUP_MS, () => this.#ended.abort()), keepProcessAlive()];
  }

  get elapsedMs(): number {
    return this.#options.clock.monotonicMs() - this.#startedMs;
  }

  /** Why the work has to end. Null while it may go on. */
  get reason(): string | null {
    if (this.#options.interrupted.aborted) return "interrupted";
    return this.#failure ?? (this.signal.aborted ? "the time ran out" : null);
  }

  get hasFailed(): boolean {
    return this.#failure !== null;
  }

  /** Ends the work with the reason that `failure` resolves to, unless it has ended before. */
  endOn(failure: Promise<string> | undefined): void {
    const end = (reason: string): void => {
      if (this.signal.aborted) return;
      this.#failure = reason;
      this.#ended.abort();
    };
    if (failure !== undefined) this.#failures.push(failure.then(end));
  }

  /**
   * Waits for `work`, but rejects with UsageError when the work has to end. Work that watches `signal` itself gets
   * `graceMs` more to clean up.
   */
  async run<Result>(work: () => Promise<Result>, graceMs: number = 0): Promise<Result> {
    if (this.reason !== null) throw new UsageError(this.reason);
    const running = work();
    try {
      return await untilAborted(running, this.signal);
    } catch (error) {
      // A broker's connections close before its exit is reported, and the exit is the better explanation.
      if (this.reason === null && this.#failures.length > 0) {
        await within(this.#options.clock, EXIT_NOTICE_MS, Promise.race(this.#failures));
      }
      if (this.reason === null) throw error;
      await within(this.#options.clock, graceMs, running.then(ignore, ignore));
      throw new UsageError(this.reason, { cause: error });
    }
  }

  /** Says what begins now. */
  announce(activity: string): void {
    this.tell(activity, activity);
  }

  /** While nothing else is said, the current activity is repeated, so that a slow step does not look like a hang. */
  tell(line: string, activity: string = this.#activity): void {
    this.#activity = activity;
    this.#cancelReminder();
    this.#cancelReminder = this.#options.clock.every(SILENCE_MS_MAX, () => this.#print(`still ${activity}`));
    this.#print(line);
  }

  [Symbol.dispose](): void {
    for (const cancel of [...this.#cancels, this.#cancelReminder]) cancel();
  }

  #print(line: string): void {
    this.#options.tell(`[${clockText(this.elapsedMs)} of ${clockText(this.#options.limitMs)}] ${line}`);
  }
}

function clockText(ms: number): string {
  const seconds = Math.floor(ms / 1_000);
  return `${Math.floor(seconds / 60)}:${String(seconds % 60).padStart(2, "0")}`;
}
