/** Requests over thousands of partitions, for partitions_scenario.ts: make them, write one record to each. */
import { Client } from "../../engine/cluster/client/client.ts";
import { SystemClock } from "../../engine/io/clock.ts";
import { ErrorCode } from "../../engine/core/model/error_code.ts";
import { NO_PRODUCER_EPOCH, NO_PRODUCER_ID, NO_SEQUENCE } from "../../engine/core/model/record_batch.ts";
import { encodeRecords, sealBatch } from "../../engine/core/model/records.ts";
import { produceRequest, produceResponse } from "../../engine/core/wire/api/00_produce.ts";
import { metadataRequest, metadataResponse } from "../../engine/core/wire/api/03_metadata.ts";
import { createTopicsRequest, createTopicsResponse } from "../../engine/core/wire/api/19_create_topics.ts";
import { loadNative } from "../../native/native.ts";

const PARTITIONS_PER_TOPIC = 100;
/** Kafka takes ten thousand records of metadata in one operation; topics are records, too. */
const TOPICS_PER_CREATION = 50;
/** The Java producer sends what is due for a broker in one request of at most a megabyte. */
const TOPICS_PER_PRODUCE = 10;
const RECORD_BYTES = 100;
const TIMEOUT_MS = 60_000;
/** Apache Kafka takes up to a minute to lead ten thousand partitions, and longer when it is asked all the time. */
const LED_MS_MAX = 90_000;
const POLL_MS = 500;

const CREATE = { request: createTopicsRequest, response: createTopicsResponse };
const PRODUCE = { request: produceRequest, response: produceResponse };
const METADATA = { request: metadataRequest, response: metadataResponse };

class NotLed extends Error {}

export interface Place {
  readonly topic: string;
  readonly partition: number;
}

/** `count` partitions over topics of a hundred each, of which every one is to hold something. */
export class ManyPartitions {
  readonly count: number;
  readonly #topics: readonly string[];
  readonly #batch: Uint8Array;

  constructor(count: number) {
    this.count = count;
    const topics = Math.ceil(count / PARTITIONS_PER_TOPIC);
    this.#topics = Array.from({ length: topics }, (_, index) => `many-${String(index).padStart(5, "0")}`);
    this.#batch = oneRecord(RECORD_BYTES);
  }

  /** At random, but the same for the same `draw` in [0, 1). */
  place(draw: number): Place {
    const at = Math.floor(draw * this.count);
    return {
      topic: this.#topics[Math.floor(at / PARTITIONS_PER_TOPIC)]!,
      partition: at % PARTITIONS_PER_TOPIC,
    };
  }

  async create(client: Client): Promise<void> {
    for (const names of slicesOf(this.#topics, TOPICS_PER_CREATION)) {
      const topics = names.map((name) => ({
        name,
        numPartitions: this.#partitionsOf(name),
        replicationFactor: 1,
        assignments: [],
        configs: [],
      }));
      const answer = await client.call(CREATE, { topics, timeoutMs: TIMEOUT_MS });
      const failed = answer.topics.find(({ errorCode }) => errorCode !== 0);
      if (failed !== undefined) throw new Error(`creating ${failed.name}: error code ${failed.errorCode}`);
    }
  }

  /** One record to every partition. */
  async fill(client: Client): Promise<void> {
    for (const names of slicesOf(this.#topics, TOPICS_PER_PRODUCE)) {
      const places = names.flatMap((topic) =>
        Array.from({ length: this.#partitionsOf(topic) }, (_, partition) => ({ topic, partition })));
      await this.#produceOnceLed(client, places);
    }
  }

  /** Apache Kafka names a leader a moment before the leader knows it. Partitions that were led get one more record. */
  async #produceOnceLed(client: Client, places: readonly Place[]): Promise<void> {
    const deadline = performance.now() + LED_MS_MAX;
    for (;;) {
      try {
        await this.produce(client, places);
        return;
      } catch (error) {
        if (!(error instanceof NotLed) || performance.now() > deadline) throw error;
        await Bun.sleep(POLL_MS);
      }
    }
  }

  /** Returns the smallest offset that a record got. */
  async produce(client: Client, places: readonly Place[]): Promise<number> {
    const records = [this.#batch];
    const byTopic = Map.groupBy(places, ({ topic }) => topic);
    const topicData = [...byTopic].map(([name, own]) => ({
      name,
      partitionData: own.map(({ partition }) => ({ index: partition, records })),
    }));
    const request = { acks: 1, timeoutMs: TIMEOUT_MS, topicData };
    const answer = await client.call(PRODUCE, request, PRODUCE_BY_NAME);
    let first = Infinity;
    for (const { name, partitionResponses } of answer.responses) {
      for (const { baseOffset, errorCode, index } of partitionResponses) {
        const Failure = errorCode === ErrorCode.NOT_LEADER_OR_FOLLOWER ? NotLed : Error;
        if (errorCode !== 0) throw new Failure(`producing to ${name}-${index}: error code ${errorCode}`);
        first = Math.min(first, baseOffset);
      }
    }
    return first;
  }

  #partitionsOf(topic: string): number {
    const before = this.#topics.indexOf(topic) * PARTITIONS_PER_TOPIC;
    return Math.min(PARTITIONS_PER_TOPIC, this.count - before);
  }
}

const PRODUCE_BY_NAME = 9;

export function connect(port: number): Promise<Client> {
  return Client.connect({ host: "127.0.0.1", port, clientId: "millrace-bench", clock: new SystemClock() });
}

/** Metadata of no topic: the least that a client asks for. */
export async function askMetadata(client: Client): Promise<void> {
  const answer = await client.call(METADATA, { topics: [], allowAutoTopicCreation: false });
  if (answer.brokers.length !== 1) throw new Error("metadata without a broker");
}

/** Metadata of all topics. Returns how many partitions have a leader. */
export async function countLedPartitions(client: Client): Promise<number> {
  const answer = await client.call(METADATA, { topics: null, allowAutoTopicCreation: false });
  let led = 0;
  for (const topic of answer.topics) for (const { leaderId } of topic.partitions) if (leaderId >= 0) led++;
  return led;
}

/** A batch of one record. */
export function oneRecord(valueBytes: number): Uint8Array {
  const native = loadNative();
  const value = new Uint8Array(valueBytes).fill(0x61);
  const region = encodeRecords([{ value }], new SystemClock().wallMs());
  return sealBatch(region, {
    packed: region.bytes,
    attributes: 0,
    producerId: NO_PRODUCER_ID,
    producerEpoch: NO_PRODUCER_EPOCH,
    baseSequence: NO_SEQUENCE,
  }, (bytes, start, end) => native.crc32c(bytes, start, end));
}

function* slicesOf<Item>(items: readonly Item[], length: number): Generator<readonly Item[]> {
  for (let from = 0; from < items.length; from += length) yield items.slice(from, from + length);
}
