import { SystemClock, TIMER_MS_MAX, pause } from "../../io/clock.ts";
import type { WaitOptions } from "./api.ts";
import { requireWhole } from "./whole_number.ts";

const TIMEOUT_MS = 4_000;
const POLL_MS = 5;
/** An expensive check, such as a read of a large topic, leaves most of the time to the brokers and their clients. */
const PAUSE_PER_CHECK_TIME = 4;

/** The awaited value, or a description of the present state. */
type Checked<Value> = { readonly value: Value } | string;

export type Check<Value> = (isLast: boolean) => Checked<Value> | Promise<Checked<Value>>;

export class WaitTimeout extends Error {
  override readonly name = "WaitTimeout";
  readonly code = "TIMEOUT";
}

/** Throws UsageError. */
export function timeoutOf({ timeoutMs = TIMEOUT_MS }: WaitOptions): number {
  requireWhole("timeoutMs", timeoutMs, 0, TIMER_MS_MAX);
  return timeoutMs;
}

/** Measures real time, so advancing the brokers' clock does not end the wait. Rejects with WaitTimeout. */
export async function pollUntil<Value>(what: string, timeoutMs: number, check: Check<Value>): Promise<Value> {
  const clock = new SystemClock();
  const deadlineMs = clock.monotonicMs() + timeoutMs;
  for (;;) {
    const startMs = clock.monotonicMs();
    const isLast = startMs >= deadlineMs;
    const checked = await check(isLast);
    const busyMs = clock.monotonicMs() - startMs;
    if (typeof checked !== "string") return checked.value;
    if (isLast) throw new WaitTimeout(`timed out after ${timeoutMs} ms waiting for ${what}: ${checked}`);
    await pause(Math.max(POLL_MS, Math.min(busyMs * PAUSE_PER_CHECK_TIME, deadlineMs - startMs)));
  }
}
