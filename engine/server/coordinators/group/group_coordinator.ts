import type { Clock } from "../../../io/clock.ts";
import { Coordinator } from "../runtime/coordinator.ts";
import { TimerQuota } from "../runtime/timer_quota.ts";
import { OFFSETS_TOPIC } from "../runtime/internal_topic.ts";
import type { Shard, TransactionalProducer } from "../runtime/shard.ts";
import type { Logger } from "../../../io/logger.ts";
import type { Random } from "../../../io/random.ts";
import type { Codecs } from "../../../core/model/compression.ts";
import { ErrorCode } from "../../../core/model/error_code.ts";
import { KafkaError } from "../../../core/model/errors.ts";
import { PartitionEnds } from "../../../cluster/store/partition_ends.ts";
import type { Store } from "../../../cluster/store/store.ts";
import type {
  ClassicDescription,
  HeartbeatRequest,
  JoinAnswer,
  JoinRequest,
  LeaveAnswer,
  LeaveRequest,
  SyncAnswer,
  SyncRequest,
} from "./classic/event.ts";
import { offsetRecord } from "./committed_offset.ts";
import type { OffsetStore } from "./offset_store.ts";
import type { ConsumerDescription } from "./consumer/describe.ts";
import type {
  HeartbeatAnswer as ConsumerHeartbeatAnswer,
  HeartbeatRequest as ConsumerHeartbeatRequest,
} from "./consumer/heartbeat.ts";
import { JOIN_EPOCH } from "./consumer/member.ts";
import { GroupShard } from "./group_shard.ts";
import { describeShareGroup } from "./share/share_describe.ts";
import type { ShareDescription } from "./share/share_describe.ts";
import type { ShareHeartbeatAnswer, ShareHeartbeatRequest } from "./share/share_heartbeat.ts";
import {
  alterShareOffsets,
  deleteShareOffsets,
  describeShareOffsets,
  initializedOffsets,
  queueRefusal,
} from "./share/share_offsets.ts";
import type {
  AlteredTopic,
  AskedOffsets,
  DeletedTopicOffsets,
  NewOffsets,
  ShareTopicOffsets,
} from "./share/share_offsets.ts";
import type { ShareStates } from "./share/share_states.ts";
import type { StreamsDescription } from "./streams/streams_describe.ts";
import type { StreamsHeartbeatResult } from "./streams/streams_groups.ts";
import type { StreamsHeartbeatRequest } from "./streams/streams_heartbeat.ts";
import type { Group, GroupType } from "./group.ts";
import { planOffsetCommit } from "./offset_commit.ts";
import type { OffsetCommit } from "./offset_commit.ts";
import { fetchOffsets } from "./offset_fetch.ts";
import type { FetchedTopic, OffsetFetch } from "./offset_fetch.ts";
import type { PartitionShard } from "../runtime/partition_shard.ts";
import { logTooLarge } from "./too_large.ts";
import { Turn } from "../../../io/async/turn.ts";

export interface GroupCoordinatorOptions {
  readonly store: Store;
  readonly clock: Clock;
  readonly random: Random;
  readonly codecs: Codecs;
  readonly logger: Logger;
  /** Absent: share groups are not served. */
  readonly shareStates?: ShareStates;
}

/** A producer that commits offsets as part of its transaction. */
export interface OffsetTransaction extends TransactionalProducer {
  readonly transactionalId: string;
}

/**
 * Asks whether the transaction is open and this partition of the offsets topic takes part in it, or makes
 * it so: NONE, or the code that refuses the commit. From the transaction coordinator.
 */
export type TransactionCheck = (
  transaction: OffsetTransaction,
  topic: string,
  partition: number,
  apiVersion: number,
) => Promise<ErrorCode>;

export interface ListedGroup {
  readonly groupId: string;
  readonly protocolType: string;
  readonly stateName: string;
  readonly type: GroupType;
  readonly memberCount: number;
}

export interface GroupFilter {
  /** Names in any case; empty: all. */
  readonly states: readonly string[];
  readonly types: readonly string[];
}

export interface TopicToDelete {
  readonly name: string;
  readonly partitions: readonly number[];
}

/** A key of empty names, a value of empty text, and what frames a record. */
const OFFSET_RECORD_BYTES_MIN = 40;

/** The codes of each partition, by topic, as asked for; or the one that refuses them all. */
export type PartitionCodes = readonly (readonly ErrorCode[])[] | ErrorCode;

/**
 * GroupCoordinator: what handlers ask about groups. It finds the shard of a group, tells the shard's parts
 * what to do, and gives an answer when everything that the answer tells of is durable.
 *
 * Owner: the broker. Errors: every method answers with codes; what rejects is a mistake of ours.
 */
export class GroupCoordinator {
  readonly #options: GroupCoordinatorOptions;
  readonly #coordinator: Coordinator<GroupShard>;

  constructor(options: GroupCoordinatorOptions) {
    this.#options = options;
    const timers = new TimerQuota(options.clock);
    this.#coordinator = new Coordinator<GroupShard>({
      ...options,
      topic: OFFSETS_TOPIC,
      makeState: (shard) => new GroupShard(shard, options, timers),
    });
  }

  start(): void {
    this.#coordinator.start();
  }

  /** Parked requests are answered NOT_COORDINATOR before this returns. */
  stop(): void {
    this.#coordinator.stop();
  }

  /** Makes the offsets topic where there is none. Rejects with COORDINATOR_NOT_AVAILABLE. */
  ensureTopic(): Promise<void> {
    return this.#coordinator.ensureTopic();
  }

  /** The broker that coordinates it; -1 while there is none. */
  leaderFor(groupId: string): number {
    return this.#coordinator.leaderFor(groupId);
  }

  partitionOf(groupId: string): number {
    return this.#coordinator.partitionOf(groupId);
  }

  /** For the positions of an embedding program. Rejects as Coordinator.shardFor does. */
  shardFor(groupId: string): Promise<PartitionShard<GroupShard>> {
    return this.#coordinator.shardFor(groupId);
  }

  // Members of the classic protocol

  async joinGroup(request: JoinRequest): Promise<JoinAnswer | ErrorCode> {
    const { groupId, sessionTimeoutMs } = request;
    const { config } = this.#options.store;
    if (groupId === "") return ErrorCode.INVALID_GROUP_ID;
    if (
      sessionTimeoutMs < config.number("group.min.session.timeout.ms") ||
      sessionTimeoutMs > config.number("group.max.session.timeout.ms")
    ) return ErrorCode.INVALID_SESSION_TIMEOUT;
    return this.#inShard(groupId, ({ state }) => {
      if (request.memberId === "") state.admitMember(request);
      const present = state.consumer.find(groupId);
      // An empty one becomes a classic group.
      if (present === null || present.isEmpty) return state.classic.join(request);
      return state.consumer.join(present, request);
    });
  }

  async syncGroup(request: SyncRequest): Promise<SyncAnswer | ErrorCode> {
    if (request.groupId === "") return ErrorCode.INVALID_GROUP_ID;
    return this.#inShard(request.groupId, ({ state }) => {
      const present = state.consumer.find(request.groupId);
      return present === null ? state.classic.sync(request) : state.consumer.sync(present, request);
    });
  }

  async heartbeat(request: HeartbeatRequest): Promise<ErrorCode> {
    if (request.groupId === "") return ErrorCode.INVALID_GROUP_ID;
    const errorCode = await this.#inShard(request.groupId, ({ state }) => {
      const present = state.consumer.find(request.groupId);
      if (present === null) return state.classic.heartbeat(request);
      return state.consumer.classicHeartbeat(present, request);
    });
    // A member that is told so would look for its coordinator, which it has found.
    return errorCode === ErrorCode.COORDINATOR_LOAD_IN_PROGRESS ? ErrorCode.NONE : errorCode;
  }

  async leaveGroup(request: LeaveRequest): Promise<LeaveAnswer | ErrorCode> {
    if (request.groupId === "") return ErrorCode.INVALID_GROUP_ID;
    return this.#inShard(request.groupId, ({ state }) => {
      const present = state.consumer.find(request.groupId);
      return present === null ? state.classic.leave(request) : state.consumer.leave(present, request);
    });
  }

  // Members of the consumer protocol

  /** ConsumerGroupHeartbeat; a refusal comes with a sentence. */
  consumerHeartbeat(request: ConsumerHeartbeatRequest): Promise<ConsumerHeartbeatAnswer | KafkaError> {
    return this.#heartbeat(request, (state) => state.consumer.heartbeat(request));
  }

  /** ConsumerGroupDescribe: GROUP_ID_NOT_FOUND also for a group of another protocol. */
  async describeConsumer(groupId: string): Promise<ConsumerDescription | ErrorCode> {
    if (groupId === "") return ErrorCode.INVALID_GROUP_ID;
    return this.#inShard(groupId, async (shard) => {
      const group = shard.state.consumer.find(groupId);
      const described = group === null ? ErrorCode.GROUP_ID_NOT_FOUND : shard.state.consumer.describe(group);
      await shard.write([]);
      return described;
    });
  }

  // Members that share partitions

  /** ShareGroupHeartbeat; a refusal comes with a sentence. */
  shareHeartbeat(request: ShareHeartbeatRequest): Promise<ShareHeartbeatAnswer | KafkaError> {
    return this.#heartbeat(request, (state) => state.share.heartbeat(request));
  }

  /** ShareGroupDescribe: GROUP_ID_NOT_FOUND also for a group of another protocol. */
  async describeShare(groupId: string): Promise<ShareDescription | KafkaError> {
    if (groupId === "") return new KafkaError(ErrorCode.INVALID_GROUP_ID, "The group id is empty.");
    return this.#orRefusal(groupId, async (shard) => {
      const described = describeShareGroup(shard.state.share.get(groupId), this.#options.store.image);
      await shard.write([]);
      return described;
    });
  }

  /** How far a share group is. Null: in all that it has begun to read. */
  describeShareOffsets(
    groupId: string,
    asked: readonly AskedOffsets[] | null,
  ): Promise<readonly ShareTopicOffsets[] | KafkaError> {
    return this.#orRefusal(groupId, async (shard) => {
      const { shareStates, store } = this.#options;
      const group = shard.state.share.find(groupId);
      const wanted = asked ?? (group === null ? [] : initializedOffsets(group, store.image));
      await shard.write([]);
      if (shareStates === undefined) return [];
      return describeShareOffsets(groupId, wanted, store.image, shareStates, new PartitionEnds(store, "leader"));
    });
  }

  async alterShareOffsets(
    groupId: string,
    asked: readonly NewOffsets[],
  ): Promise<readonly AlteredTopic[] | KafkaError> {
    if (groupId === "") return new KafkaError(ErrorCode.INVALID_GROUP_ID, "The group id is empty.");
    return queueRefusal(groupId, this.#options.store.image) ?? this.#orRefusal(groupId, ({ state }) => {
      state.admitGroup(groupId);
      return alterShareOffsets(state.share, groupId, state.groups.has(groupId), asked, this.#options.store.image);
    });
  }

  async deleteShareOffsets(
    groupId: string,
    topicNames: readonly string[],
  ): Promise<readonly DeletedTopicOffsets[] | KafkaError> {
    if (groupId === "") return new KafkaError(ErrorCode.INVALID_GROUP_ID, "The group id is empty.");
    return queueRefusal(groupId, this.#options.store.image) ?? this.#orRefusal(groupId, ({ state }) =>
      deleteShareOffsets(state.share, groupId, topicNames, this.#options.store.image));
  }

  // Members of Kafka Streams applications

  /** StreamsGroupHeartbeat; a refusal comes with a sentence. */
  streamsHeartbeat(request: StreamsHeartbeatRequest): Promise<StreamsHeartbeatResult | KafkaError> {
    return this.#heartbeat(request, (state) => state.streams.heartbeat(request));
  }

  /** StreamsGroupDescribe: GROUP_ID_NOT_FOUND also for a group of another protocol. */
  async describeStreams(groupId: string): Promise<StreamsDescription | KafkaError> {
    if (groupId === "") return new KafkaError(ErrorCode.INVALID_GROUP_ID, "The group id is empty.");
    return this.#orRefusal(groupId, async (shard) => {
      const described = shard.state.streams.describe(groupId);
      await shard.write([]);
      return described;
    });
  }

  // Offsets

  commitOffsets(commit: OffsetCommit): Promise<PartitionCodes> {
    return this.#commit(commit, null);
  }

  /**
   * As part of a transaction: seen once its commit marker is written. `check` null: the producer vouches for
   * its transaction itself (before KIP-890).
   */
  async commitInTransaction(
    commit: OffsetCommit,
    transaction: OffsetTransaction,
    check: TransactionCheck | null,
  ): Promise<PartitionCodes> {
    if (commit.groupId === "") return ErrorCode.INVALID_GROUP_ID;
    if (check !== null) {
      const partition = this.partitionOf(commit.groupId);
      const verdict = await check(transaction, OFFSETS_TOPIC.name, partition, commit.apiVersion);
      if (verdict !== ErrorCode.NONE) return verdict;
    }
    return this.#commit(commit, { ...transaction, isVerified: check !== null });
  }

  #commit(commit: OffsetCommit, producer: TransactionalProducer | null): Promise<PartitionCodes> {
    return this.#inShard(commit.groupId, async (shard) => {
      const { groups } = shard.state;
      if (this.#isTooMany(commit)) {
        logTooLarge(this.#options.logger, commit.groupId, "too many offsets in one commit");
        return ErrorCode.UNKNOWN_SERVER_ERROR;
      }
      const plan = planOffsetCommit(groups.get(commit.groupId), commit, {
        nowMs: this.#options.clock.wallMs(),
        metadataLengthMax: this.#options.store.config.number("offset.metadata.max.bytes"),
        stored: shard.state.offsets,
      });
      if (typeof plan === "number") return plan;
      if (producer !== null && shard.state.offsets.isContested(commit, producer.producerId)) {
        return ErrorCode.UNSTABLE_OFFSET_COMMIT;
      }
      this.#keepAlive(shard.state, commit);
      if (plan.records.length > 0) shard.state.admitOffsets(commit);
      await shard.state.write(plan.records, producer ?? undefined);
      return plan.errorCodes;
    });
  }

  /** No batch can hold them: found out before a record is made of each. */
  #isTooMany({ topics }: OffsetCommit): boolean {
    const { store } = this.#options;
    const count = topics.reduce((sum, { partitions }) => sum + partitions.length, 0);
    const topic = store.image.topic(OFFSETS_TOPIC.name);
    return topic !== undefined && count * OFFSET_RECORD_BYTES_MIN > store.logConfigOf(topic).maxMessageBytes;
  }

  /** A member of a classic group that commits is as alive as one that sends a heartbeat. */
  #keepAlive({ classic }: GroupShard, commit: OffsetCommit): void {
    const { epoch, groupId, groupInstanceId, isTransactional, memberId } = commit;
    if (isTransactional || memberId === "" || classic.find(groupId) === null) return;
    // Should all be unloaded by now, the write tells.
    classic.heartbeat({ groupId, generationId: epoch, memberId, groupInstanceId }).catch(() => {});
  }

  fetchOffsets(fetch: OffsetFetch): Promise<readonly FetchedTopic[] | ErrorCode> {
    return this.#inShard(fetch.groupId, async (shard) => {
      const { groups, offsets } = shard.state;
      const fetched = fetchOffsets(groups.get(fetch.groupId), offsets, fetch);
      await shard.write([]);
      return fetched;
    });
  }

  /** For metrics: the groups that are loaded here, as they are now, durable or not. */
  *loadedGroups(): Generator<{ group: Group; committed: ReturnType<OffsetStore["ofGroup"]> }> {
    for (const { state: { groups, offsets } } of [...this.#coordinator.loadedShards()]) {
      for (const group of [...groups.values()]) yield { group, committed: offsets.ofGroup(group.groupId) };
    }
  }

  /** OffsetDelete, of partitions that exist. */
  async deleteOffsets(groupId: string, topics: readonly TopicToDelete[]): Promise<PartitionCodes> {
    if (groupId === "") return ErrorCode.INVALID_GROUP_ID;
    return this.#inShard(groupId, async (shard) => {
      const { groups, offsets } = shard.state;
      const group = groups.get(groupId);
      const verdict = group?.judgeOffsetDelete() ?? ErrorCode.GROUP_ID_NOT_FOUND;
      if (verdict !== ErrorCode.NONE) return verdict;
      const subscribed = topics.map((topic) => group!.isSubscribedTo(topic.name));
      const tombstones = topics.flatMap(({ name, partitions }, index) => {
        if (subscribed[index]) return [];
        const stored = partitions.filter((partition) => offsets.has(groupId, name, partition));
        return stored.map((partition) => offsetRecord(groupId, name, partition, null));
      });
      await shard.state.writeRuns(tombstones);
      await shard.write([]);
      return topics.map(({ partitions }, index) => {
        const code = subscribed[index] ? ErrorCode.GROUP_SUBSCRIBED_TO_TOPIC : ErrorCode.NONE;
        return partitions.map(() => code);
      });
    });
  }

  // Groups

  /** A code when some groups cannot be told yet. */
  async listGroups(filter: GroupFilter): Promise<readonly ListedGroup[] | ErrorCode> {
    const states = new Set(filter.states.map((name) => name.trim().toLowerCase()));
    const types = new Set(filter.types.map((name) => name.toLowerCase()));
    const isWanted = (group: Group): boolean =>
      (states.size === 0 || states.has(group.stateName.toLowerCase())) &&
      (types.size === 0 || types.has(group.type));
    try {
      const shards = await this.#coordinator.allShards();
      const listed: ListedGroup[] = [];
      const turn = new Turn(this.#options.clock);
      for (const { state } of shards) {
        if (turn.isOver) await turn.next();
        for (const group of state.groups.values()) {
          if (!isWanted(group)) continue;
          const { groupId, memberCount, protocolType, stateName, type } = group;
          listed.push({ groupId, memberCount, protocolType, stateName, type });
        }
      }
      await Promise.all(shards.map((shard) => shard.write([])));
      return listed;
    } catch (error) {
      return codeOf(error);
    }
  }

  /** DescribeGroups: GROUP_ID_NOT_FOUND also for a group of another protocol. */
  describeClassic(groupId: string): Promise<ClassicDescription | ErrorCode> {
    return this.#inShard(groupId, async (shard) => {
      const description = shard.state.classic.find(groupId)?.describe() ?? ErrorCode.GROUP_ID_NOT_FOUND;
      await shard.write([]);
      return description;
    });
  }

  /** The group and everything that it has committed. */
  deleteGroup(groupId: string): Promise<ErrorCode> {
    return this.#inShard(groupId, async (shard) => {
      const { groups, offsets } = shard.state;
      const group = groups.get(groupId);
      // A group of another type under a queue's name keeps the workers out, and must be deletable.
      const ofQueue = group?.type === "share" ? queueRefusal(groupId, this.#options.store.image) : null;
      const verdict = ofQueue?.errorCode ?? group?.judgeDelete() ?? ErrorCode.GROUP_ID_NOT_FOUND;
      if (verdict !== ErrorCode.NONE) return verdict;
      const refused = await this.#deleteShareStates(shard.state, groupId);
      if (refused !== ErrorCode.NONE) return refused;
      await shard.state.writeRuns([...offsets.tombstonesOf(groupId), ...group!.tombstones()]);
      return ErrorCode.NONE;
    });
  }

  /** What a share group has stored elsewhere goes first: then nothing is left that nobody knows of. */
  async #deleteShareStates({ share }: GroupShard, groupId: string): Promise<ErrorCode> {
    const group = share.find(groupId);
    if (group === null) return ErrorCode.NONE;
    const topics = share.topicsWithStates(group);
    if (topics.size === 0) return ErrorCode.NONE;
    const [refusal] = (await share.deleteStates(group, topics)).values();
    if (refusal !== undefined) return refusal.errorCode;
    return share.find(groupId)?.judgeDelete() ?? ErrorCode.GROUP_ID_NOT_FOUND;
  }

  #heartbeat<Result>(
    request: { readonly groupId: string; readonly memberEpoch: number },
    work: (state: GroupShard) => Promise<Result>,
  ): Promise<Result | KafkaError> {
    return this.#orRefusal(request.groupId, ({ state }) => {
      if (request.memberEpoch === JOIN_EPOCH) state.admitMember(request);
      return work(state);
    });
  }

  /** As below, with a sentence. */
  async #orRefusal<Result>(
    groupId: string,
    work: (shard: Shard<GroupShard>) => Promise<Result>,
  ): Promise<Result | KafkaError> {
    try {
      return await work(await this.#coordinator.shardFor(groupId));
    } catch (error) {
      if (error instanceof KafkaError) return error;
      throw error;
    }
  }

  /** Calls `work` with the loaded shard of the group; what the coordinator or the log refuses is a code. */
  async #inShard<Result>(
    groupId: string,
    work: (shard: Shard<GroupShard>) => Promise<Result>,
  ): Promise<Result | ErrorCode> {
    try {
      return await work(await this.#coordinator.shardFor(groupId));
    } catch (error) {
      return codeOf(error);
    }
  }
}

/** What clients of the group APIs know how to take. Throws what is no KafkaError. */
function codeOf(error: unknown): ErrorCode {
  if (!(error instanceof KafkaError)) throw error;
  const isTooLarge = error.errorCode === ErrorCode.MESSAGE_TOO_LARGE;
  return isTooLarge ? ErrorCode.UNKNOWN_SERVER_ERROR : error.errorCode;
}
