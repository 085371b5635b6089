import type { Client } from "../../engine/cluster/client/client.ts";
import { produceRequest, produceResponse } from "../../engine/core/wire/api/00_produce.ts";
import { connect, oneRecord } from "./many_partitions.ts";

const TICK_MS = 1;
const CONNECTIONS = 50;
const TIMEOUT_MS = 60_000;
/** This version addresses topics by name. */
const PRODUCE_VERSION = 9;
const PRODUCE = { request: produceRequest, response: produceResponse };

interface Sample {
  readonly dueMs: number;
  readonly latencyMs: number;
}

/**
 * An open-loop producer that sends single records with acks=all at a fixed rate until its owner calls `stop`. Latency
 * is measured from each record's scheduled send time. Requests rotate over many connections, because Apache Kafka
 * processes only one request per connection at a time.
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

  /** Waits for the responses, then returns the latencies of the records scheduled in [fromMs, toMs). */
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
