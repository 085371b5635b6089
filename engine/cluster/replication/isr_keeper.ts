import { assert } from "../../core/base/assert.ts";
import type { IsrResponse, IsrProposal } from "../controller/alter_partition.ts";
import { Lifetime } from "../../io/async/lifetime.ts";
import type { Cancel, Clock } from "../../io/clock.ts";
import type { Logger } from "../../io/logger.ts";
import { ErrorCode, errorName } from "../../core/model/error_code.ts";
import { KafkaError } from "../../core/model/errors.ts";
import type { Removal } from "../../storage/partition/leadership.ts";
import type { Partition } from "../../storage/partition/partition.ts";

export interface IsrKeeperOptions {
  readonly clock: Clock;
  readonly logger: Logger;
  /** replica.lag.time.max.ms */
  readonly lagMsMax: number;
  /** Sends the proposals to the controller. Rejects with KafkaError if it is unreachable. */
  readonly alter: (proposals: readonly IsrProposal[]) => Promise<readonly IsrResponse[]>;
}

/** The backoff after a failed request to the controller. */
const RETRY_MS = 500;
/** One sick broker can change every ISR, and the first of them should not wait for the last. */
const PROPOSALS_MAX = 1_000;
/** A follower's first fetch makes every partition due, also those whose ISR stays as it is. */
const LOOKS_PER_TURN = 2_000;

/** These mean that the partition has changed on the controller. A retry would fail until the new metadata arrives. */
const OVERTAKEN: ReadonlySet<ErrorCode> = new Set([
  ErrorCode.FENCED_LEADER_EPOCH,
  ErrorCode.INVALID_UPDATE_VERSION,
  ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
  ErrorCode.UNKNOWN_TOPIC_ID,
  ErrorCode.INVALID_REQUEST,
  ErrorCode.NEW_LEADER_ELECTED,
]);

/**
 * IsrKeeper: keeps the ISRs of the partitions that this node leads up to date. One request is in flight at a time, and
 * the next one batches all changes since.
 *
 * Owner: Replication. Errors: none; failed requests are retried.
 */
export class IsrKeeper {
  readonly #options: IsrKeeperOptions;
  readonly #led = new Set<Partition>();
  readonly #due = new Set<Partition>();
  readonly #cancelChecks: Cancel;
  /** Including the one that is under way. */
  #passesDue = 0;
  #isSending = false;
  readonly #lifetime: Lifetime;

  constructor(options: IsrKeeperOptions) {
    this.#lifetime = new Lifetime(options.clock);
    this.#options = options;
    this.#cancelChecks = options.clock.every(options.lagMsMax / 2, () => this.lookAtAll());
  }

  /** Called for each change of a led partition. The change ends a proposal, during which no other could be made. */
  lead(partition: Partition): void {
    this.#led.add(partition);
    this.look(partition);
  }

  forget(partition: Partition): void {
    this.#led.delete(partition);
    this.#due.delete(partition);
  }

  /** Schedules an ISR check, because a replica may have caught up or fallen behind. */
  look(partition: Partition): void {
    this.#due.add(partition);
    if (this.#isSending || this.#lifetime.isStopped) return;
    this.#isSending = true;
    void this.#sendProposals();
  }

  /** In slices. A call during a pass starts another after it. */
  lookAtAll(): void {
    this.#passesDue++;
    if (this.#passesDue === 1) void this.#lookAtAll();
  }

  async #lookAtAll(): Promise<void> {
    while (this.#passesDue > 0 && !this.#lifetime.isStopped) {
      this.#passesDue = 1;
      await this.#lifetime.turn().each(this.#led, (partition) => {
        // The high watermark may be waiting for a follower outside the ISR that can no longer join it.
        partition.isrMoved();
        this.look(partition);
      });
      this.#passesDue--;
    }
  }

  stop(): void {
    this.#lifetime.stop();
    this.#cancelChecks();
  }

  async #sendProposals(): Promise<void> {
    await Promise.resolve(); // batches the other partitions of the same fetch
    while (this.#due.size > 0 && !this.#lifetime.isStopped) {
      const asked: PendingProposal[] = [];
      let looks = 0;
      for (const partition of this.#due) {
        this.#due.delete(partition);
        const pending = proposalOf(partition);
        if (pending !== null) asked.push(pending);
        if (asked.length === PROPOSALS_MAX || ++looks === LOOKS_PER_TURN) break;
      }
      if (asked.length > 0) await this.#alter(asked);
      else if (this.#due.size > 0) await this.#lifetime.sleep(0);
    }
    this.#isSending = false;
  }

  /** Retries until there is a response: the controller may have accepted a proposal, so its members must count. */
  async #alter(all: readonly PendingProposal[]): Promise<void> {
    const { logger } = this.#options;
    for (let asked = all; asked.length > 0 && !this.#lifetime.isStopped; asked = asked.filter(isWanted)) {
      try {
        const responses = await this.#options.alter(asked.map(({ proposal }) => proposal));
        asked.forEach((pending, index) => this.#take(pending, responses[index]!));
        this.#logRemovals(asked.filter((_, index) => responses[index]!.partition !== null));
        return;
      } catch (error) {
        if (!(error instanceof KafkaError)) throw error;
        const fields = { reason: error.message, partitions: asked.length };
        logger.warn("the ISR change did not reach the controller", fields);
        await this.#lifetime.sleep(RETRY_MS);
      }
    }
  }

  /** Every node logs the change, but only the leader knows its cause. */
  #logRemovals(accepted: readonly PendingProposal[]): void {
    const { lagMsMax, logger } = this.#options;
    const reasons = {
      lag: `it is more than replica.lag.time.max.ms (${lagMsMax}) behind`,
      delay: "it delays acks that most replicas have given",
    };
    const all = accepted.flatMap(({ removals }) => removals);
    for (const alike of Map.groupBy(all, ({ brokerId, cause }) => `${brokerId} ${cause}`).values()) {
      const { brokerId, cause } = alike[0]!;
      logger.warn("this leader removed a follower from ISRs", {
        brokerId,
        reason: reasons[cause],
        count: alike.length,
      });
    }
  }

  #take(pending: PendingProposal, { errorCode, partition: state }: IsrResponse): void {
    const { partition, proposal } = pending;
    if (!isWanted(pending)) return;
    if (state !== null) {
      // A new ISR takes effect with the metadata, which brings a raised min.insync.replicas before it.
      if (state.partitionEpoch === proposal.partitionEpoch) withdraw(partition);
      return;
    }
    const { index, topic } = partition;
    const fields = { topic, partition: index, code: errorName(errorCode) };
    this.#options.logger.debug("an ISR change was refused", fields);
    // Keep the proposal until the metadata arrives: this may be the response to a retry of an accepted request.
    if (OVERTAKEN.has(errorCode)) return;
    withdraw(partition);
    // An idle follower does not fetch this partition again, so nothing else would repeat the proposal soon.
    this.#lifetime.after(RETRY_MS, () => this.#led.has(partition) && this.look(partition));
  }
}

interface PendingProposal {
  readonly partition: Partition;
  readonly proposal: IsrProposal;
  readonly removals: readonly Removal[];
}

/** The partition is still led, and in the same epoch. */
function isWanted({ partition, proposal }: PendingProposal): boolean {
  return partition.leadership !== null && partition.leaderEpoch === proposal.leaderEpoch;
}

/** The high watermark may be waiting for a member that only the proposal had. */
function withdraw(partition: Partition): void {
  partition.leadership!.refused();
  partition.isrMoved();
}

function proposalOf(partition: Partition): PendingProposal | null {
  const { index, leaderEpoch, leadership, topicId } = partition;
  const proposed = leadership?.propose(partition.logEnds) ?? null;
  if (proposed === null) return null;
  assert(!partition.isFollowing, "a follower proposes an ISR", partition.topic, index);
  const proposal = {
    topicId,
    partitionIndex: index,
    leaderEpoch,
    partitionEpoch: proposed.partitionEpoch,
    newIsr: proposed.isr.map((brokerId) => ({ brokerId, brokerEpoch: proposed.brokerEpochOf(brokerId) })),
    leaderRecoveryState: 0,
  };
  return { partition, proposal, removals: proposed.removals };
}
