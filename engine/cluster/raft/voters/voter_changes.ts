import { isSameData } from "../../../core/base/same_data.ts";
import type { Client } from "../../client/client.ts";
import type { Clock } from "../../../io/clock.ts";
import { ErrorCode } from "../../../core/model/error_code.ts";
import { KafkaError } from "../../../core/model/errors.ts";
import { apiVersionsRequest, apiVersionsResponse } from "../../../core/wire/api/18_api_versions.ts";
import type { ReplicaKey } from "../election/election.ts";
import type { Leading } from "../leading.ts";
import { isPeerError } from "../peers.ts";
import type { ServerAddress } from "../peers.ts";
import { changeableVoters, isVoter, voterOf, withVoter, withoutVoter } from "./voter_set.ts";
import type { Voter, VoterSet } from "./voter_set.ts";

export interface VoterChangesOptions {
  readonly clock: Clock;
  readonly self: ReplicaKey;
  readonly voters: () => VoterSet;
  /** Returns null unless this node leads. */
  readonly leading: () => Leading | null;
  readonly connect: (address: ServerAddress) => Promise<Client>;
}

const API_VERSIONS = { request: apiVersionsRequest, response: apiVersionsResponse };
const KRAFT_VERSION = "kraft.version";

/** A new voter must have caught up within this time, because a lagging voter could delay every commit. */
const CAUGHT_UP_MS_MAX = 3_600_000;

/**
 * VoterChanges: the leader's changes to the voter set (KIP-853).
 *
 * Invariants:
 *  W1  one voter is added or removed at a time, and only when the last change is committed: the majorities before and
 *      after have a node in common
 *
 * Owner: one RaftVoter. Errors: KafkaError with the code and message for the response.
 */
export class VoterChanges {
  readonly #options: VoterChangesOptions;

  constructor(options: VoterChangesOptions) {
    this.#options = options;
  }

  /** Resolves when the change is appended; `committed` resolves when a majority has it. */
  async add(key: ReplicaKey, listeners: Voter["listeners"]): Promise<{ readonly committed: Promise<void> }> {
    this.#requireLead(true);
    this.#requireNew(key);
    const versions = await this.#versionsOf(key.id, listeners);
    // Everything may have changed meanwhile.
    const leading = this.#requireLead(true);
    this.#requireNew(key);
    const progress = leading.progress.observer(key);
    const sinceMs = this.#options.clock.wallMs() - CAUGHT_UP_MS_MAX;
    if (progress === null || progress.lastCaughtUpMs < sinceMs) {
      const text = `node ${key.id} has not caught up with the leader yet`;
      throw new KafkaError(ErrorCode.REQUEST_TIMED_OUT, text);
    }
    const next = withVoter(this.#options.voters(), { key, listeners, versions });
    return { committed: leading.changeVoters(next) };
  }

  async remove(key: ReplicaKey): Promise<void> {
    const leading = this.#requireLead(true);
    const voters = this.#options.voters();
    if (!isVoter(voters, key) || voters.voters.length === 1) {
      throw new KafkaError(ErrorCode.VOTER_NOT_FOUND, `node ${key.id} is not a voter, or the only one`);
    }
    await leading.changeVoters(withoutVoter(voters, key.id));
  }

  /** Updates a voter's endpoints and supported versions. */
  async update(voter: Voter): Promise<void> {
    const leading = this.#requireLead(false);
    const voters = this.#options.voters();
    if (voters.version === 0) return; // static voters come from the configuration
    const known = voterOf(voters, voter.key.id);
    if (known === undefined || !isVoter(voters, voter.key)) {
      throw new KafkaError(ErrorCode.VOTER_NOT_FOUND, `node ${voter.key.id} is not a voter`);
    }
    if (isSameData(known, voter)) return;
    this.#requireQuiet(leading);
    await leading.changeVoters(withVoter(voters, voter));
  }

  /** Moves the voter set from the static configuration into the log, irreversibly. */
  async makeChangeable(): Promise<void> {
    const leading = this.#requireLead(false);
    const voters = this.#options.voters();
    if (voters.version === 1) return;
    this.#requireQuiet(leading);
    const { self } = this.#options;
    const { progress } = leading;
    const directoryOf = (id: number) => (id === self.id ? self.directoryId : progress.directoryOf(id));
    const next = changeableVoters(voters, directoryOf);
    if (next === null) {
      const text = "not all voters have followed this leader yet: try again";
      throw new KafkaError(ErrorCode.REQUEST_TIMED_OUT, text);
    }
    await leading.changeVoters(next);
  }

  #requireLead(isForChange: boolean): Leading {
    const leading = this.#options.leading();
    if (leading === null) {
      throw new KafkaError(ErrorCode.NOT_LEADER_OR_FOLLOWER, "this node does not lead the quorum");
    }
    if (!isForChange) return leading;
    if (this.#options.voters().version === 0) {
      const text = "the voters are fixed: raise the feature kraft.version to 1 first";
      throw new KafkaError(ErrorCode.UNSUPPORTED_VERSION, text);
    }
    this.#requireQuiet(leading);
    return leading;
  }

  /** W1 */
  #requireQuiet(leading: Leading): void {
    if (leading.mayChangeVoters) return;
    const text = "the last change of voters is not committed yet: try again";
    throw new KafkaError(ErrorCode.REQUEST_TIMED_OUT, text);
  }

  #requireNew({ id }: ReplicaKey): void {
    if (voterOf(this.#options.voters(), id) === undefined) return;
    throw new KafkaError(ErrorCode.DUPLICATE_VOTER, `node ${id} is a voter already`);
  }

  async #versionsOf(nodeId: number, [address]: Voter["listeners"]): Promise<Voter["versions"]> {
    if (address === undefined) throw new KafkaError(ErrorCode.INVALID_REQUEST, "a voter without a listener");
    try {
      const client = await this.#options.connect({ ...address, nodeId });
      const self = { clientSoftwareName: "millrace", clientSoftwareVersion: "0" };
      const response = await client.call(API_VERSIONS, self).finally(() => client.close());
      const feature = response.supportedFeatures.find(({ name }) => name === KRAFT_VERSION);
      // Kafka omits features whose range starts at 0 if the request version cannot express that.
      const versions = { min: feature?.minVersion ?? 0, max: feature?.maxVersion ?? 0 };
      if (versions.max >= 1) return versions;
    } catch (error) {
      if (!isPeerError(error)) throw error;
      throw new KafkaError(ErrorCode.REQUEST_TIMED_OUT, `the new voter does not respond: ${error.message}`);
    }
    throw new KafkaError(ErrorCode.INVALID_REQUEST, "the new voter does not know kraft.version 1");
  }
}
