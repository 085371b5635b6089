/**
 * SyncGroup, Heartbeat and the end of a session.
 *
 *   Y1  a member, instance or generation that is not right   UNKNOWN_MEMBER_ID, FENCED_INSTANCE_ID,
 *                                                            ILLEGAL_GENERATION
 *   Y2  another protocol than the group's (from version 5)   INCONSISTENT_GROUP_PROTOCOL
 *   Y3  in PreparingRebalance                                REBALANCE_IN_PROGRESS
 *   Y4  in CompletingRebalance, a follower                   waits for the leader's
 *   Y5  in CompletingRebalance, the leader                   its assignment is stored, then all are answered
 *   Y6  in Stable                                            told its assignment
 *
 *   W1  stored, and still the generation it was made for     assigned and answered: Stable
 *   W2  not stored                                           answered with the error, rebalance
 *   W3  another generation, or a rebalance, by now           nothing: its members have been answered
 *
 *   H1  as Y1                                                the same codes
 *   H2  in PreparingRebalance                                REBALANCE_IN_PROGRESS, alive
 *   H3  in CompletingRebalance or Stable                     NONE, alive
 *
 *   E1  an id given out by J6 was not used                   forgotten
 *   E2  a member is silent                                   removed
 *   E3  a member waits for an answer, and is not new         alive: its next session starts with the answer
 */
import { ErrorCode } from "../../../../core/model/error_code.ts";
import { failedSync, judgeMember } from "./draft.ts";
import type { Draft } from "./draft.ts";
import type { ClassicEvent, Purpose, SyncRequest } from "./event.ts";
import { abandonAssignment, allHaveJoined, completeJoin, prepareRebalance } from "./rebalance.ts";
import { valueOf } from "./record.ts";
import { NO_ASSIGNMENT } from "./state.ts";
import type { ClassicState } from "./state.ts";

type SyncEvent = Extract<ClassicEvent, { kind: "sync" }>;
type HeartbeatEvent = Extract<ClassicEvent, { kind: "heartbeat" }>;
type Assignment = Extract<Purpose, { kind: "assignment" }>;

export function sync(draft: Draft, event: SyncEvent): void {
  const { request, ticket } = event;
  const { memberId } = request;
  const verdict = judgeSync(draft.state, request);
  if (verdict !== ErrorCode.NONE) {
    draft.act({ kind: "answerSync", ticket, answer: failedSync(verdict) });
    return;
  }
  draft.removePendingSync(memberId);
  if (draft.state.pendingSyncs.size === 0) draft.act({ kind: "stopTimer", timer: "sync" });
  if (draft.state.phase === "Stable") { // Y6
    const { protocolType, protocolName } = draft.state;
    const { assignment } = draft.member(memberId);
    const answer = { errorCode: ErrorCode.NONE, protocolType, protocolName, assignment };
    draft.act({ kind: "answerSync", ticket, answer });
    return;
  }
  draft.parkSync(memberId, ticket); // Y4
  if (draft.state.leaderId === memberId) storeAssignment(draft, request); // Y5
}

function judgeSync(state: ClassicState, request: SyncRequest): ErrorCode {
  const verdict = judgeSender(state, request); // Y1
  if (verdict !== ErrorCode.NONE) return verdict;
  const { protocolType, protocolName } = request;
  const differs = (told: string | null, own: string | null) => told !== null && told !== own;
  if (differs(protocolType, state.protocolType) || differs(protocolName, state.protocolName)) { // Y2
    return ErrorCode.INCONSISTENT_GROUP_PROTOCOL;
  }
  return state.phase === "PreparingRebalance" ? ErrorCode.REBALANCE_IN_PROGRESS : ErrorCode.NONE; // Y3
}

function judgeSender(
  state: ClassicState,
  sender: Pick<SyncRequest, "memberId" | "groupInstanceId" | "generationId">,
): ErrorCode {
  if (state.phase === "Dead") return ErrorCode.COORDINATOR_NOT_AVAILABLE;
  const verdict = judgeMember(state, sender.memberId, sender.groupInstanceId);
  if (verdict !== ErrorCode.NONE) return verdict;
  return sender.generationId === state.generation ? ErrorCode.NONE : ErrorCode.ILLEGAL_GENERATION;
}

function storeAssignment(draft: Draft, request: SyncRequest): void {
  const { generation, members } = draft.state;
  const assignments = new Map(request.assignments.map(({ memberId, assignment }) => [memberId, assignment]));
  const without = [...members.keys()].filter((memberId) => !assignments.has(memberId));
  if (without.length > 0) draft.note(`no assignment in generation ${generation} for ${without.join(", ")}`);
  const value = valueOf(draft.state, ({ memberId }) => assignments.get(memberId) ?? NO_ASSIGNMENT);
  const { memberId: leaderId } = request;
  draft.act({ kind: "write", value, purpose: { kind: "assignment", generation, leaderId, assignments } });
}

export function assignmentWritten(draft: Draft, purpose: Assignment, errorCode: ErrorCode): void {
  const { generation, assignments, leaderId } = purpose;
  const { state } = draft;
  if (state.phase !== "CompletingRebalance" || state.generation !== generation) return; // W3
  if (errorCode !== ErrorCode.NONE) { // W2
    abandonAssignment(draft, errorCode);
    prepareRebalance(draft, `the assignment of ${leaderId} could not be stored`);
    return;
  }
  const { protocolType, protocolName } = state; // W1
  for (const memberId of [...state.members.keys()]) {
    const assignment = assignments.get(memberId) ?? NO_ASSIGNMENT;
    draft.update(memberId, { assignment });
    const answer = { errorCode: ErrorCode.NONE, protocolType, protocolName, assignment };
    if (draft.answerSync(memberId, answer)) draft.startSession(memberId);
  }
  draft.enter("Stable");
}

export function heartbeat(draft: Draft, event: HeartbeatEvent): void {
  const { request, ticket } = event;
  const verdict = judgeSender(draft.state, request); // H1
  const isGathering = draft.state.phase === "PreparingRebalance";
  if (verdict === ErrorCode.NONE) draft.startSession(request.memberId);
  const isFine = verdict === ErrorCode.NONE && isGathering;
  const errorCode = isFine ? ErrorCode.REBALANCE_IN_PROGRESS : verdict; // H2, H3
  draft.act({ kind: "answerHeartbeat", ticket, errorCode });
}

export function sessionEnded(draft: Draft, memberId: string): void {
  const { state } = draft;
  if (state.pendingJoins.has(memberId)) { // E1
    draft.removePendingJoin(memberId);
    draft.note(`${memberId} was given out and did not come back`);
    completeIfGathered(draft);
    return;
  }
  const member = state.members.get(memberId);
  if (member === undefined) return;
  const waits = member.joinTicket !== null || member.syncTicket !== null;
  if (waits && !member.isNew) return; // E3
  draft.remove(memberId); // E2
  draft.note(`${memberId} is silent and removed`);
  if (state.phase === "PreparingRebalance") completeIfGathered(draft);
  else prepareRebalance(draft, `the session of ${memberId} ended`);
}

/** Unlike a join, an end of a session may also complete the first rebalance. */
function completeIfGathered(draft: Draft): void {
  if (draft.state.phase === "PreparingRebalance" && allHaveJoined(draft.state)) completeJoin(draft);
}
