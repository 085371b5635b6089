/**
 * Runs the commands of docs/start/migrate-from-kafka.md under load from Kafka's clients. Millrace replaces three Apache Kafka
 * brokers, reusing each one's directory and properties file, and is then rolled back.
 */
import { afterAll, describe, expect, test } from "bun:test";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { formatProperties } from "../../../../engine/core/config/properties.ts";
import { blocksOf, readPage } from "../../../support/docs/pages.ts";
import { brokerProperties, startController, startNode } from "../../../support/programs/kafka_cluster.ts";
import { MAIN, millrace } from "../../../support/programs/millrace.ts";
import { Program, freePorts } from "../../../support/programs/process.ts";
import { ONE_IN_FLIGHT, SteadyLoad } from "../../../support/programs/steady_load.ts";
import { whyNoKafka } from "../../../support/kafka/kafka.ts";

const TIMEOUT_MS = 900_000;
const READY_MS_MAX = 300_000;
const LOOK_MS = 200;
const WHY_NOT = whyNoKafka();
if (WHY_NOT !== null) console.error(`skipped: the commands of docs/start/migrate-from-kafka.md: ${WHY_NOT}`);

const root = mkdtempSync(join(tmpdir(), "millrace-migrate-"));
afterAll(async () => {
  await Program.killAll();
  rmSync(root, { recursive: true, force: true });
});

/** The arguments of each command, without the program name. */
const COMMANDS = blocksOf(readPage("docs/start/migrate-from-kafka.md"), "sh").map(({ text }) =>
  text
    .trim()
    .replace(/^npx millrace /, "")
    .split(" "),
);
const [inSync, serve, elect] = COMMANDS as [string[], string[], string[]];

const COMMON = {
  "min.insync.replicas": "2",
  "default.replication.factor": "3",
  "offsets.topic.num.partitions": "3",
  "offsets.topic.replication.factor": "3",
  "group.initial.rebalance.delay.ms": "0",
  "broker.heartbeat.interval.ms": "500",
};

class Place {
  readonly dir: string;
  readonly port: number;
  readonly #properties: Readonly<Record<string, string>>;

  constructor(id: number, port: number, properties: Readonly<Record<string, string>>) {
    this.dir = join(root, `broker-${id}`);
    this.port = port;
    this.#properties = properties;
  }

  async startKafka() {
    const kafka = await startNode(this.dir, this.#properties);
    writeFileSync(this.#config, formatProperties(Object.entries({ ...this.#properties, "log.dirs": this.dir })));
    return kafka;
  }

  /** Runs the documented `serve` command with this broker's properties file. */
  async startMillrace(): Promise<Program> {
    const args = serve.map((arg) => (arg === "server.properties" ? this.#config : arg));
    const program = Program.start([process.execPath, MAIN, ...args]);
    await program.waitFor(/^millrace ready/m, READY_MS_MAX);
    return program;
  }

  run([command, ...args]: readonly string[]) {
    return millrace([command!, "--bootstrap-server", `127.0.0.1:${this.port}`, ...args]);
  }

  async untilInSync(): Promise<void> {
    for (;;) {
      const { code, stdout } = await this.run(inSync);
      if (code === 0 && stdout === "") return;
      await Bun.sleep(LOOK_MS);
    }
  }

  get #config(): string {
    return `${this.dir}.properties`;
  }
}

describe.skipIf(WHY_NOT !== null)("docs/start/migrate-from-kafka.md", () => {
  test("has three commands, which are run here", () => {
    expect(COMMANDS.map(([command]) => command)).toEqual(["topics", "serve", "elect-leaders"]);
  });

  test(
    "replaces a cluster while its clients work, and goes back",
    async () => {
      const controller = await startController(root, { ...COMMON, "broker.session.timeout.ms": "3000" });
      const places = freePorts(3).map(
        (port, index) => new Place(index + 1, port, brokerProperties(controller, index + 1, port, COMMON)),
      );
      const kafkas = await Promise.all(places.map((place) => place.startKafka()));
      const [first, second, third] = places as [Place, Place, Place];
      const created = await first.run(["topics", "--create", "--topic", "orders", "--partitions", "3"]);
      expect(created, created.stderr).toMatchObject({ code: 0 });
      const servers = places.map(({ port }) => `127.0.0.1:${port}`).join(",");
      const load = await SteadyLoad.start(root, servers, "orders", ONE_IN_FLIGHT);
      await load.goesOn();

      const ours: Program[] = [];
      for (const [index, place] of places.entries()) {
        await place.untilInSync();
        await kafkas[index]!.stop();
        ours.push(await place.startMillrace());
        await load.goesOn();
      }
      await third.untilInSync();
      expect(await first.run(elect)).toMatchObject({ code: 0 });

      expect(await ours[0]!.stop()).toBe(0);
      const back = await first.startKafka();
      await first.untilInSync();
      await ours[1]!.kill();
      const recovered = await millrace(["recover", second.dir]);
      expect(recovered, recovered.stderr).toMatchObject({ code: 0 });
      const backToo = await second.startKafka();
      await second.untilInSync();
      await load.goesOn();

      expect((await load.end()).length).toBeGreaterThan(0);
      expect(await ours[2]!.stop()).toBe(0);
      await Promise.all([back, backToo, controller.kafka].map((kafka) => kafka.kill()));
    },
    TIMEOUT_MS,
  );
});
