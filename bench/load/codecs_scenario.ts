/** codecs: batches that a producer has compressed pass through as they are, so each codec gets as many bytes a second. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { encodeBatch } from "../../engine/tools/bench/batch.ts";
import { DEFAULT_PLANS } from "../../engine/tools/bench/plan.ts";
import { median, medianRatio } from "../../engine/tools/bench/statistics.ts";
import { NativeCodecs } from "../../engine/io/codecs/compression.ts";
import { Codec, codecName } from "../../engine/core/model/compression.ts";
import type { TimestampMs } from "../../engine/core/model/offsets.ts";
import { crc32c } from "../../native/crc32c.ts";
import { createTopic, deleteTopic } from "./admin.ts";
import { BrokerPool, KAFKA_WARMUP_MS } from "./broker_pool.ts";
import { generatorCommand, measureWith } from "./generator.ts";
import { lineOf } from "./lines.ts";
import { touchMemory } from "./machine.ts";
import { figuresOf } from "./measurement.ts";
import type { Measured } from "./measurement.ts";
import { BROKER_PROPERTIES, PRODUCE_TOPIC } from "./network_run.ts";
import type { RunOptions } from "./network_run.ts";
import { type Outcome, shortNumber } from "./report.ts";
import { newDir, removeDir } from "./targets.ts";
import type { Target } from "./targets.ts";
import { inRounds } from "../pairs.ts";

const CODECS = [Codec.none, Codec.gzip, Codec.snappy, Codec.lz4, Codec.zstd]
  .map((codec) => ({ codec, name: codecName(codec)! }));
const BATCH_BYTES = 256 * 1024;
const SHARE_MIN = 0.95;
/** The default unpacks every batch to check its records. */
const PASSED_THROUGH = { "compressed.batch.check": "head" };

/** Batches of about the same size once they are packed: a file for each codec. */
function writeBatches(dir: string): string[] {
  const codecs = new NativeCodecs();
  const encode = (codec: Codec, batchBytes: number): Uint8Array => {
    const plan = { ...DEFAULT_PLANS.produce, codec, batchBytes };
    return encodeBatch(plan, codecs, crc32c, Date.now() as TimestampMs).bytes;
  };
  return CODECS.map(({ codec, name }) => {
    const packed = encode(codec, BATCH_BYTES).length;
    const file = join(dir, name);
    writeFileSync(file, encode(codec, Math.round((BATCH_BYTES * BATCH_BYTES) / packed)));
    return file;
  });
}

async function takeSlice(target: Target, file: string, options: RunOptions): Promise<Measured> {
  const { port, pid } = target;
  const topic = "codecs";
  touchMemory(options.warmupMs + options.durationMs);
  await createTopic(port, { name: topic, partitions: 1, configs: { ...PRODUCE_TOPIC, ...PASSED_THROUGH } });
  const times = { "warmup-ms": options.warmupMs, "duration-ms": options.durationMs };
  const measured = await measureWith(generatorCommand({ port, pid, topic, "batch-file": file, "in-flight": 5, ...times }));
  await deleteTopic(port, topic);
  return measured;
}

export async function runCodecsScenario(options: RunOptions): Promise<Outcome> {
  const empty = { dirRoot: options.dirRoot, properties: BROKER_PROPERTIES, environment: {}, bunArguments: [] };
  const pool = options.pool ?? new BrokerPool(empty, KAFKA_WARMUP_MS);
  const dir = newDir(options.dirRoot, "codecs");
  const rounds: Measured[][] = [];
  try {
    const target = await pool.millrace("os");
    const files = writeBatches(dir);
    // What a broker does for the first time still has to be compiled.
    await takeSlice(target, files[0]!, options);
    const plan = { rounds: options.rounds };
    await inRounds([...files.entries()], plan, async ([index, file], round) => {
      const measured = await takeSlice(target, file, options);
      const { name } = CODECS[index]!;
      if ((measured.errors ?? 0) > 0) throw new Error(`${name}: ${measured.firstProblem}`);
      (rounds[round] ??= [])[index] = measured;
      options.log(`  ${round} ${name}: ${shortNumber(figuresOf(measured).megabytesPerSecond)} MB/s`);
    });
  } finally {
    removeDir(dir);
    if (options.pool === null) await pool.stop();
  }
  return summarize(rounds, options.seed);
}

function summarize(rounds: readonly (readonly Measured[])[], seed: number): Outcome {
  const figures = (index: number) => rounds.map((slices) => figuresOf(slices[index]!));
  const lines = CODECS.slice(1).map(({ name }, before) => {
    const pairs = rounds.map((slices) =>
      [figuresOf(slices[before + 1]!).megabytesPerSecond, figuresOf(slices[0]!).megabytesPerSecond] as const);
    const figure = { figure: name, label: [`${name} / uncompressed`, "x", "more"] as const };
    const goal = { figure: name, of: null, bound: "at least", value: SHARE_MIN } as const;
    return lineOf({ ...figure, millrace: medianRatio(pairs, seed)?.median ?? null, kafka: null, floor: null }, [goal]);
  });
  return {
    scenario: "codecs",
    about: "bytes of batches a second, 256 KiB once packed, by codec",
    table: [["codec", "MB/s", "CPU-s/GiB"], ...CODECS.map(({ name }, index) => [
      name,
      shortNumber(median(figures(index).map(({ megabytesPerSecond }) => megabytesPerSecond))),
      shortNumber(median(figures(index).map(({ cpuSecondsPerGib }) => cpuSecondsPerGib))),
    ])],
    lines,
    verdicts: lines.flatMap(({ verdicts }) => verdicts),
    notes: [],
    details: { codecs: CODECS.map(({ name }) => name), slices: rounds },
  };
}
