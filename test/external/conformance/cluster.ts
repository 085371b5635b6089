/**
 * Three brokers under an Apache Kafka controller, for suites that need replicated topics. Either two are Millrace and
 * one is Kafka, or all three are Kafka to give the suite's baseline.
 */
import manifest from "../../../package.json" with { type: "json" };
import { KAFKA_VERSION } from "../../support/kafka/kafka.ts";
import { Member, brokerProperties, startController, startNode } from "../../support/programs/kafka_cluster.ts";
import { Program, freePorts } from "../../support/programs/process.ts";
import type { OwnedBroker } from "./brokers.ts";

export const CLUSTER_BROKERS = 3;
const OURS = [1, 2];

type Properties = Readonly<Record<string, string>>;

/** Cluster-only settings. By default, topics are replicated to all brokers. */
const CLUSTER_PROPERTIES: Properties = {
  // Five JVMs start at once, possibly on a busy machine.
  "initial.broker.registration.timeout.ms": "300000",
  "default.replication.factor": "3",
  "offsets.topic.replication.factor": "3",
  "transaction.state.log.replication.factor": "3",
  "transaction.state.log.min.isr": "2",
  "share.coordinator.state.topic.replication.factor": "3",
  "share.coordinator.state.topic.min.isr": "2",
  "replica.selector.class": "org.apache.kafka.common.replica.RackAwareReplicaSelector",
};

interface Node {
  readonly name: string;
  readonly log: string;
  readonly hasExited: boolean;
  stop(): Promise<void>;
}

/** Starts the brokers and the controller in `dir` with the same properties. Kills all if one fails to start. */
export async function startCluster(
  kind: "millrace" | "kafka",
  dir: string,
  properties: Properties,
): Promise<OwnedBroker> {
  try {
    return await startNodes(kind, dir, properties);
  } catch (error) {
    await Program.killAll();
    throw error;
  }
}

async function startNodes(kind: "millrace" | "kafka", dir: string, properties: Properties): Promise<Cluster> {
  const all = { ...CLUSTER_PROPERTIES, ...properties };
  const controller = await startController(dir, all);
  const ids = Array.from({ length: CLUSTER_BROKERS }, (_, index) => index + 1);
  const brokers = await Promise.all(
    ids.map(async (id) => {
      // librdkafka's rack test expects these names.
      const own = { ...all, "broker.rack": `RACK${id}` };
      if (kind === "kafka" || !OURS.includes(id)) {
        const [port] = freePorts(1) as [number];
        return {
          port,
          node: named(
            `kafka ${id}`,
            await startNode(`${dir}/kafka-${id}`, brokerProperties(controller, id, port, own)),
          ),
        };
      }
      const member = await Member.create(dir, controller, id, own);
      await member.start();
      return { port: member.port, node: named(`millrace ${id}`, member) };
    }),
  );
  const title =
    kind === "kafka"
      ? `three of Apache Kafka ${KAFKA_VERSION}`
      : `two of Millrace ${manifest.version}, one of Apache Kafka ${KAFKA_VERSION}`;
  const nodes = [...brokers.map(({ node }) => node), named("controller", controller.kafka)];
  return new Cluster(
    kind,
    title,
    brokers.map(({ port }) => port),
    nodes,
  );
}

function named(name: string, node: Omit<Node, "name">): Node {
  return {
    name,
    get log() {
      return node.log;
    },
    get hasExited() {
      return node.hasExited;
    },
    stop: () => node.stop(),
  };
}

class Cluster implements OwnedBroker {
  readonly kind: "millrace" | "kafka";
  readonly title: string;
  readonly host = "127.0.0.1";
  readonly port: number;
  readonly address: string;
  /** Listed in shutdown order, with the controller last. */
  readonly #nodes: readonly Node[];

  constructor(kind: "millrace" | "kafka", title: string, ports: readonly number[], nodes: readonly Node[]) {
    this.kind = kind;
    this.title = title;
    this.port = ports[0]!;
    this.address = ports.map((port) => `${this.host}:${port}`).join(",");
    this.#nodes = nodes;
  }

  get hasDied(): boolean {
    return this.#nodes.some(({ hasExited }) => hasExited);
  }

  log(): string {
    return this.#nodes.map(({ log, name }) => `-- ${name} --\n${log}\n`).join("\n");
  }

  restart(): Promise<void> {
    return this.down();
  }

  down(): Promise<void> {
    return Promise.reject(new Error("a cluster is not restarted by a suite"));
  }

  up(): Promise<void> {
    return this.down();
  }

  async stop(): Promise<void> {
    for (const node of this.#nodes) if (!node.hasExited) await node.stop();
  }
}
