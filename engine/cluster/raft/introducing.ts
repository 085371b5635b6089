import { isSameData } from "../../core/base/same_data.ts";
import type { Cancel, Clock } from "../../io/clock.ts";
import type { Logger } from "../../io/logger.ts";
import { ErrorCode } from "../../core/model/error_code.ts";
import { addRaftVoterRequest, addRaftVoterResponse } from "../../core/wire/api/80_add_raft_voter.ts";
import { removeRaftVoterRequest, removeRaftVoterResponse } from "../../core/wire/api/81_remove_raft_voter.ts";
import { updateRaftVoterRequest, updateRaftVoterResponse } from "../../core/wire/api/82_update_raft_voter.ts";
import { isSameReplica } from "./election/election.ts";
import type { ReplicaKey } from "./election/election.ts";
import { isPeerError } from "./peers.ts";
import type { Peers } from "./peers.ts";
import { KRAFT_VERSIONS, voterOf } from "./voters/voter_set.ts";
import type { VoterListener, VoterSet } from "./voters/voter_set.ts";

export interface IntroducingOptions {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly clusterId: string;
  readonly self: ReplicaKey;
  readonly listener: VoterListener;
  readonly epoch: number;
  readonly leaderId: number;
  readonly peers: Peers;
  readonly voters: () => VoterSet;
  /** Whether the node requests to be added as a voter. */
  readonly wantsVote: () => boolean;
  /** See HolderCheck. */
  readonly isHolder: () => boolean;
  readonly periodMs: number;
}

const ADD = { request: addRaftVoterRequest, response: addRaftVoterResponse };
const REMOVE = { request: removeRaftVoterRequest, response: removeRaftVoterResponse };
const UPDATE = { request: updateRaftVoterRequest, response: updateRaftVoterResponse };
const CHANGE_MS_MAX = 30_000;

type Step = "nothing" | "add" | "remove the old one" | "update";

/**
 * Introducing: a follower reports its identity and endpoint to its leader, and requests to become a voter if so
 * configured (KIP-853). A leader that does not support the request needs no report.
 *
 * Owner: one RaftVoter, for one leader, until `end`. Errors: none; it retries.
 */
export class Introducing {
  readonly #options: IntroducingOptions;
  readonly #cancel: Cancel;
  #isKnown = false;
  #isInFlight = false;

  constructor(options: IntroducingOptions) {
    this.#options = options;
    this.#cancel = options.clock.every(options.periodMs, () => void this.#sendNext());
  }

  end(): void {
    this.#cancel();
  }

  async #sendNext(): Promise<void> {
    const { logger } = this.#options;
    const step = this.#next();
    if (step === "nothing" || this.#isInFlight) return;
    this.#isInFlight = true;
    try {
      const errorCode = await this.#send(step);
      if (errorCode === ErrorCode.NONE && step === "update") this.#isKnown = true;
      if (errorCode === ErrorCode.NONE && step === "add") logger.info("this node is now a voter");
    } catch (error) {
      if (!isPeerError(error)) throw error;
    } finally {
      this.#isInFlight = false;
    }
  }

  #next(): Step {
    const { isHolder, listener, self, voters, wantsVote } = this.#options;
    if (!isHolder()) return "nothing";
    const set = voters();
    const known = voterOf(set, self.id);
    if (set.version === 0) return known === undefined || this.#isKnown ? "nothing" : "update";
    if (known !== undefined && isSameReplica(known.key, self)) {
      const isRight = known.listeners.some((each) => isSameData(each, listener));
      return isRight ? "nothing" : "update";
    }
    if (!wantsVote()) return "nothing";
    return known === undefined ? "add" : "remove the old one";
  }

  async #send(step: Exclude<Step, "nothing">): Promise<number> {
    const { clusterId, epoch, leaderId, listener, peers, self, voters } = this.#options;
    const own = { clusterId, voterId: self.id, voterDirectoryId: self.directoryId };
    const listeners = [listener];
    switch (step) {
      case "add":
        // The commit may need this node to replicate the change, so the request does not wait for it.
        return (
          await peers.call(leaderId, "elections", ADD, {
            ...own,
            listeners,
            timeoutMs: CHANGE_MS_MAX,
            ackWhenCommitted: false,
          })
        ).errorCode;
      case "remove the old one": {
        const { directoryId } = voterOf(voters(), self.id)!.key;
        const old = { ...own, voterDirectoryId: directoryId };
        return (await peers.call(leaderId, "elections", REMOVE, old)).errorCode;
      }
      case "update":
        return (
          await peers.call(leaderId, "elections", UPDATE, {
            ...own,
            listeners,
            currentLeaderEpoch: epoch,
            kRaftVersionFeature: { minSupportedVersion: KRAFT_VERSIONS.min, maxSupportedVersion: KRAFT_VERSIONS.max },
          })
        ).errorCode;
    }
  }
}
