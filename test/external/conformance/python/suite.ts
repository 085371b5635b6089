import { join } from "node:path";
import { existsSync } from "node:fs";
import { cacheDir } from "../../../support/kafka/kafka.ts";
import { hasProgram, mustFetch, mustRun } from "../../../support/programs/process.ts";
import { runCases } from "../case_lines.ts";
import { keepInCache } from "../../../support/programs/obtained.ts";
import type { Suite } from "../suite.ts";

/** Clients, and the codecs that they leave to others. Changed versions go into a folder of another name. */
const PACKAGES = {
  "confluent-kafka": "2.16.2",
  "kafka-python": "3.0.13",
  "aiokafka": "0.15.0",
  "lz4": "4.4.5",
  "zstandard": "0.26.0",
  "python-snappy": "0.7.3",
  "cramjam": "2.15.1",
} as const;
const FOLDER = `python-clients-${Bun.hash(JSON.stringify(PACKAGES)).toString(36)}`;
const INSTALL_TIMEOUT_MS = 300_000;
const RUN_TIMEOUT_MS = 900_000;

/** One virtual environment for the three of them. */
async function obtain(say: (line: string) => void): Promise<string | null> {
  if (existsSync(join(cacheDir(), FOLDER))) return null;
  if (!hasProgram("python3")) return "no python3 on this machine";
  try {
    await keepInCache(FOLDER, async (folder) => {
      say(`installing ${Object.keys(PACKAGES).slice(0, 3).join(", ")} from PyPI`);
      await mustRun(["python3", "-m", "venv", folder], { timeoutMs: INSTALL_TIMEOUT_MS });
      const wanted = Object.entries(PACKAGES).map(([name, version]) => `${name}==${version}`);
      await mustFetch(
        [join(folder, "bin/python3"), "-m", "pip", "install", "--quiet", "--disable-pip-version-check", ...wanted],
        { timeoutMs: INSTALL_TIMEOUT_MS },
      );
    });
    return null;
  } catch (error) {
    const text = error instanceof Error ? error.message : String(error);
    return `its packages cannot be installed here: ${text.replaceAll(/\s+/g, " ").slice(-200)}`;
  }
}

/** The one that has the clients. */
export function python(): string {
  return join(cacheDir(), FOLDER, "bin/python3");
}

function pythonSuite(name: string, title: string, version: string): Suite {
  return {
    name,
    title,
    version,
    brokerProperties: {
      // Rebalances that a test need not wait long for.
      "group.consumer.min.heartbeat.interval.ms": "500",
      "group.consumer.heartbeat.interval.ms": "500",
    },
    jobs: 1,
    obtain,
    run: (broker, options) =>
      runCases({
        command: [python(), join(import.meta.dir, `${name}_client.py`)],
        runArguments: ["--bootstrap", broker.address],
        logName: name,
        timeoutMs: RUN_TIMEOUT_MS,
        env: { PYTHONDONTWRITEBYTECODE: "1" },
      }, options),
  };
}

export const confluentKafka = pythonSuite("confluent_kafka", "confluent-kafka-python", PACKAGES["confluent-kafka"]);
export const kafkaPython = pythonSuite("kafka_python", "kafka-python", PACKAGES["kafka-python"]);
export const aiokafka = pythonSuite("aiokafka", "aiokafka", PACKAGES.aiokafka);
