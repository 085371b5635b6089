import { join } from "node:path";
import { type CaseProgram, runCases } from "../case_lines.ts";
import type { RunOptions, Suite } from "../suite.ts";
import kafkajsManifest from "kafkajs/package.json" with { type: "json" };
import { CONFLUENT_VERSION, confluentFolder, confluentLibraryPath, obtainConfluent } from "./obtain.ts";

const RUN_TIMEOUT_MS = 900_000;
const PLATFORMATIC_VERSION = "2.20.0";

/** Rebalances that a test need not wait long for. */
const BROKER_PROPERTIES: Readonly<Record<string, string>> = {
  "group.consumer.min.heartbeat.interval.ms": "500",
  "group.consumer.heartbeat.interval.ms": "500",
};

/** A client that Bun runs, from the project's own packages. */
function bunSuite(name: string, title: string, version: string): Suite {
  return {
    name,
    title,
    version,
    brokerProperties: BROKER_PROPERTIES,
    jobs: 1,
    obtain: () => Promise.resolve(null),
    run: (broker, options) =>
      runCases({
        command: [process.execPath, join(import.meta.dir, `${name}.ts`)],
        runArguments: ["--bootstrap", broker.address],
        logName: name,
        timeoutMs: RUN_TIMEOUT_MS,
      }, options),
  };
}

export const kafkajs = bunSuite("kafkajs", "KafkaJS", kafkajsManifest.version);
export const platformatic = bunSuite("platformatic", "@platformatic/kafka", PLATFORMATIC_VERSION);

export const confluent: Suite = {
  name: "confluent",
  title: "@confluentinc/kafka-javascript",
  version: CONFLUENT_VERSION,
  brokerProperties: BROKER_PROPERTIES,
  jobs: 1,
  obtain: obtainConfluent,
  run: async (broker, options) => runCases(await confluentProgram(broker.address, options), options),
};

/** Node runs the addon, but no TypeScript: the scenario is bundled for it. */
async function confluentProgram(address: string, options: RunOptions): Promise<CaseProgram> {
  const built = await Bun.build({
    entrypoints: [join(import.meta.dir, "confluent.ts")],
    target: "node",
    format: "esm",
    outdir: options.workDir,
    naming: "confluent.mjs",
  });
  if (!built.success) throw new AggregateError(built.logs, "the scenario for Node could not be bundled");
  return {
    command: ["node", join(options.workDir, "confluent.mjs")],
    runArguments: ["--bootstrap", address],
    logName: "confluent",
    timeoutMs: RUN_TIMEOUT_MS,
    env: { CONFLUENT_FOLDER: confluentFolder(), LD_LIBRARY_PATH: confluentLibraryPath() },
  };
}
