import { probe } from "../../core/base/probes.ts";
import { Turn } from "../../io/async/turn.ts";
import type { Clock } from "../../io/clock.ts";
import { METADATA_TURN_MS } from "../metadata/slices.ts";

/** Does a bounded amount of work for each item that it yields. */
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
    if (this.#drained !== null) return;
    this.#drained = Promise.withResolvers();
    this.#takeTurn();
  }

  /** Drops the jobs that are left. */
  stop(): void {
    this.#isStopped = true;
    this.#jobs = [];
  }

  #takeTurn(): void {
    const turn = new Turn(this.#clock, METADATA_TURN_MS);
    try {
      for (let steps = 0; this.#jobs.length > 0 && steps < this.#turnSteps && !turn.isOver; steps++) {
        const job = this.#jobs.at(-1)!;
        // The job may have added another.
        if (job.next().done === true) this.#jobs.splice(this.#jobs.lastIndexOf(job), 1);
      }
    } finally {
      this.#continue();
    }
  }

  #continue(): void {
    if (this.#jobs.length > 0) {
      probe("replicas wait in the backlog");
      return this.#clock.atEndOfTick(() => this.#takeTurn());
    }
    this.#drained!.resolve();
    this.#drained = null;
  }
}
