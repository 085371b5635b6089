import { KafkaError } from "../../core/model/errors.ts";
import type { Soon } from "../../io/disk.ts";
import { inOrder, runSoon } from "../../io/file_steps.ts";
import type { Steps, Stop } from "../../io/file_steps.ts";

interface Job extends PromiseWithResolvers<void> {
  readonly steps: Steps;
}

/**
 * Serializes the jobs that change the newest files of one log. On a disk without I/O threads, each job completes before
 * `run` returns.
 *
 * Owner: one Log. Errors: a failure rejects only that job; the next one still runs unless it is cancelled.
 */
export class StepQueue implements Stop {
  /** Why it has stopped. */
  reason: Error | null = null;
  #waiting: Job[] = [];
  #isBusy = false;
  #idle: PromiseWithResolvers<void> | null = null;

  get isBusy(): boolean {
    return this.#isBusy;
  }

  run(steps: Steps): Soon<void> {
    if (this.reason !== null) throw this.reason;
    if (this.#isBusy) {
      const job = { steps, ...Promise.withResolvers<void>() };
      this.#waiting.push(job);
      return job.promise;
    }
    this.#isBusy = true;
    let running: Soon<void> = undefined;
    try {
      return (running = runSoon(steps, this));
    } finally {
      if (running instanceof Promise) running.then(this.#next, this.#next);
      else this.#next();
    }
  }

  /** Resolves when all jobs queued so far have succeeded or failed. */
  drained(): Soon<void> {
    if (!this.#isBusy || this.reason !== null) return this.idle();
    const last = this.run(inOrder()) as Promise<void>;
    return last.catch(() => (this.reason === null ? undefined : this.idle()));
  }

  /** Resolves when no job runs: after `stop`, nothing touches a file from then on. */
  idle(): Soon<void> {
    if (this.#isBusy) return (this.#idle ??= Promise.withResolvers()).promise;
  }

  /** Rejects the jobs that have not begun. */
  cancel(reason: unknown): void {
    for (const { reject } of this.#waiting.splice(0)) reject(reason);
  }

  /** The running job ends after its current step. */
  stop(reason: Error): void {
    this.reason ??= reason;
    this.cancel(reason);
  }

  readonly #next = (): void => {
    for (let job = this.#waiting.shift(); job !== undefined; job = this.#waiting.shift()) {
      try {
        const running = runSoon(job.steps, this);
        job.resolve(running);
        if (running instanceof Promise) return void running.then(this.#next, this.#next);
      } catch (error) {
        job.reject(error);
      }
    }
    this.#isBusy = false;
    this.#idle?.resolve();
    this.#idle = null;
  };
}

/** For a job whose failure is reported elsewhere: by the appends that it rejects, or by the disk's latch. */
export function unattended(job: Soon<void>): void {
  if (job instanceof Promise) job.catch(throwIfUnexpected);
}

function throwIfUnexpected(error: unknown): void {
  if (!(error instanceof KafkaError)) throw error;
}
