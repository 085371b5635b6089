/**
 * JoinGroup.
 *
 *   J1  the group has ended                           COORDINATOR_NOT_AVAILABLE
 *   J2  it is full, and this is not one of those      GROUP_MAX_SIZE_REACHED
 *       who count
 *   J3  another protocol type, or no protocol that    INCONSISTENT_GROUP_PROTOCOL
 *       all have
 *   without a member id:
 *   J4  a static member that is known                 takes the place of its former self (S)
 *   J5  a static member that is not                   added
 *   J6  a dynamic one, from version 4 on              MEMBER_ID_REQUIRED: is to come back with its id
 *   J7  a dynamic one before                          added
 *   with one:
 *   J8  an id given out by J6                         added
 *   J9  an id or instance id that is not right        UNKNOWN_MEMBER_ID, FENCED_INSTANCE_ID
 *   J10 in PreparingRebalance                         waits for its end
 *   J11 in CompletingRebalance, nothing new           told the generation again: the answer was lost
 *   J12 in CompletingRebalance, other metadata        rebalance
 *   J13 in Stable, the leader                         rebalance: it may know of more partitions
 *   J14 in Stable, other metadata                     rebalance
 *   J15 in Stable, nothing new                        told the generation
 *
 * A static member with a new id:
 *   S1  in Stable, and the elected protocol stays     stored, then told the generation: no rebalance
 *   S2  in Stable, another protocol wins              rebalance
 *   S3  in CompletingRebalance                        rebalance: the leader assigns to the old id
 *   S4  in PreparingRebalance                         waits for its end
 */
import { ErrorCode } from "../../../../core/model/error_code.ts";
import { failedJoin, judgeMember } from "./draft.ts";
import type { Draft } from "./draft.ts";
import { sessionTimer } from "./event.ts";
import type { ClassicEvent, JoinAnswer, JoinRequest, Purpose } from "./event.ts";
import { electProtocol, fits, sameProtocols } from "./protocols.ts";
import { completeIfAllJoined, prepareRebalance, rebalanceOrComplete } from "./rebalance.ts";
import { valueOf } from "./record.ts";
import { NO_ASSIGNMENT, NO_MEMBER_ID } from "./state.ts";

type JoinEvent = Extract<ClassicEvent, { kind: "join" }>;
type Replacement = Extract<Purpose, { kind: "replacement" }>;

/** From here on a new dynamic member is sent back for its id. */
const KNOWN_ID_SINCE_VERSION = 4;
/** From here on a leader can be told to leave the assignment as it is (KIP-814). */
const SKIP_ASSIGNMENT_SINCE_VERSION = 9;
/**
 * A new member cannot send heartbeats, and its connection may be gone unnoticed while its JoinGroup is
 * parked. After five minutes it is expected to have tried again, and this one is given up.
 */
const NEW_MEMBER_TIMEOUT_MS = 5 * 60_000;

export function join(draft: Draft, event: JoinEvent): void {
  const { state } = draft;
  const { request, ticket } = event;
  const { memberId } = request;
  const answer = (joined: JoinAnswer) => draft.act({ kind: "answerJoin", ticket, answer: joined });
  const fail = (errorCode: ErrorCode) => answer(failedJoin(errorCode, memberId));
  if (state.phase === "Dead") return fail(ErrorCode.COORDINATOR_NOT_AVAILABLE); // J1
  if (!hasRoom(draft, memberId)) { // J2
    forget(draft, memberId);
    return answer(failedJoin(ErrorCode.GROUP_MAX_SIZE_REACHED, NO_MEMBER_ID));
  }
  if (!fits(state, request.protocolType, request.protocols)) { // J3
    return fail(ErrorCode.INCONSISTENT_GROUP_PROTOCOL);
  }
  if (memberId === NO_MEMBER_ID) return joinNew(draft, event);
  if (state.pendingJoins.has(memberId)) { // J8
    // Only dynamic members are given an id before they are admitted.
    if (request.groupInstanceId !== null) {
      return answer(failedJoin(ErrorCode.UNKNOWN_SERVER_ERROR, NO_MEMBER_ID));
    }
    return admit(draft, event, memberId);
  }
  const verdict = judgeMember(state, memberId, request.groupInstanceId); // J9
  if (verdict !== ErrorCode.NONE) return fail(verdict);
  joinAgain(draft, event, answer);
}

function joinNew(draft: Draft, event: JoinEvent): void {
  const { request, ticket, freshId } = event;
  const { groupInstanceId } = request;
  if (groupInstanceId !== null) {
    const formerId = draft.state.statics.get(groupInstanceId);
    if (formerId !== undefined) replaceStatic(draft, event, formerId); // J4
    else admit(draft, event, freshId); // J5
    return;
  }
  if (request.apiVersion < KNOWN_ID_SINCE_VERSION) return admit(draft, event, freshId); // J7
  draft.addPendingJoin(freshId); // J6
  draft.startSession(freshId, request.sessionTimeoutMs);
  draft.act({ kind: "answerJoin", ticket, answer: failedJoin(ErrorCode.MEMBER_ID_REQUIRED, freshId) });
}

/** J10 to J15. */
function joinAgain(draft: Draft, event: JoinEvent, answer: (joined: JoinAnswer) => void): void {
  const { request, ticket } = event;
  const { memberId } = request;
  const { phase, leaderId, members } = draft.state;
  const isChanged = !sameProtocols(members.get(memberId)!.protocols, request.protocols);
  const mustRebalance = isChanged || (phase === "Stable" && leaderId === memberId);
  if (phase !== "PreparingRebalance" && !mustRebalance) { // J11, J15
    answer(draft.joined(memberId));
    return;
  }
  takeOver(draft, memberId, request); // J10, J12, J13, J14
  draft.parkJoin(memberId, ticket);
  const what = isChanged ? "changed its metadata" : "joins again";
  rebalanceOrComplete(draft, `${memberId} ${what} (${reasonOf(request)})`);
}

function admit(draft: Draft, event: JoinEvent, memberId: string): void {
  const { request, ticket } = event;
  const { state } = draft;
  if (state.members.size === 0) draft.set({ protocolType: request.protocolType });
  draft.add({
    memberId,
    groupInstanceId: request.groupInstanceId,
    clientId: request.clientId,
    clientHost: request.clientHost,
    rebalanceTimeoutMs: request.rebalanceTimeoutMs,
    sessionTimeoutMs: request.sessionTimeoutMs,
    protocols: request.protocols,
    assignment: NO_ASSIGNMENT,
    joinTicket: ticket,
    syncTicket: null,
    isNew: true,
  });
  if (state.initialDelay !== null) draft.set({ initialDelay: { ...state.initialDelay, hasNewMember: true } });
  draft.startSession(memberId, NEW_MEMBER_TIMEOUT_MS);
  rebalanceOrComplete(draft, `${memberId} joins (${reasonOf(request)})`);
}

function replaceStatic(draft: Draft, event: JoinEvent, formerId: string): void {
  const { request, ticket, freshId: memberId } = event;
  const { leaderId, phase } = draft.state;
  const { protocols, sessionTimeoutMs, rebalanceTimeoutMs } = draft.member(formerId);
  draft.rename(formerId, memberId);
  takeOver(draft, memberId, request);
  draft.startSession(memberId);
  draft.parkJoin(memberId, ticket);
  const reason = `${memberId} replaces ${formerId} (${reasonOf(request)})`;
  if (phase === "CompletingRebalance") return prepareRebalance(draft, reason); // S3
  if (phase !== "Stable") return completeIfAllJoined(draft); // S4
  const { members, protocolCounts, protocolName } = draft.state;
  if (electProtocol(members, protocolCounts) !== protocolName) { // S2
    return prepareRebalance(draft, `${reason}, and another protocol is elected`);
  }
  const purpose: Replacement = { // S1
    kind: "replacement",
    groupInstanceId: request.groupInstanceId!,
    memberId,
    ticket,
    apiVersion: request.apiVersion,
    former: { memberId: formerId, leaderId, protocols, sessionTimeoutMs, rebalanceTimeoutMs },
  };
  draft.act({ kind: "write", value: valueOf(draft.state, ({ assignment }) => assignment), purpose });
}

/** The record of S1 is durable, or lost. */
export function replacementWritten(draft: Draft, purpose: Replacement, errorCode: ErrorCode): void {
  const { memberId, ticket, former } = purpose;
  const member = draft.state.members.get(memberId);
  // It may have left, been replaced again, or been answered by a rebalance that began meanwhile.
  if (member?.joinTicket !== ticket) return;
  if (errorCode !== ErrorCode.NONE) {
    draft.answerJoin(memberId, {
      ...draft.joined(memberId),
      errorCode,
      memberId: NO_MEMBER_ID,
      leader: former.leaderId ?? NO_MEMBER_ID,
      members: [],
    });
    const { protocols, sessionTimeoutMs, rebalanceTimeoutMs } = former;
    draft.update(memberId, { protocols, sessionTimeoutMs, rebalanceTimeoutMs });
    draft.rename(memberId, former.memberId);
    draft.startSession(former.memberId);
    return;
  }
  // It waits for a rebalance by now, and is answered with the others.
  if (draft.state.phase !== "Stable") return;
  const joined = draft.joined(memberId);
  const isLeader = draft.state.leaderId === memberId;
  if (purpose.apiVersion >= SKIP_ASSIGNMENT_SINCE_VERSION) {
    draft.answerJoin(memberId, { ...joined, skipAssignment: isLeader });
  } else {
    // Told its former id as the leader's, an older client does not take itself for it, and does not assign.
    draft.answerJoin(memberId, { ...joined, leader: former.leaderId ?? NO_MEMBER_ID, members: [] });
  }
  draft.startSession(memberId);
}

function takeOver(draft: Draft, memberId: string, request: JoinRequest): void {
  const { protocols, sessionTimeoutMs, rebalanceTimeoutMs } = request;
  draft.update(memberId, { protocols, sessionTimeoutMs, rebalanceTimeoutMs });
}

/**
 * While members gather, those who have come count, so that a group that has become too large loses its last
 * ones; else those who are in it.
 */
function hasRoom(draft: Draft, memberId: string): boolean {
  const { members, phase } = draft.state;
  const { membersMax } = draft.rules;
  const member = members.get(memberId);
  if (phase === "Empty") return true;
  if (phase !== "PreparingRebalance") return member !== undefined || members.size < membersMax;
  return (member !== undefined && member.joinTicket !== null) || draft.state.joinedCount < membersMax;
}

/** Whoever is turned away because the group is full does not hold it up either. */
function forget(draft: Draft, memberId: string): void {
  if (draft.state.members.has(memberId)) draft.remove(memberId);
  if (!draft.state.pendingJoins.has(memberId)) return;
  draft.removePendingJoin(memberId);
  draft.act({ kind: "stopTimer", timer: sessionTimer(memberId) });
}

function reasonOf({ reason }: JoinRequest): string {
  return reason === null || reason === "" ? "no reason given" : `reason: ${reason}`;
}
