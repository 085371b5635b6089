/** The steady clients. Each writes a line "PARTITION DUE_MS LATENCY_MS" for a record, with latency -1 if it failed. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { Program } from "../../test/support/programs/process.ts";
import { SERVERS } from "./cluster.ts";

/** Each producer has a topic of its name. The group reads the first. */
export const PRODUCERS = ["java", "java-2s", "librdkafka"] as const;
export const CLIENTS = [...PRODUCERS, "group"] as const;
export type ClientName = (typeof CLIENTS)[number];

export interface Timed {
  readonly partition: number;
  /** When the record was due to be sent, by the wall clock. */
  readonly dueMs: number;
  readonly latencyMs: number;
}

/** Longer than the producers' delivery timeout. */
const REPLY_MS_MAX = 330_000;

export class Clients {
  readonly #dir: string;
  readonly #rdkafkaProgram: string;
  /** All rows share one JVM, so that its clients stay warm. */
  readonly #jvm: Program;
  #requests = 0;
  #rdkafka: Program | null = null;

  constructor(dir: string, kafkaLibs: string, rdkafkaProgram: string) {
    const command = ["java", "-Xmx512M", "-XX:-UsePerfData", "-cp", `${kafkaLibs}/*`];
    this.#dir = dir;
    this.#rdkafkaProgram = rdkafkaProgram;
    this.#jvm = Program.start([...command, join(import.meta.dir, "Steady.java"), SERVERS, dir], { stdin: "pipe" });
  }

  /** Resolves when new clients are connected and sending. */
  async start(): Promise<void> {
    this.#rdkafka = Program.start([this.#rdkafkaProgram, SERVERS, "librdkafka", join(this.#dir, "librdkafka")]);
    await Promise.all([this.#ask("start"), this.#rdkafka.waitFor(/^ready/m, REPLY_MS_MAX)]);
  }

  /** Waits for the records in flight. */
  async stop(): Promise<Record<ClientName, Timed[]>> {
    await Promise.all([this.#ask("stop"), this.#rdkafka!.stop(REPLY_MS_MAX)]);
    return Object.fromEntries(CLIENTS.map((name) => [name, this.#read(name)])) as Record<ClientName, Timed[]>;
  }

  async #ask(word: string): Promise<void> {
    this.#jvm.write(`${word}\n`);
    await this.#jvm.waitFor(new RegExp(`^done ${this.#requests++}\n`, "m"), REPLY_MS_MAX);
  }

  #read(name: ClientName): Timed[] {
    const lines = readFileSync(join(this.#dir, name), "latin1").trim().split("\n");
    return lines.map((line) => {
      const [partition, dueMs, latencyMs] = line.split(" ").map(Number) as [number, number, number];
      return { partition, dueMs, latencyMs };
    });
  }
}
