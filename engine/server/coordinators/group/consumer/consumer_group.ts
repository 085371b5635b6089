import { SparseMap } from "../../../../core/base/sparse_map.ts";
import type { Uuid } from "../../../../core/base/uuid.ts";
import type { StateRecord } from "../../runtime/state_machine.ts";
import { ErrorCode } from "../../../../core/model/error_code.ts";
import type { Group, OffsetCommitClaim, PartitionJudge } from "../group.ts";
import { HeartbeatGroup } from "../heartbeat_group.ts";
import { Counter } from "./counter.ts";
import { isReconciled, newMember, regexOf } from "./member.ts";
import type { ConsumerMember } from "./member.ts";
import { judgeCommit, judgeFetch } from "./offset_rules.ts";
import { NO_PARTITIONS } from "./partitions.ts";
import type { OwnedPartitions, Partitions } from "./partitions.ts";
import {
  currentTombstone,
  groupEpochTombstone,
  memberTombstone,
  partitionMetadataTombstone,
  regexTombstone,
  targetEpochTombstone,
  targetTombstone,
} from "./records.ts";
import type { ResolvedRegex } from "./records.ts";

/** How often a topic is wanted: by members that name it, and by patterns that match it. */
export interface SubscriptionCount {
  readonly byName: number;
  readonly byRegex: number;
}

/**
 * ConsumerGroup: one group of the KIP-848 protocol. Its epoch goes up when members, subscriptions or topics
 * change.
 *
 *   Empty        no members
 *   Assigning    epoch > targetEpoch
 *   Reconciling  some member is not STABLE at targetEpoch
 *   Stable       otherwise
 *
 * Invariants, once the records of one batch are replayed:
 *  C1  no partition is owned by two members
 *  C2  every index (static members, counts, owners) equals what the members say
 *  C3  each pattern in `resolved` is one that a member subscribes to
 *
 * Owner: a ConsumerGroups. Errors: none; records that name what is not there are ignored.
 */
export class ConsumerGroup extends HeartbeatGroup<ConsumerMember, Partitions> implements Group {
  readonly type = "consumer";
  readonly protocolType = "consumer";
  protected readonly emptyTarget: Partitions = NO_PARTITIONS;
  readonly #resolved = new SparseMap<string, ResolvedRegex>();
  readonly #staticMembers = new SparseMap<string, string>();
  readonly #nameCounts = new Counter();
  readonly #topicRegexCounts = new Counter();
  readonly #regexCounts = new Counter();
  readonly #assignorCounts = new Counter();
  readonly #protocolCounts = new Counter();
  /** The epoch of the member that owns each partition. */
  readonly #owners = new SparseMap<Uuid, Map<number, number>>();
  #classicMemberCount = 0;
  #hasPartitionMetadata = false;

  /** A record of an earlier release is in the log that is to be deleted. */
  get hasPartitionMetadata(): boolean {
    return this.#hasPartitionMetadata;
  }

  /** Patterns whose topics are known. */
  get resolved(): ReadonlyMap<string, ResolvedRegex> {
    return this.#resolved.entries;
  }

  /** Topics that members name, patterns not counted. */
  get nameCounts(): ReadonlyMap<string, number> {
    return this.#nameCounts.counts;
  }

  /** By topic, how many of the resolved patterns match it. */
  get topicRegexCounts(): ReadonlyMap<string, number> {
    return this.#topicRegexCounts.counts;
  }

  /** By pattern, how many members subscribe to it. */
  get regexCounts(): ReadonlyMap<string, number> {
    return this.#regexCounts.counts;
  }

  get assignorCounts(): ReadonlyMap<string, number> {
    return this.#assignorCounts.counts;
  }

  /** Protocols of the members that came with JoinGroup, by how many support them. */
  get protocolCounts(): ReadonlyMap<string, number> {
    return this.#protocolCounts.counts;
  }

  get classicMemberCount(): number {
    return this.#classicMemberCount;
  }

  get stateName(): string {
    if (this.isEmpty) return "Empty";
    if (this.epoch > this.targetEpoch) return "Assigning";
    for (const member of this.members.values()) {
      if (!isReconciled(member, this.targetEpoch)) return "Reconciling";
    }
    return "Stable";
  }

  staticMember(instanceId: string | null): ConsumerMember | null {
    const memberId = instanceId === null ? undefined : this.#staticMembers.get(instanceId);
    return memberId === undefined ? null : this.member(memberId);
  }

  isOwned(topicId: Uuid, partition: number): boolean {
    return this.#owners.get(topicId)?.has(partition) ?? false;
  }

  isSubscribedTo(topic: string): boolean {
    return this.#nameCounts.has(topic) || this.#topicRegexCounts.has(topic);
  }

  /** By name or by pattern; a topic may be listed twice. */
  subscribedTopics(): string[] {
    return [...this.#nameCounts.counts.keys(), ...this.#topicRegexCounts.counts.keys()];
  }

  judgeOffsetCommit(claim: OffsetCommitClaim): ErrorCode | PartitionJudge {
    return judgeCommit(this, claim);
  }

  judgeOffsetFetch(memberId: string | null, memberEpoch: number): ErrorCode {
    return judgeFetch(this, memberId, memberEpoch);
  }

  judgeOffsetDelete(): ErrorCode {
    return ErrorCode.NONE;
  }

  offsetExpiryStartMs(commitTimestampMs: number): number {
    return commitTimestampMs;
  }

  tombstones(): StateRecord[] {
    const { groupId } = this;
    const keys = [...this.members.keys()].map((memberId) => ({ groupId, memberId }));
    return [
      ...keys.map(currentTombstone),
      ...keys.map(targetTombstone),
      targetEpochTombstone(groupId),
      ...keys.map(memberTombstone),
      ...[...this.resolved.keys()].map((regex) => regexTombstone(groupId, regex)),
      ...(this.#hasPartitionMetadata ? [partitionMetadataTombstone(groupId)] : []),
      groupEpochTombstone(groupId),
    ];
  }

  // What follows is for the replay of records.

  setHasPartitionMetadata(has: boolean): void {
    this.#hasPartitionMetadata = has;
  }

  setResolved(regex: string, resolved: ResolvedRegex | null): void {
    for (const topic of this.#resolved.get(regex)?.topics ?? []) this.#topicRegexCounts.remove(topic);
    this.#resolved.delete(regex);
    if (resolved === null) return;
    this.#resolved.set(regex, resolved);
    for (const topic of resolved.topics) this.#topicRegexCounts.add(topic);
  }

  protected unassigned(memberId: string): Partial<ConsumerMember> {
    const { assigned, revoking, state } = newMember(memberId);
    return { assigned, revoking, state };
  }

  protected index(member: ConsumerMember): void {
    if (member.instanceId !== null) this.#staticMembers.set(member.instanceId, member.memberId);
    for (const name of member.topicNames) this.#nameCounts.add(name);
    const regex = regexOf(member);
    if (regex !== null) this.#regexCounts.add(regex);
    if (member.assignor !== null) this.#assignorCounts.add(member.assignor);
    if (member.classic !== null) this.#classicMemberCount++;
    for (const { name } of member.classic?.protocols ?? []) this.#protocolCounts.add(name);
    this.#own(member.assigned, member.epoch);
    this.#own(member.revoking, member.epoch);
  }

  protected unindex(member: ConsumerMember): void {
    const { instanceId, memberId } = member;
    // A member that took its place may have been described before.
    if (instanceId !== null && this.#staticMembers.get(instanceId) === memberId) {
      this.#staticMembers.delete(instanceId);
    }
    for (const name of member.topicNames) this.#nameCounts.remove(name);
    const regex = regexOf(member);
    if (regex !== null) this.#regexCounts.remove(regex);
    if (member.assignor !== null) this.#assignorCounts.remove(member.assignor);
    if (member.classic !== null) this.#classicMemberCount--;
    for (const { name } of member.classic?.protocols ?? []) this.#protocolCounts.remove(name);
    this.#disown(member.assigned, member.epoch);
    this.#disown(member.revoking, member.epoch);
  }

  #own(owned: OwnedPartitions, epoch: number): void {
    for (const [topicId, epochs] of owned) {
      let owners = this.#owners.get(topicId);
      if (owners === undefined) this.#owners.set(topicId, owners = new Map());
      for (const partition of epochs.keys()) {
        // A compacted log may show the new owner before the old one gave it up: the newer one counts.
        owners.set(partition, Math.max(epoch, owners.get(partition) ?? epoch));
      }
    }
  }

  #disown(owned: OwnedPartitions, epoch: number): void {
    for (const [topicId, epochs] of owned) {
      const owners = this.#owners.get(topicId);
      if (owners === undefined) continue;
      for (const partition of epochs.keys()) {
        if (owners.get(partition) === epoch) owners.delete(partition);
      }
      if (owners.size === 0) this.#owners.delete(topicId);
    }
  }
}
