import type { Cancel, Clock } from "../../io/clock.ts";
import { ErrorCode } from "../../core/model/error_code.ts";
import { KafkaError } from "../../core/model/errors.ts";
import type { Offset } from "../../core/model/offsets.ts";
import { offsetCommitRequest, offsetCommitResponse } from "../../core/wire/api/08_offset_commit.ts";
import { offsetFetchRequest, offsetFetchResponse } from "../../core/wire/api/09_offset_fetch.ts";
import {
  consumerGroupHeartbeatRequest,
  consumerGroupHeartbeatResponse,
} from "../../core/wire/api/68_consumer_group_heartbeat.ts";
import type { Client } from "../../cluster/client/client.ts";
import type { Cluster, TopicPlace } from "../../cluster/client/cluster.ts";
import { ConnectionLost } from "../../cluster/client/connection_lost.ts";
import type { WaitForBroker } from "./fetch_loop.ts";
import {
  GROUP_KEY, coordinatorOf, isPassing, refuseError, retryWhilePassing,
} from "../../cluster/client/coordinators.ts";

export interface GroupMemberOptions {
  readonly cluster: Cluster;
  readonly clock: Clock;
  readonly groupId: string;
  /** Made by the member itself, and its own for as long as it lives. */
  readonly memberId: string;
  readonly topic: TopicPlace;
  /** As in FetchLoop: without it a lost connection ends the membership. */
  readonly onLost?: WaitForBroker;
}

/** Epochs with a meaning in ConsumerGroupHeartbeat (KIP-848). */
const JOINING = 0;
const LEAVING = -1;
/** How long the broker waits for partitions that are taken away: ours go within one fetch. */
const REBALANCE_TIMEOUT_MS = 45_000;
/** The last versions that name topics instead of giving their ids. */
const NAMES_UP_TO_VERSION = 9;

/**
 * One consumer of one topic in a group, in the protocol of KIP-848: the broker assigns.
 *
 *   join -> assigned [0, 1] -> reading -> assigned [0] -> stop, commit, `adopt` -> reading ... -> leave
 *
 * Invariants:
 *  G1  `partitions` is what may be read: it changes only in `adopt`, so that whoever reads commits first
 *  G2  the broker hears that partitions were given up only after `adopt`
 *
 * Owner: whoever joined; `leave` it. Errors: what the heartbeat met is thrown by the next call.
 */
export class GroupMember {
  readonly #options: GroupMemberOptions;
  #client: Client;
  #epoch = JOINING;
  #partitions: readonly number[] = [];
  /** Assigned, but not adopted yet. */
  #next: readonly number[] | null = null;
  #failure: Error | null = null;
  #cancelHeartbeat: Cancel = () => {};
  #isBeating = false;
  /** The coordinator must be looked for again: it is another broker now. */
  #hasMoved = false;
  #changed = Promise.withResolvers<void>();

  private constructor(options: GroupMemberOptions, client: Client) {
    this.#options = options;
    this.#client = client;
  }

  /** Joined when it returns; partitions may come later. Throws KafkaError. */
  static async join(options: GroupMemberOptions): Promise<GroupMember> {
    const { clock, cluster, groupId } = options;
    const client = await coordinatorOf(cluster, clock, GROUP_KEY, groupId);
    if (client.versionOf(consumerGroupHeartbeatRequest) < 0) {
      throw new KafkaError(
        ErrorCode.UNSUPPORTED_VERSION,
        "the broker does not serve the consumer group protocol (KIP-848): read without --group",
      );
    }
    const member = new GroupMember(options, client);
    await retryWhilePassing(clock, () => member.#beat());
    member.#schedule();
    return member;
  }

  get partitions(): readonly number[] {
    return this.#partitions;
  }

  /** Another assignment waits to be adopted, or the heartbeat failed: reading should stop. */
  get isReassigned(): boolean {
    return this.#next !== null || this.#failure !== null;
  }

  /** Resolves when there is an assignment to adopt. Rejects with what the heartbeat met. */
  async reassigned(): Promise<void> {
    while (!this.isReassigned) await this.#changed.promise;
    if (this.#failure !== null) throw this.#failure;
  }

  /** Takes the new assignment over, and tells the broker. Call it with nothing uncommitted. */
  async adopt(): Promise<void> {
    if (this.#failure !== null) throw this.#failure;
    if (this.#next === null) return;
    this.#partitions = this.#next;
    this.#next = null;
    await this.#patiently(() => this.#beat());
  }

  /** Committed offsets of this member's partitions; those without are missing. */
  async committed(): Promise<Map<number, Offset>> {
    const { groupId, memberId, topic } = this.#options;
    return this.#patiently(async () => {
      const client = await this.#coordinator();
      const version = Math.min(client.versionOf(offsetFetchRequest), NAMES_UP_TO_VERSION);
      const partitionIndexes = this.#partitions;
      const answer = await client.call(
        { request: offsetFetchRequest, response: offsetFetchResponse },
        {
          groups: [
            {
              groupId,
              memberId,
              memberEpoch: this.#epoch,
              topics: [{ name: topic.name, partitionIndexes }],
            },
          ],
          requireStable: true,
        },
        version,
      );
      const group = answer.groups[0]!;
      this.#refuse(group.errorCode, `group ${groupId}`);
      const offsets = new Map<number, Offset>();
      for (const { committedOffset, errorCode, partitionIndex } of group.topics[0]?.partitions ?? []) {
        this.#refuse(errorCode, `group ${groupId}, ${topic.name} ${partitionIndex}`);
        if (committedOffset >= 0) offsets.set(partitionIndex, committedOffset as Offset);
      }
      return offsets;
    });
  }

  /** Commits the next offset to read of each partition. Throws KafkaError. */
  async commit(offsets: ReadonlyMap<number, Offset>): Promise<void> {
    if (offsets.size === 0) return;
    const { groupId, memberId, topic } = this.#options;
    const partitions = [...offsets].map(([partitionIndex, committedOffset]) => ({
      partitionIndex,
      committedOffset,
      committedMetadata: "",
    }));
    await this.#patiently(async () => {
      const client = await this.#coordinator();
      const version = Math.min(client.versionOf(offsetCommitRequest), NAMES_UP_TO_VERSION);
      const answer = await client.call(
        { request: offsetCommitRequest, response: offsetCommitResponse },
        {
          groupId,
          generationIdOrMemberEpoch: this.#epoch,
          memberId,
          topics: [{ name: topic.name, partitions }],
        },
        version,
      );
      for (const { errorCode, partitionIndex } of answer.topics[0]!.partitions) {
        this.#refuse(errorCode, `group ${groupId}: commit of ${topic.name} ${partitionIndex}`);
      }
    });
  }

  /** The broker gives its partitions to others at once. */
  async leave(): Promise<void> {
    this.#cancelHeartbeat();
    if (this.#failure !== null) return;
    this.#epoch = LEAVING;
    try {
      await this.#heartbeat();
    } catch (error) {
      const isGone = error instanceof KafkaError && error.errorCode === ErrorCode.UNKNOWN_MEMBER_ID;
      if (!isGone) throw error;
    }
  }

  #schedule(intervalMs = 0): void {
    this.#cancelHeartbeat = this.#options.clock.after(intervalMs, () => {
      if (this.#isBeating) {
        this.#schedule(intervalMs);
        return;
      }
      this.#beat().then(
        (nextMs) => this.#schedule(nextMs),
        (error: unknown) => this.#fail(error),
      );
    });
  }

  #fail(error: unknown): void {
    if (error instanceof KafkaError && isPassing(error.errorCode)) {
      this.#schedule(RETRY_MS);
      return;
    }
    if (error instanceof ConnectionLost && this.#options.onLost !== undefined) {
      // The broker knows its members when it is back: we go on with our epoch.
      this.#options.onLost(error).then(
        () => this.#schedule(),
        (given: Error) => this.#end(given),
      );
      return;
    }
    this.#end(error);
  }

  #end(error: unknown): void {
    this.#failure = error instanceof Error ? error : new ConnectionLost(String(error));
    this.#announce();
  }

  /** Returns after how many ms the next is due. */
  async #beat(): Promise<number> {
    this.#isBeating = true;
    try {
      const answer = await this.#heartbeat();
      this.#epoch = answer.memberEpoch;
      if (answer.assignment !== null) this.#assigned(answer.assignment.topicPartitions);
      // The broker may compute an assignment just after a heartbeat, and only the next one fetches it.
      const isWaiting = (this.#next ?? this.#partitions).length === 0;
      return Math.min(answer.heartbeatIntervalMs, isWaiting ? UNASSIGNED_HEARTBEAT_MS : Infinity);
    } finally {
      this.#isBeating = false;
    }
  }

  #assigned(topics: readonly { topicId: string; partitions: readonly number[] }[]): void {
    const { topic } = this.#options;
    const mine = topics
      .filter(({ topicId }) => topicId === topic.id)
      .flatMap(({ partitions }) => partitions);
    const isSame =
      mine.length === this.#partitions.length && mine.every((one) => this.#partitions.includes(one));
    if (isSame && this.#next === null) return;
    this.#next = mine;
    this.#announce();
  }

  #announce(): void {
    this.#changed.resolve();
    this.#changed = Promise.withResolvers();
  }

  async #coordinator(): Promise<Client> {
    const { clock, cluster, groupId } = this.#options;
    if (this.#client.isLost || this.#hasMoved) {
      this.#client = await coordinatorOf(cluster, clock, GROUP_KEY, groupId);
      this.#hasMoved = false;
    }
    return this.#client;
  }

  #refuse(code: number, what: string, message: string | null = null): void {
    if (code === ErrorCode.NOT_COORDINATOR) this.#hasMoved = true;
    refuseError(code, what, message);
  }

  async #patiently<Result>(work: () => Promise<Result>): Promise<Result> {
    for (;;) {
      try {
        return await retryWhilePassing(this.#options.clock, work);
      } catch (error) {
        if (!(error instanceof ConnectionLost) || this.#options.onLost === undefined) throw error;
        await this.#options.onLost(error);
      }
    }
  }

  async #heartbeat() {
    const { groupId, memberId, topic } = this.#options;
    const isJoining = this.#epoch === JOINING;
    const client = await this.#coordinator();
    const answer = await client.call(
      { request: consumerGroupHeartbeatRequest, response: consumerGroupHeartbeatResponse },
      {
        groupId,
        memberId,
        memberEpoch: this.#epoch,
        rebalanceTimeoutMs: isJoining ? REBALANCE_TIMEOUT_MS : -1,
        subscribedTopicNames: isJoining ? [topic.name] : null,
        topicPartitions: [{ topicId: topic.id, partitions: this.#partitions }].filter(
          ({ partitions }) => partitions.length > 0,
        ),
      },
    );
    this.#refuse(answer.errorCode, `group ${groupId}`, answer.errorMessage);
    return answer;
  }
}

const RETRY_MS = 200;
const UNASSIGNED_HEARTBEAT_MS = 500;
