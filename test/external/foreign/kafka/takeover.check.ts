/** Millrace takes over an Apache Kafka 3.9 cluster node by node, with metadata.log.dir separate from log.dirs. */
import { afterAll, expect, test } from "bun:test";
import { mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { formatProperties } from "../../../../engine/core/config/properties.ts";
import { MAIN, millrace } from "../../../support/cli/harness.ts";
import { eventually } from "../../../support/node/nodes.ts";
import { JAVA } from "../../../support/programs/java.ts";
import { Program, freePorts, hasProgram, mustRun } from "../../../support/programs/process.ts";
import { BROKER_JAVA, KAFKA_CLUSTER_ID, cacheDir, fetchJars, startKafkaServer } from "../../../support/kafka/kafka.ts";

const TIMEOUT_MS = 600_000;
const LIB = join(cacheDir(), "kafka-3.9.1", "lib");
const KAFKA_JAVA = [...JAVA, ...BROKER_JAVA, "-cp", `${LIB}/*`];
const IS_POSSIBLE = hasProgram("java") && hasProgram("mvn");
if (!IS_POSSIBLE) console.error("skipped: taking over Kafka 3.9: no java or no mvn on this machine");

const root = mkdtempSync(join(tmpdir(), "millrace-takeover-"));
afterAll(async () => {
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

async function startKafka(config: string): Promise<Program> {
  await mustRun([...KAFKA_JAVA, "kafka.tools.StorageTool", "format", "-t", KAFKA_CLUSTER_ID, "-c", config]);
  return startKafkaServer([...KAFKA_JAVA, "kafka.Kafka", config]);
}

async function replace(kafka: Program, config: string): Promise<Program> {
  await kafka.stop();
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

test.skipIf(!IS_POSSIBLE)(
  "records stay, and partitions can be reassigned while the controller is still Kafka's",
  async () => {
    await fetchJars("pom-3.9.xml", LIB);
    const configs = [writeConfig(1), writeConfig(2)] as const;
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
    expect([await second.stop(), await first.stop()]).toEqual([0, 0]);
  },
  TIMEOUT_MS,
);
