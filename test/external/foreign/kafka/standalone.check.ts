/**
 * Tests directories whose voter set is in the metadata log (`format --standalone`, as in Apache Kafka 4.3's
 * quickstart). Kafka and Millrace must each open what the other has formatted and served.
 */
import { afterAll, describe, expect, test } from "bun:test";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { ErrorCode } from "../../../../engine/core/model/error_code.ts";
import { formatProperties } from "../../../../engine/core/config/properties.ts";
import { metadataRequest, metadataResponse } from "../../../../engine/core/wire/api/03_metadata.ts";
import { createTopicsRequest, createTopicsResponse } from "../../../../engine/core/wire/api/19_create_topics.ts";
import { ask, eventually } from "../../../support/node/nodes.ts";
import { MAIN, millrace } from "../../../support/programs/millrace.ts";
import { Program, freePorts } from "../../../support/programs/process.ts";
import { KAFKA_CLUSTER_ID, Kafka, kafkaTool, whyNoKafka } from "../../../support/kafka/kafka.ts";

const TIMEOUT_MS = 900_000;
const WHY_NOT = whyNoKafka();
if (WHY_NOT !== null) console.error(`skipped: standalone directories: ${WHY_NOT}`);
const root = mkdtempSync(join(tmpdir(), "millrace-standalone-"));
afterAll(async () => {
  await Program.killAll();
  rmSync(root, { recursive: true, force: true });
});

interface Place {
  readonly file: string;
  readonly dataDir: string;
  readonly port: number;
  readonly text: string;
}

function place(name: string): Place {
  const [port, controllerPort] = freePorts(2) as [number, number];
  const dataDir = join(root, name);
  const listeners = `PLAINTEXT://127.0.0.1:${port},CONTROLLER://127.0.0.1:${controllerPort}`;
  const text = formatProperties(
    Object.entries({
      "process.roles": "broker,controller",
      "node.id": "1",
      "log.dirs": dataDir,
      "controller.quorum.bootstrap.servers": `127.0.0.1:${controllerPort}`,
      "controller.listener.names": "CONTROLLER",
      listeners: listeners,
      "advertised.listeners": listeners,
      "offsets.topic.replication.factor": "1",
    }),
  );
  const file = `${dataDir}.properties`;
  writeFileSync(file, text);
  return { file, dataDir, port, text };
}

const FORMAT = ["format", "--standalone", "-t", KAFKA_CLUSTER_ID, "-c"];

async function withOurs({ file }: Place, work: () => Promise<void>): Promise<void> {
  const program = Program.start([process.execPath, MAIN, "serve", "--config", file]);
  await program.waitFor(/^millrace ready/m, TIMEOUT_MS);
  await work();
  expect(await program.stop()).toBe(0);
}

async function withKafkas({ dataDir, port, text }: Place, work: () => Promise<void>): Promise<void> {
  const kafka = await Kafka.start({ dataDir, port, propertiesText: () => text });
  await work();
  await kafka.stop();
}

async function create(port: number, name: string): Promise<void> {
  const topics = [{ name, numPartitions: 1, replicationFactor: 1, assignments: [], configs: [] }];
  await eventually(
    () => ask(port, createTopicsRequest, createTopicsResponse, { topics, timeoutMs: 30_000 }),
    ({ topics: [topic] }) => topic!.errorCode === ErrorCode.NONE,
  );
}

async function names(port: number): Promise<string[]> {
  const { topics } = await eventually(
    () => ask(port, metadataRequest, metadataResponse, { topics: null, allowAutoTopicCreation: false }),
    ({ topics: found }) => found.length > 0,
  );
  return topics.map(({ name }) => name!).toSorted();
}

describe.skipIf(WHY_NOT !== null)("a standalone directory", () => {
  test(
    "of ours goes on with Kafka, and comes back",
    async () => {
      const ours = place("ours");
      mkdirSync(ours.dataDir);
      expect((await millrace([...FORMAT, ours.file])).code).toBe(0);
      await withOurs(ours, () => create(ours.port, "a"));
      await withKafkas(ours, () => create(ours.port, "b"));
      await withOurs(ours, async () => expect(await names(ours.port)).toEqual(["a", "b"]));
    },
    TIMEOUT_MS,
  );

  test(
    "of Kafka's goes on with us, and comes back",
    async () => {
      const theirs = place("theirs");
      mkdirSync(theirs.dataDir);
      await kafkaTool("kafka.tools.StorageTool", [...FORMAT, theirs.file]);
      await withOurs(theirs, () => create(theirs.port, "a"));
      await withKafkas(theirs, async () => {
        await create(theirs.port, "b");
        expect(await names(theirs.port)).toEqual(["a", "b"]);
      });
    },
    TIMEOUT_MS,
  );
});
