/** `bench compare --brokers`: each node of Millrace that is started runs several brokers. */
import { autoBrokerCount, checkBrokerCount } from "../../core/config/machine_config.ts";
import { UsageError } from "../../core/model/errors.ts";
import { memoryShare, processorShare } from "../../io/machine_share.ts";
import type { Flag, Flags } from "../shell/command.ts";
import type { LoadPlan } from "./plan.ts";
import type { ProcessHost } from "./process_host.ts";

export const BROKERS_FLAGS: Record<string, Flag> = {
  brokers: { kind: "text", value: "N|auto", help: "compare: brokers in each node of millrace (default 1)" },
};

const PORT_ATTEMPTS_MAX = 100;

/** Throws UsageError for a count that cannot be honoured. */
export function brokerCountOf(flags: Flags, names: readonly string[], plan: LoadPlan): number {
  const text = flags.text("brokers");
  if (text === undefined) return 1;
  const problem = checkBrokerCount(text);
  if (problem !== null) throw new UsageError(`--brokers ${text}: ${problem}`);
  if (!names.includes("millrace")) throw new UsageError("--brokers applies only to the side millrace");
  const count = text === "auto" ? autoBrokerCount(processorShare(), memoryShare()) : Number(text);
  if (plan.topics * plan.partitions >= count) return count;
  throw new UsageError(`a broker without a partition would be idle: give --partitions ${count} or more`);
}

/** The flags of `serve` for brokers on consecutive ports. */
export function brokerFlags(count: number): string[] {
  return count === 1 ? [] : ["--brokers", String(count), "--set", "machine.port.step=1"];
}

export function brokerLines(count: number | undefined): string[] {
  if (count === undefined) return [];
  return [`Each node of millrace runs ${count} brokers. CPU time and memory are sums over them and their supervisor.`];
}

/** Hands out free ports, each only once: the system may offer a port again until something listens on it. */
export class PortRuns {
  readonly #host: ProcessHost;
  readonly #taken = new Set<number>();

  constructor(host: ProcessHost) {
    this.#host = host;
  }

  /** Returns the first of `count` consecutive ports. Throws UsageError. */
  async take(count: number): Promise<number> {
    for (let attempt = 0; attempt < PORT_ATTEMPTS_MAX; attempt++) {
      const first = await this.#host.freePort();
      const ports = Array.from({ length: count }, (_, at) => first + at);
      if (ports.some((port) => this.#taken.has(port))) continue;
      if ((await Promise.all(ports.slice(1).map((port) => this.#host.isPortFree(port)))).includes(false)) continue;
      for (const port of ports) this.#taken.add(port);
      return first;
    }
    throw new UsageError(`found no ${count} consecutive free ports`);
  }
}
