/**
 * Classic groups beside Kafka's: the same stories are told to Apache Kafka and to Millrace, and every answer
 * compared. Then one directory goes from one to the other and back, and members go on as if nothing had been.
 */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Millrace, recover } from "../../../support/programs/millrace.ts";
import { Program } from "../../../support/programs/process.ts";
import { beatOf, commitAll, joinOf, joinTwice, pair, STORIES, syncOf, tellGroups, Teller } from "./group_stories.ts";
import type { Json } from "./group_stories.ts";
import { HEARTBEAT_PROPERTIES, HEARTBEAT_SCENARIOS } from "./heartbeat_scenarios.ts";
import { formatKafka, Kafka, whyNoKafka } from "../../../support/kafka/kafka.ts";

const TIMEOUT_MS = 900_000;
const WHY_NOT = whyNoKafka();
if (WHY_NOT !== null) console.error(`skipped: classic groups beside Kafka's: ${WHY_NOT}`);

const PROPERTIES = {
  ...HEARTBEAT_PROPERTIES,
  "offsets.topic.replication.factor": "1",
  "offsets.topic.num.partitions": "1",
  "group.initial.rebalance.delay.ms": "0",
  "group.min.session.timeout.ms": "200",
  "group.max.size": "3",
};
const SMALL = { ...PROPERTIES, "group.max.size": "2" };
const LITTLE = new Set(["a full group"]);

const roots: string[] = [];

function newRoot(): string {
  const root = mkdtempSync(join(tmpdir(), "millrace-groups-"));
  roots.push(root);
  return root;
}

function startMillrace(dataDir: string, properties: Record<string, string>): Promise<Millrace> {
  const file = `${dataDir}.server.properties`;
  writeFileSync(file, Object.entries(properties).map(([name, value]) => `${name}=${value}\n`).join(""));
  return Millrace.start({ dataDir, args: ["--config", file] });
}

/** The topic that offsets are committed for, and a coordinator that is there. */
async function prepare(port: number): Promise<void> {
  const teller = new Teller(port);
  await teller.start("admin", "CreateTopics", 7, {
    topics: [{ name: "t", numPartitions: 2, replicationFactor: 1, assignments: [], configs: [] }],
    timeoutMs: 120_000,
  });
  await teller.until("admin", "FindCoordinator", 3, { key: "any", keyType: 0 }, (answer) => answer["errorCode"] === 0);
  const isReady = (answer: Json): boolean => (answer["groups"] as Json[])[0]!["errorCode"] === 0;
  await teller.until("admin", "DescribeGroups", 5, { groups: ["any"] }, isReady);
  teller.close();
}

afterAll(async () => {
  await Program.killAll();
  for (const root of roots) rmSync(root, { recursive: true, force: true });
});

describe.skipIf(WHY_NOT !== null)("classic groups beside Kafka's", () => {
  for (const [what, properties] of [["", PROPERTIES], [" of two at most", SMALL]] as const) {
    describe(`told to both${what}`, () => {
      const isSmall = properties === SMALL;
      const stories = Object.entries(STORIES).filter(([name]) => LITTLE.has(name) === isSmall);
      let ports: { readonly ours: number; readonly theirs: number };

      beforeAll(async () => {
        const root = newRoot();
        const kafkaDir = join(root, "kafka");
        await formatKafka({ dataDir: kafkaDir });
        const [kafka, millrace] = await Promise.all([
          Kafka.start({ dataDir: kafkaDir, properties }),
          startMillrace(join(root, "millrace"), properties),
        ]);
        ports = { ours: millrace.port, theirs: kafka.port };
        await Promise.all([prepare(ports.ours), prepare(ports.theirs)]);
      }, TIMEOUT_MS);
      afterAll(() => Program.killAll());

      const compare = async (tell: (teller: Teller) => Promise<void>): Promise<void> => {
        const [ours, theirs] = [new Teller(ports.ours), new Teller(ports.theirs)];
        try {
          await Promise.all([tell(ours), tell(theirs)]);
        } finally {
          ours.close();
          theirs.close();
        }
        expect(ours.lines.length).toBeGreaterThan(4);
        expect(ours.lines).toEqual(theirs.lines);
      };

      for (const [name, tell] of stories) test(name, () => compare(tell), TIMEOUT_MS);
      if (!isSmall) test("the list of them all", () => compare(tellGroups), TIMEOUT_MS);
      for (const [name, tell] of Object.entries(isSmall ? {} : HEARTBEAT_SCENARIOS)) {
        test(name, () => compare(tell), TIMEOUT_MS);
      }
    });
  }

  describe("one directory", () => {
    for (const order of ["Millrace, Kafka, Millrace", "Kafka, Millrace, Kafka"] as const) {
      for (const end of ["stop", "kill"] as const) {
        test(`goes from one to the other, each ended by a ${end}: ${order}`, async () => {
          const dataDir = join(newRoot(), "data");
          if (order.startsWith("Kafka")) await formatKafka({ dataDir });
          const teller = new Relay();
          for (const kind of order.split(", ")) {
            const broker = kind === "Kafka"
              ? await Kafka.start({ dataDir, properties: PROPERTIES })
              : await startMillrace(dataDir, PROPERTIES);
            await teller.visit(broker.port);
            await (end === "stop" ? broker.stop() : broker.kill());
            if (end === "kill") await recover(dataDir);
          }
          expect(teller.visits).toBe(3);
        }, TIMEOUT_MS);
      }
    }
  });
});

/** With the members in an order of their own. */
function sorted(described: Json): Json {
  for (const group of described["groups"] as Json[]) {
    (group["members"] as Json[]).sort((one, other) => (String(one["memberId"]) < String(other["memberId"]) ? -1 : 1));
  }
  return described;
}

/** Members of a group that go on living while the broker is replaced under them. */
class Relay {
  visits = 0;
  #anna: Json = {};
  #bert: Json = {};
  #described: Json | null = null;

  async visit(port: number): Promise<void> {
    if (this.visits++ === 0) await prepare(port);
    const teller = new Teller(port);
    const isThere = (answer: Json): boolean => (answer["groups"] as Json[])[0]!["errorCode"] === 0;
    const both = { groups: ["relay", "left"] };
    const described = sorted(await teller.until("admin", "DescribeGroups", 5, both, isThere));
    if (this.#described === null) await this.#begin(teller);
    else {
      // To the last byte: states, assignors, hosts, subscriptions, assignments.
      expect(described).toEqual(this.#described);
      await this.#goOn(teller);
    }
    this.#described = sorted(await teller.start("admin", "DescribeGroups", 5, both));
    teller.close();
  }

  async #begin(teller: Teller): Promise<void> {
    const { anna, bert } = await pair(teller, "relay", { groupInstanceId: "b1" });
    [this.#anna, this.#bert] = [anna, bert];
    const left = await joinTwice(teller, "carl", "left");
    await teller.start("carl", "LeaveGroup", 5, { groupId: "left", members: [{ memberId: left["memberId"] }] });
    await commitAll(teller, "relay", [{ generationIdOrMemberEpoch: 2, memberId: anna["memberId"] }]);
    expect(teller.lines.at(-1)).toContain('"errorCode":0');
  }

  async #goOn(teller: Teller): Promise<void> {
    const ask = async (who: string, api: string, version: number, request: Json): Promise<Json> =>
      teller.start(who, api, version, request);
    const anna = beatOf("relay", this.#anna);
    const bert = beatOf("relay", this.#bert, { groupInstanceId: "b1" });
    expect((await ask("anna", "Heartbeat", 4, anna))["errorCode"]).toBe(0);
    expect((await ask("bert", "Heartbeat", 4, bert))["errorCode"]).toBe(0);
    const synced = await ask("bert", "SyncGroup", 5, syncOf("relay", 5, this.#bert, [], { groupInstanceId: "b1" }));
    expect(new TextDecoder().decode(synced["assignment"] as Uint8Array)).toBe("b");
    await commitAll(teller, "relay", [{ generationIdOrMemberEpoch: 2, memberId: this.#anna["memberId"] }]);
    expect(teller.lines.at(-1)).toContain('"errorCode":0');
    const fetched = await ask("admin", "OffsetFetch", 7, { groupId: "relay", topics: null, requireStable: true });
    const [topic] = fetched["topics"] as Json[];
    expect(topic).toMatchObject({ name: "t", partitions: [{ partitionIndex: 0, committedOffset: 1 }] });
    // The next one finds the static member under another id.
    const back = await ask("bert", "JoinGroup", 9, joinOf("relay", 9, { groupInstanceId: "b1" }));
    expect(back).toMatchObject({ errorCode: 0, generationId: 2, leader: this.#anna["memberId"] });
    this.#bert = back;
  }
}
