import { TIMER_MS_MAX } from "./clock.ts";
import type { Cancel } from "./clock.ts";

/** Timers of a Clock let a process end; this holds it until cancelled, for whoever waits for another one. */
export function keepProcessAlive(): Cancel {
  const timer = setInterval(() => {}, TIMER_MS_MAX);
  return () => clearInterval(timer);
}

/** For work that a program awaits: it may wait for a timer of a Clock, and for nothing else. */
export function keepingAlive<Result>(work: Result | Promise<Result>): Promise<Result> {
  return Promise.resolve(work).finally(keepProcessAlive());
}
