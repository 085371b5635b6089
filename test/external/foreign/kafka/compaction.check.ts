/**
 * Compaction by two brokers: Millrace and Apache Kafka compact copies of one directory, and what is left
 * must be the same, batch by batch; then Kafka opens what Millrace compacted, reads it, and compacts on.
 */
import { afterAll, afterEach, describe, expect, test } from "bun:test";
import { cpSync, mkdtempSync, readFileSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { SystemClock } from "../../../../engine/io/clock.ts";
import { SILENT_LOGGER } from "../../../../engine/io/logger.ts";
import { SystemRandom } from "../../../../engine/io/random.ts";
import { parseBrokerConfig } from "../../../../engine/core/config/broker_config.ts";
import { Codec } from "../../../../engine/core/model/compression.ts";
import { TRANSACTIONAL_BIT } from "../../../../engine/core/model/record_batch.ts";
import { openSharedStore } from "../../../../engine/embed/shared_store.ts";
import { append, codecs, makeBatch, marker } from "../../../support/log_harness.ts";
import { differences, readEverything } from "../../../support/programs/everything.ts";
import { Millrace, problemsIn } from "../../../support/programs/millrace.ts";
import { Program } from "../../../support/programs/process.ts";
import { SeededRandom, seedFromEnvironment } from "../../../support/programs/seeded_random.ts";
import { Kafka, TOOLS, kafkaTool, whyNoKafka } from "../../../support/kafka/kafka.ts";

const TIMEOUT_MS = 900_000;
/** Only against hanging. */
const CLEANING_TIMEOUT_MS = 240_000;
const WHY_NOT = whyNoKafka();
if (WHY_NOT !== null) console.error(`skipped: compaction beside Kafka: ${WHY_NOT}`);

const TOPIC = "compacted";
/** Each holds what a seed of its own makes: most of the time goes into starting Kafka and its tools. */
const PARTITIONS = 12;
const BATCHES = 900;
const KEYS = 60;
const TOPIC_CONFIGS = {
  "cleanup.policy": "compact",
  "min.cleanable.dirty.ratio": "0.01",
  "segment.ms": "20000", // of the records' time
  "index.interval.bytes": "200",
  "delete.retention.ms": "1",
};

const roots: string[] = [];
function newDir(): string {
  const root = mkdtempSync(join(tmpdir(), "millrace-compaction-"));
  roots.push(root);
  return join(root, "data");
}
afterEach(() => Program.killAll());
afterAll(() => {
  for (const root of roots) rmSync(root, { recursive: true, force: true });
});

const utf8 = new TextEncoder();

interface Producer {
  readonly id: number;
  epoch: number;
  sequence: number;
  isOpen: boolean;
}

/** What is written next, the same into every copy that has had the same before. */
interface Script {
  readonly seed: number;
  readonly startMs: number;
  readonly producers: Producer[];
}

const newScript = (seed: number): Script => ({
  seed,
  startMs: Date.now() - 3_200_000,
  producers: [1001, 1002, 1003, 1004].map((id) => ({ id, epoch: 0, sequence: 0, isOpen: false })),
});

/** Keyed batches of all codecs, delete markers, two idempotent producers, two that commit and abort. */
function batchesOf(script: Script): readonly (readonly [Uint8Array, "client" | "coordinator"])[] {
  const random = new SeededRandom(script.seed);
  const below = (bound: number) => random.between(0, bound - 1);
  const batches: (readonly [Uint8Array, "client" | "coordinator"])[] = [];
  for (let index = 0; index < BATCHES; index++) {
    const nowMs = script.startMs + index * 1_000;
    const records = Array.from({ length: 1 + below(6) }, (_, each) => ({
      key: utf8.encode(`key ${below(KEYS)}`),
      value: below(6) === 0 ? null : utf8.encode(`value ${index}.${each} ${"x".repeat(below(60))}`),
      timestamp: nowMs + below(500),
      ...(below(5) === 0 ? { headers: [{ key: "h", value: utf8.encode("v") }] } : {}),
    }));
    // Two of them fall silent: what is kept for them is among what is cleaned.
    const isSilent = (id: number) => id % 2 === 0 && index > BATCHES / 2;
    const chosen = script.producers[below(8)];
    const mustEnd = script.producers.find(({ id, isOpen }) => isOpen && isSilent(id));
    const producer = mustEnd ?? (chosen !== undefined && isSilent(chosen.id) ? undefined : chosen);
    const codec = below(2) === 0 ? Codec.none : below(5) as Codec;
    if (producer === undefined) {
      batches.push([makeBatch(records, { codec }), "client"]);
      continue;
    }
    const isTransactional = producer.id > 1002;
    if (isTransactional && producer.isOpen && (mustEnd !== undefined || below(3) === 0)) {
      if (below(2) === 0) [producer.epoch, producer.sequence] = [producer.epoch + 1, 0];
      batches.push([marker(producer.id, producer.epoch, below(2) === 0), "coordinator"]);
      producer.isOpen = false;
      continue;
    }
    batches.push([makeBatch(records, {
      codec,
      attributes: isTransactional ? TRANSACTIONAL_BIT : 0,
      producerId: producer.id,
      producerEpoch: producer.epoch,
      baseSequence: producer.sequence,
    }), "client"]);
    producer.sequence += records.length;
    producer.isOpen = isTransactional;
  }
  for (const producer of script.producers) {
    if (producer.isOpen) batches.push([marker(producer.id, producer.epoch, true), "coordinator"]);
    producer.isOpen = false;
  }
  return batches;
}

/** Writes each list into its partition of the topic, which is made if need be. Nothing is compacted meanwhile. */
async function writeTopic(dir: string, lists: readonly ReturnType<typeof batchesOf>[]): Promise<void> {
  const { config } = parseBrokerConfig(new Map([["log.cleaner.enable", "false"]]));
  const store = await openSharedStore({
    dir, config: config!, clock: new SystemClock(), random: new SystemRandom(), codecs, logger: SILENT_LOGGER,
  });
  if (store.partitions.find(TOPIC, 0) === undefined) {
    const configs = Object.entries(TOPIC_CONFIGS).map(([name, value]) => ({ name, value }));
    const topic = { name: TOPIC, numPartitions: PARTITIONS, replicationFactor: 1, assignments: [], configs };
    const [created] = await store.createTopics([topic], { validateOnly: false });
    expect(created!.errorCode).toBe(0 as never);
  }
  for (const [partition, batches] of lists.entries()) {
    const { log } = store.partitions.find(TOPIC, partition)!;
    const settled = batches.map(([bytes, source]) => {
      const result = append(log, bytes.slice(), source);
      if (!result.ok) throw new Error(result.message);
      return result.settled;
    });
    await Promise.all(settled);
  }
  await store.close();
}

/** Of each partition, how far it was cleaned; -1: not yet. */
function cleanedUpTo(dir: string): number[] {
  const text = readFileSync(join(dir, "cleaner-offset-checkpoint"), "utf8");
  return Array.from({ length: PARTITIONS }, (_, partition) =>
    Number(new RegExp(`^${TOPIC} ${partition} (\\d+)$`, "m").exec(text)?.[1] ?? -1)
  );
}

/** Waits until the broker has written down that it cleaned every partition beyond its offset of `before`. */
async function cleanedBeyond(dir: string, before: readonly number[]): Promise<void> {
  const deadline = performance.now() + CLEANING_TIMEOUT_MS;
  for (;;) {
    const cleaned = cleanedUpTo(dir);
    if (cleaned.every((offset, partition) => offset > before[partition]!)) return;
    if (performance.now() > deadline) throw new Error(`not cleaned beyond ${before}, but up to ${cleaned}`);
    await Bun.sleep(50);
  }
}

const cleaner = {
  "log.cleaner.backoff.ms": "200",
  // Millrace compacts logs that are open, and the first check of retention opens those nobody has asked for.
  "log.initial.task.delay.ms": "100",
  "log.retention.check.interval.ms": "1000000",
};
const settings = Object.entries(cleaner).flatMap(([name, value]) => ["--set", `${name}=${value}`]);

/** What kafka-dump-log shows of each file, but for what may differ: times of the cleaning, packed sizes. */
async function dumped(dir: string): Promise<string[]> {
  const files = Array.from({ length: PARTITIONS }, (_, partition) => `${TOPIC}-${partition}`).flatMap((folder) =>
    readdirSync(join(dir, folder)).filter((name) => /\.(log|txnindex)$/.test(name)).sort()
      .map((name) => join(dir, folder, name))
  );
  const { stdout } = await kafkaTool(TOOLS.dumpLog, [
    ...["--print-data-log", "--deep-iteration", "--files", files.join(",")],
  ]);
  expect(stdout.match(/isvalid: false/g)).toBeNull();
  return stdout.replaceAll(dir, "").split("\n").map((line) =>
    line.replace(/deleteHorizonMs: OptionalLong\[\d+\]/, "deleteHorizonMs: set").replace(/ position: \d+/, "")
      .replace(/crc: \d+/, "").replace(/(?<=compresscodec: (?!none).*)batchSize: \d+|size: \d+(?=.*compresscodec: (?!none))/g, "")
  );
}

describe.skipIf(WHY_NOT !== null)("compaction", () => {
  test("Millrace and Kafka leave the same of one log, and of what is written behind it", async () => {
    const [ours, theirs] = [newDir(), newDir()];
    const seed = seedFromEnvironment();
    const scripts = Array.from({ length: PARTITIONS }, (_, partition) => newScript(seed + 2 * partition));
    await writeTopic(ours, scripts.map(batchesOf));
    cpSync(ours, theirs, { recursive: true });
    let before = scripts.map(() => 0);
    for (const round of [1, 2]) {
      const where = `seed ${seed}, round ${round}`;
      const millrace = await Millrace.start({ dataDir: ours, args: settings });
      await cleanedBeyond(ours, before);
      const left = await readEverything(millrace.address);
      await millrace.stop();
      expect(await problemsIn(ours), "millrace check").toBe("");
      const kafka = await Kafka.start({ dataDir: theirs, properties: cleaner });
      await cleanedBeyond(theirs, before);
      expect(differences(left, await readEverything(kafka.address)), where).toEqual([]);
      await kafka.stop();
      expect(cleanedUpTo(ours), where).toEqual(cleanedUpTo(theirs));
      const [mine, yours] = await Promise.all([dumped(ours), dumped(theirs)]);
      expect(mine, where).toEqual(yours);
      // Delete markers are among what was compared: a few in a partition of some seeds, a dozen in others.
      expect(mine.filter((line) => line.includes("deleteHorizonMs: set")).length, where).toBeGreaterThan(PARTITIONS);
      expect(await problemsIn(theirs), "millrace check of what Kafka compacted").toBe("");
      before = cleanedUpTo(ours);
      if (round === 2) continue;
      const second = scripts.map((script) =>
        batchesOf({ ...script, seed: script.seed + 1, startMs: script.startMs + BATCHES * 1_000 })
      );
      for (const dir of [ours, theirs]) await writeTopic(dir, second);
    }
    // Kafka opens what Millrace compacted.
    const kafka = await Kafka.start({ dataDir: ours, properties: cleaner });
    const read = await readEverything(kafka.address);
    await kafka.stop();
    const millrace = await Millrace.start({ dataDir: ours, args: settings });
    expect(differences(read, await readEverything(millrace.address))).toEqual([]);
    await millrace.stop();
    expect(await problemsIn(ours)).toBe("");
  }, TIMEOUT_MS);
});
