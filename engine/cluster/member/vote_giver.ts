import { METADATA_TOPIC_NAME } from "../../core/model/topic_name.ts";
import type { Cancel, Clock } from "../../io/clock.ts";
import type { Logger } from "../../io/logger.ts";
import { isActive } from "../metadata/placement.ts";
import { ErrorCode, errorName } from "../../core/model/error_code.ts";
import { KafkaError } from "../../core/model/errors.ts";
import type { ReplicaKey } from "../quorum/election.ts";
import type { MetadataQuorum } from "../quorum/metadata_quorum.ts";
import type { ControllerRole } from "./controller_role.ts";
import { planVotes } from "./vote_plan.ts";
import type { VoteChange } from "./vote_plan.ts";

export interface VoteGiverOptions {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly clusterId: string;
  readonly quorum: MetadataQuorum;
  readonly role: ControllerRole;
}

const LOOK_MS = 500;
/** Who follows fetches several times a second. */
const CAUGHT_UP_MS_MAX = 3_000;
const CHANGE_MS_MAX = 30_000;
const [DESCRIBE_VERSION, ADD_VERSION, REMOVE_VERSION] = [2, 1, 0];

/**
 * VoteGiver: keeps three voters where there are three controllers (vote_plan.ts), one change after the other
 * (KIP-853). A process that had a vote gets no new one: somebody has taken it away on purpose.
 *
 * Owner: the ControllerNode of a cluster that grows by itself, from `start` to `stop`. Errors: none; what
 * fails is tried again.
 */
export class VoteGiver {
  readonly #options: VoteGiverOptions;
  #cancel: Cancel = () => {};
  #isBusy = false;
  /** By directory: the epoch of its broker when it was last seen with a vote. */
  readonly #voted = new Map<string, number | undefined>();

  constructor(options: VoteGiverOptions) {
    this.#options = options;
    options.quorum.onImage(({ brokers }) => {
      for (const { directoryId, id } of options.quorum.voters) {
        this.#voted.set(directoryId, brokers.get(id)?.epoch);
      }
    });
  }

  start(): void {
    this.#cancel = this.#options.clock.every(LOOK_MS, () => void this.#look());
  }

  stop(): void {
    this.#cancel();
  }

  async #look(): Promise<void> {
    const { logger, role } = this.#options;
    if (this.#isBusy || role.active === null) return;
    this.#isBusy = true;
    try {
      await this.#give();
    } catch (error) {
      if (!(error instanceof KafkaError)) throw error;
      logger.debug("no voters were added", { reason: error.message });
    } finally {
      this.#isBusy = false;
    }
  }

  async #give(): Promise<void> {
    const { clock, quorum } = this.#options;
    const { topics } = await quorum.requests.describeQuorum({
      topics: [{ topicName: METADATA_TOPIC_NAME, partitions: [{ partitionIndex: 0 }] }],
    }, DESCRIBE_VERSION);
    const sinceMs = clock.wallMs() - CAUGHT_UP_MS_MAX;
    const ready = topics[0]!.partitions[0]!.observers
      .filter(({ lastCaughtUpTimestamp }) => (lastCaughtUpTimestamp ?? -1) >= sinceMs)
      .map(({ replicaDirectoryId, replicaId }) => ({ id: replicaId, directoryId: replicaDirectoryId! }))
      .filter((key) => this.#mayVote(key));
    const changes = planVotes(quorum.voters, ready);
    if (changes.length > 0) await quorum.makeVotersChangeable();
    for (const change of changes) await this.#carryOut(change);
  }

  /** The registration of its broker says which directory is this node now. */
  #mayVote({ directoryId, id }: ReplicaKey): boolean {
    const { brokers, controllers } = this.#options.quorum.image;
    const broker = brokers.get(id);
    return controllers.has(id) && isActive(broker) && broker.logDirs.includes(directoryId) &&
      this.#voted.get(directoryId) !== broker.epoch;
  }

  async #carryOut({ key: { directoryId, id }, kind }: VoteChange): Promise<void> {
    const { clusterId, logger, quorum: { image, requests } } = this.#options;
    const voter = { clusterId, voterId: id, voterDirectoryId: directoryId };
    const listeners = [...image.controllers.get(id)!.endpoints];
    const added = { ...voter, listeners, timeoutMs: CHANGE_MS_MAX, ackWhenCommitted: true };
    const { errorCode, errorMessage } = kind === "add"
      ? await requests.addRaftVoter(added, ADD_VERSION)
      : await requests.removeRaftVoter(voter, REMOVE_VERSION);
    const code = errorCode as ErrorCode;
    if (code !== ErrorCode.NONE) throw new KafkaError(code, errorMessage ?? errorName(code));
    if (kind === "add") logger.info("a controller is now a voter", { nodeId: id });
  }
}
