/**
 * The admin API side by side: the same requests to Apache Kafka and to Millrace, and the answers compared
 * field by field. Texts for people may differ, codes may not; what differs on purpose says why, and must
 * still differ.
 */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Client } from "../../../../engine/cluster/client/client.ts";
import { findApi } from "../../../../engine/core/wire/apis.ts";
import type { Fields, Message } from "../../../../engine/core/wire/schema.ts";
import { Millrace } from "../../../support/programs/millrace.ts";
import { Program } from "../../../support/programs/process.ts";
import { ADMIN_STEPS, ADMIN_TOOLS, STORED_STEPS } from "./admin_steps.ts";
import type { AdminStep, Json, Side } from "./admin_steps.ts";
import { formatKafka, Kafka, kafkaTool, whyNoKafka } from "../../../support/kafka/kafka.ts";

const TIMEOUT_MS = 900_000;
const SETTLE_MS = 120_000;
/** APIs that change nothing, and may be asked again. */
const READING = new Set([32, 35, 46, 48, 50, 55, 60, 74, 75]);
const WHY_NOT = whyNoKafka();
if (WHY_NOT !== null) console.error(`skipped: the admin API beside Kafka's: ${WHY_NOT}`);

/** Said by both: what Kafka's own server.properties says for one node. */
const PROPERTIES = {
  "offsets.topic.replication.factor": "1",
  "offsets.topic.num.partitions": "1",
  "transaction.state.log.replication.factor": "1",
  "transaction.state.log.min.isr": "1",
  "transaction.state.log.num.partitions": "1",
  "share.coordinator.state.topic.replication.factor": "1",
  "share.coordinator.state.topic.min.isr": "1",
  "group.initial.rebalance.delay.ms": "0",
};

let root: string;
let millrace: Millrace;
let kafka: Kafka;
let sides: { readonly ours: Side; readonly theirs: Side };

beforeAll(async () => {
  if (WHY_NOT !== null) return;
  root = mkdtempSync(join(tmpdir(), "millrace-admin-"));
  const kafkaDir = join(root, "kafka");
  await formatKafka({ dataDir: kafkaDir, release: "4.3" }); // the feature levels of a new Millrace
  const properties = join(root, "server.properties");
  writeFileSync(properties, Object.entries(PROPERTIES).map(([name, value]) => `${name}=${value}\n`).join(""));
  const dataDir = join(root, "millrace");
  [kafka, millrace] = await Promise.all([
    Kafka.start({ dataDir: kafkaDir }),
    Millrace.start({ dataDir, args: ["--config", properties] }),
  ]);
  sides = { ours: await sideOf(millrace.port, dataDir), theirs: await sideOf(kafka.port, kafkaDir) };
}, TIMEOUT_MS);

afterAll(async () => {
  await Program.killAll();
  if (root !== undefined) rmSync(root, { recursive: true, force: true });
});

async function sideOf(port: number, dir: string): Promise<Side> {
  const client = await Client.connect({ host: "127.0.0.1", port, clientId: "admin-check" });
  return {
    port,
    dir,
    async ask(key, version, request) {
      const api = findApi(key)!;
      const call = { request: api.request as Message<Fields>, response: api.response as Message<Fields> };
      return (await client.call(call, request as never, version)) as Json;
    },
  };
}

async function askBoth(step: AdminStep): Promise<{ theirs: Json; ours: Json }> {
  const [theirs, ours] = await Promise.all([sides.theirs, sides.ours].map(async (side) =>
    comparable(await side.ask(step.key, step.version, step.request(side)), side, step)));
  return { theirs: theirs!, ours: ours! };
}

/** Without what must differ between two brokers, and in an order of its own. */
function comparable(answer: Json, side: Side, step: AdminStep): Json {
  const walk = (value: Json, name: string): Json => {
    if (name === "throttleTimeMs" || step.ignored?.includes(name) === true) return "-";
    if (name === "errorMessage" || name === "documentation") return value === null || value === "" ? value : "text";
    if (typeof value === "string") {
      return value.replaceAll(side.dir, "DIR").replaceAll(String(side.port), "PORT");
    }
    if (typeof value === "number") return value === side.port ? "PORT" : value;
    if (Array.isArray(value)) {
      const walked = value.map((each) => walk(each, ""));
      return walked.sort((one, other) => (JSON.stringify(one) < JSON.stringify(other) ? -1 : 1));
    }
    if (value === null || typeof value !== "object" || value instanceof Uint8Array) return value;
    return Object.fromEntries(Object.entries(value).map(([key, each]) => [key, walk(each, key)]));
  };
  const walked = walk(answer, "");
  return step.select === undefined ? walked : step.select(walked);
}

describe.skipIf(WHY_NOT !== null)("the same answer to", () => {
  for (const step of ADMIN_STEPS) {
    const name = `${findApi(step.key)!.name} ${step.version}: ${step.what}`;
    test(step.differs === undefined ? name : `${name}, except: ${step.differs}`, async () => {
      let { theirs, ours } = await askBoth(step);
      // Kafka grants a change before all of it is in force there.
      const until = performance.now() + SETTLE_MS;
      while (READING.has(step.key) && !Bun.deepEquals(ours, theirs) && performance.now() < until) {
        await Bun.sleep(50);
        ({ theirs, ours } = await askBoth(step));
      }
      if (step.differs === undefined) expect(ours).toEqual(theirs);
      else expect(ours).not.toEqual(theirs);
    }, TIMEOUT_MS);
  }
});

describe.skipIf(WHY_NOT !== null)("Kafka's tool says the same of both:", () => {
  for (const tool of ADMIN_TOOLS) {
    test(tool.what, async () => {
      const [theirs, ours] = await Promise.all([sides.theirs, sides.ours].map(async (side) => {
        const args = tool.args(`127.0.0.1:${side.port}`);
        const result = await kafkaTool(tool.className, args, { mayFail: true });
        const said = result.stdout.replaceAll(side.dir, "DIR").replaceAll(String(side.port), "PORT");
        return { code: result.code, lines: (tool.select?.(said) ?? said).split("\n").sort() };
      }));
      expect(theirs!.lines.join("")).not.toBe("");
      expect(ours).toEqual(theirs!);
    }, TIMEOUT_MS);
  }
});

describe.skipIf(WHY_NOT !== null)("a Kafka that opens our directory tells what was stored in it:", () => {
  let before: Json[];
  let heir: Kafka;
  let side: Side;

  beforeAll(async () => {
    before = [];
    for (const step of STORED_STEPS) {
      const answer = await sides.ours.ask(step.key, step.version, step.request(sides.ours));
      before.push(comparable(answer, sides.ours, step));
    }
    await millrace.stop();
    heir = await Kafka.start({ dataDir: sides.ours.dir });
    side = await sideOf(heir.port, sides.ours.dir);
  }, TIMEOUT_MS);

  for (const [index, step] of STORED_STEPS.entries()) {
    test(`${findApi(step.key)!.name}: ${step.what}`, async () => {
      const ask = async () => comparable(await side.ask(step.key, step.version, step.request(side)), side, step);
      let answer = await ask();
      // Kafka says "started" a little before all that it has read is in force.
      const until = performance.now() + SETTLE_MS;
      while (!Bun.deepEquals(answer, before[index]!) && performance.now() < until) {
        await Bun.sleep(50);
        answer = await ask();
      }
      expect(answer).toEqual(before[index]!);
    }, TIMEOUT_MS);
  }

  test("without a word of complaint", () => {
    expect(heir.complaints()).toEqual([]);
  });
});
