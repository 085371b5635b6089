/** Quantiles cover the current window and the previous one. */
const WINDOW_MS = 60_000;

/** Each power of two has 2^BUCKET_BITS buckets of equal width, so a quantile is at most 1/8 too low. */
const BUCKET_BITS = 3;
const BUCKETS = 32 << BUCKET_BITS;

/** A fixed-size latency histogram with lifetime totals and recent quantiles. Times are monotonic. */
export class Durations {
  count = 0;
  sumMs = 0;
  #recent = new Uint32Array(BUCKETS);
  #before = new Uint32Array(BUCKETS);
  #windowEndsAtMs = -Infinity;

  /** `weight` is the number of events that this sample represents. */
  add(tookMs: number, nowMs: number, weight = 1): void {
    if (nowMs >= this.#windowEndsAtMs) this.#beginWindow(nowMs);
    this.count += weight;
    this.sumMs += tookMs * weight;
    this.#recent[bucketOf(tookMs * 1000)]! += weight;
  }

  /** Returns NaN if there are no recent samples. */
  quantileMs(quantile: number, nowMs: number): number {
    if (nowMs >= this.#windowEndsAtMs) this.#beginWindow(nowMs);
    let all = 0;
    for (let index = 0; index < BUCKETS; index++) all += this.#recent[index]! + this.#before[index]!;
    if (all === 0) return NaN;
    for (let index = 0, below = 0; ; index++) {
      below += this.#recent[index]! + this.#before[index]!;
      if (below >= quantile * all) return microsOf(index) / 1000;
    }
  }

  #beginWindow(nowMs: number): void {
    if (nowMs >= this.#windowEndsAtMs + WINDOW_MS) this.#recent.fill(0);
    [this.#before, this.#recent] = [this.#recent, this.#before.fill(0)];
    this.#windowEndsAtMs = nowMs + WINDOW_MS;
  }
}

function bucketOf(micros: number): number {
  const whole = Math.min(micros, 0xffff_ffff) >>> 0;
  if (whole < 1 << BUCKET_BITS) return whole;
  const exponent = 31 - Math.clz32(whole);
  return ((exponent - BUCKET_BITS + 1) << BUCKET_BITS) + (whole >>> (exponent - BUCKET_BITS)) - (1 << BUCKET_BITS);
}

/** Returns the lower bound of a bucket. */
function microsOf(index: number): number {
  if (index < 1 << BUCKET_BITS) return index;
  const shift = (index >> BUCKET_BITS) - 1;
  return ((index & ((1 << BUCKET_BITS) - 1)) + (1 << BUCKET_BITS)) * 2 ** shift;
}
