/** Three brokers of one kind on one machine. Broker 1 leads the topics created here; 2 and 3 follow. */
import type { Client } from "../../engine/cluster/client/client.ts";
import { metadataRequest, metadataResponse } from "../../engine/core/wire/api/03_metadata.ts";
import { createTopicsRequest, createTopicsResponse } from "../../engine/core/wire/api/19_create_topics.ts";
import { Program } from "../../test/support/programs/process.ts";
import { connect } from "./many_partitions.ts";

type Properties = Readonly<Record<string, string>>;

export const LEADER = 1;
const REPLICAS = [LEADER, 2, 3];
const TIMEOUT_MS = 60_000;
const LOOK_MS = 20;

process.on("exit", () => void Program.killAll());

/** A broker that can be stopped and restarted. */
export interface ClusterBroker {
  readonly port: number;
  /** Changes with each restart. */
  readonly pid: number;
  start(): Promise<void>;
  /** Performs a controlled shutdown, which moves leadership first. */
  stop(): Promise<void>;
}

/** The code that starts a cluster must `stop` it. Its data is stored under the given directory. */
export class BenchCluster {
  readonly name: string;
  readonly brokers: readonly ClusterBroker[];

  protected constructor(name: string, brokers: readonly ClusterBroker[]) {
    this.name = name;
    this.brokers = brokers;
  }

  get leader(): ClusterBroker {
    return this.brokers[0]!;
  }

  get followers(): readonly ClusterBroker[] {
    return this.brokers.slice(1);
  }

  /** Creates one partition with three replicas and waits until all are in the ISR. */
  async createTopic(name: string, configs: Properties): Promise<void> {
    await this.#ask(async (client) => {
      const topic = {
        name,
        numPartitions: -1,
        replicationFactor: -1,
        assignments: [{ partitionIndex: 0, brokerIds: REPLICAS }],
        configs: Object.entries(configs).map(([key, value]) => ({ name: key, value })),
      };
      const request = { topics: [topic], timeoutMs: TIMEOUT_MS };
      const response = await client.call({ request: createTopicsRequest, response: createTopicsResponse }, request);
      const { errorCode, errorMessage } = response.topics[0]!;
      if (errorCode !== 0) throw new Error(`creating ${name}: error code ${errorCode}: ${errorMessage}`);
    });
    await this.untilInSync(name);
  }

  /** Resolves when the leader reports a full ISR. */
  async untilInSync(name: string): Promise<void> {
    await this.#ask(async (client) => {
      for (;;) {
        const request = { topics: [{ name }], allowAutoTopicCreation: false };
        const response = await client.call({ request: metadataRequest, response: metadataResponse }, request);
        const partition = response.topics[0]!.partitions[0];
        if (partition?.isrNodes.length === REPLICAS.length && partition.leaderId === LEADER) return;
        await Bun.sleep(LOOK_MS);
      }
    });
  }

  async stop(): Promise<void> {
    for (const broker of this.brokers) await broker.stop();
  }

  async #ask(what: (client: Client) => Promise<void>): Promise<void> {
    const client = await connect(this.leader.port);
    try {
      await what(client);
    } finally {
      client.close();
    }
  }
}
