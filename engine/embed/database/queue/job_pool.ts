import type { KafkaError } from "../../../core/model/errors.ts";
import { Lifetime } from "../../../io/async/lifetime.ts";
import { ignore } from "../../../io/async/wait.ts";
import type { Clock } from "../../../io/clock.ts";
import { asyncHooks } from "../../../io/late_packages.ts";
import { Acknowledgement } from "../../../server/coordinators/share/in_flight.ts";
import type { Job } from "../api.ts";
import type { JobRun } from "./job_run.ts";
import { writeOf } from "./queue_topics.ts";
import type { ShareSession } from "./share_session.ts";
import type { WorkRules } from "./work_options.ts";

/** It takes as many jobs ahead as it has finished in this time, so that quick jobs share their round trips. */
const PACE_MS = 50;
const AHEAD_MAX = 2_000;
/** A job that no handler has started by then is given back, because another worker may be idle. */
const AHEAD_MS_MAX = 500;
/** After so many lost runs a job runs apart from the others like it, so that only the cause of the crashes dies. */
const SUSPECT_RUNS = 2;
const LOST_RUNS_MAX = 4;
const CRASHED = `its worker has crashed or stalled ${LOST_RUNS_MAX + 1} times while it ran`;
const RETRY_MS = 1_000;
/** The run whose handler is the caller. */
const CALLER = new (asyncHooks().AsyncLocalStorage)<JobRun>();

export type Handler = (job: Job<unknown>) => unknown;

export interface PoolOptions {
  readonly clock: Clock;
  readonly handler: Handler;
  readonly rules: WorkRules;
  readonly onRoom: () => void;
  /** The outcome of a job could not be read or written. */
  readonly onTrouble: (error: unknown) => void;
  readonly onOutcome: () => void;
}

/** Runs the jobs that one worker holds, up to its concurrency. */
export class JobPool {
  readonly #options: PoolOptions;
  readonly #lifetime: Lifetime;
  readonly #running = new Set<JobRun>();
  /** By address: handlers that still run after their lease was lost. A new delivery waits for them. */
  readonly #stragglers = new Map<string, PromiseWithResolvers<void>>();
  /** Oldest first, with the time of their arrival. */
  readonly #ahead = new Map<JobRun, number>();
  readonly #suspects = new Map<JobRun, number>();
  /** The handlers, of any worker, that wait for this one to close. */
  readonly #closers = new Set<() => void>();
  #suspect: JobRun | null = null;
  #pace = { sinceMs: 0, count: 0, before: 0 };
  #isDraining = false;
  #isWatching = false;
  #onIdle: () => void = ignore;

  constructor(options: PoolOptions) {
    this.#options = options;
    this.#lifetime = new Lifetime(options.clock);
  }

  get room(): number {
    if (this.#isDraining) return 0;
    const nowMs = this.#options.clock.monotonicMs();
    const { count, sinceMs } = this.#pace;
    if (nowMs - sinceMs >= PACE_MS)
      this.#pace = { sinceMs: nowMs, count: 0, before: (count * PACE_MS) / (nowMs - sinceMs) };
    const ahead = Math.min(AHEAD_MAX, Math.floor(Math.max(this.#pace.count, this.#pace.before)));
    const free = this.#options.rules.concurrency - this.#running.size;
    return free + ahead - this.#ahead.size;
  }

  add(runs: readonly JobRun[]): void {
    const nowMs = this.#options.clock.monotonicMs();
    for (const run of runs) this.#ahead.set(run, nowMs);
    this.#fill();
  }

  /** Its session has ended. */
  lose(session: ShareSession, reason: KafkaError): void {
    for (const waiting of [this.#ahead, this.#suspects]) {
      for (const run of waiting.keys()) if (run.delivery.session === session) waiting.delete(run);
    }
    for (const run of this.#running) {
      if (run.delivery.session !== session) continue;
      this.#stragglers.getOrInsertComputed(run.address, () => Promise.withResolvers());
      run.lose(reason);
    }
  }

  /** Starts no more jobs, and resolves when the running ones have ended. */
  drain(): Promise<void> {
    this.#isDraining = true;
    this.#lifetime.stop();
    this.#giveBack(Infinity);
    return this.#running.size === 0 ? Promise.resolve() : new Promise((resolve) => (this.#onIdle = resolve));
  }

  /** `closing` waits for handlers, so a handler that asks for it waits only for those that do not. */
  async waitFor(closing: Promise<void>): Promise<void> {
    const caller = CALLER.getStore();
    if (caller === undefined || caller.isDone) return closing;
    caller.closeCalls++;
    const othersEnded = new Promise<void>((resolve) => this.#closers.add(resolve));
    this.#releaseClosers();
    await Promise.race([closing, othersEnded]).finally(() => caller.closeCalls--);
  }

  #releaseClosers(): void {
    if (this.#running.size === 0 || this.#running.values().some(({ closeCalls }) => closeCalls === 0)) return;
    for (const release of this.#closers) release();
    this.#closers.clear();
  }

  #fill(): void {
    if (this.#isDraining) return this.#giveBack(Infinity);
    const { concurrency } = this.#options.rules;
    for (const waiting of [this.#suspects, this.#ahead]) {
      for (const run of waiting.keys()) {
        if (this.#running.size >= concurrency || (waiting === this.#suspects && this.#suspect !== null)) break;
        if (waiting === this.#suspects) this.#suspect = run;
        waiting.delete(run);
        this.#running.add(run);
        void this.#run(run);
      }
    }
    if (this.#isWatching || this.#ahead.size + this.#suspects.size === 0) return;
    this.#isWatching = true;
    this.#lifetime.after(AHEAD_MS_MAX, () => {
      this.#isWatching = false;
      this.#giveBack(this.#options.clock.monotonicMs() - AHEAD_MS_MAX);
      this.#fill();
    });
  }

  #giveBack(arrivedByMs: number): void {
    for (const waiting of [this.#ahead, this.#suspects]) {
      for (const [run, atMs] of waiting) {
        if (atMs > arrivedByMs) break;
        waiting.delete(run);
        acknowledge(run, Acknowledgement.RETURN);
      }
    }
  }

  async #run(run: JobRun): Promise<void> {
    try {
      const straggler = this.#stragglers.size === 0 ? undefined : this.#stragglers.get(run.address);
      const isFirst = run.delivery.deliveryCount === 1 && straggler === undefined;
      if (isFirst || (await this.#admit(run, straggler?.promise))) await this.#handle(run, isFirst);
    } catch (error) {
      this.#options.onTrouble(error);
      await this.#lifetime.sleep(RETRY_MS);
      acknowledge(run, Acknowledgement.RELEASE);
    }
    if (run.isSettled) this.#options.onOutcome();
    this.#running.delete(run);
    if (run === this.#suspect) this.#suspect = null;
    if (run.loss !== null) {
      this.#stragglers.get(run.address)?.resolve();
      this.#stragglers.delete(run.address);
    }
    this.#pace.count++;
    this.#fill();
    this.#options.onRoom();
    if (this.#running.size === 0) this.#onIdle();
    else if (this.#isDraining) this.#releaseClosers();
  }

  /** For a job that has been delivered before. Resolves to whether its handler is to run now. */
  async #admit(run: JobRun, straggler: Promise<void> | undefined): Promise<boolean> {
    const { outcome } = run;
    await straggler;
    await outcome.load();
    if (!outcome.isSettled && outcome.lostRuns >= LOST_RUNS_MAX) await run.fail(CRASHED, null);
    if (run.loss !== null) return false;
    if (!outcome.isSettled && outcome.lostRuns >= SUSPECT_RUNS && run !== this.#suspect) {
      this.#suspects.set(run, this.#options.clock.monotonicMs());
      return false;
    }
    await outcome.countRun(1);
    if (outcome.isSettled) acknowledge(run, Acknowledgement.ACCEPT);
    return !outcome.isSettled;
  }

  async #handle(run: JobRun, isFirst: boolean): Promise<void> {
    const { handler, rules } = this.#options;
    let job: Job<unknown> | null = null;
    try {
      job = run.toJob();
      await CALLER.run(run, handler, job);
      run.isDone = true;
    } catch (error) {
      // A handler that its signal has stopped has not failed, and has not crashed this worker.
      if (run.loss === null) await run.fail(error, job === null ? null : rules.delayAfter(job.attempt));
      else if (!isFirst) await run.outcome.countRun(-1);
      if (run.isSettled) acknowledge(run, Acknowledgement.ACCEPT);
      return;
    }
    // Without the lease, only the outcome keeps the next delivery from running.
    if (run.loss !== null && !run.wasAborted) await run.outcome.settle(writeOf([]));
    else if (run.loss !== null && !isFirst) await run.outcome.countRun(-1);
    acknowledge(run, Acknowledgement.ACCEPT);
  }
}

function acknowledge({ delivery }: JobRun, type: Acknowledgement): void {
  delivery.session.acknowledge(delivery, type);
}
