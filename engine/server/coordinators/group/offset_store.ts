import type { Uuid } from "../../../core/base/uuid.ts";
import { ZERO_UUID } from "../../../core/base/uuid.ts";
import type { StateRecord } from "../runtime/state_machine.ts";
import { NO_PRODUCER_ID } from "../../../core/model/record_batch.ts";
import type { CommittedOffset } from "./committed_offset.ts";
import { NO_EXPIRY, isPosition, namesPosition, offsetBytes, offsetRecord } from "./committed_offset.ts";
import type { Group } from "./group.ts";
import type { OffsetCommit } from "./offset_commit.ts";
import { OffsetMap } from "./offset_map.ts";

const PRODUCER_SET_BYTES = 250;

/** A topic that is no more. */
export interface DeletedTopic {
  readonly name: string;
  readonly id: Uuid;
}

/** What a group's expiry came to. */
export interface Expiry {
  readonly tombstones: StateRecord[];
  /** Nothing is left of the group's offsets, nor under way: an empty group may go as well. */
  readonly isEverythingGone: boolean;
}

/**
 * OffsetStore: the committed offsets of the groups of one shard, and those that transactions still hold back.
 *
 *   record                      -> committed
 *   record of a transaction     -> pending of its producer -- commit --> committed
 *                                                          -- abort  --> dropped
 *   tombstone                   -> neither committed nor pending
 *
 * Invariants:
 *  O1  a partition has an open transaction exactly while some producer's pending offsets name it
 *  O2  of a committed offset and one that a commit brings, the one whose record stands later stays:
 *      compaction may have taken away the records that would tell otherwise
 *
 * Owner: a GroupShard, which replays. Pure: no IO, no clock. Errors: none.
 */
export class OffsetStore {
  readonly #committed = new OffsetMap<CommittedOffset>(offsetBytes);
  readonly #pending = new Map<number, OffsetMap<CommittedOffset>>();
  /** Producers whose open transactions hold an offset of the partition. */
  readonly #open = new OffsetMap<Set<number>>(() => PRODUCER_SET_BYTES);

  // Replay

  put(group: string, topic: string, partition: number, offset: CommittedOffset, producerId: number): void {
    if (producerId === NO_PRODUCER_ID) {
      this.#committed.set(group, topic, partition, offset);
      return;
    }
    let pending = this.#pending.get(producerId);
    if (pending === undefined) this.#pending.set(producerId, pending = new OffsetMap<CommittedOffset>(offsetBytes));
    pending.set(group, topic, partition, offset);
    const producers = this.#open.get(group, topic, partition);
    if (producers === undefined) this.#open.set(group, topic, partition, new Set([producerId]));
    else producers.add(producerId);
  }

  remove(group: string, topic: string, partition: number): void {
    this.#committed.delete(group, topic, partition);
    const producers = this.#open.delete(group, topic, partition) ?? [];
    for (const producerId of producers) this.#pending.get(producerId)?.delete(group, topic, partition);
  }

  endTransaction(producerId: number, committed: boolean): void {
    const pending = this.#pending.get(producerId);
    if (pending === undefined) return;
    this.#pending.delete(producerId);
    for (const group of pending.groups()) {
      for (const [topic, partition, offset] of pending.entriesOf(group)) {
        this.#close(group, topic, partition, producerId);
        if (!committed) continue;
        const known = this.#committed.get(group, topic, partition);
        if (known !== undefined && known.recordOffset > offset.recordOffset) continue; // O2
        this.#committed.set(group, topic, partition, offset);
      }
    }
  }

  #close(group: string, topic: string, partition: number, producerId: number): void {
    const producers = this.#open.get(group, topic, partition);
    producers?.delete(producerId);
    if (producers?.size === 0) this.#open.delete(group, topic, partition);
  }

  // Questions

  /** An estimate of the memory. */
  get bytes(): number {
    return this.#pending.values().reduce((sum, { bytes }) => sum + bytes, this.#committed.bytes + this.#open.bytes);
  }

  get(group: string, topic: string, partition: number): CommittedOffset | undefined {
    return this.#committed.get(group, topic, partition);
  }

  /** By topic, then by partition. */
  ofGroup(group: string): ReadonlyMap<string, ReadonlyMap<number, CommittedOffset>> | undefined {
    return this.#committed.ofGroup(group);
  }

  /** A transaction that is not over has committed an offset of the partition. */
  isUnstable(group: string, topic: string, partition: number): boolean {
    return this.#open.get(group, topic, partition) !== undefined;
  }

  /** A position has one transaction at a time, so that its producer can check it with a plain OffsetFetch. */
  isContested({ groupId, topics }: OffsetCommit, producerId: number): boolean {
    return topics.some(({ name, partitions }) =>
      partitions.some(({ metadata, partition }) => {
        const producers = namesPosition(metadata) ? this.#open.get(groupId, name, partition) : undefined;
        return producers?.values().some((other) => other !== producerId) === true;
      }));
  }

  /** There is something to delete. */
  has(group: string, topic: string, partition: number): boolean {
    return this.get(group, topic, partition) !== undefined || this.isUnstable(group, topic, partition);
  }

  // Plans

  /** What deletes everything that a group has committed, pending offsets included. */
  tombstonesOf(group: string): StateRecord[] {
    const tombstones: StateRecord[] = [];
    for (const [topic, partition] of this.#committed.entriesOf(group)) {
      tombstones.push(offsetRecord(group, topic, partition, null));
    }
    for (const [topic, partition] of this.#open.entriesOf(group)) {
      if (this.get(group, topic, partition) !== undefined) continue;
      tombstones.push(offsetRecord(group, topic, partition, null));
    }
    return tombstones;
  }

  /**
   * Of topics that were deleted, as far as their records stand before `endOffset`: what comes later, and
   * offsets with another topic id, belong to a later topic of the name. Null: nothing found so far, and time
   * to give way; what was found must be written before that.
   */
  *tombstonesOfTopics(deleted: ReadonlyMap<string, DeletedTopic>, endOffset: number): Generator<StateRecord | null> {
    for (const offsets of [this.#committed, ...this.#pending.values()]) {
      for (const group of offsets.groups()) {
        const committed = offsets.ofGroup(group)!;
        for (const name of (committed.size < deleted.size ? committed : deleted).keys()) {
          const id = deleted.get(name)?.id;
          for (const [, partition, { recordOffset, topicId }] of (id && offsets.entriesOf(group, name)) ?? []) {
            if (recordOffset >= endOffset || (topicId !== ZERO_UUID && topicId !== id)) continue;
            yield offsetRecord(group, name, partition, null);
          }
          yield null;
        }
      }
    }
  }

  /** Of topics that are known to be gone: their ids mean nothing any more. As tombstonesOfTopics. */
  *tombstonesOfUnknownTopics(isKnown: (topicId: Uuid) => boolean): Generator<StateRecord | null> {
    for (const group of this.#committed.groups()) {
      for (const [topic, partition, { topicId }] of this.#committed.entriesOf(group)) {
        yield topicId === ZERO_UUID || isKnown(topicId) ? null : offsetRecord(group, topic, partition, null);
      }
    }
  }

  /**
   * What of a group has expired. Cases, for each offset:
   *
   *  A  offsets of this group do not expire now                                      stays
   *  B  the group is subscribed to the topic, or is a library's position in it       stays
   *  C  a transaction holds another offset of the partition back                     stays
   *  D  it has a time of its own, as clients of old could ask for                    goes from that time on
   *  E  otherwise: `retentionMs` after what the group says (its end, or the commit)  goes
   */
  expire(group: Group, nowMs: number, retentionMs: number): Expiry {
    const { groupId } = group;
    const tombstones: StateRecord[] = [];
    if (!this.#committed.hasGroup(groupId)) {
      return { tombstones, isEverythingGone: !this.#open.hasGroup(groupId) };
    }
    let stays = 0;
    for (const [topic, byPartition] of this.#committed.ofGroup(groupId)!) {
      const isInUse = group.isSubscribedTo(topic) || byPartition.values().some(isPosition);
      for (const [partition, offset] of byPartition) {
        const isExpired = !isInUse && !this.isUnstable(groupId, topic, partition) &&
          hasExpired(group, offset, nowMs, retentionMs);
        if (isExpired) tombstones.push(offsetRecord(groupId, topic, partition, null));
        else stays++;
      }
    }
    return { tombstones, isEverythingGone: stays === 0 && !this.#open.hasGroup(groupId) };
  }
}

function hasExpired(group: Group, offset: CommittedOffset, nowMs: number, retentionMs: number): boolean {
  const startMs = group.offsetExpiryStartMs(offset.commitTimestampMs);
  if (startMs === null) return false; // A
  if (offset.expireTimestampMs !== NO_EXPIRY) return nowMs >= offset.expireTimestampMs; // D
  return nowMs - startMs >= retentionMs; // E
}
