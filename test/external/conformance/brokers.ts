/**
 * The brokers that suites are run against: one of our own in a temporary folder, Apache Kafka in one, or
 * whoever serves at an address.
 */
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { formatProperties } from "../../../engine/core/config/properties.ts";
import manifest from "../../../package.json" with { type: "json" };
import { Kafka, KAFKA_VERSION, formatKafka, whyNoKafka } from "../../support/kafka/kafka.ts";
import { Millrace } from "../../support/programs/millrace.ts";
import { startCluster } from "./cluster.ts";
import type { BrokerUnderTest, Suite } from "./suite.ts";

/** What `--broker` names. */
export type BrokerChoice =
  | { readonly kind: "millrace" | "kafka" }
  | { readonly kind: "address"; readonly host: string; readonly port: number };

export function parseBrokerChoice(text: string): BrokerChoice {
  if (text === "millrace" || text === "kafka") return { kind: text };
  const parts = /^(.+):(\d{1,5})$/.exec(text);
  if (parts === null) throw new Error(`--broker ${text}: give millrace, kafka or HOST:PORT`);
  return { kind: "address", host: parts[1]!, port: Number(parts[2]) };
}

/** Why such a broker cannot be started on this machine, or null. */
export function whyNoBroker(choice: BrokerChoice): string | null {
  return choice.kind === "kafka" ? whyNoKafka() : null;
}

/** A broker that the runner also has to end. */
export interface OwnedBroker extends BrokerUnderTest {
  /** Whether it is gone although nobody asked for it. */
  readonly hasDied: boolean;
  stop(): Promise<void>;
}

/** Both brokers get the same: few partitions of internal topics start faster, and groups need not wait. */
const COMMON_PROPERTIES: Readonly<Record<string, string>> = {
  "offsets.topic.num.partitions": "4",
  "transaction.state.log.num.partitions": "4",
  "share.coordinator.state.topic.num.partitions": "4",
  "group.initial.rebalance.delay.ms": "0",
};

/** Starts the chosen broker, or a cluster of its kind, in `dir`, which exists and is empty. */
export async function startBroker(
  choice: BrokerChoice,
  dir: string,
  suite: Pick<Suite, "brokerProperties" | "cluster" | "prepareMillrace" | "millraceFlags">,
): Promise<OwnedBroker> {
  const { brokerProperties, cluster, prepareMillrace, millraceFlags } = suite;
  if (choice.kind === "address") return new GivenBroker(choice.host, choice.port);
  const all = { ...COMMON_PROPERTIES, ...brokerProperties, ...prepareMillrace?.(dir) };
  if (cluster !== undefined) return startCluster(choice.kind, cluster, dir, all, millraceFlags?.());
  const dataDir = join(dir, "data");
  const starter = choice.kind === "kafka"
    ? await kafkaStarter(dataDir, all)
    : millraceStarter(dir, dataDir, all, millraceFlags?.() ?? []);
  const title = choice.kind === "kafka" ? `Apache Kafka ${KAFKA_VERSION}` : `Millrace ${manifest.version}`;
  return StartedBroker.start(choice.kind, title, starter);
}

type RunningBroker = Pick<Millrace, "port" | "log" | "hasExited" | "stop" | "kill">;
/** Starts on the port given, or for null on one that is free. */
type Starter = (port: number | null) => Promise<RunningBroker>;

function millraceStarter(
  dir: string,
  dataDir: string,
  properties: Readonly<Record<string, string>>,
  flags: readonly string[],
): Starter {
  const file = join(dir, "server.properties");
  writeFileSync(file, formatProperties(Object.entries(properties)));
  const args = ["--config", file, ...flags];
  if ("listeners" in properties) return () => Millrace.start({ dataDir, args, hasListeners: true });
  return (port) => Millrace.start({ dataDir, args: [...args, ...(port === null ? [] : ["--port", String(port)])] });
}

async function kafkaStarter(dataDir: string, properties: Readonly<Record<string, string>>): Promise<Starter> {
  mkdirSync(dataDir, { recursive: true });
  await formatKafka({ dataDir, properties });
  return (port) => Kafka.start({ dataDir, properties, ...(port === null ? {} : { port }) });
}

class StartedBroker implements OwnedBroker {
  readonly kind: "millrace" | "kafka";
  readonly title: string;
  readonly host = "127.0.0.1";
  readonly port: number;
  readonly #starter: Starter;
  #running: RunningBroker | null;
  /** What the runs before this one logged. */
  #earlierLog = "";

  static async start(kind: "millrace" | "kafka", title: string, starter: Starter): Promise<StartedBroker> {
    return new StartedBroker(kind, title, starter, await starter(null));
  }

  private constructor(kind: "millrace" | "kafka", title: string, starter: Starter, running: RunningBroker) {
    this.kind = kind;
    this.title = title;
    this.port = running.port;
    this.#starter = starter;
    this.#running = running;
  }

  get address(): string {
    return `${this.host}:${this.port}`;
  }

  get hasDied(): boolean {
    return this.#running?.hasExited ?? false;
  }

  log(): string {
    return this.#earlierLog + (this.#running?.log ?? "");
  }

  async restart(how: "kill" | "stop"): Promise<void> {
    await this.down(how);
    await this.up();
  }

  async down(how: "kill" | "stop"): Promise<void> {
    const running = this.#running;
    if (running === null) throw new Error("the broker is down already");
    await (how === "kill" ? running.kill() : running.stop());
    this.#earlierLog = `${this.#earlierLog}${running.log}\n-- ${how} --\n`;
    this.#running = null;
  }

  async up(): Promise<void> {
    if (this.#running !== null) throw new Error("the broker runs already");
    this.#running = await this.#starter(this.port);
  }

  async stop(): Promise<void> {
    if (this.#running !== null && !this.#running.hasExited) await this.#running.stop();
  }
}

class GivenBroker implements OwnedBroker {
  readonly kind = "address";
  readonly title: string;
  readonly host: string;
  readonly port: number;
  readonly hasDied = false;

  constructor(host: string, port: number) {
    this.host = host;
    this.port = port;
    this.title = `the broker at ${host}:${port}`;
  }

  get address(): string {
    return `${this.host}:${this.port}`;
  }

  log(): string {
    return "";
  }

  restart(): Promise<void> {
    return this.down();
  }

  down(): Promise<void> {
    return Promise.reject(new Error(`${this.title} is not ours to stop`));
  }

  up(): Promise<void> {
    return Promise.reject(new Error(`${this.title} is not ours to start`));
  }

  stop(): Promise<void> {
    return Promise.resolve();
  }
}
