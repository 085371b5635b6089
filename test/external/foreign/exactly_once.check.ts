/**
 * Exactly once under fire: the Java client consumes, transforms and produces with transactions while the
 * broker is killed with -9 at random, sometimes in its recovery. A read_committed reader must find of every
 * input exactly one output, in order.
 *
 *   MILLRACE_KILLS=100 MILLRACE_SEED=... npm test -- ./test/external/foreign/exactly_once.check.ts
 */
import { afterAll, describe, expect, test } from "bun:test";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { javaCommand, obtainJava } from "../conformance/java/obtain.ts";
import { formatKafka, Kafka } from "../../support/kafka/kafka.ts";
import { Millrace, problemsIn } from "../../support/programs/millrace.ts";
import { freePort, Program } from "../../support/programs/process.ts";
import { SeededRandom, seedFromEnvironment } from "../../support/programs/seeded_random.ts";
import { type Serving, type ServingKind, servingKind } from "../../support/programs/serving.ts";
import { until } from "../../support/programs/until.ts";
import { SERVER_ENTRY } from "../../support/programs/server_entry.ts";

const KIND = servingKind();
const KILLS = Number(process.env["MILLRACE_KILLS"] ?? 100);
/** Kafka takes seconds to come back, and longer to serve its groups. */
const SERVING_MS: Readonly<Record<ServingKind, { readonly least: number; readonly most: number }>> = {
  millrace: { least: 30, most: 1_800 },
  kafka: { least: 2_000, most: 8_000 },
};
/** Share of kills after which the next start is killed as well, in its recovery. */
const KILL_RECOVERY = 0.2;
const RECOVERY_MS_MAX = 250;
const DOWN_MS_MAX = 200;
const HEAP_MEGABYTES = 384;
/** The workers have the group and the transactions of a killed broker to wait for. */
const FINISH_TIMEOUT_MS = 600_000;
const TEST_TIMEOUT_MS = 1_800_000;

const PROPERTIES: Readonly<Record<string, string>> = {
  "offsets.topic.num.partitions": "3",
  "transaction.state.log.num.partitions": "3",
  "group.initial.rebalance.delay.ms": "0",
  "group.consumer.min.heartbeat.interval.ms": "500",
  "group.consumer.heartbeat.interval.ms": "500",
  "group.consumer.min.session.timeout.ms": "6000",
  "group.consumer.session.timeout.ms": "6000",
  "transaction.abort.timed.out.transaction.cleanup.interval.ms": "1000",
};

const WHY_NOT = await obtainJava(console.error).catch((error: unknown) => String(error).split("\n", 1)[0]!);
if (WHY_NOT !== null) console.error(`skipped: exactly once under kills: ${WHY_NOT}`);

/** A broker that comes back on the same port and directory. */
class Target {
  readonly dataDir: string;
  readonly port = freePort();
  readonly #file: string;

  constructor(root: string) {
    this.dataDir = join(root, "data");
    this.#file = join(root, "server.properties");
    writeFileSync(this.#file, Object.entries(PROPERTIES).map(([name, value]) => `${name}=${value}\n`).join(""));
  }

  async prepare(): Promise<void> {
    if (KIND === "kafka") await formatKafka({ dataDir: this.dataDir, properties: PROPERTIES });
  }

  #args(): string[] {
    return ["--port", String(this.port), "--config", this.#file];
  }

  start(): Promise<Serving> {
    return KIND === "kafka"
      ? Kafka.start({ dataDir: this.dataDir, properties: PROPERTIES, port: this.port })
      : Millrace.start({ dataDir: this.dataDir, args: this.#args() });
  }

  /** Starts and kills before it serves, or soon after. */
  async killEarly(afterMs: number): Promise<void> {
    if (KIND === "kafka") return;
    const program = Program.start([process.execPath, SERVER_ENTRY, "serve", "--dir", this.dataDir, ...this.#args()]);
    await Bun.sleep(afterMs);
    await program.kill();
  }
}

/** What the workers said last. */
function progressOf(workers: Program): { readonly commits: number; readonly recoveries: number } {
  const [, , commits, recoveries] = [...workers.output.matchAll(/^progress (\d+) (\d+) (\d+)$/gm)].at(-1)!;
  return { commits: Number(commits), recoveries: Number(recoveries) };
}

afterAll(Program.killAll);

describe.skipIf(WHY_NOT !== null)("exactly once", () => {
  for (const protocol of ["classic", "consumer"] as const) {
    const kills = Math.ceil(KILLS / 2);
    test(`${kills} kills -9, group protocol ${protocol} (${KIND})`, async () => {
      const seed = seedFromEnvironment();
      const random = new SeededRandom(seed);
      const root = mkdtempSync(join(tmpdir(), "millrace-exactly-once-"));
      const target = new Target(root);
      await target.prepare();
      let broker = await target.start();
      const command = [...javaCommand("ExactlyOnce", HEAP_MEGABYTES), `127.0.0.1:${target.port}`, protocol, String(seed)];
      const workers = Program.start(command, { stdin: "pipe" });
      await workers.waitFor(/^running$/m, FINISH_TIMEOUT_MS);
      await workers.waitFor(/^progress \d+ [1-9]\d* /m, FINISH_TIMEOUT_MS);
      for (let kill = 0; kill < kills; kill++) {
        const { least, most } = SERVING_MS[KIND];
        await Bun.sleep(random.between(least, most));
        await broker.kill();
        await Bun.sleep(random.between(0, DOWN_MS_MAX));
        if (random.chance(KILL_RECOVERY)) await target.killEarly(random.between(1, RECOVERY_MS_MAX));
        broker = await target.start();
        if (workers.hasExited) throw new Error(`seed ${seed}, kill ${kill}: ${workers.output.slice(-4_000)}`);
      }
      await until("half as many transactions as kills", () => progressOf(workers).commits > kills / 2);
      workers.write("finish\n");
      const where = (): string => `seed ${seed}\n${workers.output.slice(-4_000)}\n${broker.log.slice(-2_000)}`;
      const said = await workers.waitFor(/^verdict (\d+) (\d+) (\d+) ?(.*)$/m, FINISH_TIMEOUT_MS).catch((error: unknown) => {
        throw new Error(where(), { cause: error });
      });
      const [inputs, outputs, problems] = said.slice(1, 4).map(Number);
      const { commits, recoveries } = progressOf(workers);
      console.error(`${protocol}: ${kills} kills, ${inputs} inputs, ${commits} transactions committed, ` +
        `${recoveries} recoveries, seed ${seed}`);
      expect({ problems, first: said[4], outputs }, where()).toEqual({ problems: 0, first: "", outputs: inputs! });
      await broker.stop();
      if (KIND === "millrace") expect(await problemsIn(target.dataDir)).toBe("");
      rmSync(root, { recursive: true });
    }, TEST_TIMEOUT_MS);
  }
});
