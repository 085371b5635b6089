import { ErrorCode } from "../../../../core/model/error_code.ts";
import { Draft } from "./draft.ts";
import type { ClassicAction, ClassicEvent, Purpose } from "./event.ts";
import { join, replacementWritten } from "./join.ts";
import { leave } from "./leave.ts";
import { joinTimeUp, prepareRebalance, syncTimeUp } from "./rebalance.ts";
import type { ClassicRules, ClassicState } from "./state.ts";
import { assignmentWritten, heartbeat, sessionEnded, sync } from "./sync.ts";

const REQUESTS: ReadonlySet<ClassicEvent["kind"]> = new Set(["join", "sync", "heartbeat", "leave"] as const);

export interface Step {
  readonly state: ClassicState;
  /** To be carried out in this order, records last. */
  readonly actions: readonly ClassicAction[];
}

/**
 * The classic group protocol: what becomes of a group when something happens to it, and what is to be done.
 * Deterministic. It consumes `state`, whose collections the next state reuses. The cases are listed, and
 * lettered, in the files of what happens: join (J, S), rebalance (B, C), sync (Y, W, H, E), leave (L).
 *
 * `nowMs` is wall time: it is only stored.
 */
export function step(state: ClassicState, event: ClassicEvent, rules: ClassicRules, nowMs: number): Step {
  const draft = new Draft(state, rules, nowMs);
  happen(draft, event);
  return { state: draft.state, actions: draft.actions };
}

function happen(draft: Draft, event: ClassicEvent): void {
  // Timers and records of a group that has ended may still come in; requests are answered.
  if (draft.state.phase === "Dead" && !REQUESTS.has(event.kind)) return;
  switch (event.kind) {
    case "join":
      return join(draft, event);
    case "sync":
      return sync(draft, event);
    case "heartbeat":
      return heartbeat(draft, event);
    case "leave":
      return leave(draft, event);
    case "sessionsEnded":
      return event.memberIds.forEach((memberId) => sessionEnded(draft, memberId));
    case "joinTimeUp":
      return joinTimeUp(draft);
    case "syncTimeUp":
      return syncTimeUp(draft);
    case "written":
      return written(draft, event.purpose, event.errorCode);
    case "loaded":
      return loaded(draft);
    case "rebalance":
      return draft.state.phase === "Stable" ? prepareRebalance(draft, event.reason) : undefined;
    case "ended":
      return ended(draft, event.errorCode);
  }
}

function written(draft: Draft, purpose: Purpose, errorCode: ErrorCode): void {
  switch (purpose.kind) {
    case "assignment":
      return assignmentWritten(draft, purpose, errorCode);
    case "replacement":
      return replacementWritten(draft, purpose, errorCode);
    case "empty":
      // After a restart the members of the last generation are expected again, and time out.
      if (errorCode !== ErrorCode.NONE) draft.note("that the group is empty could not be stored", "warn");
  }
}

/** Nobody could be heard while the broker was down: every session starts anew. */
function loaded(draft: Draft): void {
  const { members, phase } = draft.state;
  for (const memberId of members.keys()) draft.startSession(memberId);
  if (phase === "Stable" && members.size > draft.rules.membersMax) {
    prepareRebalance(draft, `${members.size} members are more than the ${draft.rules.membersMax} allowed`);
  }
}

function ended(draft: Draft, errorCode: ErrorCode): void {
  for (const memberId of [...draft.state.members.keys()]) {
    draft.failJoin(memberId, errorCode);
    draft.failSync(memberId, errorCode);
  }
  draft.enter("Dead");
}
