/** The clusters that are compared, and their topics. */
import { existsSync } from "node:fs";
import { join, resolve } from "node:path";
import { SystemMachineWatch } from "../../engine/tools/bench/machine_watch.ts";
import { processTree } from "../../engine/tools/bench/process_tree.ts";
import { UsageError } from "../../engine/core/model/errors.ts";
import { certificatePath } from "../../test/support/certificates.ts";
import { deleteTopic } from "../load/admin.ts";
import { kafkaKind, launchedKind } from "../nodes/kinds.ts";
import { Trio } from "../nodes/trio.ts";
import type { Kind } from "../nodes/trio.ts";
import { KEYS } from "../security/sides.ts";
import type { Properties } from "../security/sides.ts";
import { DEFAULT_THREADS, changeThreads, threadCountsOf } from "./kafka_threads.ts";
import type { ThreadCounts } from "./kafka_threads.ts";
import { pidsOf, processesOf } from "./processes.ts";
import type { MachineProcesses } from "./processes.ts";
import type { Row } from "./rows.ts";
import { MIB } from "./volume_kinds.ts";

/** For each replica. A larger topic is replaced, which bounds disk use and spares the writeback of its data. */
const TOPIC_BYTES_MAX = 128 * MIB;

const PROPERTIES: Readonly<Record<string, Properties>> = {
  millrace: {},
  os: { "flush.mode": "os" },
  "two-brokers": {},
  "four-brokers": {},
  "four-lean": { "num.network.threads": "1", "num.io.threads": "1" },
  kafka: {},
  "kafka-tuned": {
    "num.replica.fetchers": "4",
    "replica.fetch.max.bytes": String(8 * MIB),
    "replica.fetch.response.max.bytes": String(32 * MIB),
    // -1 lets Linux grow the buffers. An explicit size is capped by net.core.rmem_max, often at 208 KiB.
    "replica.socket.receive.buffer.bytes": "-1",
    "socket.receive.buffer.bytes": "-1",
    "socket.send.buffer.bytes": "-1",
  },
};

const BROKERS_PER_MACHINE: Readonly<Record<string, number>> = { "two-brokers": 2, "four-brokers": 4, "four-lean": 4 };

/** What a node with spare cores does under load, with fewer threads because all nodes share this machine. */
const THREADS = {
  properties: { "num.network.threads": "3", "num.io.threads": "3" },
  environment: { MILLRACE_IO: "threads" },
};
const NO_THREADS = { properties: {}, environment: {} };

const TLS_PROPERTIES = {
  none: {},
  clients: KEYS,
  all: {
    ...KEYS,
    "inter.broker.listener.name": "SSL",
    "ssl.truststore.type": "PEM",
    "ssl.truststore.location": certificatePath("authority"),
  },
};

export function isKafka(name: string): boolean {
  return threadCountsOf(name) !== null || name === "kafka-tuned";
}

export function parseSides(text: string): string[] {
  const names = text.split(",");
  const unknown = names.find((name) => name === "" || !existsSync(launcherOf(name)));
  if (unknown === undefined) return names;
  const known = `${Object.keys(PROPERTIES).join(", ")}, kafka:NETWORK:IO:FETCHERS`;
  throw new UsageError(`--sides ${unknown}: write ${known}, or the path of a checkout`);
}

function launcherOf(name: string): string {
  const isCheckout = !Object.hasOwn(PROPERTIES, name) && !isKafka(name);
  return resolve(isCheckout ? name : join(import.meta.dir, "../.."), "engine/cli/launcher.mjs");
}

/** One of the compared configurations. Those of Kafka that differ only in thread counts share a cluster. */
export interface Side {
  readonly name: string;
  readonly cluster: Cluster;
}

export async function formatSides(
  names: readonly string[],
  format: (name: string) => Promise<Cluster>,
): Promise<Side[]> {
  const sides: Side[] = [];
  for (const name of names) {
    // A name that is given twice asks for a second cluster.
    const isVariant = threadCountsOf(name) !== null && sides.every((side) => side.name !== name);
    const shared = isVariant ? sides.find((side) => threadCountsOf(side.name) !== null) : undefined;
    sides.push({ name, cluster: shared?.cluster ?? (await format(name)) });
  }
  return sides;
}

interface ClusterOptions extends Pick<Kind, "nodes" | "mountPoints"> {
  readonly hasThreads?: boolean;
  readonly isFetching?: boolean;
  readonly isLimited?: boolean;
}

function topicKey({ hasOneLeader, workload }: Row): string {
  return `${workload.partitions} ${hasOneLeader}`;
}

export class Cluster {
  readonly name: string;
  readonly properties: Properties;
  machines: readonly MachineProcesses[] = [];
  readonly #trio: Trio;
  /** By `topicKey`. */
  readonly #topics = new Map<string, { readonly name: string; bytes: number }>();
  #topicCount = 0;
  #kafkaThreads: ThreadCounts = DEFAULT_THREADS;

  static async format(
    name: string,
    tls: keyof typeof TLS_PROPERTIES,
    { hasThreads = false, isFetching = false, isLimited = false, mountPoints = [], nodes = 3 }: ClusterOptions = {},
  ): Promise<Cluster> {
    const kind = await (isKafka(name) ? kafkaKind() : launchedKind(launcherOf(name)));
    const threads = hasThreads && !isKafka(name) ? THREADS : NO_THREADS;
    const properties = {
      "offsets.topic.replication.factor": String(nodes),
      "transaction.state.log.replication.factor": String(nodes),
      "transaction.state.log.min.isr": String(Math.min(2, nodes)),
      ...threads.properties,
      ...(isFetching && !isKafka(name) && { "replica.stream.enable": "false" }),
      // A limited thread's pauses are many times longer, so brokers would seem sick, and acks need fewer replicas.
      ...(isLimited && !isKafka(name) && { "sick.broker.avoidance.enable": "false" }),
      ...PROPERTIES[name],
    };
    const trio = await Trio.format({
      ...kind,
      nodes,
      mountPoints,
      brokersPerMachine: BROKERS_PER_MACHINE[name] ?? 1,
      environment: threads.environment,
      properties: { ...properties, ...TLS_PROPERTIES[tls] },
    });
    return new Cluster(name, properties, trio);
  }

  private constructor(name: string, properties: Properties, trio: Trio) {
    this.name = name;
    this.properties = properties;
    this.#trio = trio;
  }

  ports(isTls: boolean): readonly number[] {
    return isTls ? this.#trio.tlsPorts : this.#trio.ports;
  }

  /** The brokers and their supervisors. */
  get pids(): readonly number[] {
    return this.machines.flatMap(pidsOf);
  }

  /** What Millrace's nodes have logged about sick brokers and shrunken ISRs. */
  get disturbances(): string[] {
    return this.#trio.nodes.flatMap(({ log }) => log.match(/^.*(?: sick |replicas are out of sync).*/gm) ?? []);
  }

  async start(): Promise<void> {
    await this.#trio.makeWhole();
    this.machines = this.#trio.nodes.map(({ pid }) => processesOf(pid, BROKERS_PER_MACHINE[this.name] ?? 1));
  }

  /** Also during a start. Synchronous, so that an exit handler can call it before the directories are removed. */
  kill(): void {
    const machine = new SystemMachineWatch();
    // A broker would outlive its killed launcher for a moment.
    for (const pid of this.#trio.nodes.flatMap((node) => (node.isRunning ? processTree(node.pid) : []))) {
      if (machine.commandLine(pid).includes(this.#trio.dir)) process.kill(pid, "SIGKILL");
    }
  }

  /** Applies the thread counts of one of the sides that share this cluster. */
  async runAs(side: string): Promise<void> {
    const wanted = threadCountsOf(side);
    if (wanted === null) return;
    await changeThreads(this.#trio.nodes, this.#kafkaThreads, wanted);
    this.#kafkaThreads = wanted;
  }

  /** Returns the row's topic once all ISRs are full and the preferred replicas lead. */
  async topicFor(row: Row): Promise<string> {
    const key = topicKey(row);
    const { partitions } = row.workload;
    // A broker that its supervisor has restarted would run without a limit, and uncounted.
    const dead = this.machines.findIndex((machine) => pidsOf(machine).some((pid) => !existsSync(`/proc/${pid}`)));
    if (dead >= 0) {
      const { id, log } = this.#trio.nodes[dead]!;
      throw new Error(`${this.name}: a process of node ${id} exited\n${log.slice(-2_000)}`);
    }
    if (!this.#topics.has(key)) {
      const name = `load-${this.#topicCount++}`;
      await (row.hasOneLeader ? this.#trio.concentrate(name, partitions) : this.#trio.place(name, partitions));
      this.#topics.set(key, { name, bytes: 0 });
    }
    await this.#trio.makeWhole();
    return this.#topics.get(key)!.name;
  }

  async noteWritten(row: Row, records: number): Promise<void> {
    const topic = this.#topics.get(topicKey(row))!;
    topic.bytes += records * row.workload.recordBytes;
    if (topic.bytes <= TOPIC_BYTES_MAX) return;
    await deleteTopic(this.#trio.leader.port, topic.name);
    this.#topics.delete(topicKey(row));
    await this.topicFor(row);
  }
}
