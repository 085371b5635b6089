import type { Client } from "../../engine/cluster/client/client.ts";
import { produceRequest, produceResponse } from "../../engine/core/wire/api/00_produce.ts";
import { connect, oneRecord } from "./many_partitions.ts";

const TICK_MS = 1;
const CONNECTIONS = 50;
const TIMEOUT_MS = 60_000;
/** By topic name. */
const PRODUCE_VERSION = 9;
const PRODUCE = { request: produceRequest, response: produceResponse };

interface Sample {
  readonly dueMs: number;
  readonly latencyMs: number;
}

/**
 * SteadyProducer: one record at a time, so many a second whatever the broker does, acknowledged by all replicas in
 * sync, for as long as something happens whose length nobody knows. Latency runs from the moment at which a record was
 * due. Its connections take turns: Apache Kafka takes up no request of a connection before the last is answered.
 *
 * Owner: whoever started it; `stop` it.
 */
export class SteadyProducer {
  readonly #clients: readonly Client[];
  readonly #topic: string;
  readonly #records: readonly Uint8Array[];
  readonly #samples: Sample[] = [];
  readonly #timer: Timer;
  readonly #intervalMs: number;
  #nextMs = performance.now();
  #underWay = 0;
  #sent = 0;
  #failure: Error | null = null;

  static async start(port: number, topic: string, rate: number, recordBytes: number): Promise<SteadyProducer> {
    const clients = await Promise.all(Array.from({ length: CONNECTIONS }, () => connect(port)));
    return new SteadyProducer(clients, topic, rate, recordBytes);
  }

  private constructor(clients: readonly Client[], topic: string, rate: number, recordBytes: number) {
    this.#clients = clients;
    this.#topic = topic;
    this.#records = [oneRecord(recordBytes)];
    this.#intervalMs = 1_000 / rate;
    this.#timer = setInterval(() => this.#sendDue(), TICK_MS);
  }

  /** Of the records that were due from `fromMs` on and before `toMs`, when all of them are answered. */
  async latenciesMs(fromMs: number, toMs: number): Promise<readonly number[]> {
    while (this.#nextMs < toMs) await Bun.sleep(TICK_MS);
    const sent = this.#samples.length + this.#underWay;
    while (this.#samples.length < sent && this.#failure === null) await Bun.sleep(TICK_MS);
    if (this.#failure !== null) throw this.#failure;
    return this.#samples.filter(({ dueMs }) => dueMs >= fromMs && dueMs < toMs).map(({ latencyMs }) => latencyMs);
  }

  stop(): void {
    clearInterval(this.#timer);
    for (const client of this.#clients) client.close();
  }

  #sendDue(): void {
    for (const nowMs = performance.now(); this.#nextMs <= nowMs; this.#nextMs += this.#intervalMs) {
      void this.#send(this.#nextMs);
    }
  }

  async #send(dueMs: number): Promise<void> {
    const client = this.#clients[this.#sent++ % this.#clients.length]!;
    this.#underWay++;
    try {
      const partitionData = [{ index: 0, records: this.#records }];
      const request = { acks: -1, timeoutMs: TIMEOUT_MS, topicData: [{ name: this.#topic, partitionData }] };
      const { responses } = await client.call(PRODUCE, request, PRODUCE_VERSION);
      const { errorCode } = responses[0]!.partitionResponses[0]!;
      if (errorCode !== 0) throw new Error(`producing to ${this.#topic}: error code ${errorCode}`);
      this.#samples.push({ dueMs, latencyMs: performance.now() - dueMs });
    } catch (error) {
      this.#failure ??= error as Error;
    } finally {
      this.#underWay--;
    }
  }
}
