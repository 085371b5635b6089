import type { Clock } from "../../io/clock.ts";
import type { FileReader } from "../../io/disk.ts";
import type { LogPlace } from "./scrub_note.ts";

/** Limits rescans, because a reader can keep failing for other reasons, such as throttling or a full disk. */
const REPEAT_MS_MIN = 3_600_000;
/** A reader that has verified a batch is wrong only if the disk returns other bytes each time. */
const CERTAIN_REPEAT_MS_MIN = 60_000;

/** Passes segments in which reads failed to the Scrubber of their data directory. */
export class Suspects {
  /** Null if no scrubber is running. */
  listener: ((place: LogPlace, isCertain: boolean) => void) | null = null;
  readonly #clock: Clock;
  readonly #addedAtMs = new WeakMap<FileReader, number>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  add(file: FileReader, place: LogPlace, isCertain: boolean): void {
    const nowMs = this.#clock.monotonicMs();
    const sinceMs = nowMs - (this.#addedAtMs.get(file) ?? -Infinity);
    if (sinceMs < (isCertain ? CERTAIN_REPEAT_MS_MIN : REPEAT_MS_MIN)) return;
    this.#addedAtMs.set(file, nowMs);
    this.listener?.(place, isCertain);
  }
}
