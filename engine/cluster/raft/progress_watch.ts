import type { Problem } from "../../core/model/problem.ts";
import type { Clock } from "../../io/clock.ts";
import type { Logger } from "../../io/logger.ts";

/** Longer than a failover. An idle leader responds twice a second. */
const PROBLEM_AFTER_MS = 10_000;

/**
 * ProgressWatch: notices a voter or observer that neither has all of its leader's log nor gets more of it. It outlives
 * each `Following`, because a voter that cannot fetch keeps changing its role.
 *
 * Owner: one RaftVoter or QuorumObserver. Errors: none.
 */
export class ProgressWatch {
  readonly #clock: Clock;
  readonly #logger: Logger;
  #advancedMs: number;
  #cause: string | null = null;
  /** The most that one fetch has received since the replica last advanced. */
  #receivedBytesMax = 0;
  #hasWarned = false;

  constructor({ clock, logger }: { readonly clock: Clock; readonly logger: Logger }) {
    this.#clock = clock;
    this.#logger = logger;
    this.#advancedMs = clock.monotonicMs();
  }

  /** The replica has the whole log, or more of it than before. */
  advanced(): void {
    if (this.#hasWarned) this.#logger.info("this node copies the quorum's log again");
    this.#advancedMs = this.#clock.monotonicMs();
    [this.#cause, this.#receivedBytesMax, this.#hasWarned] = [null, 0, false];
  }

  /** A long download is progress, unless an earlier attempt got as far and failed. */
  receiving(byteCount: number): void {
    if (byteCount <= this.#receivedBytesMax) return;
    this.#receivedBytesMax = byteCount;
    this.#advancedMs = this.#clock.monotonicMs();
  }

  hindered(cause: string): void {
    this.#cause = cause;
    if (this.#hasWarned || !this.#isOverdue) return;
    this.#hasWarned = true;
    this.#logger.warn("this node's copy of the quorum's log does not advance", { reason: cause });
  }

  /** `otherCause` is reported if no fetch has failed. */
  problems(otherCause: string): Problem[] {
    if (!this.#isOverdue) return [];
    const reason = `this node's copy of the metadata does not advance: ${this.#cause ?? otherCause}`;
    return [{ kind: "metadata_stalled", reason }];
  }

  get #isOverdue(): boolean {
    return this.#clock.monotonicMs() - this.#advancedMs >= PROBLEM_AFTER_MS;
  }
}
