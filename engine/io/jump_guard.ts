import type { TimestampMs } from "../core/model/offsets.ts";
import type { Clock } from "./clock.ts";

/** NTP corrects a healthy clock by far less. */
export const CORRECTION_MS_MAX = 60_000;
/** An operator has this long to correct a wrong clock. */
export const JUMP_HOLD_MS = 24 * 3_600_000;
/** An erratic clock only delays the acceptance of its earlier jumps. */
const JUMPS_MAX = 64;

interface Jump {
  /** The wall clock minus the monotonic one. */
  readonly offsetMs: number;
  readonly sinceMs: number;
}

/**
 * Keeps a jump of a wall clock from deleting data. After a jump there are two candidates: the wall clock,
 * and the time before the jump plus the monotonic time since. A caller takes the one that deletes less, until the
 * jump is undone or has lasted JUMP_HOLD_MS. The wall clock at construction is believed.
 */
export class JumpGuard {
  readonly #clock: Pick<Clock, "monotonicMs" | "wallMs">;
  #believedOffsetMs: number;
  /** Oldest first. A laptop adds one at each suspension, so a later jump must not restart the wait of the others. */
  #jumps: Jump[] = [];

  constructor(clock: Pick<Clock, "monotonicMs" | "wallMs">) {
    this.#clock = clock;
    this.#believedOffsetMs = clock.wallMs() - clock.monotonicMs();
  }

  /** For deciding whether something has expired. */
  earliestMs(): TimestampMs {
    const { jumpMs, wallMs } = this.#read();
    return (wallMs - Math.max(0, jumpMs)) as TimestampMs;
  }

  /** For setting the time at which something will expire. */
  latestMs(): TimestampMs {
    const { jumpMs, wallMs } = this.#read();
    return (wallMs - Math.min(0, jumpMs)) as TimestampMs;
  }

  /** How far the wall clock is ahead of the believed time; 0 if it is believed. */
  jumpMs(): number {
    return this.#read().jumpMs;
  }

  #read(): { readonly wallMs: number; readonly jumpMs: number } {
    const wallMs = this.#clock.wallMs();
    const nowMs = this.#clock.monotonicMs();
    const offsetMs = wallMs - nowMs;
    const isCurrent = (otherMs: number): boolean => Math.abs(offsetMs - otherMs) <= CORRECTION_MS_MAX;
    const last = this.#jumps.at(-1);
    if (!isCurrent(last?.offsetMs ?? this.#believedOffsetMs)) {
      // A jump counts only while the clock stays at least as far from the believed time.
      const isKept = (jump: Jump): boolean => (jump.offsetMs - this.#believedOffsetMs) * (offsetMs - jump.offsetMs) > 0;
      this.#jumps = [...this.#jumps.filter(isKept).slice(0, JUMPS_MAX), { offsetMs, sinceMs: nowMs }];
    }
    while (this.#jumps.length > 0 && nowMs - this.#jumps[0]!.sinceMs >= JUMP_HOLD_MS) {
      this.#believedOffsetMs = this.#jumps.shift()!.offsetMs;
    }
    if (isCurrent(this.#believedOffsetMs)) {
      this.#believedOffsetMs = offsetMs;
      this.#jumps.length = 0;
    }
    return { wallMs, jumpMs: Math.round(offsetMs - this.#believedOffsetMs) };
  }
}
