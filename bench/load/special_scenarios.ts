/** Scenarios that are not slices of a network load. */
import { BESIDE_SCENARIOS, runBesideScenario } from "./beside_scenario.ts";
import { runCodecsScenario } from "./codecs_scenario.ts";
import { runEmbeddedScenario } from "./embedded_scenario.ts";
import { GROW_SCENARIOS, runGrowScenario } from "./grow_scenario.ts";
import { runHeapScenario } from "./heap_scenario.ts";
import { runLatencyScenario } from "./latency_scenario.ts";
import type { RunOptions } from "./network_run.ts";
import { runLifeScenario } from "./life_scenario.ts";
import { runPausesScenario } from "./pauses_scenario.ts";
import type { Outcome } from "./report.ts";
import { runPartitionsScenario } from "./partitions_scenario.ts";

export interface SpecialScenario {
  readonly name: string;
  readonly about: string;
  run(options: RunOptions): Promise<Outcome>;
}

export const SPECIAL_SCENARIOS: readonly SpecialScenario[] = [
  {
    name: "partitions",
    about: "ten thousand partitions: to make, to fill, to stop, to start again, and their memory",
    run: runPartitionsScenario,
  },
  {
    name: "partitions-100k",
    about: "the same of a hundred thousand, without Kafka",
    run: (options) => runPartitionsScenario({ ...options, partitions: 100_000, withKafka: false }),
  },
  {
    name: "heap",
    about: "JavaScript heap allocated for one produce or fetch request",
    run: runHeapScenario,
  },
  ...BESIDE_SCENARIOS.map((scenario) => ({
    name: scenario.name,
    about: scenario.about,
    run: (options: RunOptions) => runBesideScenario(scenario, options),
  })),
  ...([["latency-1k", 1000], ["latency-10k", 10_000], ["latency-half", "half"]] as const).map(([name, rate]) => ({
    name,
    about: `end-to-end latency at ${rate === "half" ? "half of Kafka's most" : rate} messages a second, beside Kafka`,
    run: (options: RunOptions) => runLatencyScenario(rate, options),
  })),
  {
    name: "embedded",
    about: "an embedded log beside bun:sqlite, lmdb, appendFile and pwrite",
    run: runEmbeddedScenario,
  },
  {
    name: "life",
    about: "exec to the first answer, idle and loaded memory, and recovery after kill -9",
    run: runLifeScenario,
  },
  {
    name: "codecs",
    about: "compressed batches beside uncompressed ones of the same size",
    run: runCodecsScenario,
  },
  {
    name: "pauses",
    about: "stalls of the event loop at 70 % load",
    run: runPausesScenario,
  },
  ...GROW_SCENARIOS.map((scenario) => ({
    name: scenario.name,
    about: scenario.about,
    run: (options: RunOptions) => runGrowScenario(scenario, options),
  })),
];
