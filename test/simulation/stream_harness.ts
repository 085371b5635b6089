/** Three brokers, of which the first streams its partitions to the others. */
import { spyOn } from "bun:test";
import { Client } from "../../engine/cluster/client/client.ts";
import { watchProbes } from "../../engine/core/base/probes.ts";
import { produceRequest, produceResponse } from "../../engine/core/wire/api/00_produce.ts";
import { makeBatch } from "../support/log_harness.ts";
import { ClusterHarness } from "./cluster_harness.ts";

export const PRODUCE = { request: produceRequest, response: produceResponse } as const;
export const PATIENT = {
  "sick.broker.avoidance.enable": "false",
  "replica.lag.time.max.ms": "60000",
  "replica.socket.timeout.ms": "60000",
  "broker.session.timeout.ms": "60000",
};

export interface FetchConnections extends Disposable {
  /** All that followers have opened, in order. */
  readonly clients: readonly Client[];
  /** Streams stay open. */
  close(): void;
}

export function watchFetchConnections(): FetchConnections {
  const clients: Client[] = [];
  const connect = Client.connect.bind(Client);
  const spy = spyOn(Client, "connect").mockImplementation(async (options) => {
    const client = await connect(options);
    if (options.traffic === "fetches") clients.push(client);
    return client;
  });
  const close = (): void => {
    for (const client of clients) client.close();
  };
  return { clients, close, [Symbol.dispose]: () => spy.mockRestore() };
}

export class StreamHarness extends ClusterHarness {
  constructor(properties: Record<string, string> = {}, syncMsMax = 0) {
    super(1, 3, { "replica.fetch.response.max.bytes": String(10 << 20), ...properties }, { syncMsMax });
    this.world.network.settings = { ...this.world.network.settings, capacityBytes: 32 << 20 };
  }

  /** Returns how many followers a few records move to a stream. */
  warm(topic: string): number {
    let entered = 0;
    using _ = watchProbes((name) => void (name === "partition enters a stream" && entered++));
    for (let count = 0; count < 3; count++) {
      if (this.produce(topic, "warm").errorCode !== 0) throw new Error(`${topic} takes no records`);
      this.world.time.advance(300);
    }
    return entered;
  }

  /** The topic then has three records. */
  createStreamed(topic: string, replicas = [1, 2, 3]): void {
    this.createTopic(topic, [replicas]);
    if (this.warm(topic) !== replicas.length - 1) throw new Error(`${topic} is not streamed`);
  }

  setRoundTrip(ms: number): void {
    const { network } = this.world;
    network.settings = { ...network.settings, latencyMsMin: ms / 2, latencyMsMax: ms / 2 };
  }

  /** The result sends one record to the first broker, and resolves to the time until its acknowledgement. */
  producer(topic: string, acks = -1): (bytes: number) => Promise<number> {
    const { time } = this.world;
    const client = this.world.connect("n1");
    return async (bytes) => {
      const partitionData = [{ index: 0, records: makeBatch([{ value: new Uint8Array(bytes) }]) }];
      const beganMs = time.nowMs;
      const topicData = [{ name: topic, partitionData }];
      const { responses } = await client.call(PRODUCE, { acks, timeoutMs: 60_000, topicData }, 9);
      const { errorCode } = responses[0]!.partitionResponses[0]!;
      if (errorCode !== 0) throw new Error(`error ${errorCode}`);
      return time.nowMs - beganMs;
    };
  }

  replicaAt(id: number, topic = "t") {
    return this.node(id).store!.partitions.openedAt(topic, 0)!;
  }
}
