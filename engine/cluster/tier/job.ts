import { nextBackoffMs } from "../../io/async/wait.ts";
import { onlyKafkaErrors } from "./tier_context.ts";
import type { TierContext } from "./tier_context.ts";

export interface JobPlace {
  readonly topic?: string;
  readonly partition?: number;
}

/** Shorter failures are expected during leader elections, and are not reported. */
const FAILING_MS = 5_000;

/** Job: recurring work of tiered storage, with a backoff after a KafkaError. */
export class Job {
  readonly #context: TierContext;
  readonly #where: JobPlace;
  readonly #work: () => Promise<void>;
  #isRunning = false;
  #isWoken = false;
  #dueAtMs = -Infinity;
  #failure: { reason: string; backoffMs: number; isLasting: boolean; readonly sinceMs: number } | null = null;

  constructor(context: TierContext, where: JobPlace, work: () => Promise<void>) {
    this.#context = context;
    this.#where = where;
    this.#work = work;
  }

  /** Why it has kept failing, or null. */
  get failure(): string | null {
    return this.#failure?.isLasting === true ? this.#failure.reason : null;
  }

  /** It has succeeded, and only its interval makes it run again. */
  get isResting(): boolean {
    return !this.#isRunning && !this.#isWoken && this.#failure === null;
  }

  /** The next `tick` runs it, unless it backs off. */
  wake(): void {
    this.#isWoken = true;
  }

  tick(intervalMs: number, backoffMsMax = Infinity): void {
    const { clock, logger } = this.#context;
    const isDue = clock.monotonicMs() >= this.#dueAtMs || (this.#isWoken && this.#failure === null);
    if (this.#isRunning || !isDue) return;
    [this.#isRunning, this.#isWoken] = [true, false];
    const succeeded = (): void => {
      if (this.failure !== null) logger.info("tiered storage works again", { ...this.#where });
      [this.#failure, this.#dueAtMs] = [null, clock.monotonicMs() + intervalMs];
    };
    const ended = this.#work().then(succeeded, (error: unknown) =>
      this.#failed(onlyKafkaErrors(error).message, backoffMsMax),
    );
    void this.#context.track(ended.finally(() => (this.#isRunning = false)));
  }

  #failed(reason: string, backoffMsMax: number): void {
    const context = this.#context;
    if (context.isStopped) return;
    const nowMs = context.clock.monotonicMs();
    context.counts.copyErrors++;
    const least = context.number("remote.log.manager.task.retry.backoff.ms");
    const most = context.number("remote.log.manager.task.retry.backoff.max.ms");
    const failure = (this.#failure ??= { reason, backoffMs: 0, isLasting: false, sinceMs: nowMs });
    failure.reason = reason;
    failure.backoffMs = nextBackoffMs(failure.backoffMs, least, Math.min(most, backoffMsMax));
    this.#dueAtMs = nowMs + failure.backoffMs;
    if (failure.isLasting || nowMs - failure.sinceMs < FAILING_MS) return;
    failure.isLasting = true;
    context.logger.warn("tiered storage keeps failing", { ...this.#where, reason });
  }
}
