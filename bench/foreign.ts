/**
 * A cross-check: load generators that others wrote, against Millrace and Apache Kafka in turn, in one table.
 *
 *   bun bench/foreign.ts [--rounds 4] [--records 250000] [--to DIR]
 *
 * kafka-producer-perf-test, kafka-consumer-perf-test and kafka-e2e-latency need Java, and Maven once; with Debian's
 * librdkafka-dev and a C compiler rdkafka_performance joins them. They use more of the machine than the brokers do,
 * and measure themselves as much: what counts is that the order is the same. The table joins the release's figures,
 * or those in DIR.
 */
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { kafkaLibs } from "../engine/cli/bench/kafka_side.ts";
import { shortNumber } from "../engine/cli/shell/units.ts";
import { SystemProcessHost } from "../engine/cli/bench/process_host.ts";
import { figuresIn, javaGenerators, rdkafkaGenerators, rdkafkaPerformance } from "./foreign/generators.ts";
import type { Generator } from "./foreign/generators.ts";
import { createTopic, deleteTopic } from "./load/admin.ts";
import { BrokerPool, KAFKA_WARMUP_MS } from "./load/broker_pool.ts";
import { machineFacts, touchMemory } from "./load/machine.ts";
import type { Target } from "./load/targets.ts";
import { RESULTS, currentVersion, readRelease, withMeasurement, writeRelease } from "./release/release_file.ts";
import { renderRelease } from "./release/render.ts";
import { foreignTable } from "./release/table.ts";
import type { ForeignFigure } from "./release/table.ts";

const { values } = parseArgs({
  options: { rounds: { type: "string" }, records: { type: "string" }, to: { type: "string" } },
});

async function run({ name, command, figures }: Generator): Promise<number[]> {
  const child = Bun.spawn([...command], { stdout: "pipe", stderr: "pipe" });
  const [output, errors] = await Promise.all([new Response(child.stdout).text(), new Response(child.stderr).text()]);
  const found = figuresIn(output + errors, figures);
  if (found.some(Number.isNaN)) throw new Error(`${name} printed no figures:\n${output}${errors}`.slice(0, 2000));
  return found;
}

const rounds = Number(values.rounds ?? 4);
const records = Number(values.records ?? 250_000);
const began = performance.now();
const tell = (line: string): void => console.error(line);
const jars = join(await kafkaLibs({ host: new SystemProcessHost(), kafkaLibs: process.env["KAFKA_LIB"] ?? null, tell }), "*");
const rdkafka = rdkafkaPerformance();
if (rdkafka === null) tell("without rdkafka_performance: it needs librdkafka-dev (apt-get) and a C compiler");

const pool = new BrokerPool({ dirRoot: null, properties: {}, environment: {}, bunArguments: [] }, KAFKA_WARMUP_MS);
/** By generator and figure: the figures of each broker. */
const found = new Map<string, number[][]>();
try {
  const targets: readonly Target[] = [await pool.millrace("os"), await pool.kafka("os")];
  for (let round = 0; round < rounds; round++) {
    // The first JVM reads its classes from the device: it is not always the same broker that pays for it.
    const order = round % 2 === 0 ? [0, 1] : [1, 0];
    for (const index of order) {
      const { port, name: broker } = targets[index]!;
      const server = `127.0.0.1:${port}`;
      const topics = [`java-${round}`, `java-${round}-e2e`, `rdkafka-${round}`] as const;
      for (const name of topics) await createTopic(port, { name, partitions: 1, configs: {} });
      const generators = javaGenerators(jars, server, topics[0], records);
      if (rdkafka !== null) generators.push(...rdkafkaGenerators(rdkafka, server, topics[2], records));
      for (const generator of generators) {
        touchMemory();
        const figures = await run(generator);
        tell(`  ${round} ${broker} ${generator.name}: ${figures.map(shortNumber).join(", ")}`);
        for (const [at, { name }] of generator.figures.entries()) {
          const key = `${generator.name} | ${name}`;
          if (!found.has(key)) found.set(key, targets.map(() => []));
          found.get(key)![index]!.push(figures[at]!);
        }
      }
      // Pages that are free again are what the next one writes: new ones cost the host's time.
      for (const name of topics) await deleteTopic(port, name);
    }
  }
} finally {
  await pool.stop();
}
const table = [...found].map(([key, [millrace, kafka]]): ForeignFigure => {
  const [generator, figure] = key.split(" | ") as [string, string];
  return { generator, figure, millrace: millrace!, kafka: kafka! };
});
const folder = values.to ?? RESULTS;
mkdirSync(folder, { recursive: true });
const release = withMeasurement(readRelease(currentVersion(), folder), {
  scenario: "foreign",
  about: "load generators that others wrote",
  machine: machineFacts(),
  commandLine: `bun bench/foreign.ts --rounds ${rounds} --records ${records}`,
  tookSeconds: Math.round((performance.now() - began) / 1000),
  lines: [],
  notes: [],
  details: { table },
});
writeRelease(release, folder);
renderRelease(release, values.to ?? null);
console.log(foreignTable(release));
process.exit(0);
