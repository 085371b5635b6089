import { probe } from "../../core/base/probes.ts";
import { Turn } from "../../io/async/turn.ts";
import type { Clock } from "../../io/clock.ts";
import { METADATA_TURN_MS } from "../metadata/slices.ts";

/** Does a bounded amount of work for each item that it yields. If that is a promise, it waits for it. */
export type Job = Iterator<unknown>;

/**
 * Backlog: work on many partitions, in turns. All jobs share one turn, however many there are. The newest goes first,
 * so that a new topic does not wait for a pass over all others; a job must therefore act on the state of the moment.
 *
 * Owner: ServedTopics. Errors: a job must handle those that it expects.
 */
export class Backlog {
  readonly #clock: Clock;
  readonly #turnSteps: number;
  #jobs: Job[] = [];
  /** Jobs that wait for a promise. */
  #parkedCount = 0;
  #isTurnDue = false;
  /** Null while there is nothing to do. */
  #drained: PromiseWithResolvers<void> | null = null;
  #isStopped = false;

  constructor(clock: Clock, turnSteps: number) {
    this.#clock = clock;
    this.#turnSteps = turnSteps;
  }

  /** Null if no job is left. */
  get drained(): Promise<void> | null {
    return this.#drained?.promise ?? null;
  }

  /** Without a backlog, the job's first turn is taken at once. */
  add(job: Job): void {
    if (this.#isStopped) return;
    this.#jobs.push(job);
    this.#drained ??= Promise.withResolvers();
    if (!this.#isTurnDue) this.#takeTurn();
  }

  /** Drops the jobs that are left. */
  stop(): void {
    this.#isStopped = true;
    this.#jobs = [];
  }

  #takeTurn(): void {
    const turn = new Turn(this.#clock, METADATA_TURN_MS);
    this.#isTurnDue = true;
    try {
      for (let steps = 0; this.#jobs.length > 0 && steps < this.#turnSteps && !turn.isOver; steps++) {
        const job = this.#jobs.at(-1)!;
        const { done, value } = job.next();
        const waits = value instanceof Promise;
        // The job may have added another.
        if (done === true || waits) this.#jobs.splice(this.#jobs.lastIndexOf(job), 1);
        if (waits) void this.#park(job, value);
      }
    } finally {
      this.#continue();
    }
  }

  async #park(job: Job, awaited: Promise<unknown>): Promise<void> {
    this.#parkedCount++;
    await awaited;
    this.#parkedCount--;
    if (!this.#isStopped) this.#jobs.push(job);
    if (this.#isTurnDue) return;
    this.#isTurnDue = true;
    this.#continue();
  }

  #continue(): void {
    if (this.#jobs.length > 0) {
      probe("replicas wait in the backlog");
      return this.#clock.atEndOfTick(() => this.#takeTurn());
    }
    this.#isTurnDue = false;
    if (this.#parkedCount > 0) return;
    this.#drained!.resolve();
    this.#drained = null;
  }
}
