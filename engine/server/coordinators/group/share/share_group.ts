import type { Uuid } from "../../../../core/base/uuid.ts";
import type { StateRecord } from "../../runtime/state_machine.ts";
import { ErrorCode } from "../../../../core/model/error_code.ts";
import { Counter } from "../consumer/counter.ts";
import { LEAVE_EPOCH } from "../consumer/member.ts";
import { NO_PARTITIONS } from "../consumer/partitions.ts";
import type { Partitions } from "../consumer/partitions.ts";
import type { Group } from "../group.ts";
import { newShareMember } from "./share_member.ts";
import type { ShareMember } from "./share_member.ts";
import * as records from "./share_records.ts";
import type { PartitionStates } from "./share_records.ts";

/** Of a group that no record describes yet, and of its target assignment. */
export const FIRST_EPOCH = 1;
const NO_TARGET_EPOCH = -1;
const NO_STATES: PartitionStates = { initializing: new Map(), initialized: new Map(), deleting: new Map() };

/**
 * ShareGroup: one group whose members share partitions (KIP-932). It changes by the replay of records alone.
 *
 *   epoch         goes up when members, subscriptions, topics or the partitions with a state change
 *   targetEpoch   the epoch whose target assignment is there   <= epoch
 *   states        partitions whose state is stored, is being begun, or is being deleted; only those that are
 *                 stored are assigned
 *
 *   Empty   no members          Stable   otherwise: nobody has to wait for anybody
 *
 * Owner: a ShareGroups. Errors: none; records that name what is not there are ignored.
 */
export class ShareGroup implements Group {
  readonly type = "share";
  readonly protocolType = "share";
  readonly groupId: string;
  readonly #members = new Map<string, ShareMember>();
  readonly #targets = new Map<string, Partitions>();
  readonly #nameCounts = new Counter();
  #epoch = FIRST_EPOCH;
  #metadataHash = 0;
  #targetEpoch = FIRST_EPOCH;
  #targetTimestampMs = 0;
  #states = NO_STATES;

  constructor(groupId: string) {
    this.groupId = groupId;
  }

  get epoch(): number {
    return this.#epoch;
  }

  get metadataHash(): number {
    return this.#metadataHash;
  }

  get targetEpoch(): number {
    return this.#targetEpoch;
  }

  get targetTimestampMs(): number {
    return this.#targetTimestampMs;
  }

  get members(): ReadonlyMap<string, ShareMember> {
    return this.#members;
  }

  get targets(): ReadonlyMap<string, Partitions> {
    return this.#targets;
  }

  /** Topics that members name. */
  get nameCounts(): ReadonlyMap<string, number> {
    return this.#nameCounts.counts;
  }

  get states(): PartitionStates {
    return this.#states;
  }

  get stateName(): string {
    return this.isEmpty ? "Empty" : "Stable";
  }

  get memberCount(): number {
    return this.#members.size;
  }

  get isEmpty(): boolean {
    return this.#members.size === 0;
  }

  member(memberId: string): ShareMember | null {
    return this.#members.get(memberId) ?? null;
  }

  targetOf(memberId: string): Partitions {
    return this.#targets.get(memberId) ?? NO_PARTITIONS;
  }

  isSubscribedTo(topic: string): boolean {
    return this.#nameCounts.has(topic);
  }

  /** Share groups commit nothing: their progress is in the state of their partitions. */
  judgeOffsetCommit(): ErrorCode {
    return ErrorCode.GROUP_ID_NOT_FOUND;
  }

  judgeOffsetFetch(): ErrorCode {
    return ErrorCode.GROUP_ID_NOT_FOUND;
  }

  judgeOffsetDelete(): ErrorCode {
    return ErrorCode.GROUP_ID_NOT_FOUND;
  }

  judgeDelete(): ErrorCode {
    return this.isEmpty ? ErrorCode.NONE : ErrorCode.NON_EMPTY_GROUP;
  }

  offsetExpiryStartMs(): null {
    return null;
  }

  tombstones(): StateRecord[] {
    const { groupId } = this;
    const keys = [...this.#members.keys()].map((memberId) => ({ groupId, memberId }));
    return [
      ...keys.map(records.currentTombstone),
      ...keys.map(records.targetTombstone),
      records.targetEpochTombstone(groupId),
      ...keys.map(records.memberTombstone),
      records.statesTombstone(groupId),
      records.groupEpochTombstone(groupId),
    ];
  }

  // What follows is for the replay of records.

  setEpoch(epoch: number, metadataHash: number): void {
    this.#epoch = epoch;
    this.#metadataHash = metadataHash;
  }

  setTargetEpoch(epoch: number, timestampMs: number): void {
    this.#targetEpoch = epoch;
    this.#targetTimestampMs = timestampMs;
  }

  clearTargetEpoch(): void {
    this.setTargetEpoch(NO_TARGET_EPOCH, 0);
  }

  setTarget(memberId: string, target: Partitions | null): void {
    if (target === null) this.#targets.delete(memberId);
    else this.#targets.set(memberId, target);
  }

  setStates(states: PartitionStates | null): void {
    this.#states = states ?? NO_STATES;
  }

  /** The member's description stays, the rest of it goes. */
  clearAssignment(memberId: string): void {
    const member = this.member(memberId);
    if (member === null) return;
    const { assigned, state } = newShareMember(memberId);
    this.putMember({ ...member, epoch: LEAVE_EPOCH, previousEpoch: LEAVE_EPOCH, state, assigned });
  }

  putMember(member: ShareMember): void {
    this.#uncount(member.memberId);
    this.#members.set(member.memberId, member);
    for (const name of member.topicNames) this.#nameCounts.add(name);
  }

  removeMember(memberId: string): void {
    this.#uncount(memberId);
    this.#members.delete(memberId);
  }

  #uncount(memberId: string): void {
    for (const name of this.member(memberId)?.topicNames ?? []) this.#nameCounts.remove(name);
  }
}

/** Partitions that may be assigned, of one topic. */
export function assignableOf({ states }: ShareGroup, topicId: Uuid): ReadonlySet<number> {
  return states.initialized.get(topicId)?.partitions ?? new Set();
}
