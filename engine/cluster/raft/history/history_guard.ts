import { formatHostAndPort } from "../../../core/config/listener.ts";
import { ErrorCode } from "../../../core/model/error_code.ts";
import type { Clock } from "../../../io/clock.ts";
import type { Logger } from "../../../io/logger.ts";
import { endOf, hasUnusedSeed, haveSameOrigin, relate } from "./history.ts";
import type { History, Relation } from "./history.ts";
import { encodeHistory } from "./history_file.ts";
import type { ServerAddress } from "../peers.ts";
import { foreignHistory } from "../log/raft_log.ts";
import type { RaftLog } from "../log/raft_log.ts";
import { PeerData, dataOf } from "../voters/voter_status.ts";
import type { VotingFacts } from "../voters/voter_status.ts";

/** The error code for a request from another history. Only a peer that has sent its history gets it. */
export const FOREIGN_HISTORY = ErrorCode.INCONSISTENT_TOPIC_ID;

/** A peer that keeps rejecting this node does so several times within this. */
const REJECTION_MS = 10_000;

export interface HistoryGuardOptions {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly log: RaftLog;
  /** See VotingFacts. It matters only while the log is empty. Absent: true. */
  readonly mayFound?: boolean;
  readonly voterCount: () => number;
  /** A peer has committed records that began in this log and are not in it. */
  readonly forked?: () => void;
  /** A majority of the voters has another history. */
  readonly failed: (error: Error) => void;
}

/**
 * HistoryGuard: compares the histories of peers with this replica's, before Raft sees their messages. It
 * remembers what they have, for the rules in voter_status.ts.
 *
 * Owner: one RaftVoter or QuorumObserver. Errors: `failed`.
 */
export class HistoryGuard {
  hasAskedPeers = false;
  readonly #options: HistoryGuardOptions;
  #peerData: PeerData;
  /** By address. */
  readonly #rejectedAtMs = new Map<string, number>();

  constructor(options: HistoryGuardOptions) {
    this.#options = options;
    this.#peerData = dataOf(options.log.history.current);
  }

  /** The value of the field `history` in this replica's messages. */
  encoded(): Uint8Array {
    return encodeHistory(this.#options.log.history.current);
  }

  get facts(): VotingFacts {
    const { log, mayFound = true, voterCount } = this.#options;
    const isEmpty = log.endOffset === 0;
    return {
      voterStatus: log.history.voterStatus,
      isEmpty,
      mayFound: mayFound || !isEmpty,
      hasAskedPeers: this.hasAskedPeers,
      peerData: this.#peerData,
      voterCount: voterCount(),
    };
  }

  /** A peer that sends no history is known by its cluster id alone. */
  compare(theirs: History | null): Relation {
    if (theirs === null) return "same";
    const own = this.#options.log.history.current;
    const relation = relate(own, theirs);
    if (relation !== "foreign") this.#peerData = Math.max(this.#peerData, dataOf(theirs)) as PeerData;
    else if (haveSameOrigin(own, theirs)) this.#options.forked?.();
    return relation;
  }

  /** For a leader: a follower's log diverges from `offset` on. */
  parted(theirs: History | null, offset: number): void {
    if (theirs !== null && endOf(theirs.committed) > offset) this.#options.forked?.();
  }

  /** Validates the history of a leader or candidate that sent a request. */
  checkLeader(theirs: History | null): ErrorCode {
    const relation = this.compare(theirs);
    if (relation === "foreign") return FOREIGN_HISTORY;
    const isTooLate = relation === "other seed" && !hasUnusedSeed(this.#options.log.history.current);
    return isTooLate ? ErrorCode.BROKER_NOT_AVAILABLE : ErrorCode.NONE;
  }

  /** Takes the top-level error code of a peer's response. */
  responded({ host, port }: ServerAddress, errorCode: number): void {
    if (errorCode !== FOREIGN_HISTORY) return;
    const { clock, failed, log, logger, voterCount } = this.#options;
    const address = formatHostAndPort(host, port);
    const nowMs = clock.monotonicMs();
    const rejected = this.#rejectedAtMs;
    for (const [each, atMs] of rejected) if (nowMs - atMs > REJECTION_MS) rejected.delete(each);
    if (!rejected.has(address)) {
      logger.warn("a voter has a different history, and is ignored: see docs/reference/wrong-directories.md", {
        address,
      });
    }
    rejected.set(address, nowMs);
    if (2 * rejected.size <= voterCount()) return;
    failed(foreignHistory(log.folder, `the voters at ${[...rejected.keys()].join(" and ")} reject it`));
  }
}
