/** Reports name lookups that hang. Their callers give up first, and would blame the host that they want to reach. */
import type { Logger } from "../logger.ts";

/** Shorter than the time after which a node reports that it reaches no quorum. */
const SLOW_MS = 2_000;
const REPEAT_MS = 60_000;

/** The resolver belongs to the process, so there is one logger for all lookups. */
let logger: Logger | null = null;
const reported = new Set<string>();

export function logSlowLookups(to: Logger): void {
  logger = to;
}

export function watchLookup<Found>(host: string, lookup: Promise<Found>): Promise<Found> {
  if (logger === null) return lookup;
  const timer = setTimeout(() => report(host), SLOW_MS).unref();
  return lookup.finally(() => clearTimeout(timer));
}

function report(host: string): void {
  if (reported.has(host)) return;
  reported.add(host);
  setTimeout(() => reported.delete(host), REPEAT_MS).unref();
  logger!.warn("a name lookup gets no answer: check the name server", { host, waitedMs: SLOW_MS });
}
