import type { Cancel, Clock } from "../../../../io/clock.ts";
import { SLICE_MS } from "../../../../io/async/turn.ts";
import { Deadlines } from "../classic/deadlines.ts";
import type { TimerChange, TimerKind } from "./plan.ts";
import type { RegexLookup, RegexMatches } from "./regex.ts";

type TimerKey = `${TimerKind}:${string}`;

const TIMERS: readonly TimerKind[] = ["session", "rebalance", "join", "sync"];

/** Their tombstones fit one batch. */
const SILENT_AT_ONCE = 100;
const REMOVAL_RETRY_MS = 5_000;

/** What lies beside one group and is not stored: its members' timers, and patterns that are being matched. */
export class Upkeep {
  /** Topics of the group may have changed since its epoch was decided on; after a start nobody knows. */
  topicsMayHaveChanged = true;
  /** By regex. */
  readonly regexMatches = new Map<string, RegexMatches>();
  readonly #clock: Clock;
  readonly #deadlines: Deadlines<TimerKey>;
  /** Epochs that rebalance timers are for. */
  readonly #epochs = new Map<string, number>();
  readonly #onSilent: (memberIds: readonly string[]) => void;
  /** Members whose session ended, until they are told to `onSilent`. */
  readonly #silent = new Set<string>();
  #cancelSilent: Cancel | null = null;
  #cancelLookup: Cancel | null = null;

  /**
   * `onSilent`: the sessions of these members ended. A removal looks at the whole group, and after a restart
   * all sessions may end at once: so they come many at a time.
   */
  constructor(
    clock: Clock,
    onSilent: (memberIds: readonly string[]) => void,
    onPassed?: (timer: Exclude<TimerKind, "session">, memberId: string, epoch: number | null) => void,
  ) {
    this.#clock = clock;
    this.#onSilent = onSilent;
    this.#deadlines = new Deadlines<TimerKey>(clock, (key) => {
      const colon = key.indexOf(":");
      const memberId = key.slice(colon + 1);
      const timer = key.slice(0, colon) as TimerKind;
      if (timer === "session") this.#fellSilent(memberId);
      else onPassed?.(timer, memberId, this.#epochs.get(memberId) ?? null);
    });
  }

  get timerCount(): number {
    return this.#deadlines.size;
  }

  get isLookingUp(): boolean {
    return this.#cancelLookup !== null;
  }

  apply(change: TimerChange): void {
    const key: TimerKey = `${change.timer}:${change.memberId}`;
    if (change.kind === "stop") return this.#deadlines.stop(key);
    if (change.unlessRunning === true && this.#deadlines.has(key)) return;
    if (change.epoch !== undefined) this.#epochs.set(change.memberId, change.epoch);
    // Times come from clients, who may say anything.
    this.#deadlines.start(key, Math.max(0, change.delayMs));
  }

  startSession(memberId: string, delayMs: number): void {
    this.apply({ kind: "start", timer: "session", memberId, delayMs });
  }

  /**
   * Call before writing the removal of members whose timer expired. The write can be refused, for example
   * below min.insync.replicas; then the timer fires again. Otherwise their tombstones stop it.
   */
  retryUnlessRemoved(timer: TimerKind, members: readonly { readonly memberId: string }[]): void {
    for (const { memberId } of members) this.#deadlines.start(`${timer}:${memberId}`, REMOVAL_RETRY_MS);
  }

  stopTimersOf(memberId: string): void {
    for (const timer of TIMERS) this.#deadlines.stop(`${timer}:${memberId}`);
    this.#epochs.delete(memberId);
  }

  #fellSilent(memberId: string): void {
    this.#silent.add(memberId);
    this.#cancelSilent ??= this.#clock.after(0, () => this.#tellSilent());
  }

  #tellSilent(): void {
    const some = [...this.#silent].slice(0, SILENT_AT_ONCE);
    for (const memberId of some) this.#silent.delete(memberId);
    this.#cancelSilent = this.#silent.size === 0 ? null : this.#clock.after(0, () => this.#tellSilent());
    // One may have been heard of since.
    this.#onSilent(some.filter((memberId) => !this.#deadlines.has(`session:${memberId}`)));
  }

  /** Goes on with a lookup in slices, until it is over or `stop`. */
  lookUp(lookup: RegexLookup, onDone: () => void): void {
    this.#cancelLookup = this.#clock.after(0, () => {
      const endMs = this.#clock.monotonicMs() + SLICE_MS;
      if (!lookup.advance(() => this.#clock.monotonicMs() >= endMs)) return this.lookUp(lookup, onDone);
      this.#cancelLookup = null;
      onDone();
    });
  }

  stop(): void {
    this.#deadlines.stopAll();
    this.#cancelSilent?.();
    this.#cancelSilent = null;
    this.#silent.clear();
    this.#cancelLookup?.();
    this.#cancelLookup = null;
  }
}
