import { assert } from "../../../../core/base/assert.ts";
import { ErrorCode } from "../../../../core/model/error_code.ts";
import { sessionTimer } from "./event.ts";
import type { ClassicAction, JoinAnswer, NoteLevel, SyncAnswer } from "./event.ts";
import { metadataOf, recount } from "./protocols.ts";
import { NO_ASSIGNMENT, NO_GENERATION, NO_MEMBER_ID, awake } from "./state.ts";
import type { ClassicMember, ClassicRules, ClassicState, MemberProtocol, Phase, Ticket } from "./state.ts";

/** From where a phase may be entered. */
const ENTERED_FROM: Readonly<Record<Phase, readonly Phase[]>> = {
  Empty: ["PreparingRebalance"],
  PreparingRebalance: ["Stable", "CompletingRebalance", "Empty"],
  CompletingRebalance: ["PreparingRebalance"],
  Stable: ["CompletingRebalance"],
  Dead: ["Stable", "PreparingRebalance", "CompletingRebalance", "Empty", "Dead"],
};

/**
 * One step of a group on its way: its state by now, and the actions that the step asks for. Members, statics
 * and pending syncs change in place: a copy for each request would make a rebalance quadratic.
 *
 * A member that goes takes everything of it along: its session timer, its place in all lists, and whoever
 * waits for it is answered.
 *
 * Owner: one call of `step`. Errors: none; a broken invariant is an assertion.
 */
export class Draft {
  readonly rules: ClassicRules;
  readonly nowMs: number;
  readonly actions: ClassicAction[] = [];
  #state: ClassicState;

  constructor(state: ClassicState, rules: ClassicRules, nowMs: number) {
    this.#state = awake(state);
    this.rules = rules;
    this.nowMs = nowMs;
  }

  /** As it is by now. */
  get state(): ClassicState {
    return this.#state;
  }

  act(action: ClassicAction): void {
    this.actions.push(action);
  }

  note(text: string, level: NoteLevel = "info"): void {
    this.act({ kind: "note", level, text });
  }

  set(changes: Partial<Omit<ClassicState, "phase" | "changedAtMs">>): void {
    this.#state = { ...this.#state, ...changes };
  }

  enter(phase: Phase): void {
    const { phase: from } = this.#state;
    assert(ENTERED_FROM[phase].includes(from), "a phase that does not follow", from, phase);
    this.#state = { ...this.#state, phase, changedAtMs: this.nowMs, initialDelay: null };
  }

  member(memberId: string): ClassicMember {
    const member = this.#state.members.get(memberId);
    assert(member !== undefined, "a member that is not there", memberId);
    return member;
  }

  add(member: ClassicMember): void {
    const { memberId, groupInstanceId } = member;
    const { members, statics } = this.#state;
    assert(!members.has(memberId), "a member added twice", memberId);
    assert(groupInstanceId === null || !statics.has(groupInstanceId), "a static member added twice");
    this.removePendingJoin(memberId);
    this.#state.members.set(memberId, member);
    this.#count(member.protocols, 1);
    this.#countJoined(Number(member.joinTicket !== null));
    if (groupInstanceId !== null) this.#state.statics.set(groupInstanceId, memberId);
    if (this.#state.leaderId === null) this.set({ leaderId: memberId });
  }

  update(memberId: string, changes: Partial<Omit<ClassicMember, "memberId" | "groupInstanceId">>): void {
    const member = this.member(memberId);
    const updated = { ...member, ...changes };
    this.#state.members.set(memberId, updated);
    this.#countJoined(Number(updated.joinTicket !== null) - Number(member.joinTicket !== null));
    if (changes.protocols === undefined || changes.protocols === member.protocols) return;
    this.#count(member.protocols, -1);
    this.#count(changes.protocols, 1);
  }

  /** The member is gone at once; the leadership goes to whoever has been here longest. */
  remove(memberId: string): void {
    const member = this.member(memberId);
    // Whoever still waits for this member may be alive, and joins as a new one.
    this.failJoin(memberId, ErrorCode.UNKNOWN_MEMBER_ID, NO_MEMBER_ID);
    this.failSync(memberId, ErrorCode.UNKNOWN_MEMBER_ID);
    this.act({ kind: "stopTimer", timer: sessionTimer(memberId) });
    const { members } = this.#state;
    members.delete(memberId);
    this.#count(member.protocols, -1);
    if (member.groupInstanceId !== null) this.#state.statics.delete(member.groupInstanceId);
    this.removePendingSync(memberId);
    if (this.#state.leaderId === memberId) this.set({ leaderId: members.keys().next().value ?? null });
  }

  /** A static member under another id, everything else unchanged; who waits for the old one is fenced. */
  rename(memberId: string, newId: string): void {
    const { groupInstanceId } = this.member(memberId);
    assert(groupInstanceId !== null, "a dynamic member keeps its id", memberId);
    this.failJoin(memberId, ErrorCode.FENCED_INSTANCE_ID);
    this.failSync(memberId, ErrorCode.FENCED_INSTANCE_ID);
    this.act({ kind: "stopTimer", timer: sessionTimer(memberId) });
    const { members } = this.#state;
    members.set(newId, { ...this.member(memberId), memberId: newId, isNew: false });
    members.delete(memberId);
    this.#state.statics.set(groupInstanceId, newId);
    if (this.#state.leaderId === memberId) this.set({ leaderId: newId });
    if (this.#state.pendingSyncs.has(memberId)) {
      this.removePendingSync(memberId);
      this.#state.pendingSyncs.add(newId);
    }
  }

  addPendingJoin(memberId: string): void {
    assert(!this.#state.members.has(memberId), "a member that is expected to join", memberId);
    const edit = this.#state.pendingJoins.edit();
    edit.set(memberId, true);
    this.set({ pendingJoins: edit.finish() });
  }

  removePendingJoin(memberId: string): void {
    if (!this.#state.pendingJoins.has(memberId)) return;
    const edit = this.#state.pendingJoins.edit();
    edit.delete(memberId);
    this.set({ pendingJoins: edit.finish() });
  }

  removePendingSync(memberId: string): void {
    this.#state.pendingSyncs.delete(memberId);
  }

  setPendingSyncs(memberIds: Iterable<string>): void {
    this.set({ pendingSyncs: new Set(memberIds) });
  }

  /** The time in which the member is to be heard of again. */
  startSession(memberId: string, delayMs = this.member(memberId).sessionTimeoutMs): void {
    this.act({ kind: "startTimer", timer: sessionTimer(memberId), delayMs });
  }

  /** Parks a JoinGroup; one that was parked for the same member before is superseded. */
  parkJoin(memberId: string, ticket: Ticket): void {
    this.failJoin(memberId, ErrorCode.UNKNOWN_MEMBER_ID, NO_MEMBER_ID);
    this.update(memberId, { joinTicket: ticket });
  }

  parkSync(memberId: string, ticket: Ticket): void {
    this.failSync(memberId, ErrorCode.UNKNOWN_MEMBER_ID);
    this.update(memberId, { syncTicket: ticket });
  }

  /** Answers the member's JoinGroup, if one waits. */
  answerJoin(memberId: string, answer: JoinAnswer): boolean {
    const { joinTicket: ticket } = this.member(memberId);
    if (ticket === null) return false;
    this.update(memberId, { joinTicket: null });
    this.act({ kind: "answerJoin", ticket, answer });
    return true;
  }

  answerSync(memberId: string, answer: SyncAnswer): boolean {
    const { syncTicket: ticket } = this.member(memberId);
    if (ticket === null) return false;
    this.update(memberId, { syncTicket: null });
    this.act({ kind: "answerSync", ticket, answer });
    return true;
  }

  failJoin(memberId: string, errorCode: ErrorCode, toldId = memberId): boolean {
    return this.answerJoin(memberId, failedJoin(errorCode, toldId));
  }

  failSync(memberId: string, errorCode: ErrorCode): boolean {
    return this.answerSync(memberId, failedSync(errorCode));
  }

  /** The current generation, as this member is told of it. */
  joined(memberId: string): JoinAnswer {
    const { generation, protocolType, protocolName, leaderId } = this.#state;
    return {
      errorCode: ErrorCode.NONE,
      generationId: generation,
      protocolType,
      protocolName,
      leader: leaderId ?? NO_MEMBER_ID,
      skipAssignment: false,
      memberId,
      members: memberId === leaderId ? this.#allMetadata() : [],
    };
  }

  /** What the leader makes its assignment from. */
  #allMetadata(): JoinAnswer["members"] {
    const { members, protocolName } = this.#state;
    assert(protocolName !== null, "a generation without a protocol");
    return [...members.values()].map((member) => {
      const metadata = metadataOf(member, protocolName);
      assert(metadata !== null, "a member without the chosen protocol", member.memberId);
      return { memberId: member.memberId, groupInstanceId: member.groupInstanceId, metadata };
    });
  }

  #count(protocols: readonly MemberProtocol[], change: 1 | -1): void {
    this.set({ protocolCounts: recount(this.#state.protocolCounts, protocols, change) });
  }

  #countJoined(change: number): void {
    if (change !== 0) this.set({ joinedCount: this.#state.joinedCount + change });
  }
}

export function failedJoin(errorCode: ErrorCode, memberId: string): JoinAnswer {
  return {
    errorCode,
    generationId: NO_GENERATION,
    protocolType: null,
    protocolName: null,
    leader: NO_MEMBER_ID,
    skipAssignment: false,
    memberId,
    members: [],
  };
}

export function failedSync(errorCode: ErrorCode): SyncAnswer {
  return { errorCode, protocolType: null, protocolName: null, assignment: NO_ASSIGNMENT };
}

/** NONE, or why the member that is named is not that of the group. */
export function judgeMember(
  state: ClassicState,
  memberId: string,
  groupInstanceId: string | null,
): ErrorCode {
  if (groupInstanceId !== null) {
    const known = state.statics.get(groupInstanceId);
    if (known === undefined) return ErrorCode.UNKNOWN_MEMBER_ID;
    if (known !== memberId) return ErrorCode.FENCED_INSTANCE_ID;
  }
  return state.members.has(memberId) ? ErrorCode.NONE : ErrorCode.UNKNOWN_MEMBER_ID;
}
