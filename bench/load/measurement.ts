/**
 * One slice: what a generator (or a floor that needs none) measured in one window, and the figures derived
 * from it. A report is made of slices only, so that every figure can be traced to them.
 */

export interface Latency {
  readonly count: number;
  readonly mean: number;
  readonly p50: number;
  readonly p90: number;
  readonly p99: number;
  readonly p999: number;
  readonly max: number;
}

/** The JSON object that the generator and the floors without a socket print. */
export interface Measured {
  readonly seconds: number;
  readonly requests: number;
  readonly requestsPerSecond: number;
  readonly megabytesPerSecond?: number;
  readonly generatorCpuSeconds?: number;
  readonly brokerUserSeconds?: number;
  readonly brokerSystemSeconds?: number;
  /** Of the broker's main thread: in Millrace, the event loop. */
  readonly loopSeconds?: number;
  readonly residentKib?: number;
  readonly busySeconds?: number;
  readonly stealSeconds?: number;
  readonly errors?: number;
  readonly errorCodes?: Readonly<Record<string, number>>;
  readonly firstProblem?: string;
  readonly latencyUs: Latency;
  /** Where `latencyUs` runs until a consumer has a message: until its producer has the answer. */
  readonly acknowledgedUs?: Latency;
  /** Open loop: by how much the generator itself was late. */
  readonly latenessUs?: Latency;
}

export interface Slice {
  readonly target: string;
  readonly round: number;
  readonly measured: Measured;
  /** Why the slice does not count, or null. */
  readonly thrownOut: string | null;
}

export interface Figures {
  readonly megabytesPerSecond: number;
  readonly requestsPerSecond: number;
  /** CPU of the broker for a GiB of batches; NaN where it is not measured. */
  readonly cpuSecondsPerGib: number;
  readonly cpuUsPerRequest: number;
  /** The share of the event loop's own thread, which bounds a node on any number of cores. */
  readonly loopSecondsPerGib: number;
  readonly loopUsPerRequest: number;
  readonly generatorCores: number;
  readonly p50Us: number;
  readonly p99Us: number;
  readonly p999Us: number;
  readonly residentMib: number;
}

const GIB = 2 ** 30;

export function figuresOf(measured: Measured): Figures {
  const broker = (measured.brokerUserSeconds ?? Number.NaN) + (measured.brokerSystemSeconds ?? Number.NaN);
  const megabytes = measured.megabytesPerSecond ?? Number.NaN;
  const bytes = megabytes * 1e6 * measured.seconds;
  return {
    megabytesPerSecond: megabytes,
    requestsPerSecond: measured.requestsPerSecond,
    cpuSecondsPerGib: broker / (bytes / GIB),
    cpuUsPerRequest: (broker * 1e6) / measured.requests,
    loopSecondsPerGib: (measured.loopSeconds ?? Number.NaN) / (bytes / GIB),
    loopUsPerRequest: ((measured.loopSeconds ?? Number.NaN) * 1e6) / measured.requests,
    generatorCores: (measured.generatorCpuSeconds ?? Number.NaN) / measured.seconds,
    p50Us: measured.latencyUs.p50,
    p99Us: measured.latencyUs.p99,
    p999Us: measured.latencyUs.p999,
    residentMib: (measured.residentKib ?? Number.NaN) / 1024,
  };
}

export interface RejectRule {
  /** Of all processors' time in the window, the most that the host may have taken away. */
  readonly stealShareMax: number;
  /** Likewise, the most that processes other than broker and generator may have used. */
  readonly foreignShareMax: number;
  readonly processors: number;
}

export function foreignShare(measured: Measured, processors: number): number {
  if (measured.busySeconds === undefined) return 0;
  const own =
    (measured.brokerUserSeconds ?? 0) +
    (measured.brokerSystemSeconds ?? 0) +
    (measured.generatorCpuSeconds ?? 0);
  return Math.max(0, measured.busySeconds - own) / (measured.seconds * processors);
}

/** The stated rule by which slices are thrown out; errors always do it. */
export function reasonToThrowOut(measured: Measured, rule: RejectRule): string | null {
  if ((measured.errors ?? 0) > 0) {
    return `${measured.errors} errors: ${measured.firstProblem} ${JSON.stringify(measured.errorCodes)}`;
  }
  const steal = (measured.stealSeconds ?? 0) / (measured.seconds * rule.processors);
  if (steal > rule.stealShareMax) return `steal ${(steal * 100).toFixed(1)} %`;
  const foreign = foreignShare(measured, rule.processors);
  if (foreign > rule.foreignShareMax) return `other processes ${(foreign * 100).toFixed(0)} %`;
  return null;
}

/** How much of the processors' time others took, of all processors'. */
function disturbance({ measured }: Slice, processors: number): number {
  return (measured.stealSeconds ?? 0) / (measured.seconds * processors) + foreignShare(measured, processors);
}

/**
 * For a machine that is never calm enough: the `count` calmest rounds count after all, but for those with errors. Unchanged
 * when so many count by the rule, or no more can.
 */
export function withCalmestRounds(slices: readonly Slice[], count: number, processors: number): readonly Slice[] {
  const rounds = [...Map.groupBy(slices, ({ round }) => round).values()];
  if (rounds.filter((own) => own.every(({ thrownOut }) => thrownOut === null)).length >= count) return slices;
  const worst = (own: readonly Slice[]): number => Math.max(...own.map((slice) => disturbance(slice, processors)));
  const calmest = rounds.filter((own) => own.every(({ measured }) => (measured.errors ?? 0) === 0))
    .sort((one, other) => worst(one) - worst(other)).slice(0, count);
  if (calmest.flat().every(({ thrownOut }) => thrownOut === null)) return slices;
  const forgiven = new Set(calmest.map(([first]) => first!.round));
  return slices.map((slice) => (forgiven.has(slice.round) ? { ...slice, thrownOut: null } : slice));
}
