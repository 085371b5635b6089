import type { MachineConditions } from "./machine_conditions.ts";
import type { MachineFacts } from "./machine_watch.ts";
import { msAt } from "./histogram.ts";
import type { LatencySummary } from "./histogram.ts";
import type { Counts, Sample } from "./meter.ts";
import type { LoadPlan } from "./plan.ts";

/** What one load found: a value that goes to JSON as it is, and from which reports are made. */
export interface LoadResult {
  readonly plan: LoadPlan;
  readonly target: TargetFacts;
  readonly batch: { readonly records: number; readonly bytes: number };
  /** The measured window. */
  readonly seconds: number;
  readonly counted: Counts;
  /** By those who read the ends of the partitions; null without them. */
  readonly consumed: Counts | null;
  /** From due (open loop) or sent (closed loop) to the answer. */
  readonly latency: LatencySummary | null;
  /** From due or sent until a consumer has it. */
  readonly endToEnd: LatencySummary | null;
  /** Open loop: how long requests waited for the generator, once they were due and might be sent. */
  readonly lateness: LatencySummary | null;
  /** Open loop: requests of the window that were given up. In `latency` they count with what they waited. */
  readonly neverSent: number;
  readonly usage: Usage;
  readonly check: Check;
  readonly samples: readonly Sample[];
}

export interface TargetFacts {
  readonly address: string;
  /** The process that listens there, when it is on this machine and may be seen. */
  readonly pid: number | null;
  readonly commandLine: string | null;
  readonly nodes: number;
  readonly produceVersion: number;
  readonly fetchVersion: number;
  readonly topicConfigs: Readonly<Record<string, string>>;
}

/** Of the measured window; null where the machine does not tell. */
export interface Usage {
  readonly generatorCpuSeconds: number;
  readonly brokerCpuSeconds: number | null;
  readonly brokerResidentBytes: number | null;
  readonly busySeconds: number | null;
  readonly stealSeconds: number | null;
  readonly processors: number;
}

/** Of the whole run, warm-up included. */
export interface Check {
  readonly sentRequests: number;
  readonly answeredRequests: number;
  readonly acknowledgedRequests: number;
  /** By the partitions' end offsets. */
  readonly storedRecords: number;
  readonly errors: number;
  /** Why the run counts for nothing; null: everything was acknowledged and is there. */
  readonly problem: string | null;
}

/** Where, with what and how a report's figures came about. */
export interface RunFacts {
  readonly version: string;
  readonly commandLine: string;
  readonly startedAt: string;
  readonly machine: MachineFacts;
  /** Before the first request. */
  readonly conditions: MachineConditions;
}

/** Who used the processors during so many seconds. */
export interface CpuWindow {
  readonly seconds: number;
  readonly usage: Pick<
    Usage,
    "busySeconds" | "stealSeconds" | "brokerCpuSeconds" | "generatorCpuSeconds" | "processors"
  >;
}

/** What people compare. NaN: not measured. */
export interface Figures {
  readonly recordsPerSecond: number;
  readonly requestsPerSecond: number;
  /** 10^6 bytes of batches. */
  readonly megabytesPerSecond: number;
  readonly brokerCpuSecondsPerGib: number;
  readonly brokerCpuMicrosPerRequest: number;
  readonly generatorCores: number;
  readonly p50Ms: number;
  readonly p99Ms: number;
  readonly p999Ms: number;
  readonly endToEndP50Ms: number;
  readonly endToEndP99Ms: number;
  readonly endToEndP999Ms: number;
}

/** Share of all processors' time that went to others; 0 where the broker's own cannot be told apart. */
export function foreignShare({ usage, seconds }: CpuWindow): number {
  const { busySeconds, brokerCpuSeconds, generatorCpuSeconds, processors } = usage;
  if (busySeconds === null || brokerCpuSeconds === null) return 0;
  return Math.max(0, busySeconds - brokerCpuSeconds - generatorCpuSeconds) / (seconds * processors);
}

const GIB = 2 ** 30;

export function figuresOf(result: LoadResult): Figures {
  const { seconds, counted, usage } = result;
  const brokerCpu = usage.brokerCpuSeconds ?? Number.NaN;
  return {
    recordsPerSecond: counted.records / seconds,
    requestsPerSecond: counted.requests / seconds,
    megabytesPerSecond: counted.bytes / 1e6 / seconds,
    brokerCpuSecondsPerGib: brokerCpu / (counted.bytes / GIB),
    brokerCpuMicrosPerRequest: (brokerCpu * 1e6) / counted.requests,
    generatorCores: usage.generatorCpuSeconds / seconds,
    p50Ms: msAt(result.latency, 50),
    p99Ms: msAt(result.latency, 99),
    p999Ms: msAt(result.latency, 99.9),
    endToEndP50Ms: msAt(result.endToEnd, 50),
    endToEndP99Ms: msAt(result.endToEnd, 99),
    endToEndP999Ms: msAt(result.endToEnd, 99.9),
  };
}
