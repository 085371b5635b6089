/**
 * How a rebalance begins and ends.
 *
 *   B1  awaiting the assignment: whoever waits for it is told REBALANCE_IN_PROGRESS, assignments are void
 *   B2  the group was empty: more members may come within the initial delay
 *   B3  everybody waits for the end already: it is reached at once
 *   B4  else everybody has the longest rebalance timeout of all to join again
 *
 *   C1  dynamic members that did not join again are removed; static ones stay until their session ends
 *   C2  the leader did not: the first who did leads
 *   C3  nobody did, but static members are left: wait once more, until their sessions end
 *   C4  nobody is left: the next generation is empty, and is stored
 *   C5  the next generation: a protocol is elected, JoinGroups are answered, the leader is to assign
 */
import { assert } from "../../../../core/base/assert.ts";
import { ErrorCode } from "../../../../core/model/error_code.ts";
import type { Draft } from "./draft.ts";
import { electProtocol, subscribedTopicsOf } from "./protocols.ts";
import { valueOf } from "./record.ts";
import { NO_ASSIGNMENT } from "./state.ts";
import type { ClassicState } from "./state.ts";

/** Members may ask for no time at all, and C3 waits again and again. */
const JOIN_MS_MIN = 1000;

export function prepareRebalance(draft: Draft, reason: string): void {
  const { phase, generation } = draft.state;
  draft.note(`rebalance from ${phase} of generation ${generation}: ${reason}`);
  if (phase === "CompletingRebalance") abandonAssignment(draft, ErrorCode.REBALANCE_IN_PROGRESS); // B1
  draft.setPendingSyncs([]);
  draft.act({ kind: "stopTimer", timer: "sync" });
  draft.enter("PreparingRebalance");
  if (phase === "Empty") { // B2
    const { initialDelayMs: delayMs } = draft.rules;
    const remainingMs = Math.max(rebalanceTimeoutOf(draft.state) - delayMs, 0);
    draft.set({ initialDelay: { delayMs, remainingMs, hasNewMember: false } });
    draft.act({ kind: "startTimer", timer: "join", delayMs });
  } else if (allHaveJoined(draft.state)) completeJoin(draft); // B3
  else startJoinTimer(draft); // B4
}

/** Someone came, changed or went: a rebalance begins, or the one under way may be able to end. */
export function rebalanceOrComplete(draft: Draft, reason: string): void {
  if (draft.state.phase === "PreparingRebalance") completeIfAllJoined(draft);
  else prepareRebalance(draft, reason);
}

/** The first rebalance ends by its delay alone. */
export function completeIfAllJoined(draft: Draft): void {
  const { state } = draft;
  if (state.phase !== "PreparingRebalance" || state.initialDelay !== null) return;
  if (allHaveJoined(state)) completeJoin(draft);
}

export function allHaveJoined(state: ClassicState): boolean {
  return state.pendingJoins.size === 0 && state.joinedCount === state.members.size;
}

/** Time is up for joining, in the initial delay or after it. */
export function joinTimeUp(draft: Draft): void {
  const { initialDelay, phase } = draft.state;
  if (phase !== "PreparingRebalance") return;
  if (initialDelay !== null && initialDelay.hasNewMember && initialDelay.remainingMs > 0) {
    const { remainingMs } = initialDelay;
    const delayMs = Math.min(draft.rules.initialDelayMs, remainingMs);
    const leftMs = Math.max(remainingMs - initialDelay.delayMs, 0);
    draft.set({ initialDelay: { delayMs, remainingMs: leftMs, hasNewMember: false } });
    draft.act({ kind: "startTimer", timer: "join", delayMs });
    return;
  }
  completeJoin(draft);
}

export function completeJoin(draft: Draft): void {
  assert(draft.state.phase === "PreparingRebalance", "no rebalance to complete", draft.state.phase);
  draft.act({ kind: "stopTimer", timer: "join" });
  removeAbsent(draft); // C1
  const { members, generation, protocolType } = draft.state;
  if (members.size === 0) { // C4
    const subscribedTopics = subscribedTopicsOf(protocolType, null, members);
    draft.set({ generation: generation + 1, protocolName: null, subscribedTopics });
    draft.enter("Empty");
    draft.note(`generation ${generation + 1} is empty`);
    const value = valueOf(draft.state, () => NO_ASSIGNMENT);
    draft.act({ kind: "write", value, purpose: { kind: "empty" } });
    return;
  }
  if (!hasJoinedLeader(draft)) { // C3
    draft.note("no member rejoined, waiting for the sessions of static members to end", "warn");
    startJoinTimer(draft);
    return;
  }
  startGeneration(draft); // C5
}

function removeAbsent(draft: Draft): void {
  for (const member of draft.state.members.values()) {
    if (member.joinTicket !== null || member.groupInstanceId !== null) continue;
    draft.note(`member ${member.memberId} did not join again`);
    draft.remove(member.memberId);
  }
}

/** C2. */
function hasJoinedLeader(draft: Draft): boolean {
  const { leaderId, members } = draft.state;
  assert(leaderId !== null, "members without a leader");
  if (draft.member(leaderId).joinTicket !== null) return true;
  for (const { memberId, joinTicket } of members.values()) {
    if (joinTicket === null) continue;
    draft.set({ leaderId: memberId });
    return true;
  }
  return false;
}

function startGeneration(draft: Draft): void {
  const { members, generation, protocolType } = draft.state;
  const protocolName = electProtocol(members, draft.state.protocolCounts);
  const subscribedTopics = subscribedTopicsOf(protocolType, protocolName, members);
  draft.set({ generation: generation + 1, protocolName, subscribedTopics });
  draft.enter("CompletingRebalance");
  draft.note(`generation ${generation + 1} has ${members.size} members, protocol ${protocolName}`);
  const memberIds = [...members.keys()];
  for (const memberId of memberIds) {
    draft.answerJoin(memberId, draft.joined(memberId));
    draft.update(memberId, { isNew: false });
    draft.startSession(memberId);
  }
  draft.setPendingSyncs(memberIds);
  draft.act({ kind: "startTimer", timer: "sync", delayMs: rebalanceTimeoutOf(draft.state) });
}

/** Nobody gets an assignment of this generation; who waits for one is told why. */
export function abandonAssignment(draft: Draft, errorCode: ErrorCode): void {
  for (const memberId of [...draft.state.members.keys()]) {
    draft.update(memberId, { assignment: NO_ASSIGNMENT });
    // A session that ended while its member waited was not acted upon.
    if (draft.failSync(memberId, errorCode)) draft.startSession(memberId);
  }
}

/** Members that never asked for their assignment are removed. */
export function syncTimeUp(draft: Draft): void {
  const { phase, pendingSyncs } = draft.state;
  if (phase !== "CompletingRebalance" && phase !== "Stable") return;
  if (pendingSyncs.size === 0) return;
  const silent = [...pendingSyncs];
  for (const memberId of silent) draft.remove(memberId);
  prepareRebalance(draft, `no SyncGroup came from ${silent.join(", ")}`);
}

function startJoinTimer(draft: Draft): void {
  const delayMs = Math.max(rebalanceTimeoutOf(draft.state), JOIN_MS_MIN);
  draft.act({ kind: "startTimer", timer: "join", delayMs });
}

/** The longest of all members. */
function rebalanceTimeoutOf(state: ClassicState): number {
  let longest = 0;
  for (const member of state.members.values()) longest = Math.max(longest, member.rebalanceTimeoutMs);
  return longest;
}
