/** Runs Kafka's own producer and consumer on one topic while the cluster's brokers stop and start. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { TOOLS, startKafkaTool } from "../kafka/kafka.ts";
import type { Program } from "./process.ts";

const LOOK_MS = 100;
/** The number of acknowledged messages that `goesOn` waits for. */
const SOME = 100;
/** The tool's shutdown hook can close the producer during its last send. That record never reaches a broker. */
const UNSENT_AT_SHUTDOWN = /Producer closed while send in progress|after producer has been closed/;

export interface LoadOptions {
  /** Words before the clients' commands, such as those that enter a network namespace. */
  readonly prefix?: readonly string[];
  /** Lines of a client properties file. */
  readonly properties?: string;
}

/**
 * For clusters with Apache Kafka's brokers. While an old leader's response is late, the Java producer can send the new
 * leader more batches than it remembers, and then retries the first one until its delivery timeout.
 */
export const ONE_IN_FLIGHT: LoadOptions = { properties: "max.in.flight.requests.per.connection=1\n" };

export class SteadyLoad {
  readonly #producer: Program;
  readonly #consumer: Program;

  /** Produces with acks=all to every partition and consumes in a group. `dir` is for the clients' properties. */
  static async start(dir: string, servers: string, topic: string, options: LoadOptions = {}): Promise<SteadyLoad> {
    const { prefix = [], properties = "" } = options;
    const retrying = join(dir, "producer.properties");
    const consuming = join(dir, "consumer.properties");
    writeFileSync(retrying, `retries=2147483647\ndelivery.timeout.ms=300000\nenable.idempotence=true\n${properties}`);
    writeFileSync(consuming, properties);
    const to = ["--bootstrap-server", servers, "--topic", topic];
    const load = ["--acks", "-1", "--throughput", "200", "--max-messages", "1000000", "--repeating-keys", "50"];
    const group = ["--group", "g", "--from-beginning"];
    return new SteadyLoad(
      await startKafkaTool(TOOLS.verifiableProducer, [...to, ...load, "--command-config", retrying], prefix),
      await startKafkaTool(TOOLS.consoleConsumer, [...to, ...group, "--command-config", consuming], prefix),
    );
  }

  private constructor(producer: Program, consumer: Program) {
    this.#producer = producer;
    this.#consumer = consumer;
    producer.keepsAll = true;
    consumer.keepsAll = true;
  }

  get acknowledged(): string[] {
    const { output } = this.#producer;
    return Array.from(output.matchAll(/producer_send_success.*?"value":"(\d+)"/g), ([, value]) => value!);
  }

  /** The longest time between two acknowledgements of one partition, which bounds the longest wait of a write. */
  longestGapMs(sinceMs: number): number {
    const lastMs = new Map<number, number>();
    let longest = 0;
    for (const line of this.#producer.output.match(/^\{.*producer_send_success.*\}$/gm) ?? []) {
      const { partition, timestamp } = JSON.parse(line) as { partition: number; timestamp: number };
      if (timestamp >= sinceMs) longest = Math.max(longest, timestamp - (lastMs.get(partition) ?? timestamp));
      lastMs.set(partition, timestamp);
    }
    return longest;
  }

  /** Resolves when some more messages are acknowledged. */
  async goesOn(): Promise<void> {
    const before = this.acknowledged.length;
    while (this.acknowledged.length < before + SOME) await Bun.sleep(LOOK_MS);
  }

  /** Returns all acknowledged values once the consumer has read them. Rejects if the producer reported an error. */
  async end(): Promise<readonly string[]> {
    await this.#producer.stop();
    const errors = this.#producer.output.match(/^.*producer_send_error.*$/gm) ?? [];
    const failure = errors.find((line) => !UNSENT_AT_SHUTDOWN.test(line));
    if (failure !== undefined) throw new Error(failure);
    const all = this.acknowledged;
    const consumed = () => new Set(this.#consumer.output.split("\n"));
    for (let seen = consumed(); all.some((value) => !seen.has(value)); seen = consumed()) await Bun.sleep(LOOK_MS);
    await this.#consumer.kill();
    return all;
  }
}
