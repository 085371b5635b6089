import { assert } from "../../core/base/assert.ts";
import { METADATA_TOPIC_NAME } from "../../core/model/topic_name.ts";
import type { Cancel, Clock } from "../../io/clock.ts";
import type { Logger } from "../../io/logger.ts";
import type { BrokerImage } from "../metadata/image.ts";
import { machineNameOf } from "../metadata/plans/machines.ts";
import { isActive } from "../metadata/plans/placement.ts";
import { ErrorCode, errorName } from "../../core/model/error_code.ts";
import { KafkaError } from "../../core/model/errors.ts";
import type { ReplicaKey } from "../raft/election/election.ts";
import type { MetadataQuorum } from "../quorum/metadata_quorum.ts";
import type { VoterListener } from "../raft/voters/voter_set.ts";
import type { ControllerRole } from "./controller_role.ts";
import { planVotes } from "./vote_plan.ts";
import type { VoteChange } from "./vote_plan.ts";
import { canonicalHost } from "../../core/config/listener.ts";

/** The policy for one quorum's voter set. */
export interface VotingRules {
  isLeading(): boolean;
  /** Whether a caught-up observer may become a voter. */
  mayVote(key: ReplicaKey): boolean;
  /** A voter that has left the cluster loses its vote. */
  hasLeft(id: number): boolean;
  endpointsOf(id: number): readonly VoterListener[];
  /** The node's registration as a broker, if it has one. */
  brokerOf?(id: number): BrokerImage | undefined;
}

export interface VoteGiverOptions {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly clusterId: string;
  readonly nodeId: number;
  readonly quorum: Pick<MetadataQuorum, "requests" | "voters" | "makeVotersChangeable">;
  readonly rules: VotingRules;
}

const CHECK_MS = 500;
/** A healthy follower fetches several times a second. */
const CAUGHT_UP_MS_MAX = 3_000;
const CHANGE_MS_MAX = 30_000;
const DESCRIBE_VERSION = 2;
const ADD_VERSION = 1;
const REMOVE_VERSION = 0;

/** A process that was a voter is not added again, because an operator removed it on purpose. */
export function metadataVoting(quorum: MetadataQuorum, role: ControllerRole): VotingRules {
  /** By directory: the epoch of its broker when it was last seen with a vote. */
  const voted = new Map<string, number | undefined>();
  quorum.onImage(({ brokers }) => {
    for (const { directoryId, id } of quorum.voters) voted.set(directoryId, brokers.get(id)?.epoch);
  });
  return {
    isLeading: () => role.active !== null,
    // The broker's registration identifies the node's current directory.
    mayVote({ directoryId, id }) {
      const { brokers, controllers } = quorum.image;
      const broker = brokers.get(id);
      return (
        controllers.has(id) &&
        isActive(broker) &&
        broker.logDirs.includes(directoryId) &&
        voted.get(directoryId) !== broker.epoch
      );
    },
    hasLeft: () => false, // `cluster remove` removes the voter first
    endpointsOf: (id) => quorum.image.controllers.get(id)?.endpoints ?? [],
    brokerOf: (id) => quorum.image.brokers.get(id),
  };
}

export function voterMachine(rules: Pick<VotingRules, "brokerOf" | "endpointsOf">, id: number): string {
  const broker = rules.brokerOf?.(id);
  return canonicalHost((broker && machineNameOf(broker)) ?? rules.endpointsOf(id)[0]?.host ?? `${id}`);
}

/**
 * VoteGiver: maintains three voters once there are three controllers (vote_plan.ts), one change at a time (KIP-853).
 *
 * Owner: a voter of an auto-growing quorum, from `start` to `stop`. Errors: none; failures are retried.
 */
export class VoteGiver {
  readonly #options: VoteGiverOptions;
  #cancel: Cancel = () => {};
  #isBusy = false;

  constructor(options: VoteGiverOptions) {
    this.#options = options;
  }

  start(): void {
    this.#cancel = this.#options.clock.every(CHECK_MS, () => void this.#check());
  }

  stop(): void {
    this.#cancel();
  }

  async #check(): Promise<void> {
    const { logger, rules } = this.#options;
    if (this.#isBusy || !rules.isLeading()) return;
    this.#isBusy = true;
    try {
      await this.#updateVoters();
    } catch (error) {
      if (!(error instanceof KafkaError)) throw error;
      logger.debug("no voters were added", { reason: error.message });
    } finally {
      this.#isBusy = false;
    }
  }

  async #updateVoters(): Promise<void> {
    const { clock, nodeId, quorum, rules } = this.#options;
    const { topics } = await quorum.requests.describeQuorum(
      { topics: [{ topicName: METADATA_TOPIC_NAME, partitions: [{ partitionIndex: 0 }] }] },
      DESCRIBE_VERSION,
    );
    const { currentVoters, observers } = topics[0]!.partitions[0]!;
    const fetchedMs = (id: number) => currentVoters.find(({ replicaId }) => replicaId === id)?.lastFetchTimestamp ?? -1;
    // Remove silent voters first and this node last, so that a majority is running after each step.
    const [gone] = quorum.voters
      .filter(({ id }) => rules.hasLeft(id))
      .toSorted(
        (one, other) =>
          Number(one.id === nodeId) - Number(other.id === nodeId) || fetchedMs(one.id) - fetchedMs(other.id),
      );
    if (gone !== undefined && quorum.voters.length > 1) return this.#apply({ kind: "remove", key: gone });
    const sinceMs = clock.wallMs() - CAUGHT_UP_MS_MAX;
    const ready = observers
      .filter(({ lastCaughtUpTimestamp }) => (lastCaughtUpTimestamp ?? -1) >= sinceMs)
      // A disk that was replaced a moment ago is still remembered as an observer.
      .filter(({ lastFetchTimestamp, replicaId }) => (lastFetchTimestamp ?? -1) >= fetchedMs(replicaId))
      .map(({ replicaDirectoryId, replicaId }) => ({ id: replicaId, directoryId: replicaDirectoryId! }))
      .filter((key) => rules.mayVote(key));
    const changes = planVotes(quorum.voters, ready, (id) => voterMachine(rules, id));
    if (changes.length > 0) await quorum.makeVotersChangeable();
    for (const change of changes) await this.#apply(change);
  }

  async #apply({ key: { directoryId, id }, kind }: VoteChange): Promise<void> {
    assert(this.#isBusy, "a voter change is not serialized", kind, id);
    const {
      clusterId,
      logger,
      quorum: { requests },
      rules,
    } = this.#options;
    const voter = { clusterId, voterId: id, voterDirectoryId: directoryId };
    const listeners = [...rules.endpointsOf(id)];
    const added = { ...voter, listeners, timeoutMs: CHANGE_MS_MAX, ackWhenCommitted: true };
    const { errorCode, errorMessage } =
      kind === "add"
        ? await requests.addRaftVoter(added, ADD_VERSION)
        : await requests.removeRaftVoter(voter, REMOVE_VERSION);
    const code = errorCode as ErrorCode;
    if (code !== ErrorCode.NONE) throw new KafkaError(code, errorMessage ?? errorName(code));
    if (kind === "add") logger.info("a controller is now a voter", { nodeId: id });
  }
}
