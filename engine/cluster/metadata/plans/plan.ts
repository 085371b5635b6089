import type { Uuid } from "../../../core/base/uuid.ts";
import type { BrokerConfig } from "../../../core/config/broker_config.ts";
import type { ErrorCode } from "../../../core/model/error_code.ts";
import { ErrorCode as Code } from "../../../core/model/error_code.ts";
import type { PeerChange } from "../../../core/config/peer_certificate.ts";
import type { TlsSettings } from "../../../core/config/tls_settings.ts";
import type { MetadataImage } from "../image.ts";
import type { MetadataRecord } from "../records.ts";
import type { LogsOf } from "../../../core/model/log_report.ts";

/**
 * Planning: a request and an image give the records that grant it, and an answer for each part of it.
 * Nothing is written; the plan is thrown away when the request only asks for validation.
 */
export interface PlanContext {
  readonly image: MetadataImage;
  /** With the dynamic values of the image applied. */
  readonly config: BrokerConfig;
  /** A new random id at each call. */
  readonly newId: () => Uuid;
  /** Chance, for where replicas go. */
  readonly below: Below;
  /** Why this node cannot use these stores, or null. Absent: the plan is not for the node that would. */
  readonly tryTls?: (settings: TlsSettings, change?: PeerChange) => string | null;
  /** The caller reads only the results, so a plan may leave out the steps that cannot change them. */
  readonly validatesOnly?: boolean;
  /** Absent on a single node. */
  readonly logsOf?: LogsOf;
  readonly hasReported?: (brokerId: number) => boolean;
  readonly isVoter?: ((nodeId: number) => boolean) | undefined;
  readonly isSick?: (brokerId: number) => boolean;
}

/** An integer in [0, bound). */
export type Below = (bound: number) => number;

export interface Plan<Result> {
  readonly records: readonly MetadataRecord[];
  readonly results: readonly Result[];
}

/**
 * A change that may be large, planned step by step. Each step is atomic. A controller may fail between any two, so
 * their order must leave a state that is safe, and that its successor or a retry completes.
 */
export type Steps<Result = never> = Iterable<Plan<Result>>;

/** Lets a long search be interrupted. */
export const EMPTY_STEP: Plan<never> = { records: [], results: [] };

export function stepOf(...records: MetadataRecord[]): Plan<never> {
  return { records, results: EMPTY_STEP.results };
}

/** A change that is planned with pauses, and written as one atomic step. */
export function* atomicStep<Result>(planning: Iterator<unknown, Plan<Result>>): Steps<Result> {
  let step = planning.next();
  for (; step.done !== true; step = planning.next()) yield EMPTY_STEP;
  yield step.value;
}

/** The results go with the last step, so they count as committed exactly if that is. */
export function* withResults<Result>(steps: Steps, results: readonly Result[]): Steps<Result> {
  let last = EMPTY_STEP;
  for (const step of steps) {
    if (last !== EMPTY_STEP || step === EMPTY_STEP) yield last;
    last = step;
  }
  yield { records: last.records, results };
}

export function stepsOf<Result>(planned: Plan<Result> | Steps<Result>): Steps<Result> {
  return Symbol.iterator in planned ? planned : [planned];
}

/** Why a part of a request is refused. Thrown inside a plan, and turned into the part's result. */
export class Refusal extends Error {
  readonly outcome: Outcome;

  constructor(errorCode: ErrorCode, message: string | null) {
    super(message ?? "refused");
    this.outcome = { errorCode, errorMessage: message };
  }
}

/** NONE with no message, or the refusal's. */
export interface Outcome {
  readonly errorCode: ErrorCode;
  readonly errorMessage: string | null;
}

export const DONE: Outcome = { errorCode: Code.NONE, errorMessage: null };

export function refused(errorCode: ErrorCode, errorMessage: string): Outcome {
  return { errorCode, errorMessage };
}

export const UNKNOWN_TOPIC_NAME = refused(
  Code.UNKNOWN_TOPIC_OR_PARTITION,
  "This server does not host this topic-partition.",
);
export const UNKNOWN_TOPIC_ID = refused(Code.UNKNOWN_TOPIC_ID, "This server does not host this topic ID.");
export const TOO_MANY_PARTITIONS = "Excessively large number of partitions per request.";

/** Runs `part`; a Refusal becomes its outcome, anything else goes on. */
export function attempt<Value>(part: () => Value): { readonly value: Value } | { readonly refusal: Outcome } {
  try {
    return { value: part() };
  } catch (error) {
    if (error instanceof Refusal) return { refusal: error.outcome };
    throw error;
  }
}

/** Names that occur once, and those that occur more often, each in the order of their first place. */
export function separateDuplicates(names: Iterable<string>): { unique: Set<string>; repeated: Set<string> } {
  const unique = new Set<string>();
  const repeated = new Set<string>();
  for (const name of names) {
    if (unique.delete(name)) repeated.add(name);
    else if (!repeated.has(name)) unique.add(name);
  }
  return { unique, repeated };
}
