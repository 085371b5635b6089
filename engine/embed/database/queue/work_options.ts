import { UsageError } from "../../../core/model/errors.ts";
import { requireKnown, requireOneOf, requireSignal } from "../../../database/options.ts";
import type { Backoff, WorkOptions } from "../api.ts";
import { requireCount } from "../arguments.ts";

const OPTIONS = { concurrency: null, attempts: null, backoff: null, closeTimeout: null, signal: null };
const BACKOFF_OPTIONS = { type: null, delay: null, maxDelay: null };
/** The locks that a queue's partition gives out by default. */
const CONCURRENCY_MAX = 10_000;
const HOUR_MS = 3_600_000;

export interface WorkRules {
  readonly concurrency: number;
  readonly closeTimeoutMs: number;
  readonly signal: AbortSignal | undefined;
  /** Null after the last attempt. */
  delayAfter(attempt: number): number | null;
}

export function workRulesOf(options: WorkOptions): WorkRules {
  requireKnown(options, OPTIONS);
  const { attempts = 5, backoff = "exponential", closeTimeout = 30_000, concurrency = 1, signal } = options;
  requireCount("concurrency", concurrency, 1);
  if (concurrency > CONCURRENCY_MAX) throw new UsageError(`concurrency: give at most ${CONCURRENCY_MAX}`);
  if (attempts !== Infinity) requireCount("attempts", attempts, 1);
  requireCount("closeTimeout", closeTimeout);
  requireSignal(signal);
  const delayOf = backoffOf(typeof backoff === "string" ? { type: backoff } : backoff);
  const delayAfter = (attempt: number): number | null => (attempt < attempts ? delayOf(attempt) : null);
  return { concurrency, closeTimeoutMs: closeTimeout, signal, delayAfter };
}

function backoffOf(backoff: Backoff): (attempt: number) => number {
  if (typeof backoff !== "object") throw new UsageError('backoff: give "exponential", "fixed" or { type, delay }');
  requireKnown(backoff, BACKOFF_OPTIONS);
  const { delay = 1_000, type = "exponential", maxDelay = Math.max(delay, HOUR_MS) } = backoff;
  requireOneOf("backoff", type, ["exponential", "fixed"]);
  requireCount("backoff.delay", delay);
  requireCount("backoff.maxDelay", maxDelay, delay);
  // The exponent is bounded, because 0 times Infinity is NaN.
  return (attempt) => (type === "fixed" ? delay : Math.min(maxDelay, delay * 2 ** Math.min(attempt - 1, 64)));
}
