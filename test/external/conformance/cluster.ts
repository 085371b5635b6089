/**
 * Clusters of three brokers, for suites that need replicated topics. A mixed cluster has an Apache Kafka controller,
 * two Millrace brokers and one Kafka broker. A Millrace cluster has three combined nodes and no Kafka node. The
 * baseline of both is three Kafka brokers.
 */
import manifest from "../../../package.json" with { type: "json" };
import { KAFKA_VERSION } from "../../support/kafka/kafka.ts";
import { Member, brokerProperties, startController, startNode } from "../../support/programs/kafka_cluster.ts";
import { Program, freePorts } from "../../support/programs/process.ts";
import type { OwnedBroker } from "./brokers.ts";
import type { ClusterKind, Suite } from "./suite.ts";

export const CLUSTER_BROKERS = 3;
const IDS = Array.from({ length: CLUSTER_BROKERS }, (_, index) => index + 1);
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

/** The same cases as a suite for a mixed cluster, on a cluster without Kafka nodes. */
export function withoutKafkaNodes(suite: Suite): Suite {
  const name = suite.name.replace(/_cluster$/, "_millrace_cluster");
  return { ...suite, name, cluster: "millrace", listsOf: suite.listsOf ?? suite.name };
}

/** Starts the brokers and the controller in `dir` with the same properties. Kills all if one fails to start. */
export async function startCluster(
  kind: "millrace" | "kafka",
  cluster: ClusterKind,
  dir: string,
  properties: Properties,
  millraceFlags: readonly string[] = [],
): Promise<OwnedBroker> {
  const all = { ...CLUSTER_PROPERTIES, ...properties };
  try {
    if (kind === "millrace" && cluster === "millrace") return await startCombinedNodes(dir, all, millraceFlags);
    return await startUnderKafkaController(kind, dir, all);
  } catch (error) {
    await Program.killAll();
    throw error;
  }
}

/** librdkafka's rack test expects these names. */
function rackOf(id: number): Properties {
  return { "broker.rack": `RACK${id}` };
}

async function startCombinedNodes(dir: string, all: Properties, flags: readonly string[]): Promise<Cluster> {
  const ports = freePorts(2 * CLUSTER_BROKERS);
  const controllerAddress = (id: number) => `127.0.0.1:${ports[CLUSTER_BROKERS + id - 1]}`;
  const members = await Promise.all(
    IDS.map((id) =>
      Member.format(dir, id, ports[id - 1]!, {
        ...all,
        ...rackOf(id),
        "node.id": String(id),
        "process.roles": "broker,controller",
        "controller.quorum.voters": IDS.map((voter) => `${voter}@${controllerAddress(voter)}`).join(","),
        "controller.listener.names": "CONTROLLER",
        listeners: `PLAINTEXT://127.0.0.1:${ports[id - 1]},CONTROLLER://${controllerAddress(id)}`,
      }),
    ),
  );
  await Promise.all(members.map((member) => member.start(flags)));
  const nodes = members.map((member) => named(`millrace ${member.id}`, member));
  return new Cluster("millrace", `three of Millrace ${manifest.version}`, ports.slice(0, CLUSTER_BROKERS), nodes);
}

async function startUnderKafkaController(kind: "millrace" | "kafka", dir: string, all: Properties): Promise<Cluster> {
  const controller = await startController(dir, all);
  const brokers = await Promise.all(
    IDS.map(async (id) => {
      const own = { ...all, ...rackOf(id) };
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
