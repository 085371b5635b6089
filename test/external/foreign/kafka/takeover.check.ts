/**
 * Millrace takes over clusters of several Apache Kafka releases node by node, with metadata.log.dir separate from
 * log.dirs, and gives them back.
 */
import { afterEach, beforeEach, expect, test } from "bun:test";
import { mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { METADATA_VERSION_LATEST } from "../../../../engine/cluster/metadata/record_versions.ts";
import { formatProperties } from "../../../../engine/core/config/properties.ts";
import { MAIN, millrace } from "../../../support/cli/harness.ts";
import { eventually } from "../../../support/node/nodes.ts";
import { JAVA } from "../../../support/programs/java.ts";
import { Program, freePorts, hasProgram, mustRun } from "../../../support/programs/process.ts";
import {
  BROKER_JAVA,
  KAFKA_CLUSTER_ID,
  KAFKA_VERSION,
  LOG_SETTINGS,
  cacheDir,
  fetchJars,
  startKafkaServer,
} from "../../../support/kafka/kafka.ts";

const TIMEOUT_MS = 600_000;
const RELEASES = [
  { version: "3.9.1", pom: "pom-3.9.xml", level: 21 },
  { version: "4.3.1", pom: "pom-4.3.xml", level: 30 },
  { version: KAFKA_VERSION, pom: "pom.xml", level: METADATA_VERSION_LATEST },
];
const IS_POSSIBLE = hasProgram("java") && hasProgram("mvn");
if (!IS_POSSIBLE) console.error("skipped: taking over Kafka: no java or no mvn on this machine");

let root: string;
beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), "millrace-takeover-"));
});
afterEach(async () => {
  await Program.killAll();
  rmSync(root, { recursive: true, force: true });
});

const [controllerPort, ...ports] = freePorts(3) as [number, number, number];

/** Node 1 is the controller, too. Both kinds of process get the same file. */
function writeConfig(id: 1 | 2): string {
  const listener = `PLAINTEXT://127.0.0.1:${ports[id - 1]}`;
  const file = join(root, `${id}.properties`);
  writeFileSync(
    file,
    formatProperties(
      Object.entries({
        "node.id": String(id),
        "process.roles": id === 1 ? "broker,controller" : "broker",
        listeners: id === 1 ? `${listener},CONTROLLER://127.0.0.1:${controllerPort}` : listener,
        "advertised.listeners": listener,
        "controller.listener.names": "CONTROLLER",
        "controller.quorum.voters": `1@127.0.0.1:${controllerPort}`,
        "log.dirs": join(root, `data-${id}`),
        "metadata.log.dir": join(root, `metadata-${id}`),
        "broker.heartbeat.interval.ms": "500",
      }),
    ),
  );
  return file;
}

async function javaOf({ pom, version }: (typeof RELEASES)[number]): Promise<string[]> {
  const lib = join(cacheDir(), `kafka-${version}`, "lib");
  await fetchJars(pom, lib);
  return [...JAVA, ...BROKER_JAVA, `-Dlog4j2.configurationFile=${LOG_SETTINGS}`, "-cp", `${lib}/*`];
}

function format(java: readonly string[], config: string, ...flags: string[]) {
  return mustRun([...java, "kafka.tools.StorageTool", "format", "-t", KAFKA_CLUSTER_ID, "-c", config, ...flags]);
}

async function levelOfMetadata(): Promise<number> {
  const features = JSON.parse(await says("features describe --json")) as { feature: string; level: number }[];
  return features.find(({ feature }) => feature === "metadata.version")!.level;
}

async function replace(kafka: Program | null, config: string): Promise<Program> {
  await kafka?.stop();
  const ours = Program.start([process.execPath, MAIN, "serve", "--config", config]);
  await ours.waitFor(/^millrace ready/m, TIMEOUT_MS);
  return ours;
}

/** Runs a Millrace command against node 2. */
async function says(line: string, input = ""): Promise<string> {
  const { code, error, out } = await millrace([...line.split(" "), "-b", `127.0.0.1:${ports[1]}`], input);
  expect(code, error).toBe(0);
  return out;
}

function untilInSync(topic: string): Promise<string> {
  return eventually(
    () => says(`topics --describe --topic ${topic}`),
    (text) => /Isr: (1,2|2,1)/.test(text),
  );
}

test.skipIf(!IS_POSSIBLE).each(RELEASES)(
  "from Kafka $version and back, records stay, and partitions can be reassigned under Kafka's controller",
  async (release) => {
    const java = await javaOf(release);
    const startKafka = (config: string) => startKafkaServer([...java, "kafka.Kafka", config]);
    const configs = [writeConfig(1), writeConfig(2)] as const;
    await Promise.all(configs.map((config) => format(java, config)));
    const kafkas = await Promise.all([startKafka(configs[0]), startKafka(configs[1])]);
    await says("topics --create --topic orders --replica-assignment 2:1");
    await says("topics --create --topic grown --replica-assignment 1");
    await says("produce --topic orders", "one\n");

    const second = await replace(kafkas[1], configs[1]);
    await untilInSync("orders");
    await says("produce --topic orders", "two\n");
    const plan = join(root, "plan.json");
    writeFileSync(
      plan,
      JSON.stringify({ version: 1, partitions: [{ topic: "grown", partition: 0, replicas: [1, 2] }] }),
    );
    await says(`reassign --execute --reassignment-json-file ${plan}`);
    await untilInSync("grown");

    const first = await replace(kafkas[0], configs[0]);
    await untilInSync("orders");
    await says("produce --topic orders", "three\n");
    expect(await says("consume --topic orders --from-beginning --exit-at-end")).toBe("one\ntwo\nthree\n");
    for (const id of [1, 2]) {
      expect(readdirSync(join(root, `metadata-${id}`)).filter((name) => name.endsWith("-0"))).toEqual([
        "__cluster_metadata-0",
      ]);
    }
    expect(second.output + first.output).not.toMatch(/Z error /);
    expect(await levelOfMetadata()).toBe(release.level);

    for (const [at, ours] of [[1, second] as const, [0, first] as const]) {
      expect(await ours.stop()).toBe(0);
      await startKafka(configs[at]);
      await untilInSync("orders");
    }
    await says("produce --topic orders", "four\n");
    expect(await says("consume --topic orders --from-beginning --exit-at-end")).toBe("one\ntwo\nthree\nfour\n");
  },
  TIMEOUT_MS,
);

test.skipIf(!IS_POSSIBLE)(
  "a new cluster begins with the features and users that Kafka's storage tool has written",
  async () => {
    const java = await javaOf(RELEASES.at(-1)!);
    const configs = [writeConfig(1), writeConfig(2)];
    const user = ["--add-scram", "SCRAM-SHA-256=[name=first,password=secret]"];
    await Promise.all(configs.map((config) => format(java, config, ...user)));
    const [, second] = await Promise.all(configs.map((config) => replace(null, config)));
    await says("topics --create --topic orders --replica-assignment 2:1");
    // Kafka's broker has no bootstrap snapshot, so it knows only what the log has.
    await second!.stop();
    await startKafkaServer([...java, "kafka.Kafka", configs[1]!]);
    await untilInSync("orders");
    expect(await levelOfMetadata()).toBe(METADATA_VERSION_LATEST);
    expect(await says("configs --describe --entity-type users")).toContain("first");
  },
  TIMEOUT_MS,
);
