/** Produces records sequentially with acks=all across leader changes, and detects lost records. */
import type { Uuid } from "../../../engine/core/base/uuid.ts";
import { Client } from "../../../engine/cluster/client/client.ts";
import { SystemClock } from "../../../engine/io/clock.ts";
import { NativeCodecs } from "../../../engine/io/codecs/compression.ts";
import { batchesIn, recordsOfBatch } from "../../../engine/core/model/batch_run.ts";
import { ErrorCode } from "../../../engine/core/model/error_code.ts";
import type { Offset } from "../../../engine/core/model/offsets.ts";
import { produceRequest, produceResponse } from "../../../engine/core/wire/api/00_produce.ts";
import { fetchRequest, fetchResponse } from "../../../engine/core/wire/api/01_fetch.ts";
import { metadataRequest, metadataResponse } from "../../../engine/core/wire/api/03_metadata.ts";
import { batchOf } from "../broker/harness.ts";
import { ask } from "./nodes.ts";

const LOOK_MS = 20;
/** Requests need a timeout, because a node that is dead or still starting does not respond. */
const RESPONSE_MS_MAX = 5_000;
const clock = new SystemClock();
const codecs = new NativeCodecs();

interface Acknowledged {
  readonly offset: number;
  readonly value: string;
}

export class Writer {
  readonly acknowledged: Acknowledged[] = [];
  /** The ports of the brokers, any of which may be dead. */
  readonly #ports: readonly number[];
  readonly #topic: string;
  readonly #partition: number;
  #connection: { readonly client: Client; readonly topicId: Uuid } | null = null;
  #isStopped = false;
  readonly #ended: Promise<void>;

  constructor(ports: readonly number[], topic: string, partition: number) {
    this.#ports = ports;
    this.#topic = topic;
    this.#partition = partition;
    this.#ended = this.#run();
  }

  /** Resolves when `count` more records have been acknowledged. */
  async goesOn(count = 20): Promise<void> {
    const wanted = this.acknowledged.length + count;
    while (this.acknowledged.length < wanted) await Bun.sleep(LOOK_MS);
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await this.#ended;
    this.#forget();
  }

  /** Returns the acknowledged records that are missing from the log. Call it after `stop`. */
  async lost(): Promise<readonly Acknowledged[]> {
    const found = new Map<number, string>();
    const end = Math.max(-1, ...this.acknowledged.map(({ offset }) => offset)) + 1;
    for (let offset = 0; offset < end;) {
      const { client, topicId } = await this.#leader();
      const { responses } = await client.call(
        { request: fetchRequest, response: fetchResponse },
        {
          maxWaitMs: 500,
          minBytes: 1,
          maxBytes: 1 << 20,
          forgottenTopicsData: [],
          topics: [
            {
              topic: this.#topic,
              topicId,
              partitions: [{ partition: this.#partition, fetchOffset: offset, partitionMaxBytes: 1 << 20 }],
            },
          ],
        },
      );
      const { errorCode, records } = responses[0]!.partitions[0]!;
      if (errorCode !== ErrorCode.NONE) this.#forget();
      const bytes = (records as Uint8Array | null) ?? new Uint8Array();
      for (const span of batchesIn(bytes, 0, bytes.length)) {
        for (const record of recordsOfBatch(bytes, span, offset as Offset, codecs)) {
          found.set(record.offset, new TextDecoder().decode(record.value!));
          offset = record.offset + 1;
        }
      }
    }
    return this.acknowledged.filter(({ offset, value }) => found.get(offset) !== value);
  }

  async #run(): Promise<void> {
    for (let number = 0; !this.#isStopped; number++) {
      const value = `${this.#partition}-${number}`;
      let offset: number | null = null;
      while (offset === null && !this.#isStopped) offset = await this.#write(value);
      if (offset !== null) this.acknowledged.push({ offset, value });
    }
  }

  async #write(value: string): Promise<number | null> {
    try {
      const { client, topicId } = await this.#leader();
      const { responses } = await client.call(
        { request: produceRequest, response: produceResponse },
        {
          acks: -1,
          timeoutMs: RESPONSE_MS_MAX,
          topicData: [
            { name: this.#topic, topicId, partitionData: [{ index: this.#partition, records: batchOf([value]) }] },
          ],
        },
      );
      const { baseOffset, errorCode } = responses[0]!.partitionResponses[0]!;
      if (errorCode === ErrorCode.NONE) return baseOffset;
    } catch {
      // The broker may be dead. The caller retries.
    }
    this.#forget();
    await Bun.sleep(LOOK_MS);
    return null;
  }

  #forget(): void {
    this.#connection?.client.close();
    this.#connection = null;
  }

  async #leader() {
    for (let turn = 0; this.#connection === null; turn++) {
      const port = this.#ports[turn % this.#ports.length]!;
      try {
        const topics = [{ name: this.#topic }];
        const response = await ask(port, metadataRequest, metadataResponse, { topics, allowAutoTopicCreation: false });
        const [topic] = response.topics;
        const found = topic!.partitions.find(({ partitionIndex }) => partitionIndex === this.#partition);
        const leader = response.brokers.find(({ nodeId }) => nodeId === found?.leaderId);
        if (leader !== undefined) {
          const client = await Client.connect({
            host: leader.host,
            port: leader.port,
            clientId: "writer",
            clock,
            answerMsMax: RESPONSE_MS_MAX,
          });
          this.#connection = { client, topicId: topic!.topicId };
        }
      } catch {
        // The loop tries the next broker.
      }
      if (this.#connection === null) await Bun.sleep(LOOK_MS);
    }
    return this.#connection;
  }
}
