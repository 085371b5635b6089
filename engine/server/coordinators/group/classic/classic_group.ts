import type { StateRecord } from "../../runtime/state_machine.ts";
import { ErrorCode } from "../../../../core/model/error_code.ts";
import type { Group, OffsetCommitClaim } from "../group.ts";
import { judgeMember } from "./draft.ts";
import type { ClassicDescription } from "./event.ts";
import { metadataOf } from "./protocols.ts";
import { classicRecord } from "./record.ts";
import { CONSUMER_PROTOCOL, NO_ASSIGNMENT, NO_MEMBER_ID, atRest } from "./state.ts";
import type { ClassicMember, ClassicState } from "./state.ts";

const NO_TIME = -1;

/** A classic group as offsets and the admin APIs see it: the state of now, which ClassicGroups replaces. */
export class ClassicGroup implements Group {
  readonly type = "classic";
  #state: ClassicState;

  constructor(state: ClassicState) {
    this.#state = atRest(state);
  }

  get state(): ClassicState {
    return this.#state;
  }

  /** For ClassicGroups alone. */
  replaceState(state: ClassicState): void {
    this.#state = atRest(state);
  }

  get groupId(): string {
    return this.#state.groupId;
  }

  get stateName(): string {
    return this.#state.phase;
  }

  get protocolType(): string {
    return this.#state.protocolType ?? "";
  }

  get memberCount(): number {
    return this.#state.members.size;
  }

  get isEmpty(): boolean {
    return this.#state.phase === "Empty";
  }

  /** Where the subscription of consumers cannot be read, any topic may be theirs. */
  isSubscribedTo(topic: string): boolean {
    return this.#state.subscribedTopics?.has(topic) ?? this.#isOfConsumers;
  }

  /**
   * Without member and generation, offsets are taken while nobody is in the group: from tools, and from
   * consumers that assign partitions themselves. A transaction may leave both out at any time, and may
   * commit while an assignment is awaited.
   */
  judgeOffsetCommit(claim: OffsetCommitClaim): ErrorCode {
    const { phase, generation } = this.#state;
    const { memberId, groupInstanceId, epoch, isTransactional } = claim;
    if (phase === "Dead") return ErrorCode.COORDINATOR_NOT_AVAILABLE;
    if (epoch < 0 && phase === "Empty") return ErrorCode.NONE;
    if (epoch >= 0 || memberId !== NO_MEMBER_ID || groupInstanceId !== null) {
      const verdict = judgeMember(this.#state, memberId, groupInstanceId);
      if (verdict !== ErrorCode.NONE) return verdict;
      if (epoch !== generation) return ErrorCode.ILLEGAL_GENERATION;
    } else if (!isTransactional) return ErrorCode.UNKNOWN_MEMBER_ID;
    const isAssigning = phase === "CompletingRebalance";
    return isAssigning && !isTransactional ? ErrorCode.REBALANCE_IN_PROGRESS : ErrorCode.NONE;
  }

  judgeOffsetFetch(): ErrorCode {
    return this.#state.phase === "Dead" ? ErrorCode.GROUP_ID_NOT_FOUND : ErrorCode.NONE;
  }

  judgeOffsetDelete(): ErrorCode {
    // The subscription of consumers is known: each topic is judged for itself.
    return this.#isOfConsumers ? this.judgeOffsetFetch() : this.judgeDelete();
  }

  judgeDelete(): ErrorCode {
    const { phase } = this.#state;
    if (phase === "Dead") return ErrorCode.GROUP_ID_NOT_FOUND;
    return phase === "Empty" ? ErrorCode.NONE : ErrorCode.NON_EMPTY_GROUP;
  }

  tombstones(): StateRecord[] {
    return [classicRecord(this.groupId, null)];
  }

  /**
   * A simple group's offsets expire one by one; those of an empty group together, from when it became empty;
   * those of consumers at work one by one, for topics that nobody reads any longer; else none.
   */
  offsetExpiryStartMs(commitTimestampMs: number): number | null {
    const { protocolType, phase, changedAtMs, subscribedTopics } = this.#state;
    if (protocolType === null) return commitTimestampMs;
    if (phase === "Empty") return changedAtMs === NO_TIME ? commitTimestampMs : changedAtMs;
    return this.#isOfConsumers && subscribedTopics !== null && phase === "Stable" ? commitTimestampMs : null;
  }

  describe(): ClassicDescription {
    const { phase, protocolName, members } = this.#state;
    const chosen = phase === "Stable" ? protocolName : null;
    return {
      groupState: phase,
      protocolType: this.protocolType,
      protocolData: chosen ?? "",
      members: [...members.values()].map((member) => describeMember(member, chosen)),
    };
  }

  get #isOfConsumers(): boolean {
    return this.#state.protocolType === CONSUMER_PROTOCOL;
  }
}

function describeMember(member: ClassicMember, chosen: string | null): ClassicDescription["members"][number] {
  const { memberId, groupInstanceId, clientId, clientHost, assignment } = member;
  const memberMetadata = chosen === null ? null : metadataOf(member, chosen);
  return {
    memberId,
    groupInstanceId,
    clientId,
    clientHost,
    memberMetadata: memberMetadata ?? NO_ASSIGNMENT,
    memberAssignment: assignment,
  };
}
