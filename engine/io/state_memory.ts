import { ErrorCode } from "../core/model/error_code.ts";
import { KafkaError } from "../core/model/errors.ts";
import type { Problem } from "../core/model/problem.ts";
import type { Cancel, Clock } from "./clock.ts";
import type { Logger } from "./logger.ts";

/** The shares are fixed, so that a client that piles up one kind blocks no other. */
const KINDS = {
  groups: { sixteenths: 4, what: "Groups and their offsets", remedy: "delete groups that are no longer used" },
  members: { sixteenths: 2, what: "Group members", remedy: "stop consumers that are no longer used" },
  producers: { sixteenths: 2, what: "Producers", remedy: "reuse producers, lower producer.id.expiration.ms" },
  transactions: { sixteenths: 1, what: "Transactional ids", remedy: "reuse the ids" },
  share_partitions: { sixteenths: 1, what: "The partitions of share groups", remedy: "delete share groups" },
  fetch_sessions: { sixteenths: 1, what: "Fetch sessions", remedy: "stop consumers" },
  settings: { sixteenths: 1, what: "ACLs, users, quotas, tokens and group configs", remedy: "delete some" },
  schemas: { sixteenths: 2, what: "Schemas", remedy: "delete subjects permanently" },
  znodes: { sixteenths: 2, what: "Znodes", remedy: "delete some" },
} as const;

export type StateKind = keyof typeof KINDS;
export const STATE_KINDS = Object.keys(KINDS) as StateKind[];

/** "new" stops at 7/8 of the limit, so that what exists can still grow. */
export type Addition = "new" | "growth";

export interface StateLimits {
  bytesOf(kind: StateKind): number;
  /** How an operator raises them. */
  readonly advice: string;
}

export interface StateFigures {
  readonly usedBytes: number;
  readonly limitBytes: number;
  readonly refusals: number;
}

interface Account {
  readonly sources: Set<() => number>;
  measuredAtMs: number;
  measuredBytes: number;
  /** Since the measurement. */
  admittedBytes: number;
  limitBytes: number;
  refusals: number;
  refusal: { readonly reason: string; readonly atMs: number } | null;
  loggedAtMs: number;
}

const NEW_SHARE = 7 / 8;
/** Measuring the producers visits every log, so a flood of refusals repeats it no more often. */
const MEASURE_MS = 1_000;
/** An addition may turn out larger than its request. */
const UNMEASURED_SHARE = 1 / 64;
const PROBLEM_MS = 60_000;

export const NO_STATE_LIMITS: StateLimits = { bytesOf: () => Infinity, advice: "" };

/** `totalBytes` is state.memory.bytes. */
export function stateLimits(totalBytes: () => number): StateLimits {
  return {
    bytesOf: (kind) => Math.floor((totalBytes() * KINDS[kind].sixteenths) / 16),
    advice: "raise state.memory.bytes",
  };
}

/** Why a kind may not come to take `bytes`, or null. */
export function stateRefusal(limits: StateLimits, kind: StateKind, bytes: number, addition: Addition): string | null {
  const limitBytes = limits.bytesOf(kind);
  if (bytes <= usableBytes(limitBytes, addition)) return null;
  const { remedy, what } = KINDS[kind];
  return `${what} have filled their ${Math.round(limitBytes / 1024)} KiB of memory: ${remedy}, or ${limits.advice}`;
}

function usableBytes(limitBytes: number, addition: Addition): number {
  return addition === "new" ? NEW_SHARE * limitBytes : limitBytes;
}

/**
 * StateMemory: limits the memory of what clients create and a node keeps. Owners report what they hold, and ask before
 * they add to it. Loading and replication never ask, so stored state is served whole even beyond a limit.
 *
 * Owner: the Store. Errors: refusals are values.
 */
export class StateMemory {
  /** What has expired, or has made way for something else, since the start. */
  readonly dropped = { offsets: 0, groups: 0, producers: 0, transactions: 0, fetch_sessions: 0, retry_notes: 0 };
  readonly limits: StateLimits;
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #accounts = new Map<StateKind, Account>();

  constructor(limits: StateLimits, clock: Clock, logger: Logger) {
    this.limits = limits;
    this.#clock = clock;
    this.#logger = logger;
  }

  /** `heldBytes` estimates what one owner holds of the kind. */
  track(kind: StateKind, heldBytes: () => number): Cancel {
    const account = this.#accountOf(kind);
    account.sources.add(heldBytes);
    account.measuredAtMs = -Infinity;
    return () => {
      account.sources.delete(heldBytes);
      account.measuredAtMs = -Infinity;
    };
  }

  /** Null: the caller may add about `bytes`. Otherwise POLICY_VIOLATION. */
  admit(kind: StateKind, bytes: number, addition: Addition = "new"): KafkaError | null {
    if (bytes <= 0) return null;
    const account = this.#accountOf(kind);
    const nowMs = this.#clock.monotonicMs();
    const wanted = (): number => account.measuredBytes + account.admittedBytes + bytes;
    const fits = (): boolean => wanted() <= usableBytes(account.limitBytes, addition);
    const isStale =
      nowMs - account.measuredAtMs >= MEASURE_MS || account.admittedBytes > UNMEASURED_SHARE * account.limitBytes;
    // A refusal needs a current measurement: what was admitted may have failed, and something may have been deleted.
    const mayMeasure = account.admittedBytes > 0 || kind !== "producers";
    if (isStale || (!fits() && mayMeasure)) this.#measure(kind);
    const reason = fits() ? null : stateRefusal(this.limits, kind, wanted(), addition);
    if (reason === null) {
      account.admittedBytes += bytes;
      return null;
    }
    account.refusals++;
    account.refusal = { reason, atMs: nowMs };
    if (nowMs - account.loggedAtMs >= PROBLEM_MS) {
      account.loggedAtMs = nowMs;
      this.#logger.warn("clients are refused at a memory limit", { kind, reason, refusals: account.refusals });
    }
    return new KafkaError(ErrorCode.POLICY_VIOLATION, reason);
  }

  figuresOf(kind: StateKind): StateFigures {
    const { limitBytes, measuredBytes, refusals } = this.#measure(kind);
    return { usedBytes: measuredBytes, limitBytes, refusals };
  }

  *problems(): Generator<Problem, void, undefined> {
    for (const { refusal } of this.#accounts.values()) {
      if (refusal === null || this.#clock.monotonicMs() - refusal.atMs >= PROBLEM_MS) continue;
      yield { kind: "state_memory_full", reason: refusal.reason };
    }
  }

  #measure(kind: StateKind): Account {
    const account = this.#accountOf(kind);
    account.measuredBytes = account.sources.values().reduce((sum, heldBytes) => sum + heldBytes(), 0);
    account.measuredAtMs = this.#clock.monotonicMs();
    account.admittedBytes = 0;
    account.limitBytes = this.limits.bytesOf(kind);
    return account;
  }

  #accountOf(kind: StateKind): Account {
    let account = this.#accounts.get(kind);
    if (account === undefined) {
      const unmeasured = { measuredAtMs: -Infinity, measuredBytes: 0, admittedBytes: 0, limitBytes: 0 };
      account = { ...unmeasured, sources: new Set(), refusals: 0, refusal: null, loggedAtMs: -Infinity };
      this.#accounts.set(kind, account);
    }
    return account;
  }
}
