import type { Problem } from "../../core/model/problem.ts";
import { JUMP_HOLD_MS } from "../../io/expiry_clock.ts";
import type { ExpiryClock } from "../../io/expiry_clock.ts";
import type { Logger } from "../../io/logger.ts";

/** Tells the operator when a jump of the wall clock delays deletion in a data directory. */
export class ClockWatch {
  readonly #expiry: ExpiryClock;
  readonly #logger: Logger;
  #isLogged = false;

  constructor(expiry: ExpiryClock, logger: Logger) {
    this.#expiry = expiry;
    this.#logger = logger;
  }

  get problem(): Problem | null {
    const jumpMs = this.#expiry.jumpMs();
    if (jumpMs === 0) return null;
    const jump = `${Math.round(Math.abs(jumpMs) / 60_000)} min ${jumpMs > 0 ? "ahead" : "back"}`;
    const reason =
      `the system clock has jumped ${jump}, so data expires by the earlier time for ${JUMP_HOLD_MS / 3_600_000} h. ` +
      "If the clock is wrong, correct it before you restart this node";
    return { kind: "clock_jumped", reason };
  }

  check(): void {
    const { problem } = this;
    if (problem !== null && !this.#isLogged) this.#logger.warn("deletion is delayed", { reason: problem.reason });
    this.#isLogged = problem !== null;
  }
}
