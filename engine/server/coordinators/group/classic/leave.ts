/**
 * LeaveGroup: each member of the request is answered for itself.
 *
 *   L1  a static member by its instance id alone     removed; UNKNOWN_MEMBER_ID when it is not there
 *   L2  an id given out to a new member              forgotten
 *   L3  a member                                     removed; UNKNOWN_MEMBER_ID, FENCED_INSTANCE_ID
 *
 * Then, once for all: a rebalance, or the one under way may end.
 */
import { ErrorCode } from "../../../../core/model/error_code.ts";
import { judgeMember } from "./draft.ts";
import type { Draft } from "./draft.ts";
import { sessionTimer } from "./event.ts";
import type { ClassicEvent, LeaveRequest } from "./event.ts";
import { completeIfAllJoined, prepareRebalance } from "./rebalance.ts";
import { NO_MEMBER_ID } from "./state.ts";

type LeaveEvent = Extract<ClassicEvent, { kind: "leave" }>;
type Leaver = LeaveRequest["members"][number];

export function leave(draft: Draft, event: LeaveEvent): void {
  const { request, ticket } = event;
  if (draft.state.phase === "Dead") {
    const answer = { errorCode: ErrorCode.COORDINATOR_NOT_AVAILABLE, members: [] };
    draft.act({ kind: "answerLeave", ticket, answer });
    return;
  }
  const members = request.members.map((leaver) => ({
    memberId: leaver.memberId,
    groupInstanceId: leaver.groupInstanceId,
    errorCode: leaveOne(draft, leaver),
  }));
  draft.act({ kind: "answerLeave", ticket, answer: { errorCode: ErrorCode.NONE, members } });
  const gone = members.filter(({ errorCode }) => errorCode === ErrorCode.NONE);
  if (gone.length === 0) return;
  const { phase } = draft.state;
  if (phase === "PreparingRebalance") completeIfAllJoined(draft);
  else if (phase !== "Empty") {
    prepareRebalance(draft, `${gone.map((one) => one.memberId || one.groupInstanceId).join(", ")} left`);
  }
}

function leaveOne(draft: Draft, { memberId, groupInstanceId, reason }: Leaver): ErrorCode {
  const { state } = draft;
  if (memberId === NO_MEMBER_ID) { // L1
    const known = groupInstanceId === null ? undefined : state.statics.get(groupInstanceId);
    if (known === undefined) return ErrorCode.UNKNOWN_MEMBER_ID;
    remove(draft, known, reason);
    return ErrorCode.NONE;
  }
  if (state.pendingJoins.has(memberId)) { // L2
    draft.removePendingJoin(memberId);
    draft.act({ kind: "stopTimer", timer: sessionTimer(memberId) });
    return ErrorCode.NONE;
  }
  const verdict = judgeMember(state, memberId, groupInstanceId); // L3
  if (verdict === ErrorCode.NONE) remove(draft, memberId, reason);
  return verdict;
}

function remove(draft: Draft, memberId: string, reason: string | null): void {
  draft.note(`${memberId} leaves (${reason === null ? "no reason given" : `reason: ${reason}`})`, "debug");
  draft.remove(memberId);
}
