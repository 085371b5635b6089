import type { Cancel, Clock } from "../../../io/clock.ts";
import type { Logger } from "../../../io/logger.ts";
import type { HistoryGuard } from "../history/history_guard.ts";
import type { Peers } from "../peers.ts";
import { mayStand } from "../voters/voter_status.ts";

const FIRST_WARNING_MS = 5_000;
const WARNING_INTERVAL_MS = 60_000;

export interface LeaderlessOptions {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly guard: HistoryGuard;
  readonly peers: Peers;
  readonly rescueCommand: string;
  readonly voterIds: () => readonly number[];
}

/** LeaderlessWatch: logs an election that does not end, with its likely cause. Owner: one RaftVoter. */
export class LeaderlessWatch {
  readonly #options: LeaderlessOptions;
  #cancel: Cancel | null = null;
  #hasWarned = false;

  constructor(options: LeaderlessOptions) {
    this.#options = options;
  }

  /** `reason` is logged, unless the node has had no leader since the last call. */
  lost(reason?: string): void {
    if (this.#cancel !== null) return;
    if (reason !== undefined) this.#options.logger.info("an election begins", { reason });
    this.#warnAfter(FIRST_WARNING_MS);
  }

  found(): void {
    if (this.#hasWarned) this.#options.logger.info("the quorum has a majority again");
    this.#hasWarned = false;
    this.stop();
  }

  stop(): void {
    this.#cancel?.();
    this.#cancel = null;
  }

  #warnAfter(ms: number): void {
    const { clock, guard, logger, peers, rescueCommand, voterIds } = this.#options;
    this.#cancel = clock.after(ms, () => {
      const fields = { voters: voterIds().join(), ...(peers.failures !== "" && { errors: peers.failures }) };
      logger.warn("the quorum has no leader: most of its voters must run and reach each other", fields);
      if (!mayStand(guard.facts)) {
        logger.warn(
          "this node has no vote before it has copied the log from a leader: start the voters that have " +
            `their data, or if most are lost for good, run \`${rescueCommand}\` on the most recent copy`,
        );
      } else if (guard.facts.voterStatus === "new" && !guard.facts.isEmpty) {
        logger.warn(
          "this node was restored, and calls the other voters at the addresses that it knows: if most of them " +
            `are lost or have new addresses, stop the most recent copy and run \`${rescueCommand}\` on it`,
        );
      }
      this.#hasWarned = true;
      this.#warnAfter(WARNING_INTERVAL_MS);
    });
  }
}
