import { ConflictError } from "../../../database/conflict_error.ts";
import { Lifetime } from "../../../io/async/lifetime.ts";
import { releaseDue } from "./release_due.ts";
import type { QueueTopics } from "./queue_topics.ts";
import type { ShareLink } from "./share_link.ts";
import { sweep } from "./sweep.ts";
import { Trouble } from "./trouble.ts";

/** A job that another process delays for less than this is released by that process. */
const POLL_MS = 500;
/** How long a due job waits before a process on standby takes over. */
const STANDBY_MS = 500;
const SWEEP_MS = 5_000;

/**
 * Releases due jobs and frees the space of finished ones, in every process that has the queue open. Conditions make
 * that safe. A process that loses a race goes on standby, so that usually only one does the work.
 *
 * Its timers do not keep the process alive.
 */
export class Upkeep {
  readonly #topics: QueueTopics;
  readonly #lifetime: Lifetime;
  #isOnStandby = true;
  /** The earliest time that this process has stored, and that the others may not hear of in time. */
  #ownDueMs = Infinity;
  #wakeAtMs = 0;

  constructor(topics: QueueTopics, shares: () => Promise<ShareLink>) {
    const { session } = topics;
    this.#topics = topics;
    this.#lifetime = new Lifetime(session.backend.machine.clock);
    const sweeping = new Lifetime(session.backend.machine.clock);
    topics.onDue = (atMs) => this.#noteDue(atMs);
    session.onClose(() => this.#lifetime.stop());
    this.#lifetime.onStop(() => sweeping.stop());
    void this.#repeat(this.#lifetime, "the release of delayed jobs", 0, () => this.#release());
    void this.#repeat(sweeping, "the clean-up", SWEEP_MS, () => sweep(topics, shares).then(() => SWEEP_MS));
  }

  /** A process with a worker is likely to stay. */
  volunteer(): void {
    this.#isOnStandby = false;
    this.#lifetime.wake();
  }

  #noteDue(atMs: number): void {
    if (atMs < this.#topics.clock.latestMs + 2 * POLL_MS) this.#ownDueMs = Math.min(this.#ownDueMs, atMs);
    if (this.#ownDueMs < this.#wakeAtMs) this.#lifetime.wake();
  }

  /** `step` resolves to the time until the next. */
  async #repeat(lifetime: Lifetime, what: string, firstMs: number, step: () => Promise<number>): Promise<void> {
    const trouble = new Trouble(this.#topics, what);
    for (let pauseMs = firstMs; ;) {
      if (pauseMs > 0) await lifetime.sleep(pauseMs);
      if (lifetime.isStopped) return;
      try {
        pauseMs = await step();
        trouble.end();
      } catch (error) {
        if (this.#topics.isDeleted) return this.#lifetime.stop();
        if (!lifetime.isStopped && !(error instanceof ConflictError)) trouble.note(error as Error);
        pauseMs = Math.max(firstMs, POLL_MS);
      }
    }
  }

  async #release(): Promise<number> {
    const topics = this.#topics;
    const ownDueMs = this.#ownDueMs;
    this.#wakeAtMs = 0;
    if (ownDueMs <= topics.clock.earliestMs) this.#ownDueMs = Infinity;
    const [firstMs] = await Promise.all([topics.firstDueMs(), topics.clock.sync()]);
    const nowMs = topics.clock.earliestMs;
    const turnMs = Math.min(firstMs + (this.#isOnStandby ? STANDBY_MS : 0), Math.max(firstMs, ownDueMs));
    if (turnMs <= nowMs) {
      this.#isOnStandby = true;
      if (await releaseDue(topics)) this.#isOnStandby = false;
      return 0;
    }
    // All queues of a process poll at the same times, so that it wakes once for them.
    this.#wakeAtMs = Math.min(turnMs, this.#ownDueMs, (Math.round(nowMs / POLL_MS) + 1) * POLL_MS);
    return this.#wakeAtMs - nowMs;
  }
}
