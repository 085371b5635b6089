/** Results of loads that never ran, for reports and comparisons. */
import { Histogram } from "../../../../engine/tools/bench/histogram.ts";
import type { LoadResult, RunFacts } from "../../../../engine/tools/bench/load_result.ts";
import { DEFAULT_PLANS } from "../../../../engine/tools/bench/plan.ts";

interface Told {
  readonly seconds?: number;
  readonly records?: number;
  readonly usage?: Partial<LoadResult["usage"]>;
  readonly problem?: string | null;
  readonly address?: string;
}

export function loadResult(told: Told = {}): LoadResult {
  const histogram = new Histogram();
  for (let count = 1; count <= 1000; count++) histogram.record(count * 10_000);
  const records = told.records ?? 1000;
  const counted = { requests: 10, records, bytes: records * 1100 };
  return {
    plan: DEFAULT_PLANS.produce,
    target: {
      address: told.address ?? "127.0.0.1:9092",
      pid: 7,
      commandLine: "broker",
      nodes: 1,
      produceVersion: 13,
      fetchVersion: 18,
      topicConfigs: {},
    },
    batch: { records: 100, bytes: 110_000 },
    seconds: told.seconds ?? 1,
    counted,
    consumed: null,
    latency: histogram.summary(),
    endToEnd: null,
    lateness: null,
    neverSent: 0,
    usage: {
      generatorCpuSeconds: 0.1,
      brokerCpuSeconds: null,
      brokerResidentBytes: 2 ** 27,
      busySeconds: null,
      stealSeconds: null,
      processors: 2,
      ...told.usage,
    },
    check: {
      sentRequests: 10,
      answeredRequests: 10,
      acknowledgedRequests: 10,
      storedRecords: 1000,
      errors: 0,
      problem: told.problem ?? null,
    },
    samples: [1, 2, 3].map((at) => ({ atMs: at * 100, seconds: 0.1, records: 100, bytes: at * 110_000, longestMs: at })),
  };
}

export const FACTS: RunFacts = {
  version: "1.2.3",
  commandLine: "millrace bench produce",
  startedAt: "2026-01-02T03:04:05.678Z",
  machine: { processor: "A <processor>", processors: 2, memoryBytes: 2 ** 34, system: "linux", runtime: "Bun 1" },
  conditions: {
    processorModel: "family 1, model 2", processorLimit: null, isVirtual: null, congestionControl: "cubic",
    pageCacheBytes: null, memoryFreeBytes: null, load: null,
  },
};
