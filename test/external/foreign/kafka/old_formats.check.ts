/**
 * Topics from before Kafka 0.11: Millrace and Apache Kafka serve copies of one directory whose older
 * segments hold message formats 0 and 1. A Java consumer, librdkafka (kcat) and timestamp lookups must get the same
 * results. Then both brokers compact such a topic, and each opens the other's output.
 */
import { afterAll, afterEach, describe, expect, test } from "bun:test";
import { readFileSync, utimesSync } from "node:fs";
import { join } from "node:path";
import { type Golden, unpackGolden } from "../../../support/golden.ts";
import { Millrace, problemsIn } from "../../../support/programs/millrace.ts";
import { hasProgram, mustRun, Program } from "../../../support/programs/process.ts";
import { Kafka, kafkaTool, TOOLS, whyNoKafka } from "../../../support/kafka/kafka.ts";

const TIMEOUT_MS = 900_000;
/** This timeout only guards against hangs. */
const CLEANING_TIMEOUT_MS = 240_000;
const WHY_NOT = whyNoKafka() ?? (hasProgram("kcat") ? null : "no kcat on this machine");
if (WHY_NOT !== null) console.error(`skipped: old message formats beside Kafka: ${WHY_NOT}`);

const PLAIN = "old";
const COMPACTED = "old.keys";
const RECORDS = 380;
/** Timestamps before, within and after the old segments. */
const TIMES = [1, 1_420_000_060_000, 1_420_000_100_123, 1_420_000_200_000, 1_420_000_359_000, 1_500_000_000_000];

const opened: Golden[] = [];
function unpacked(): string {
  const golden = unpackGolden("upgraded");
  opened.push(golden);
  // The first segment has no timestamps, so Kafka uses its mtime. That must be old, as in a real topic of this age, or
  // Kafka's timestamp lookups never reach the later segments.
  utimesSync(join(golden.dir, `${PLAIN}-0`, "00000000000000000000.log"), 0, 0);
  return golden.dir;
}
afterEach(() => Program.killAll());
afterAll(() => {
  for (const golden of opened) golden.remove();
});

const linesOf = (text: string) => text.split("\n").filter((line) => line !== "");

/** A topic as librdkafka reads it. */
async function throughKcat(address: string, topic: string): Promise<string[]> {
  const { stdout } = await mustRun(["kcat", "-b", address, "-C", "-t", topic, "-o", "beginning", "-e", "-q", "-J"]);
  return linesOf(stdout).map((line) => line.replace(/,"broker":\d+/, ""));
}

/** A topic as the Java consumer reads it. */
async function throughJava(address: string, topic: string, count: number): Promise<string[]> {
  const shown = ["timestamp", "offset", "key", "value", "headers"].flatMap((what) => [
    "--formatter-property",
    `print.${what}=true`,
  ]);
  const { stdout } = await kafkaTool(TOOLS.consoleConsumer, [
    ...["--bootstrap-server", address, "--topic", topic, "--from-beginning", "--max-messages", String(count)],
    ...["--timeout-ms", "60000", ...shown],
  ]);
  return linesOf(stdout);
}

async function offsetsAt(address: string): Promise<string[]> {
  const wanted = TIMES.map((time) => mustRun(["kcat", "-b", address, "-Q", "-t", `${PLAIN}:0:${time}`]));
  return (await Promise.all(wanted)).map(({ stdout }, index) => `${TIMES[index]} ${stdout.trim()}`);
}

interface Broker {
  readonly address: string;
  stop(): Promise<void>;
}

async function told(broker: Broker) {
  const { address } = broker;
  const kcat = await throughKcat(address, PLAIN);
  const java = await throughJava(address, PLAIN, RECORDS);
  const offsets = await offsetsAt(address);
  await broker.stop();
  return { kcat, java, offsets };
}

const CLEANER = { "log.cleaner.backoff.ms": "200", "log.initial.task.delay.ms": "100" };
const settings = Object.entries(CLEANER).flatMap(([name, value]) => ["--set", `${name}=${value}`]);

/** Makes the broker compact all but the last segment, and returns the remaining records. */
async function compacted(broker: Broker, dir: string): Promise<string[]> {
  await throughKcat(broker.address, COMPACTED); // Millrace compacts logs that are open
  await kafkaTool(TOOLS.configs, [
    ...["--bootstrap-server", broker.address, "--alter", "--entity-type", "topics", "--entity-name", COMPACTED],
    ...["--add-config", "min.compaction.lag.ms=0,min.cleanable.dirty.ratio=0.01"],
  ]);
  const deadline = performance.now() + CLEANING_TIMEOUT_MS;
  while (!/^old\.keys 0 [1-9]/m.test(readFileSync(join(dir, "cleaner-offset-checkpoint"), "utf8"))) {
    if (performance.now() > deadline) throw new Error(`${dir} is not compacted`);
    await Bun.sleep(50);
  }
  const left = await throughKcat(broker.address, COMPACTED);
  await broker.stop();
  return left;
}

/** What kafka-dump-log shows of each record that is left, with its batch's format and codec. */
async function dumped(dir: string): Promise<string[]> {
  const log = join(dir, `${COMPACTED}-0`, "00000000000000000000.log");
  const { stdout } = await kafkaTool(TOOLS.dumpLog, ["--print-data-log", "--deep-iteration", "--files", log]);
  expect(stdout).not.toContain("isvalid: false");
  let about = "";
  return linesOf(stdout).flatMap((line) => {
    if (!line.startsWith("|")) about = /magic: \d+ compresscodec: \w+/.exec(line)?.[0] ?? "";
    return line.startsWith("|") ? [`${about} ${line}`] : [];
  });
}

describe.skipIf(WHY_NOT !== null)("message formats 0 and 1", () => {
  test(
    "both brokers serve the same, to the Java consumer and to librdkafka",
    async () => {
      const ours = unpacked();
      const theirs = unpacked();
      const mine = await told(await Millrace.start({ dataDir: ours }));
      expect(await problemsIn(ours)).toBe("");
      expect(mine.kcat).toHaveLength(RECORDS);
      expect(mine.java).toHaveLength(RECORDS);
      expect(mine).toEqual(await told(await Kafka.start({ dataDir: theirs })));
    },
    TIMEOUT_MS,
  );

  test(
    "both compact them into the same records, and open what the other left",
    async () => {
      const ours = unpacked();
      const theirs = unpacked();
      const mine = await compacted(await Millrace.start({ dataDir: ours, args: settings }), ours);
      expect(await problemsIn(ours)).toBe("");
      const yours = await compacted(await Kafka.start({ dataDir: theirs, properties: CLEANER }), theirs);
      expect(mine.length).toBeLessThan(60);
      expect(mine).toEqual(yours);
      const myDump = await dumped(ours);
      const yourDump = await dumped(theirs);
      expect(myDump).toEqual(yourDump);
      expect(myDump.every((line) => line.startsWith("magic: 2"))).toBe(true);
      expect(await problemsIn(theirs), "millrace check of what Kafka compacted").toBe("");
      const kafka = await Kafka.start({ dataDir: ours });
      expect(await throughKcat(kafka.address, COMPACTED)).toEqual(mine);
      await kafka.stop();
      const millrace = await Millrace.start({ dataDir: theirs });
      expect(await throughKcat(millrace.address, COMPACTED)).toEqual(mine);
      await millrace.stop();
    },
    TIMEOUT_MS,
  );
});
