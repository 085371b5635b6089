/** A broker ID, port and directory that either Kafka or Millrace can use, in a cluster with Kafka controllers. */
import { mkdirSync, writeFileSync } from "node:fs";
import { formatProperties } from "../../../engine/core/config/properties.ts";
import { KAFKA_CLUSTER_ID, Kafka } from "../kafka/kafka.ts";
import { type Controller, brokerProperties } from "./kafka_cluster.ts";
import { millrace } from "./millrace.ts";
import { Program, freePort } from "./process.ts";
import type { ServingKind } from "./serving.ts";
import { SERVER_ENTRY } from "./server_entry.ts";

/** This timeout only guards against hangs. */
const READY_MS_MAX = 300_000;

interface Running {
  readonly pid: number;
  readonly log: string;
  stop(): Promise<unknown>;
  kill(): Promise<void>;
}

export class BrokerSlot {
  readonly id: number;
  readonly port: number;
  readonly #dir: string;
  readonly #properties: string;
  #kind: ServingKind | null = null;
  #running: Running | null = null;

  /** Formats its directory below `root`. */
  static async create(
    root: string,
    controller: Controller,
    id: number,
    rest: Readonly<Record<string, string>>,
  ): Promise<BrokerSlot> {
    const slot = new BrokerSlot(root, controller, id, rest);
    const { code, stderr } = await millrace(["format", "--cluster-id", KAFKA_CLUSTER_ID, "--config", slot.#config]);
    if (code !== 0) throw new Error(stderr);
    return slot;
  }

  private constructor(root: string, controller: Controller, id: number, rest: Readonly<Record<string, string>>) {
    this.id = id;
    this.port = freePort();
    this.#dir = `${root}/broker-${id}`;
    mkdirSync(root, { recursive: true });
    const properties = { "log.dirs": this.#dir, ...brokerProperties(controller, id, this.port, rest) };
    this.#properties = formatProperties(Object.entries(properties));
    writeFileSync(this.#config, this.#properties);
  }

  get #config(): string {
    return `${this.#dir}.properties`;
  }

  get address(): string {
    return `127.0.0.1:${this.port}`;
  }

  /** The kind of broker that was started last. */
  get kind(): ServingKind | null {
    return this.#kind;
  }

  get log(): string {
    return this.#running?.log ?? "";
  }

  /** Resolves when the broker is ready. */
  async start(kind: ServingKind): Promise<void> {
    this.#kind = kind;
    this.#running = kind === "kafka" ? await this.#startKafka() : await this.#startMillrace();
  }

  #startKafka(): Promise<Kafka> {
    return Kafka.start({ dataDir: this.#dir, port: this.port, propertiesText: () => this.#properties });
  }

  async #startMillrace(): Promise<Running> {
    const program = Program.start([process.execPath, SERVER_ENTRY, "serve", "--config", this.#config]);
    await program.waitFor(/^millrace ready/m, READY_MS_MAX);
    return {
      get pid() {
        return program.pid;
      },
      get log() {
        return program.output;
      },
      stop: async () => {
        const code = await program.stop();
        if (code !== 0) throw new Error(`millrace serve ended with ${code}\n${program.output.slice(-3_000)}`);
      },
      kill: () => program.kill(),
    };
  }

  async stop(): Promise<void> {
    await this.#running!.stop();
  }

  async kill(): Promise<void> {
    await this.#running!.kill();
  }

  /** Suspends the broker: it stops responding, but its connections stay open. */
  freeze(): void {
    process.kill(this.#running!.pid, "SIGSTOP");
  }

  thaw(): void {
    process.kill(this.#running!.pid, "SIGCONT");
  }
}
