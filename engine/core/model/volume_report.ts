/** What brokers tell the controller about their volumes: see cluster/controller/weak_volumes.ts. */

export interface Throughput {
  readonly bytesPerMs: number;
  readonly requestsPerMs: number;
}

export interface VolumeReport extends Throughput {
  /**
   * True: writes queue at a volume of this broker, and the rates are the most that it can do.
   * False: each of its volumes has kept up at least these rates for the last THROUGHPUT_WINDOW_MS.
   */
  readonly isSaturated: boolean;
  /** The recent share of the time in which its writes took longer than on an idle volume. */
  readonly overdueShare: number;
  /** The brokers that lag behind the majority in partitions that this one leads. */
  readonly trailingIds: readonly number[];
  /** The brokers whose volumes were weak according to the last heartbeat response. */
  readonly weakIds: readonly number[];
}

/** Much longer than a throttled volume can exceed its limit with the budget that it has saved. */
export const THROUGHPUT_WINDOW_MS = 3_000;

/** The longest that brokers add test writes to their load. */
export const TRIAL_MS_MAX = 8_000;

export const NO_THROUGHPUT: Throughput = { bytesPerMs: 0, requestsPerMs: 0 };

export function scaled({ bytesPerMs, requestsPerMs }: Throughput, factor: number): Throughput {
  return { bytesPerMs: factor * bytesPerMs, requestsPerMs: factor * requestsPerMs };
}

/** Applies `merge` to the bytes and to the requests. */
export function merged(all: readonly Throughput[], merge: (...rates: number[]) => number): Throughput {
  return {
    bytesPerMs: merge(...all.map(({ bytesPerMs }) => bytesPerMs)),
    requestsPerMs: merge(...all.map(({ requestsPerMs }) => requestsPerMs)),
  };
}

export function total(all: readonly Throughput[]): Throughput {
  return merged(all, (...rates) => rates.reduce((sum, rate) => sum + rate, 0));
}

/** Both rates count, because a volume does not tell which of its limits it has reached. */
export function covers(one: Throughput, other: Throughput): boolean {
  return one.bytesPerMs >= other.bytesPerMs && one.requestsPerMs >= other.requestsPerMs;
}
