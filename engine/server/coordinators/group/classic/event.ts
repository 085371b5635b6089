/**
 * What happens to a classic group, and what is to be done about it: requests and answers of the four
 * classic APIs as plain values, the events that `step` takes and the actions that it asks for.
 */
import type { ErrorCode } from "../../../../core/model/error_code.ts";
import type { ClassicValue, MemberProtocol, Ticket } from "./state.ts";

export interface JoinRequest {
  readonly groupId: string;
  /** "" from a member that has none yet. */
  readonly memberId: string;
  readonly groupInstanceId: string | null;
  readonly clientId: string;
  /** As Kafka writes addresses: "/127.0.0.1". */
  readonly clientHost: string;
  readonly sessionTimeoutMs: number;
  readonly rebalanceTimeoutMs: number;
  readonly protocolType: string;
  readonly protocols: readonly MemberProtocol[];
  readonly reason: string | null;
  readonly apiVersion: number;
}

export interface JoinAnswer {
  readonly errorCode: ErrorCode;
  readonly generationId: number;
  readonly protocolType: string | null;
  readonly protocolName: string | null;
  readonly leader: string;
  readonly skipAssignment: boolean;
  readonly memberId: string;
  /** For the leader alone. */
  readonly members: readonly {
    readonly memberId: string;
    readonly groupInstanceId: string | null;
    readonly metadata: Uint8Array;
  }[];
}

export interface SyncRequest {
  readonly groupId: string;
  readonly generationId: number;
  readonly memberId: string;
  readonly groupInstanceId: string | null;
  /** Null: not told, before version 5. */
  readonly protocolType: string | null;
  readonly protocolName: string | null;
  /** From the leader alone. */
  readonly assignments: readonly { readonly memberId: string; readonly assignment: Uint8Array }[];
}

export interface SyncAnswer {
  readonly errorCode: ErrorCode;
  readonly protocolType: string | null;
  readonly protocolName: string | null;
  readonly assignment: Uint8Array;
}

export interface HeartbeatRequest {
  readonly groupId: string;
  readonly generationId: number;
  readonly memberId: string;
  readonly groupInstanceId: string | null;
}

export interface LeaveRequest {
  readonly groupId: string;
  readonly members: readonly {
    /** "" for the removal of a static member by its instance id. */
    readonly memberId: string;
    readonly groupInstanceId: string | null;
    readonly reason: string | null;
  }[];
}

export interface LeaveAnswer {
  readonly errorCode: ErrorCode;
  readonly members: readonly {
    readonly memberId: string;
    readonly groupInstanceId: string | null;
    readonly errorCode: ErrorCode;
  }[];
}

/** One group as DescribeGroups tells it. */
export interface ClassicDescription {
  readonly groupState: string;
  readonly protocolType: string;
  /** The chosen assignor, in Stable alone; else "". */
  readonly protocolData: string;
  readonly members: readonly {
    readonly memberId: string;
    readonly groupInstanceId: string | null;
    readonly clientId: string;
    readonly clientHost: string;
    readonly memberMetadata: Uint8Array;
    readonly memberAssignment: Uint8Array;
  }[];
}

/** Why a record is written: comes back when it is durable, or is known not to become so. */
export type Purpose =
  | { readonly kind: "empty" }
  | {
      readonly kind: "assignment";
      readonly generation: number;
      readonly leaderId: string;
      readonly assignments: ReadonlyMap<string, Uint8Array>;
    }
  | {
      readonly kind: "replacement";
      readonly groupInstanceId: string;
      readonly memberId: string;
      readonly ticket: Ticket;
      readonly apiVersion: number;
      /** What to go back to when the record is lost. */
      readonly former: {
        readonly memberId: string;
        readonly leaderId: string | null;
        readonly protocols: readonly MemberProtocol[];
        readonly sessionTimeoutMs: number;
        readonly rebalanceTimeoutMs: number;
      };
    };

export type ClassicEvent =
  /** `freshId`: an id that nobody has, should one be needed. */
  | {
      readonly kind: "join";
      readonly request: JoinRequest;
      readonly ticket: Ticket;
      readonly freshId: string;
    }
  | { readonly kind: "sync"; readonly request: SyncRequest; readonly ticket: Ticket }
  | { readonly kind: "heartbeat"; readonly request: HeartbeatRequest; readonly ticket: Ticket }
  | { readonly kind: "leave"; readonly request: LeaveRequest; readonly ticket: Ticket }
  | { readonly kind: "sessionsEnded"; readonly memberIds: readonly string[] }
  | { readonly kind: "joinTimeUp" }
  | { readonly kind: "syncTimeUp" }
  /** `errorCode` NONE: durable. */
  | { readonly kind: "written"; readonly purpose: Purpose; readonly errorCode: ErrorCode }
  | { readonly kind: "loaded" }
  /** For a group that came from another protocol: its members are to join anew. */
  | { readonly kind: "rebalance"; readonly reason: string }
  /** The group ends here; `errorCode` is what who waits is told. */
  | { readonly kind: "ended"; readonly errorCode: ErrorCode };

/** The timers of a group: one session for each member, one for each phase of a rebalance. */
export type TimerKey = "join" | "sync" | `session:${string}`;

export type ClassicAction =
  | { readonly kind: "answerJoin"; readonly ticket: Ticket; readonly answer: JoinAnswer }
  | { readonly kind: "answerSync"; readonly ticket: Ticket; readonly answer: SyncAnswer }
  | { readonly kind: "answerHeartbeat"; readonly ticket: Ticket; readonly errorCode: ErrorCode }
  /** Goes out when the records of the same step, if any, are durable. */
  | { readonly kind: "answerLeave"; readonly ticket: Ticket; readonly answer: LeaveAnswer }
  /** Starts the timer, or starts it again. */
  | { readonly kind: "startTimer"; readonly timer: TimerKey; readonly delayMs: number }
  | { readonly kind: "stopTimer"; readonly timer: TimerKey }
  | { readonly kind: "write"; readonly value: ClassicValue; readonly purpose: Purpose }
  /** For people. */
  | { readonly kind: "note"; readonly level: NoteLevel; readonly text: string };

export type NoteLevel = "debug" | "info" | "warn";

export function sessionTimer(memberId: string): TimerKey {
  return `session:${memberId}`;
}
