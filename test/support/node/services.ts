/** Starts `serve --brokers` as users do. Each service has the ports for three brokers, and a health port. */
import { afterAll } from "bun:test";
import { mkdtempSync, readFileSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { freePort } from "../programs/process.ts";
import { Machine, killAll } from "./machines.ts";
import { eventually } from "./nodes.ts";
import { Writer } from "./writer.ts";

/** The first broker's controller takes the port in between. */
const STEP = 2;
const PORTS = 6;

export interface ServiceHealth {
  readonly status: string;
  readonly problems: readonly { readonly kind: string; readonly reason: string }[];
  readonly brokers?: readonly { slot: number; nodeId: number; pid: number; state: string; restarts: number }[];
}

export function freeRun(length: number): number {
  for (let first = 0, last = 0; ;) {
    const port = freePort();
    if (port !== last + 1) first = port;
    last = port;
    if (last - first + 1 === length) return first;
  }
}

export function brokerFlags(count: number): string[] {
  return ["--brokers", String(count), "--set", `machine.port.step=${STEP}`];
}

export function childrenOf(pid: number): number[] {
  return readFileSync(`/proc/${pid}/task/${pid}/children`, "utf8").match(/\d+/g)?.map(Number) ?? [];
}

/** Also true for a zombie, once its other threads have ended and its files are closed. */
export function isGone(pid: number): boolean {
  try {
    return /\) Z /.test(readFileSync(`/proc/${pid}/stat`, "utf8")) && readdirSync(`/proc/${pid}/task`).length === 1;
  } catch {
    return true;
  }
}

export class Service extends Machine {
  readonly healthPort = this.port + PORTS - 1;
  readonly ports = [0, 1, 2].map((index) => this.port + STEP * index);

  constructor(dir: string) {
    super(dir, freeRun(PORTS));
  }

  flags(count: number): string[] {
    return [...brokerFlags(count), "--health-port", String(this.healthPort)];
  }

  serve(count: number, ...more: string[]): Promise<void> {
    return this.start(...this.flags(count), ...more);
  }

  get(path: string): Promise<Response> {
    return fetch(`http://127.0.0.1:${this.healthPort}${path}`);
  }

  async health(): Promise<ServiceHealth> {
    return (await (await this.get("/health")).json()) as ServiceHealth;
  }

  async pids(): Promise<number[]> {
    return (await this.health()).brokers!.map(({ pid }) => pid);
  }

  /** Resolves when exactly `count` brokers serve, and no replica is to move. */
  untilSettled(count: number): Promise<ServiceHealth> {
    return eventually(
      () => this.health(),
      ({ brokers, problems, status }) =>
        status === "ok" &&
        (brokers?.length ?? 1) === count &&
        problems.every(({ kind }) => kind !== "broker_count_pending"),
    );
  }

  /** The replicas of each partition. */
  async placement(topic: string): Promise<number[][]> {
    const described = await this.until(`topics --describe --topic ${topic}`, /Replicas/);
    return Array.from(described.matchAll(/\tReplicas: (\S+)/g), ([, ids]) => ids!.split(",").map(Number));
  }
}

/** Returns a factory for one test file. `afterAll` kills the services. */
export function services(): (dir?: string) => Service {
  const root = mkdtempSync(join(tmpdir(), "millrace-services-"));
  const all: Service[] = [];
  afterAll(async () => {
    await killAll(...all);
    rmSync(root, { recursive: true, force: true });
  });
  return (dir = join(root, `machine-${all.length}`)) => all[all.push(new Service(dir)) - 1]!;
}

/** One writer for each partition of a topic. */
export class Writers {
  readonly #all: readonly Writer[];

  constructor(at: readonly Service[], topic: string, partitions: number) {
    const ports = at.flatMap((service) => service.ports);
    this.#all = Array.from({ length: partitions }, (_, partition) => new Writer(ports, topic, partition));
  }

  async goOn(): Promise<void> {
    await Promise.all(this.#all.map((writer) => writer.goesOn(10)));
  }

  /** Stops them, and returns the acknowledged records that are missing. */
  async lost(): Promise<unknown[]> {
    await Promise.all(this.#all.map((writer) => writer.stop()));
    const lost = (await Promise.all(this.#all.map((writer) => writer.lost()))).flat();
    await Promise.all(this.#all.map((writer) => writer.stop()));
    return lost;
  }
}
