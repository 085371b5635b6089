import type { StateRecord } from "../../runtime/state_machine.ts";
import { ErrorCode } from "../../../../core/model/error_code.ts";
import { KafkaError } from "../../../../core/model/errors.ts";
import type { Assignor } from "./assignor.ts";
import type { ResolvedRegex } from "./records.ts";
import type { Topics } from "./topics.ts";

/** The timers of a member. */
export type TimerKind = "session" | "rebalance" | "join" | "sync";

export type TimerChange =
  /** Starts it, or starts it again. `unlessRunning`: the first deadline stays. */
  | {
      readonly kind: "start";
      readonly timer: TimerKind;
      readonly memberId: string;
      readonly delayMs: number;
      readonly unlessRunning?: true;
      /** Of a rebalance timer: it is without effect once the member has left this epoch. */
      readonly epoch?: number;
    }
  | { readonly kind: "stop"; readonly timer: TimerKind; readonly memberId: string };

/** What a request comes to: what is written, then done, and answered once that is durable. */
export interface Plan<Answer> {
  readonly records: readonly StateRecord[];
  readonly timers: readonly TimerChange[];
  readonly answer: Answer;
  /** The group's epoch was decided on with the topics of now. */
  readonly knowsTopics?: true;
}

/** What the operator decided, for one group. */
export interface ConsumerRules {
  readonly membersMax: number;
  readonly sessionTimeoutMs: number;
  readonly heartbeatIntervalMs: number;
  readonly assignmentIntervalMs: number;
  readonly regexRefreshMs: number;
  /** By name; the first one serves members that name none. */
  readonly assignors: ReadonlyMap<string, Assignor>;
  /** Members that came with JoinGroup are served too. */
  readonly servesClassicMembers: boolean;
  readonly mayUpgrade: boolean;
  readonly mayDowngrade: boolean;
  readonly classicMembersMax: number;
}

/** What plans are made with, beside the group and the request. */
export interface PlanContext {
  /** Wall clock. */
  readonly nowMs: number;
  readonly topics: Topics;
  readonly rules: ConsumerRules;
  /** The group's topics may have changed since its epoch was decided on. */
  readonly topicsMayHaveChanged: boolean;
  /** Of the last metadata image with new topics. */
  readonly newTopicsVersion: number;
  /**
   * The topics that each pattern matches, or null: that takes longer, and comes as a request of its own.
   * Patterns are valid.
   */
  resolve(regexes: readonly string[]): ReadonlyMap<string, ResolvedRegex> | null;
}

export function refuse(errorCode: ErrorCode, message: string): never {
  throw new KafkaError(errorCode, message);
}
