import type { Uuid } from "../../../../core/base/uuid.ts";
import type { StateRecord } from "../../runtime/state_machine.ts";
import { ErrorCode } from "../../../../core/model/error_code.ts";
import { Counter } from "../consumer/counter.ts";
import { NO_PARTITIONS } from "../consumer/partitions.ts";
import type { Partitions } from "../consumer/partitions.ts";
import type { Group } from "../group.ts";
import { HeartbeatGroup } from "../heartbeat_group.ts";
import { newShareMember } from "./share_member.ts";
import type { ShareMember } from "./share_member.ts";
import * as records from "./share_records.ts";
import type { PartitionStates } from "./share_records.ts";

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
export class ShareGroup extends HeartbeatGroup<ShareMember, Partitions> implements Group {
  readonly type = "share";
  readonly protocolType = "share";
  protected readonly emptyTarget: Partitions = NO_PARTITIONS;
  readonly #nameCounts = new Counter();
  #states = NO_STATES;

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

  offsetExpiryStartMs(): null {
    return null;
  }

  tombstones(): StateRecord[] {
    const { groupId } = this;
    const keys = [...this.members.keys()].map((memberId) => ({ groupId, memberId }));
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

  setStates(states: PartitionStates | null): void {
    this.#states = states ?? NO_STATES;
  }

  protected unassigned(memberId: string): Partial<ShareMember> {
    const { assigned, state } = newShareMember(memberId);
    return { assigned, state };
  }

  protected index(member: ShareMember): void {
    for (const name of member.topicNames) this.#nameCounts.add(name);
  }

  protected unindex(member: ShareMember): void {
    for (const name of member.topicNames) this.#nameCounts.remove(name);
  }
}

/** Partitions that may be assigned, of one topic. */
export function assignableOf({ states }: ShareGroup, topicId: Uuid): ReadonlySet<number> {
  return states.initialized.get(topicId)?.partitions ?? new Set();
}
