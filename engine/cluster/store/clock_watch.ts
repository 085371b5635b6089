import type { Problem } from "../../core/model/problem.ts";
import type { ExpiryClock } from "../../io/expiry_clock.ts";
import { JUMP_HOLD_MS } from "../../io/jump_guard.ts";
import type { Logger } from "../../io/logger.ts";

export const CLOCK_CHECK_MS = 5_000;

const HOLD = `${JUMP_HOLD_MS / 3_600_000} h`;

/** Tells the operator when a node's data does not expire by its own clock. */
export class ClockWatch {
  readonly #expiry: ExpiryClock;
  readonly #logger: Logger;
  #logged: readonly Problem["kind"][] = [];

  constructor(expiry: ExpiryClock, logger: Logger) {
    this.#expiry = expiry;
    this.#logger = logger;
  }

  problems(): Problem[] {
    return [...this.#clockProblems(), ...this.#holdProblems()];
  }

  #holdProblems(): Problem[] {
    const [first, ...others] = this.#expiry.hold.heldLogs();
    if (first === undefined) return [];
    const { partition, topic } = first;
    const lagMs = this.#expiry.heldBackMs();
    const why =
      lagMs > 0
        ? `the clock is ${Math.round(lagMs / 3_600_000)} h past the node's last run or backup`
        : "they had already expired when they were written";
    const more = others.length > 0 ? ` and ${others.length} more partitions` : "";
    const reason =
      `retention keeps expired records of ${topic}-${partition}${more} ` +
      `for up to ${HOLD}, because ${why}. To keep them, correct the clock or raise retention.ms. To delete them, run ` +
      "`millrace configs --alter --entity-type brokers --entity-default " +
      `--add-config log.retention.confirmed.timestamp=${this.#expiry.earliestMs() + lagMs}\``;
    return [{ kind: "retention_held", reason, topic, partition }];
  }

  #clockProblems(): Problem[] {
    const doubt = this.#expiry.doubt();
    if (doubt === null) return [];
    if (doubt.kind === "unconfirmed") {
      const reason =
        `no other node has confirmed this node's clock, so nothing expires by time for up to ${HOLD}. ` +
        "Start the other nodes, or remove those that are gone for good";
      return [{ kind: "clock_unconfirmed", reason }];
    }
    const minutes = `${Math.round(Math.abs(doubt.aheadMs) / 60_000)} min`;
    if (doubt.kind === "differs") {
      const difference = `${minutes} ${doubt.aheadMs > 0 ? "ahead of" : "behind"}`;
      const reason = `the system clock is ${difference} that of other nodes. Correct the clock that is wrong`;
      return [{ kind: "clock_differs", reason }];
    }
    const reason =
      `the system clock has jumped ${minutes} ${doubt.aheadMs > 0 ? "ahead" : "back"}, so data expires by the ` +
      `earlier time for ${HOLD}. If the clock is wrong, correct it within that time`;
    return [{ kind: "clock_jumped", reason }];
  }

  check(): void {
    const problems = this.problems();
    for (const { kind, reason } of problems) {
      if (!this.#logged.includes(kind)) this.#logger.warn("data does not expire by the system clock", { reason });
    }
    this.#logged = problems.map(({ kind }) => kind);
  }
}
