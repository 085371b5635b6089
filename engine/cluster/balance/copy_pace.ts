/** Decides whether a throttle keeps new replicas from catching up with their producers. */

/** The sizes of one new replica and of its source. */
export interface Copy {
  readonly sourceBytes: number;
  readonly copiedBytes: number;
}

/** A copy that gains less than the rest of its rate takes more than five times as long as the throttle suggests. */
const PRODUCERS_SHARE_MAX = 0.8;

/**
 * Compares one broker's copies at two times, and returns the rate that they need. Retention can hide the producers'
 * writes by keeping a source's size constant, so copies that are active and gain nothing count as starving too.
 */
export function neededRate(
  rate: number,
  before: ReadonlyMap<string, Copy>,
  now: ReadonlyMap<string, Copy>,
  elapsedMs: number,
): number {
  let written = 0;
  let copied = 0;
  let isActive = false;
  let hasFinished = false;
  for (const [key, earlier] of before) {
    const later = now.get(key);
    if (later === undefined) {
      hasFinished = true;
      continue;
    }
    written += later.sourceBytes - earlier.sourceBytes;
    copied += later.copiedBytes - earlier.copiedBytes;
    isActive ||= later.copiedBytes !== earlier.copiedBytes;
  }
  const writeRate = (written * 1_000) / elapsedMs;
  if (writeRate > PRODUCERS_SHARE_MAX * rate) return Math.ceil(2 * writeRate);
  return isActive && !hasFinished && copied <= written ? Math.min(2 * rate, Number.MAX_SAFE_INTEGER) : rate;
}
