import type { Uuid } from "../../../core/base/uuid.ts";
import type { Shard, TransactionalProducer } from "../runtime/shard.ts";
import { ShardClock } from "../runtime/shard_clock.ts";
import type { TimerQuota } from "../runtime/timer_quota.ts";
import type { RecordContext, StateMachine, StateRecord } from "../runtime/state_machine.ts";
import { writeInTurns, writeRuns } from "../runtime/bulk_writes.ts";
import type { RecordWalk } from "../runtime/bulk_writes.ts";
import type { Cancel, Clock } from "../../../io/clock.ts";
import type { Logger } from "../../../io/logger.ts";
import type { Random } from "../../../io/random.ts";
import type { StateMemory } from "../../../io/state_memory.ts";
import type { MetadataImage } from "../../../cluster/metadata/image.ts";
import type { ImageDelta } from "../../../cluster/metadata/image_delta.ts";
import { ErrorCode } from "../../../core/model/error_code.ts";
import { KafkaError } from "../../../core/model/errors.ts";
import type { Store } from "../../../cluster/store/store.ts";
import { WireError } from "../../../core/wire/wire_error.ts";
import { ClassicGroups } from "./classic/classic_groups.ts";
import { offsetBytes, offsetOfLegacyRecord, offsetOfRecord } from "./committed_offset.ts";
import type { CommittedOffset } from "./committed_offset.ts";
import { ConsumerGroups } from "./consumer/consumer_groups.ts";
import type { Group, GroupContext } from "./group.ts";
import { replayForLine } from "./group_lines.ts";
import { isShareRecord, isStreamsRecord, parseGroupRecord } from "./group_records.ts";
import { GroupWeights, newGroupBytes, newMemberBytes } from "./group_weights.ts";
import type { OffsetCommit } from "./offset_commit.ts";
import { OffsetStore } from "./offset_store.ts";
import { ShareGroups } from "./share/share_groups.ts";
import type { ShareStates } from "./share/share_states.ts";
import { StreamsGroups } from "./streams/streams_groups.ts";
import { logTooLarge } from "./too_large.ts";
import { topicChangesOf } from "./topic_changes.ts";

export interface GroupShardParts {
  readonly store: Store;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  /** Absent: share groups are not served. */
  readonly shareStates?: ShareStates;
}

/** A timer takes no more: beyond it, it would fire at once. */
const TIMER_MS_MAX = 2 ** 31 - 1;

/**
 * GroupShard: one partition of `__consumer_offsets` as groups and their offsets.
 *
 *   record types   0 1       -> OffsetStore (and a simple group, where there is none)
 *                  2         -> ClassicGroups
 *                  3 - 8 16  -> ConsumerGroups
 *                  10 - 15   -> ShareGroups
 *                  17 19 - 23 -> StreamsGroups
 *                  others    -> left alone
 *
 * Invariants:
 *  G1  one group id is one group, of one protocol at a time
 *  G2  a group that has committed offsets exists
 *  G3  nothing runs - no timer, no parked request - before `loaded` and after `unloaded`
 *
 * Owner: a Coordinator. Errors: none; a damaged record is told and left out.
 */
export class GroupShard implements StateMachine, GroupContext {
  readonly groups = new Map<string, Group>();
  readonly offsets = new OffsetStore();
  readonly classic: ClassicGroups;
  readonly consumer: ConsumerGroups;
  readonly share: ShareGroups;
  readonly streams: StreamsGroups;
  readonly clock: ShardClock;
  readonly random: Random;
  readonly logger: Logger;
  readonly #store: Store;
  readonly #shard: Shard<GroupShard>;
  readonly #cancels = new Set<Cancel>();
  readonly #weights = new GroupWeights(this.groups);
  readonly #memory: StateMemory;
  #isRunning = false;
  /** Behind the last record that was replayed. */
  #endOffset = 0;

  constructor(shard: Shard<GroupShard>, parts: GroupShardParts, timers: TimerQuota) {
    this.#shard = shard;
    this.#store = parts.store;
    this.clock = new ShardClock(parts.clock, shard.turn, timers);
    this.random = parts.random;
    this.logger = parts.logger;
    this.classic = new ClassicGroups(this);
    this.consumer = new ConsumerGroups(this, this.classic);
    this.share = new ShareGroups(this, parts.shareStates ?? null, shard.turn);
    this.streams = new StreamsGroups(this, (topics) =>
      parts.store.createTopics(topics, { validateOnly: false }));
    this.#memory = parts.store.environment.stateMemory;
  }

  // StateMachine

  replay(record: StateRecord, { offset, producerId }: RecordContext): void {
    this.#endOffset = offset + 1;
    const parsed = this.#parse(record, offset);
    if (parsed === null) return;
    switch (parsed.kind) {
      case "offset": {
        const { key, value } = parsed;
        return this.#replayOffset(key, value && offsetOfRecord(value, offset), producerId);
      }
      case "legacyOffset": {
        const { key, value } = parsed;
        return this.#replayOffset(key, value && offsetOfLegacyRecord(value, offset), producerId);
      }
      default: {
        const replay = () => {
          if (parsed.kind === "classicGroup") return this.classic.replay(parsed.key, parsed.value);
          if (isShareRecord(parsed)) return this.share.replay(parsed);
          return isStreamsRecord(parsed) ? this.streams.replay(parsed) : this.consumer.replay(parsed);
        };
        const line = this.#isRunning ? replayForLine(this.groups, parsed, replay) : void replay();
        if (line != null) this.logger.info(line);
        this.changed("groupId" in parsed.key ? parsed.key.groupId : parsed.key.group);
      }
    }
  }

  endTransaction(producerId: number, _producerEpoch: number, committed: boolean): void {
    this.offsets.endTransaction(producerId, committed);
  }

  loaded(): void {
    this.#isRunning = true;
    this.#cancels.add(this.#memory.track("groups", () => this.#weights.groupBytes + this.offsets.bytes));
    this.#cancels.add(this.#memory.track("members", () => this.#weights.memberBytes));
    this.classic.loaded();
    this.consumer.loaded();
    this.share.loaded();
    this.streams.loaded();
    const isKnown = (topicId: Uuid): boolean => this.image().topicById(topicId) !== undefined;
    this.#onDeletion(this.offsets.tombstonesOfUnknownTopics(isKnown));
    this.onImage((image, delta) => {
      const { deleted } = topicChangesOf(image, delta);
      if (deleted.size === 0) return;
      this.#onDeletion(this.offsets.tombstonesOfTopics(deleted, this.#endOffset));
    });
    this.#scheduleExpiry();
  }

  unloaded(): void {
    this.#isRunning = false;
    this.clock.stop();
    for (const cancel of this.#cancels) cancel();
    this.#cancels.clear();
    this.classic.unloaded();
    this.consumer.unloaded();
    this.share.unloaded();
    this.streams.unloaded();
  }

  #parse(record: StateRecord, offset: number): ReturnType<typeof parseGroupRecord> {
    try {
      return parseGroupRecord(record);
    } catch (error) {
      if (!(error instanceof WireError)) throw error;
      const fields = { partition: this.#shard.index, offset, reason: error.message };
      this.logger.error("a record of the offsets topic is damaged and was left out", fields);
      return null;
    }
  }

  #replayOffset(
    key: { readonly group: string; readonly topic: string; readonly partition: number },
    offset: CommittedOffset | null,
    producerId: number,
  ): void {
    const { group, partition, topic } = key;
    if (offset === null) {
      this.offsets.remove(group, topic, partition);
      return;
    }
    const { groupId } = this.classic.ensureSimple(group); // G2
    // Each record brings its own copies of these strings.
    const known = this.image().topic(topic);
    const shared = known?.id === offset.topicId ? { ...offset, topicId: known.id } : offset;
    this.offsets.put(groupId, known?.name ?? topic, partition, shared, producerId);
  }

  // Memory: these throw POLICY_VIOLATION at a limit.

  admitGroup(groupId: string): void {
    if (!this.groups.has(groupId)) throwIf(this.#memory.admit("groups", newGroupBytes(groupId)));
  }

  /** For a request that may add a member, and its group. */
  admitMember(request: { readonly groupId: string }): void {
    this.admitGroup(request.groupId);
    const addition = this.groups.has(request.groupId) ? "growth" : "new";
    throwIf(this.#memory.admit("members", newMemberBytes(request), addition));
  }

  /** An offset that replaces one is refused only for much longer metadata, so consumers go on beyond the limit. */
  admitOffsets({ groupId, topics }: OffsetCommit): void {
    const isNew = !this.groups.has(groupId);
    let bytes = isNew ? newGroupBytes(groupId) : 0;
    for (const { name, partitions } of topics) {
      for (const wanted of partitions) {
        const before = this.offsets.get(groupId, name, wanted.partition);
        if (before === undefined || offsetBytes(wanted) > 2 * offsetBytes(before)) bytes += offsetBytes(wanted);
      }
    }
    throwIf(this.#memory.admit("groups", bytes, isNew ? "new" : "growth"));
  }

  // GroupContext

  changed(groupId: string): void {
    this.#weights.changed(groupId);
  }

  config(): ReturnType<GroupContext["config"]> {
    return this.#store.config;
  }

  image(): MetadataImage {
    return this.#store.image;
  }

  write(records: readonly StateRecord[], producer?: TransactionalProducer): Promise<void> {
    const written = this.#shard.write(records, producer);
    if (records.length > 0) written.catch((error: unknown) => this.#explain(records[0]!, error));
    return written;
  }

  #explain({ key }: StateRecord, error: unknown): void {
    if (!(error instanceof KafkaError) || error.errorCode !== ErrorCode.MESSAGE_TOO_LARGE) return;
    const about = parseGroupRecord({ key, value: null })!.key;
    logTooLarge(this.logger, "groupId" in about ? about.groupId : about.group, error.message);
  }

  onImage(listener: (image: MetadataImage, delta: ImageDelta) => void): Cancel {
    const stop = this.#store.onImage(listener);
    const cancel = (): void => {
      stop();
      this.#cancels.delete(cancel);
    };
    this.#cancels.add(cancel);
    return cancel;
  }

  /**
   * For many records that need not be durable together: as few batches as their size allows, all appended
   * and replayed when this returns. Resolves when all are durable.
   */
  writeRuns(records: readonly StateRecord[]): Promise<void> {
    return writeRuns(this.#shard, records);
  }

  // Upkeep

  #onDeletion(tombstones: RecordWalk): void {
    this.#inBackground("offsets of deleted topics are still there", writeInTurns(this.#shard, tombstones));
  }

  #scheduleExpiry(): void {
    const intervalMs = this.config().number("offsets.retention.check.interval.ms");
    const cancel = this.clock.after(Math.min(intervalMs, TIMER_MS_MAX), () => {
      this.#cancels.delete(cancel);
      this.#inBackground("expired offsets are still there", this.expire());
      this.#scheduleExpiry();
    });
    this.#cancels.add(cancel);
  }

  /** Deletes what has expired: offsets, and groups that are empty and hold none any more. In slices. */
  async expire(): Promise<void> {
    const retentionMs = this.config().number("offsets.retention.minutes") * 60_000;
    let tombstones: StateRecord[] = [];
    const { turn } = this.#shard;
    for (const groupId of [...this.groups.keys()]) {
      const group = this.groups.get(groupId);
      if (group === undefined) continue;
      const expiry = this.offsets.expire(group, this.#shard.expiryMs, retentionMs);
      if (expiry.tombstones.length > 0) {
        const fields = { group: groupId, count: expiry.tombstones.length };
        this.logger.info("committed offsets expired: offsets.retention.minutes have passed", fields);
        this.#memory.dropped.offsets += expiry.tombstones.length;
      }
      // One by one: a group may have more than a call takes arguments.
      for (const tombstone of expiry.tombstones) tombstones.push(tombstone);
      // A share group keeps its place elsewhere, and for ever.
      if (expiry.isEverythingGone && group.isEmpty && group.type !== "share") {
        for (const tombstone of group.tombstones()) tombstones.push(tombstone);
        this.#memory.dropped.groups++;
      }
      if (!turn.isOver) continue;
      // What was planned is carried out before anything else can happen to those groups.
      const written = this.writeRuns(tombstones);
      tombstones = [];
      await written;
      await turn.next();
      if (!this.#isRunning) return;
    }
    await this.writeRuns(tombstones);
  }

  #inBackground(failure: string, work: Promise<void>): void {
    work.catch((error: unknown) => {
      if (!(error instanceof KafkaError)) throw error;
      if (error.errorCode === ErrorCode.NOT_COORDINATOR) return; // unloaded: told where it happened
      this.logger.error(failure, { partition: this.#shard.index, reason: error.message });
    });
  }
}

function throwIf(refusal: KafkaError | null): void {
  if (refusal !== null) throw refusal;
}
