/**
 * One data directory, two brokers: Apache Kafka opens what Millrace wrote and Millrace what Kafka
 * wrote, after clean stops and after kill -9, with snapshots of the metadata and without, and back again.
 * Every record, offset and config must be the same to the eyes of a third program.
 */
import { afterAll, afterEach, describe, expect, test } from "bun:test";
import { existsSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { JOURNAL_DIRECTORY } from "../../../../engine/storage/log/directory_names.ts";
import { type GoldenName, unpackGolden } from "../../../support/golden.ts";
import { differences, type Everything, fillBroker, readEverything, topicConfigs, withoutFront } from "../../../support/programs/everything.ts";
import { endTransaction, fillGroups, type GroupsTold, readGroups } from "../../../support/programs/groups.ts";
import { Load } from "../../../support/programs/load.ts";
import { Millrace, problemsIn, recover } from "../../../support/programs/millrace.ts";
import { Program } from "../../../support/programs/process.ts";
import { SeededRandom, seedFromEnvironment } from "../../../support/programs/seeded_random.ts";
import { formatKafka, Kafka, whyNoKafka } from "../../../support/kafka/kafka.ts";

const TIMEOUT_MS = 900_000;
/** Acknowledged before a broker under load is killed. */
const UNDER_LOAD_RECORDS = 1_000;
const WHY_NOT = whyNoKafka();
if (WHY_NOT !== null) console.error(`skipped: exchange of directories: ${WHY_NOT}`);

/**
 * What Kafka says besides when it recovers: a killed Millrace leaves preallocated, unwritten tails, and a
 * high watermark may not have been written down since the log start moved.
 */
const HARMLESS_AFTER_KILL = [
  /Found invalid messages in log segment/,
  /Corruption found in segment/,
  /Non-monotonic update of high watermark .* to \(offset=0, /,
];

const NO_INDEX = "Could not find offset index file corresponding to log file";

/** Millrace keeps the index of a short active segment in memory. Every other segment must have its index file. */
function unindexedActiveSegments(dataDir: string): string[] {
  return readdirSync(dataDir).filter((name) => /-\d+$/.test(name)).flatMap((folder) => {
    const names = readdirSync(join(dataDir, folder)).sort();
    const active = names.findLast((name) => name.endsWith(".log"));
    return active === undefined || names.includes(active.replace(".log", ".index")) ? [] : [join(dataDir, folder, active)];
  });
}

/** Logs that Kafka scanned at its start. After a clean stop: the metadata log alone, as always. */
function recoveredLogs(kafka: Kafka): string[] {
  const lines = kafka.log.matchAll(/partition=([^,]+), [^\n]*Recovering unflushed segment/g);
  return [...new Set([...lines].map((match) => match[1]!))].sort();
}

const roots: string[] = [];
function newDir(): string {
  const root = mkdtempSync(join(tmpdir(), "millrace-exchange-"));
  roots.push(root);
  return join(root, "data");
}
afterEach(async () => {
  await Program.killAll();
});
afterAll(() => {
  for (const root of roots) rmSync(root, { recursive: true, force: true });
});

type End = "stop" | "kill";

/** Starts Millrace, does the work, ends it, and looks for damage. */
async function withMillrace<T>(dataDir: string, end: End, work: (broker: Millrace) => Promise<T>): Promise<T> {
  const broker = await Millrace.start({ dataDir });
  const result = await work(broker);
  await (end === "stop" ? broker.stop() : broker.kill());
  expect(await problemsIn(dataDir), "millrace check").toBe("");
  if (end === "kill") await recover(dataDir);
  return result;
}

/** `before` is how the broker before it ended. */
async function withKafka<T>(
  dataDir: string,
  { before, end }: { readonly before: End; readonly end: End },
  work: (kafka: Kafka) => Promise<T>,
  properties: Readonly<Record<string, string>> = {},
): Promise<T> {
  const rebuilt = before === "kill" ? unindexedActiveSegments(dataDir) : [];
  const kafka = await Kafka.start({ dataDir, properties });
  const result = await work(kafka);
  await (end === "stop" ? kafka.stop() : kafka.kill());
  const complaints = kafka.complaints(before === "kill" ? HARMLESS_AFTER_KILL : [])
    .filter((line) => !rebuilt.some((path) => line.includes(`${NO_INDEX} ${path},`)));
  expect(complaints, "Kafka's complaints").toEqual([]);
  return result;
}

async function until(isSo: () => boolean | Promise<boolean>): Promise<void> {
  const deadline = performance.now() + 180_000;
  while (!await isSo()) {
    if (performance.now() > deadline) throw new Error("still not so");
    await Bun.sleep(50);
  }
}

/** Kafka leaves out of its list what it has not begun to load. */
async function expectGroups(expected: GroupsTold, port: number): Promise<void> {
  const count = Object.keys(expected).length;
  await until(async () => Object.keys(await readGroups(port)).length >= count);
  expect(await readGroups(port)).toEqual(expected);
}

async function expectSame(expected: Everything, address: string): Promise<void> {
  expect(differences(expected, await readEverything(address))).toEqual([]);
}

/** After a kill of Kafka: it may have forgotten which records were deleted, none else. */
async function expectSameBehindStarts(expected: Everything, address: string): Promise<void> {
  expect(differences(expected, withoutFront(await readEverything(address), expected))).toEqual([]);
}

describe.skipIf(WHY_NOT !== null)("one directory, two brokers", () => {
  for (const end of ["stop", "kill"] as const) {
    test(`Kafka opens what Millrace wrote before a ${end}, and gives it back`, async () => {
      const dataDir = newDir();
      const written = await withMillrace(dataDir, end, async (broker) => {
        await fillBroker(broker.address, "m");
        return readEverything(broker.address);
      });
      expect(Object.keys(written).length).toBe(5 * 2 + 1 + 1 + 3);
      const both = await withKafka(dataDir, { before: end, end }, async (kafka) => {
        await expectSame(written, kafka.address);
        expect(await topicConfigs(kafka.address, "m-empty")).toEqual({ "max.message.bytes": "123456" });
        if (end === "stop") expect(recoveredLogs(kafka)).toEqual(["__cluster_metadata-0"]);
        await fillBroker(kafka.address, "k");
        return readEverything(kafka.address);
      });
      const all = await withMillrace(dataDir, "stop", async (broker) => {
        await (end === "stop" ? expectSame : expectSameBehindStarts)(both, broker.address);
        expect(await topicConfigs(broker.address, "k-empty")).toEqual({ "max.message.bytes": "123456" });
        await fillBroker(broker.address, "m2");
        return readEverything(broker.address);
      });
      await withKafka(dataDir, { before: "stop", end: "stop" }, (kafka) => expectSame(all, kafka.address));
    }, TIMEOUT_MS);
  }

  for (const end of ["stop", "kill"] as const) {
    test(`groups, their offsets and open transactions survive a ${end} and a change of brokers`, async () => {
      const dataDir = newDir();
      const written = await withMillrace(dataDir, end, async ({ port }) => {
        const open = await fillGroups(port, "m");
        return { open, told: await readGroups(port) };
      });
      expect(Object.keys(written.told)).toEqual(["m-classic", "m-consumer", "m-simple", "m-transactional"]);
      const both = await withKafka(dataDir, { before: end, end }, async ({ port }) => {
        await expectGroups(written.told, port);
        await endTransaction(port, written.open);
        const open = await fillGroups(port, "k");
        await until(async () => (await readGroups(port))["m-transactional"]?.offsets["m-topic-2"] !== "unstable");
        return { open, told: await readGroups(port) };
      });
      expect(both.told["m-transactional"]!.offsets["m-topic-2"]).toStartWith("301 ");
      expect(both.told["k-transactional"]!.offsets["k-topic-1"]).toBe("unstable");
      const last = await withMillrace(dataDir, "stop", async ({ port }) => {
        await expectGroups(both.told, port);
        await endTransaction(port, both.open);
        await until(async () => !JSON.stringify(await readGroups(port)).includes("unstable"));
        return readGroups(port);
      });
      expect(last["k-transactional"]!.offsets["k-topic-2"]).toStartWith("301 ");
      await withKafka(dataDir, { before: "stop", end: "stop" }, ({ port }) => expectGroups(last, port));
    }, TIMEOUT_MS);
  }

  test("the server.properties of docs/reference/kafka-compatibility.md opens a directory that Millrace wrote", async () => {
    const docs = readFileSync(join(import.meta.dir, "../../../../docs/reference/kafka-compatibility.md"), "utf8");
    const page = /^```properties\n([^]*?)^```$/m.exec(docs)![1]!;
    const dataDir = newDir();
    const written = await withMillrace(dataDir, "stop", async (broker) => {
      await fillBroker(broker.address, "m");
      return readEverything(broker.address);
    });
    const kafka = await Kafka.start({
      dataDir,
      propertiesText: ({ client, controller }) =>
        page.replaceAll(":9092", `:${client}`).replaceAll(":9093", `:${controller}`)
          .replace(/^log\.dirs=.*$/m, `log.dirs=${dataDir}`),
    });
    await expectSame(written, kafka.address);
    await kafka.stop();
    expect(kafka.complaints()).toEqual([]);
  }, TIMEOUT_MS);

  test("Kafka rebuilds the indexes that a Millrace had in memory when it was killed after a checkpoint", async () => {
    const dataDir = newDir();
    const checkpoint = join(dataDir, "recovery-point-offset-checkpoint");
    const written = await withMillrace(dataDir, "kill", async (broker) => {
      await fillBroker(broker.address, "m");
      await until(() => existsSync(checkpoint) && /^m-none 0 [1-9]/m.test(readFileSync(checkpoint, "utf8")));
      return readEverything(broker.address);
    });
    await withKafka(dataDir, { before: "kill", end: "stop" }, async (kafka) => {
      await expectSame(written, kafka.address);
      expect(kafka.log).toContain(`${NO_INDEX} ${dataDir}/m-none-0/`);
    });
    expect(await problemsIn(dataDir)).toBe("");
  }, TIMEOUT_MS);

  test("Kafka refuses a directory with a journal until it was recovered", async () => {
    const dataDir = newDir();
    const written = await withMillrace(dataDir, "stop", async (broker) => {
      await fillBroker(broker.address, "m");
      return readEverything(broker.address);
    });
    mkdirSync(join(dataDir, JOURNAL_DIRECTORY));
    await expect(Kafka.start({ dataDir })).rejects.toThrow(JOURNAL_DIRECTORY);
    await recover(dataDir);
    await withKafka(dataDir, { before: "kill", end: "stop" }, (kafka) => expectSame(written, kafka.address));
  }, TIMEOUT_MS);

  test("Millrace opens a directory whose metadata Kafka has snapshotted, and Kafka opens it again", async () => {
    const dataDir = newDir();
    const properties = { "metadata.log.max.record.bytes.between.snapshots": "3000" };
    await formatKafka({ dataDir, properties });
    const written = await withKafka(dataDir, { before: "stop", end: "stop" }, async (kafka) => {
      await fillBroker(kafka.address, "k");
      return readEverything(kafka.address);
    }, properties);
    const both = await withMillrace(dataDir, "stop", async (broker) => {
      await expectSame(written, broker.address);
      await fillBroker(broker.address, "m");
      return readEverything(broker.address);
    });
    await withKafka(dataDir, { before: "stop", end: "stop" }, (kafka) => expectSame(both, kafka.address), properties);
  }, TIMEOUT_MS);

  test("producers go on while Millrace and Kafka take turns, each killed under load", async () => {
    const dataDir = newDir();
    const seed = seedFromEnvironment();
    const load = new Load({
      topics: [
        { name: "plain", partitions: 2, configs: {} },
        { name: "rolled-often", partitions: 1, configs: { "segment.ms": "100" } },
        { name: "rolled-by-size", partitions: 1, configs: { "segment.bytes": "1048576" } },
      ],
      idempotentProducers: 2,
      plainProducers: 1,
      inFlightMax: 5,
      recordsPerBatchMax: 20,
      valueBytesMax: 200,
      random: new SeededRandom(seed),
      pauseMs: 1,
    });
    for (let round = 0; round < 6; round++) {
      const isKafka = round % 2 === 1;
      const broker = isKafka ? await Kafka.start({ dataDir }) : await Millrace.start({ dataDir });
      if (round === 0) await load.createTopics(broker.port);
      const where = `seed ${seed}, round ${round} on ${isKafka ? "Kafka" : "Millrace"}`;
      if (isKafka) {
        expect(await load.verify(broker.port, true), where).toEqual([]);
        load.acknowledgeStored();
      }
      await load.settle(broker.port); // what the other left unanswered: stored there or not, never twice
      expect(await load.verify(broker.port, true), where).toEqual([]);
      const before = load.acknowledgedRecords;
      const running = load.run(broker.port);
      await until(() => load.acknowledgedRecords > before + UNDER_LOAD_RECORDS);
      await broker.kill();
      await running;
      if (!isKafka) {
        expect(await problemsIn(dataDir), where).toBe("");
        await recover(dataDir);
      }
    }
    const last = await Millrace.start({ dataDir });
    await load.settle(last.port);
    expect(await load.verify(last.port, true), `seed ${seed}, at last`).toEqual([]);
    await last.stop();
    expect(await problemsIn(dataDir)).toBe("");
  }, TIMEOUT_MS);

  for (const name of ["clean", "killed", "snapshotted", "trimmed", "transactions"] as const satisfies GoldenName[]) {
    test(`the golden directory "${name}" serves the same from both, by turns`, async () => {
      const golden = unpackGolden(name);
      try {
        const first = await withMillrace(golden.dir, "kill", async (broker) => {
          const found = await readEverything(broker.address);
          for (const [topic, records] of Object.entries(golden.records)) {
            // kcat passes over control records and aborted ones; so many it must be at least.
            const read = Object.entries(found).filter(([key]) => key.replace(/-\d+$/, "") === topic);
            const count = read.reduce((sum, [, content]) => sum + content.records.length, 0);
            expect(count, topic).toBeGreaterThanOrEqual(records.length);
          }
          await fillBroker(broker.address, "m");
          return readEverything(broker.address);
        });
        const second = await withKafka(golden.dir, { before: "kill", end: "kill" }, async (kafka) => {
          await expectSame(first, kafka.address);
          await fillBroker(kafka.address, "k");
          return readEverything(kafka.address);
        });
        await withMillrace(golden.dir, "stop", (broker) => expectSameBehindStarts(second, broker.address));
      } finally {
        golden.remove();
      }
    }, TIMEOUT_MS);
  }
});
