import { SparseMap } from "../../../core/base/sparse_map.ts";
import { ErrorCode } from "../../../core/model/error_code.ts";
import { LEAVE_EPOCH } from "./consumer/member.ts";

/** The group epoch and target epoch before any record is replayed. */
const FIRST_EPOCH = 1;
/** Marks a deleted target assignment. The tombstones for the rest of the group follow. */
const NO_TARGET_EPOCH = -1;

export interface HeartbeatMember {
  readonly memberId: string;
  readonly epoch: number;
  readonly previousEpoch: number;
}

/**
 * HeartbeatGroup: the members, epochs and target assignment of a consumer, share or streams group. It changes
 * only through record replay; planning a request never mutates it.
 *
 *   epoch          increases when an input of the assignment changes
 *   targetEpoch    the epoch of the current target assignment      <= epoch
 *   member.epoch   the epoch whose target the member is moving to  <= targetEpoch
 *
 * Errors: none; records that refer to missing state are ignored.
 */
export abstract class HeartbeatGroup<Member extends HeartbeatMember, Target> {
  readonly groupId: string;
  readonly #members = new SparseMap<string, Member>();
  readonly #targets = new SparseMap<string, Target>();
  #epoch = FIRST_EPOCH;
  #metadataHash = 0;
  #targetEpoch = FIRST_EPOCH;
  #targetTimestampMs = 0;

  constructor(groupId: string) {
    this.groupId = groupId;
  }

  /** The target of a member that has none. */
  protected abstract readonly emptyTarget: Target;
  /** The fields of a member that has no assignment. */
  protected abstract unassigned(memberId: string): Partial<Member>;
  /** Adds the member to the protocol's own indexes, such as subscription counts and partition owners. */
  protected abstract index(member: Member): void;
  protected abstract unindex(member: Member): void;

  get epoch(): number {
    return this.#epoch;
  }

  /** See hashNumber. */
  get metadataHash(): number {
    return this.#metadataHash;
  }

  get targetEpoch(): number {
    return this.#targetEpoch;
  }

  /** When the target assignment was computed, or 0 if unknown. */
  get targetTimestampMs(): number {
    return this.#targetTimestampMs;
  }

  get members(): ReadonlyMap<string, Member> {
    return this.#members.entries;
  }

  get targets(): ReadonlyMap<string, Target> {
    return this.#targets.entries;
  }

  get memberCount(): number {
    return this.members.size;
  }

  get isEmpty(): boolean {
    return this.members.size === 0;
  }

  member(memberId: string): Member | null {
    return this.#members.get(memberId) ?? null;
  }

  targetOf(memberId: string): Target {
    return this.#targets.get(memberId) ?? this.emptyTarget;
  }

  judgeDelete(): ErrorCode {
    return this.isEmpty ? ErrorCode.NONE : ErrorCode.NON_EMPTY_GROUP;
  }

  // Only record replay may call the methods below.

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

  setTarget(memberId: string, target: Target | null): void {
    if (target === null) this.#targets.delete(memberId);
    else this.#targets.set(memberId, target);
  }

  /** Resets the member's epochs and assignment, and keeps its metadata. */
  clearAssignment(memberId: string): void {
    const member = this.member(memberId);
    if (member === null) return;
    const epochs = { epoch: LEAVE_EPOCH, previousEpoch: LEAVE_EPOCH };
    this.putMember({ ...member, ...epochs, ...this.unassigned(memberId) });
  }

  putMember(member: Member): void {
    const before = this.member(member.memberId);
    if (before !== null) this.unindex(before);
    this.#members.set(member.memberId, member);
    this.index(member);
  }

  removeMember(memberId: string): void {
    const member = this.member(memberId);
    if (member === null) return;
    this.unindex(member);
    this.#members.delete(memberId);
  }
}
