/** `millrace serve` of any release, at a fixed address, as golden directories need. */
import { join } from "node:path";
import { Client } from "../../../engine/cluster/client/client.ts";
import { printed } from "../../support/cli/harness.ts";
import { childrenOf, isGone } from "../../support/node/services.ts";
import { Program } from "../../support/programs/process.ts";
import { serverEntryOf } from "../../support/programs/server_entry.ts";
import { until } from "../../support/programs/until.ts";
import { TIMELESS } from "./contents.ts";

export const CURRENT = join(import.meta.dir, "../../..");

const READY_MS_MAX = 300_000;
const PROPERTIES = {
  ...TIMELESS,
  "offsets.topic.num.partitions": "2",
  "transaction.state.log.num.partitions": "2",
  "share.coordinator.state.topic.num.partitions": "2",
  "group.initial.rebalance.delay.ms": "0",
  "broker.heartbeat.interval.ms": "500",
};

export interface Address {
  readonly host: string;
  readonly port: number;
}

export interface Consumed {
  readonly partition: number;
  readonly offset: number;
  readonly key: string | null;
  readonly value: string | null;
  readonly headers: readonly (readonly [string, string])[];
}

export class FixedService implements AsyncDisposable {
  readonly #program: Program;
  readonly #address: Address;

  private constructor(program: Program, address: Address) {
    this.#program = program;
    this.#address = address;
  }

  static async start(release: string, dir: string, address: Address, flags: readonly string[]): Promise<FixedService> {
    const place = ["--dir", dir, "--host", address.host, "--port", String(address.port)];
    const settings = Object.entries(PROPERTIES).flatMap(([name, value]) => ["--set", `${name}=${value}`]);
    const program = Program.start([process.execPath, serverEntryOf(release), "serve", ...place, ...settings, ...flags]);
    try {
      await program.waitFor(/^millrace ready/m, READY_MS_MAX);
    } catch (error) {
      await program.kill();
      throw error;
    }
    return new FixedService(program, address);
  }

  says(line: string, input = ""): Promise<string> {
    return printed([...line.split(" "), "-b", `${this.#address.host}:${this.#address.port}`], input);
  }

  /** The committed records, by partition and offset. */
  async records(topic: string): Promise<Consumed[]> {
    const lines = await this.says(`consume --topic ${topic} --from-beginning --exit-at-end --json`);
    return lines
      .split("\n")
      .filter(Boolean)
      .map((line) => JSON.parse(line) as Consumed)
      .sort((one, other) => one.partition - other.partition || one.offset - other.offset);
  }

  connect(): Promise<Client> {
    return Client.connect({ ...this.#address, clientId: "promises" });
  }

  async stop(): Promise<void> {
    if ((await this.#program.stop()) !== 0) throw new Error(this.#program.output);
  }

  /** Sends SIGKILL to the supervisor and all brokers. */
  async kill(): Promise<void> {
    const brokers = childrenOf(this.#program.pid);
    // A running supervisor would restart them.
    this.#program.signal("SIGSTOP");
    for (const pid of brokers) process.kill(pid, "SIGKILL");
    await this.#program.kill();
    await until("the brokers have exited", () => brokers.every(isGone));
  }

  /** A signal lets a supervisor wait for its brokers, so the ports are free afterwards. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.#program.stop();
  }
}
