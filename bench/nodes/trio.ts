/** Three nodes of one kind on this machine, or a single one, each broker and controller, with the default timeouts. */
import { writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { ErrorCode } from "../../engine/core/model/error_code.ts";
import { formatProperties } from "../../engine/core/config/properties.ts";
import { metadataRequest, metadataResponse } from "../../engine/core/wire/api/03_metadata.ts";
import { createTopicsRequest, createTopicsResponse } from "../../engine/core/wire/api/19_create_topics.ts";
import { electLeadersRequest, electLeadersResponse } from "../../engine/core/wire/api/43_elect_leaders.ts";
import { describeQuorumRequest, describeQuorumResponse } from "../../engine/core/wire/api/55_describe_quorum.ts";
import { Program, freePorts, mustRun } from "../../test/support/programs/process.ts";
import { ask, eventually } from "../../test/support/node/nodes.ts";
import { BenchCluster, type ClusterBroker } from "../load/clusters.ts";
import { LAUNCHER_ENVIRONMENT, newDir } from "../load/targets.ts";

const IDS = [1, 2, 3];
const PORT_RUN_ATTEMPTS = 5;
export const TIMEOUT_MS = 120_000;

/** How nodes of Millrace or of Apache Kafka are run, given their properties file. */
export interface Kind {
  readonly name: "millrace" | "kafka";
  /** Millrace only: each node stands for a machine, and is started with this as --brokers. */
  readonly brokersPerMachine?: number;
  /** Only the first nodes are voters, and the others must not be started. Absent: all. */
  readonly voters?: number;
  /** Absent: three. */
  readonly nodes?: 1 | 3;
  /** By node: where its data goes, which is then not removed at exit. Absent: next to the properties files. */
  readonly mountPoints?: readonly string[];
  readonly environment?: Readonly<Record<string, string>>;
  readonly properties: Readonly<Record<string, string>>;
  untilReady(program: Program, port: number): Promise<unknown>;
  format(file: string): readonly string[];
  serve(file: string): readonly string[];
}

interface NewTopic {
  readonly name: string;
  readonly numPartitions: number;
  readonly replicationFactor: number;
  readonly assignments: { partitionIndex: number; brokerIds: number[] }[];
}

function consecutivePorts(count: number): number[] {
  for (let attempt = 0; attempt < PORT_RUN_ATTEMPTS; attempt++) {
    const ports = freePorts(count);
    if (ports.every((port, at) => port === ports[0]! + at)) return ports;
  }
  throw new Error(`found no ${count} consecutive free ports`);
}

export class TrioNode implements ClusterBroker {
  readonly id: number;
  readonly port: number;
  readonly controllerPort: number;
  readonly #kind: Kind;
  readonly #file: string;
  #program: Program | null = null;

  constructor(kind: Kind, id: number, port: number, controllerPort: number, file: string) {
    this.#kind = kind;
    this.id = id;
    this.port = port;
    this.controllerPort = controllerPort;
    this.#file = file;
  }

  get pid(): number {
    return this.#program!.pid;
  }

  get isRunning(): boolean {
    return this.#program?.hasExited === false;
  }

  get log(): string {
    return this.#program?.output ?? "";
  }

  /** Does nothing if the node is already running. */
  async start(): Promise<void> {
    if (this.isRunning) return;
    const env = { ...LAUNCHER_ENVIRONMENT, ...this.#kind.environment };
    const { brokersPerMachine = 1 } = this.#kind;
    const brokers = brokersPerMachine > 1 ? ["--brokers", String(brokersPerMachine)] : [];
    this.#program = Program.start([...this.#kind.serve(this.#file), ...brokers], { env });
    await this.#kind.untilReady(this.#program, this.port);
  }

  async stop(): Promise<void> {
    await this.#program?.stop();
  }

  async kill(): Promise<void> {
    await this.#program?.kill();
  }
}

export class Trio extends BenchCluster {
  readonly dir: string;
  readonly nodes: readonly TrioNode[];
  /** The plaintext ports of all brokers. */
  readonly ports: readonly number[];
  /** Client TLS ports. Empty unless the properties name a key store. */
  readonly tlsPorts: readonly number[];

  /** Formats the nodes without starting them. The directory is removed when this process exits. */
  static async format(kind: Kind, directories = [""]): Promise<Trio> {
    const dir = newDir(null, kind.name);
    const { brokersPerMachine = 1 } = kind;
    const ids = IDS.slice(0, kind.nodes);
    const portsByNode = (): number[][] => ids.map(() => consecutivePorts(brokersPerMachine));
    const ports = portsByNode();
    const controllerPorts = freePorts(ids.length);
    const tlsPorts = "ssl.keystore.location" in kind.properties ? portsByNode() : [];
    const nodes = await Promise.all(
      ids.map(async (id, index) => {
        const mountPoint = kind.mountPoints?.[index];
        const data = mountPoint === undefined ? join(dir, String(id)) : join(mountPoint, basename(dir));
        const file = join(dir, `${id}.properties`);
        const port = ports[index]![0]!;
        const tls = tlsPorts.length === 0 ? "" : `,SSL://127.0.0.1:${tlsPorts[index]![0]}`;
        writeFileSync(
          file,
          formatProperties(
            Object.entries({
              "process.roles": "broker,controller",
              "node.id": String(id),
              "controller.quorum.voters": ids
                .slice(0, kind.voters)
                .map((voter, at) => `${voter}@127.0.0.1:${controllerPorts[at]}`)
                .join(),
              "controller.listener.names": "CONTROLLER",
              listeners: `PLAINTEXT://127.0.0.1:${port},CONTROLLER://127.0.0.1:${controllerPorts[index]}${tls}`,
              "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SSL:SSL",
              "log.dirs": directories.map((name) => join(data, name)).join(),
              "min.insync.replicas": String(Math.min(2, ids.length)),
              "auto.create.topics.enable": "false",
              "auto.leader.rebalance.enable": "false",
              // With a longer delay, the warm-up fills the disk.
              "log.segment.delete.delay.ms": "100",
              // All brokers advertise the same host, which would make them one machine.
              ...(brokersPerMachine > 1 && { "machine.name": `machine-${id}`, "machine.port.step": "1" }),
              ...kind.properties,
            }),
          ),
        );
        if (id <= (kind.voters ?? id)) await mustRun(kind.format(file));
        return new TrioNode(kind, id, port, controllerPorts[index]!, file);
      }),
    );
    return new Trio(kind.name, dir, nodes, ports.flat(), tlsPorts.flat());
  }

  private constructor(
    name: string,
    dir: string,
    nodes: readonly TrioNode[],
    ports: readonly number[],
    tlsPorts: readonly number[],
  ) {
    super(name, nodes);
    this.dir = dir;
    this.nodes = nodes;
    this.ports = ports;
    this.tlsPorts = tlsPorts;
  }

  /** Returns the next node, wrapping around. */
  after({ id }: TrioNode): TrioNode {
    return this.nodes[id % this.nodes.length]!;
  }

  async activeController(): Promise<TrioNode> {
    const topics = [{ topicName: "__cluster_metadata", partitions: [{ partitionIndex: 0 }] }];
    const response = await ask(this.leader.port, describeQuorumRequest, describeQuorumResponse, { topics });
    return this.nodes[response.topics[0]!.partitions[0]!.leaderId - 1]!;
  }

  /** Creates a topic with leaders spread evenly over the nodes. Retries until the topic exists. */
  async spread(name: string, partitions: number, { port } = this.leader): Promise<void> {
    await this.#assign(port, name, partitions, (partition) => partition);
  }

  /** As `spread`, but the first node leads every partition. */
  async concentrate(name: string, partitions: number): Promise<void> {
    await this.#assign(this.leader.port, name, partitions, () => 0);
  }

  async #assign(
    port: number,
    name: string,
    partitions: number,
    leaderOf: (partition: number) => number,
  ): Promise<void> {
    const { nodes } = this;
    const assignments = Array.from({ length: partitions }, (_, partitionIndex) => ({
      partitionIndex,
      brokerIds: nodes.map((_node, at) => nodes[(leaderOf(partitionIndex) + at) % nodes.length]!.id),
    }));
    await this.#create(port, { name, numPartitions: -1, replicationFactor: -1, assignments });
  }

  /** Creates a topic with as many replicas as nodes, which the cluster places. Retries until the topic exists. */
  async place(name: string, numPartitions: number): Promise<void> {
    await this.#create(this.leader.port, {
      name,
      numPartitions,
      replicationFactor: this.nodes.length,
      assignments: [],
    });
  }

  async #create(port: number, topic: NewTopic): Promise<void> {
    const topics = [{ ...topic, configs: [] }];
    await eventually(
      async () =>
        (await ask(port, createTopicsRequest, createTopicsResponse, { topics, timeoutMs: TIMEOUT_MS })).topics[0]!,
      ({ errorCode }) => errorCode === ErrorCode.NONE || errorCode === ErrorCode.TOPIC_ALREADY_EXISTS,
    );
  }

  /** Starts any stopped nodes, waits for full ISRs and restores the preferred leaders. */
  async makeWhole(): Promise<void> {
    await Promise.all(this.nodes.map((node) => node.start()));
    for (const { port } of this.nodes) {
      await eventually(async () => {
        const { topics } = await ask(port, metadataRequest, metadataResponse, { topics: null });
        const partitions = topics.flatMap((topic) => topic.partitions);
        if (partitions.some(({ isrNodes }) => isrNodes.length < this.nodes.length)) return false;
        if (partitions.every(({ leaderId, replicaNodes }) => leaderId === replicaNodes[0])) return true;
        await ask(port, electLeadersRequest, electLeadersResponse, { electionType: 0, topicPartitions: null });
        return false;
      }, Boolean);
    }
  }
}
