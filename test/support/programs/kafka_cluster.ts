/** Runs mixed clusters: a dedicated Apache Kafka controller with Kafka and Millrace brokers. */
import { mkdirSync, rmSync, writeFileSync } from "node:fs";
import { formatProperties } from "../../../engine/core/config/properties.ts";
import { KAFKA_CLUSTER_ID, Kafka, type KafkaOptions, kafkaTool } from "../kafka/kafka.ts";
import { millrace } from "./millrace.ts";
import { Program, freePorts } from "./process.ts";
import { SERVER_ENTRY } from "./server_entry.ts";

export const CONTROLLER_ID = 100;

type Properties = Readonly<Record<string, string>>;

export interface Controller {
  readonly kafka: Kafka;
  readonly port: number;
  /** The properties that other nodes need to reach this controller. */
  readonly properties: Properties;
}

/** Starts a single-voter quorum in a subdirectory of `dir`. */
export async function startController(dir: string, properties: Properties = {}): Promise<Controller> {
  const [port] = freePorts(1);
  const quorum = {
    "controller.quorum.voters": `${CONTROLLER_ID}@127.0.0.1:${port}`,
    "controller.listener.names": "CONTROLLER",
  };
  const all = {
    ...quorum,
    "process.roles": "controller",
    "node.id": String(CONTROLLER_ID),
    listeners: `CONTROLLER://127.0.0.1:${port}`,
    ...properties,
  };
  return { kafka: await startNode(`${dir}/controller`, all), port: port!, properties: quorum };
}

/** Returns the properties that Kafka and Millrace brokers of the cluster have in common. */
export function brokerProperties(controller: Controller, id: number, port: number, rest: Properties = {}): Properties {
  return {
    ...controller.properties,
    "process.roles": "broker",
    "node.id": String(id),
    listeners: `PLAINTEXT://127.0.0.1:${port}`,
    "advertised.listeners": `PLAINTEXT://127.0.0.1:${port}`,
    "inter.broker.listener.name": "PLAINTEXT",
    ...rest,
  };
}

/** Formats the directory unless it is already formatted, and starts Kafka on it. */
export async function startNode(
  dataDir: string,
  properties: Properties,
  options: Pick<KafkaOptions, "javaOptions"> = {},
): Promise<Kafka> {
  const file = `${dataDir}.format.properties`;
  mkdirSync(dataDir, { recursive: true });
  writeFileSync(file, nodeText(dataDir, properties));
  await kafkaTool("kafka.tools.StorageTool", ["format", "--ignore-formatted", "-t", KAFKA_CLUSTER_ID, "-c", file]);
  rmSync(file);
  return restartNode(dataDir, properties, options);
}

/** Starts Kafka on a directory that `startNode` has formatted. */
export function restartNode(
  dataDir: string,
  properties: Properties,
  options: Pick<KafkaOptions, "javaOptions"> = {},
): Promise<Kafka> {
  return Kafka.start({ ...options, dataDir, propertiesText: () => nodeText(dataDir, properties) });
}

function nodeText(dataDir: string, properties: Properties): string {
  return formatProperties(Object.entries({ ...properties, "log.dirs": dataDir }));
}

/** `millrace serve` as a broker of the cluster. */
export class Member {
  readonly id: number;
  readonly port: number;
  readonly #config: string;
  #program: Program | null = null;

  /** Formats the broker's data directory under `dir`, which is created if necessary. */
  static async create(
    dir: string,
    controller: Controller,
    id: number,
    rest: Properties = {},
    clusterId = KAFKA_CLUSTER_ID,
  ): Promise<Member> {
    const [port] = freePorts(1) as [number];
    return Member.format(dir, id, port, brokerProperties(controller, id, port, rest), clusterId);
  }

  /** Like `create`, for a node in any role. `port` is the client port that `properties` name. */
  static async format(
    dir: string,
    id: number,
    port: number,
    properties: Properties,
    clusterId = KAFKA_CLUSTER_ID,
  ): Promise<Member> {
    mkdirSync(dir, { recursive: true });
    const config = `${dir}/member-${id}.properties`;
    writeFileSync(config, formatProperties(Object.entries({ "log.dirs": `${dir}/member-${id}`, ...properties })));
    const { code, stderr } = await millrace(["format", "--cluster-id", clusterId, "--config", config]);
    if (code !== 0) throw new Error(stderr);
    return new Member(id, port, config);
  }

  private constructor(id: number, port: number, config: string) {
    this.id = id;
    this.port = port;
    this.#config = config;
  }

  get log(): string {
    return this.#program!.output;
  }

  get pid(): number {
    return this.#program!.pid;
  }

  get hasExited(): boolean {
    return this.#program!.hasExited;
  }

  /** Resolves when the broker reports that it is ready. */
  async start(flags: readonly string[] = []): Promise<void> {
    this.#program = Program.start([process.execPath, SERVER_ENTRY, "serve", "--config", this.#config, ...flags]);
    await this.#program.waitFor(/^millrace ready/m, READY_MS_MAX);
  }

  /** Starts a broker that the cluster should reject, and returns its exit code and the last line of stderr. */
  async refusal(): Promise<string> {
    const { code, stderr } = await millrace(["serve", "--config", this.#config]);
    return `${code}: ${stderr.trim().split("\n").at(-1)}`;
  }

  async stop(): Promise<void> {
    const code = await this.#program!.stop();
    if (code !== 0) throw new Error(`millrace serve ended with ${code}\n${this.log.slice(-3_000)}`);
  }

  async kill(): Promise<void> {
    await this.#program!.kill();
  }
}

/** This timeout only guards against hangs. */
const READY_MS_MAX = 300_000;
