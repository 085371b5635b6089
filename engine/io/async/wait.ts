import type { Clock } from "../clock.ts";

/** Tells long work that its caller has given up. Unlike a signal, it is only polled. */
export type Stop = Pick<AbortSignal, "aborted">;

/** Ends work whose Stop is aborted. Whoever has set the Stop knows the reason. */
export class Stopped extends Error {}

/** Settles like `work`, or with what `onAbort` returns once the signal is aborted. That does not cancel the work. */
export function untilAborted<Result>(
  work: Promise<Result>,
  signal: AbortSignal | undefined,
  onAbort = (): unknown => signal!.reason,
): Promise<Result> {
  if (signal === undefined) return work;
  const aborted = Promise.withResolvers<never>();
  const abort = (): void => aborted.reject(onAbort());
  if (signal.aborted) abort();
  else signal.addEventListener("abort", abort);
  return Promise.race([aborted.promise, work]).finally(() => signal.removeEventListener("abort", abort));
}

/** Nothing interrupts this sleep, so a component that can be stopped uses `Lifetime.sleep` instead. */
export function sleep(clock: Clock, ms: number): Promise<void> {
  return new Promise((resolve) => clock.after(ms, resolve));
}

/**
 * Settles like `work`, or after `ms` with what `onTimeout` returns or throws. A timeout does not cancel the
 * work, whose late result or rejection is dropped.
 */
export function within<Result, Late = undefined>(
  clock: Clock,
  ms: number,
  work: Promise<Result>,
  onTimeout: () => Late = () => undefined as Late,
): Promise<Result | Late> {
  const deadline = Promise.withResolvers<void>();
  const cancel = clock.after(ms, deadline.resolve);
  return Promise.race([work, deadline.promise.then(onTimeout)]).finally(cancel);
}

/** Exponential backoff. `previousMs` is 0 after a success, and `maxMs` also caps the first delay. */
export function nextBackoffMs(previousMs: number, firstMs: number, maxMs: number): number {
  return Math.min(maxMs, Math.max(firstMs, 2 * previousMs));
}

/** Handles a rejection that is reported elsewhere. */
export function ignore(): void {}

/** Like Promise.all, but it rejects only once all have settled, so that no work is left running. */
export async function allOf(promises: Iterable<Promise<unknown>>): Promise<void> {
  for (const outcome of await Promise.allSettled(promises)) if (outcome.status === "rejected") throw outcome.reason;
}
