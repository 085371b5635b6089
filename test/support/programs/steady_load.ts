/** Runs Kafka's own producer and consumer on one topic while the cluster's brokers stop and start. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { TOOLS, startKafkaTool } from "../kafka/kafka.ts";
import type { Program } from "./process.ts";

const LOOK_MS = 100;
/** The number of acknowledged messages that `goesOn` waits for. */
const SOME = 100;

export class SteadyLoad {
  readonly #producer: Program;
  readonly #consumer: Program;

  /** Produces with acks=all and consumes in a group. `dir` is for the producer's properties. */
  static async start(dir: string, servers: string, topic: string): Promise<SteadyLoad> {
    const retrying = join(dir, "producer.properties");
    writeFileSync(retrying, "retries=2147483647\ndelivery.timeout.ms=300000\nenable.idempotence=true\n");
    const to = ["--bootstrap-server", servers, "--topic", topic];
    return new SteadyLoad(
      await startKafkaTool(TOOLS.verifiableProducer, [
        ...to,
        "--acks",
        "-1",
        "--throughput",
        "200",
        "--max-messages",
        "1000000",
        "--command-config",
        retrying,
      ]),
      await startKafkaTool(TOOLS.consoleConsumer, [...to, "--group", "g", "--from-beginning"]),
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

  /** Resolves when some more messages are acknowledged. */
  async goesOn(): Promise<void> {
    const before = this.acknowledged.length;
    while (this.acknowledged.length < before + SOME) await Bun.sleep(LOOK_MS);
  }

  /** Returns all acknowledged values once the consumer has read them. Rejects if the producer reported an error. */
  async end(): Promise<readonly string[]> {
    await this.#producer.stop();
    const failure = /.*producer_send_error.*/.exec(this.#producer.output);
    if (failure !== null) throw new Error(failure[0]);
    const all = this.acknowledged;
    const consumed = () => new Set(this.#consumer.output.split("\n"));
    for (let seen = consumed(); all.some((value) => !seen.has(value)); seen = consumed()) await Bun.sleep(LOOK_MS);
    await this.#consumer.kill();
    return all;
  }
}
