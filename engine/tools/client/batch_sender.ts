import type { Cluster, TopicPlace } from "../../cluster/client/cluster.ts";
import { ConnectionLost } from "../../cluster/client/connection_lost.ts";
import { findErrorMessage } from "../../cluster/client/error_message.ts";
import { TopicLeaders } from "./topic_leaders.ts";
import { pause } from "../../io/clock.ts";
import type { Clock } from "../../io/clock.ts";
import type { Codecs } from "../../core/model/compression.ts";
import { Codec } from "../../core/model/compression.ts";
import { ErrorCode, isRetriable } from "../../core/model/error_code.ts";
import { KafkaError } from "../../core/model/errors.ts";
import {
  BATCH_HEADER_BYTES,
  NO_PRODUCER_EPOCH,
  NO_PRODUCER_ID,
  NO_SEQUENCE,
} from "../../core/model/record_batch.ts";
import { encodeRecords, sealBatch, sizeOfRecord } from "../../core/model/records.ts";
import type { Crc32c, RecordInput } from "../../core/model/records.ts";
import { produceRequest, produceResponse } from "../../core/wire/api/00_produce.ts";
import { initProducerIdRequest, initProducerIdResponse } from "../../core/wire/api/22_init_producer_id.ts";

export interface BatchSenderOptions {
  readonly codecs: Codecs;
  readonly codec: Codec;
  readonly crc32c: Crc32c;
  /** 0: no answer; 1: the leader has it; -1: all in-sync replicas have it. */
  readonly acks: 0 | 1 | -1;
  /** No batch of several records is larger before compression; a larger record goes alone. */
  readonly batchBytes: number;
  readonly clock: Clock;
  /** Sending failed for now, and is tried again. Called once until a request goes well again. */
  readonly onTrouble?: (error: Error) => void;
}

interface Batch {
  readonly partition: number;
  readonly records: RecordInput[];
  /** Of each record among all that were added, from 0. */
  readonly places: number[];
}

interface Filling extends Batch {
  /** Before compression. */
  bytes: number;
}

/** By which the broker knows a batch that it gets twice (KIP-98). */
interface Producer {
  readonly id: number;
  readonly epoch: number;
}

/** A record that the topic does not take, not even alone. */
export class RecordTooLarge extends KafkaError {
  /** Among all that were added, from 0. */
  readonly place: number;

  constructor(place: number, cause: KafkaError) {
    super(cause.errorCode, cause.message, cause);
    this.place = place;
  }
}

/** Requests under way at once: enough to keep a broker busy, few enough to bound memory. */
const IN_FLIGHT_MAX = 5;
const TIMEOUT_MS = 30_000;
/** For so long a batch is tried again: Kafka's delivery.timeout.ms. */
const DELIVERY_MS_MAX = 120_000;
const RETRY_PAUSE_MS = 100;
const SEQUENCE_END = 2 ** 31;

/**
 * After so many bytes every batch goes out, full or not: a record that waits for a batch that fills
 * slowly may hold the memory of a whole read.
 */
const GATHERED_BYTES_MAX = 16 * 1024 * 1024;

/**
 * Gathers records into batches and sends them, to several partitions at once. With acks=-1 it is an
 * idempotent producer: what was not acknowledged, because a broker starts again, say, is sent again, and is
 * there once. Any other error, or the first without such acks, ends it.
 *
 * A partition gets its next batch when it has the one before. So the order is right whatever has to be sent
 * again or in parts, and nothing is stored behind what was refused. Nor would a broker that starts again
 * know several: of each producer a snapshot keeps the last batch only (KIP-98).
 */
export class BatchSender {
  readonly #cluster: Cluster;
  readonly #topic: TopicPlace;
  readonly #leaders: TopicLeaders;
  readonly #options: BatchSenderOptions;
  readonly #filling = new Map<number, Filling>();
  /** By partition. */
  readonly #underWay = new Map<number, Promise<void>>();
  /** By partition: of the next record. */
  readonly #sequences = new Map<number, number>();
  /** Filling, under way, or given up. */
  readonly #unacknowledged = new Set<Batch>();
  #producer: Promise<Producer | null> | null = null;
  #isInTrouble = false;
  #failure: unknown = null;
  readonly #failed = Promise.withResolvers<never>();
  /** Since everything was sent last. */
  #gatheredBytes = 0;
  #added = 0;
  /** Records that the broker acknowledged (acks=0: that were sent). */
  acknowledged = 0;

  constructor(cluster: Cluster, topic: TopicPlace, options: BatchSenderOptions) {
    this.#cluster = cluster;
    this.#topic = topic;
    this.#leaders = new TopicLeaders(cluster, topic);
    this.#options = options;
    this.#failed.promise.catch(() => {}); // for those who wait; all others meet it at the next call
  }

  /** Rejects with the first error, for whoever waits for something else meanwhile. */
  get failed(): Promise<never> {
    return this.#failed.promise;
  }

  /** So many of the records that were added first are acknowledged, without a gap. */
  get acknowledgedFirst(): number {
    let first = this.#added;
    for (const { places } of this.#unacknowledged) first = Math.min(first, places[0]!);
    return first;
  }

  /**
   * Null when there is room for the next record, else a promise of it, which rejects with the first error.
   * The record's bytes must stay as they are until it is acknowledged.
   */
  add(partition: number, record: RecordInput): Promise<void> | null {
    const { batchBytes } = this.#options;
    const filling = this.#filling.get(partition);
    const bytes = sizeOfRecord(record, filling?.records.length ?? 0);
    if (BATCH_HEADER_BYTES + bytes > batchBytes) return this.#addAlone(partition, record, bytes);
    if (filling === undefined || filling.bytes + bytes <= batchBytes) {
      this.#gather(partition, record, bytes);
      return this.#gatheredBytes >= GATHERED_BYTES_MAX ? this.sendAll() : null;
    }
    const sent = this.#send(partition);
    this.#gather(partition, record, bytes);
    return sent;
  }

  /**
   * The topic may refuse a record as large as this: by then all before it are acknowledged, and none
   * after it is sent, to any partition.
   */
  async #addAlone(partition: number, record: RecordInput, bytes: number): Promise<void> {
    await this.flush();
    this.#gather(partition, record, bytes);
    await this.flush();
  }

  #gather(partition: number, record: RecordInput, bytes: number): void {
    let filling = this.#filling.get(partition);
    if (filling === undefined) {
      filling = { partition, records: [], places: [], bytes: BATCH_HEADER_BYTES };
      this.#filling.set(partition, filling);
      this.#unacknowledged.add(filling);
    }
    filling.records.push(record);
    filling.places.push(this.#added++);
    filling.bytes += bytes;
    this.#gatheredBytes += bytes;
  }

  /** Sends what is gathered and waits for every answer, also when one of them is an error. */
  async flush(): Promise<void> {
    try {
      await this.sendAll();
    } finally {
      await Promise.all(this.#underWay.values());
    }
    this.#throwFailure();
  }

  /** Sends what is gathered, full or not, as soon as there is room. */
  async sendAll(): Promise<void> {
    this.#gatheredBytes = 0;
    for (const partition of [...this.#filling.keys()]) await this.#send(partition);
  }

  async #send(partition: number): Promise<void> {
    const batch = this.#filling.get(partition);
    this.#filling.delete(partition);
    if (batch === undefined) return;
    this.#producer ??= this.#options.acks === -1 ? this.#becomeProducer() : Promise.resolve(null);
    const producer = await this.#producer;
    const sequence = this.#sequences.get(partition) ?? 0;
    this.#sequences.set(partition, (sequence + batch.records.length) % SEQUENCE_END);
    const bytes = this.#encode(batch.records, producer, sequence); // while the one before is under way
    await this.#underWay.get(partition);
    while (this.#underWay.size >= IN_FLIGHT_MAX) await Promise.race(this.#underWay.values());
    this.#throwFailure();
    const sent = this.#deliver(batch, producer, sequence, bytes)
      .catch((error: unknown) => {
        this.#failure ??= error;
        this.#failed.reject(error);
      })
      .finally(() => this.#underWay.delete(partition));
    this.#underWay.set(partition, sent);
  }

  /** Nothing of a batch that is too large was stored: its halves are tried, one after the other. */
  async #deliver(
    batch: Batch,
    producer: Producer | null,
    sequence: number,
    bytes = this.#encode(batch.records, producer, sequence),
  ): Promise<void> {
    const { partition, places, records } = batch;
    try {
      if (producer === null) await this.#request(partition, bytes);
      else await this.#untilSent(() => this.#request(partition, bytes));
    } catch (error) {
      if (!isTooLarge(error)) throw error;
      if (records.length === 1) throw new RecordTooLarge(places[0]!, error);
      const middle = records.length >> 1;
      const [first, second] = [partOf(batch, 0, middle), partOf(batch, middle)];
      this.#unacknowledged.delete(batch);
      this.#unacknowledged.add(first).add(second);
      await this.#deliver(first, producer, sequence);
      await this.#deliver(second, producer, (sequence + middle) % SEQUENCE_END);
      return;
    }
    this.#unacknowledged.delete(batch);
    this.acknowledged += records.length;
  }

  async #becomeProducer(): Promise<Producer> {
    const call = { request: initProducerIdRequest, response: initProducerIdResponse };
    const value = { transactionalId: null, transactionTimeoutMs: TIMEOUT_MS };
    return this.#untilSent(async () => {
      const { errorCode, producerEpoch, producerId } = await this.#cluster.any(call, value);
      if (errorCode === ErrorCode.NONE) return { id: producerId, epoch: producerEpoch };
      throw new KafkaError(errorCode as ErrorCode, findErrorMessage(errorCode));
    });
  }

  async #untilSent<Result>(send: () => Promise<Result>): Promise<Result> {
    const { clock } = this.#options;
    const endsAt = clock.monotonicMs() + DELIVERY_MS_MAX;
    for (;;) {
      try {
        const result = await send();
        this.#isInTrouble = false;
        return result;
      } catch (error) {
        if (!isPassing(error) || this.#failure !== null || clock.monotonicMs() > endsAt) throw error;
        if (!this.#isInTrouble) this.#options.onTrouble?.(error);
        this.#isInTrouble = true;
        await pause(RETRY_PAUSE_MS);
        await this.#leaders.renew();
      }
    }
  }

  #encode(records: readonly RecordInput[], producer: Producer | null, sequence: number): Uint8Array {
    const { clock, codec, codecs, crc32c } = this.#options;
    const region = encodeRecords(records, clock.wallMs());
    const packed = codecs.compressNow(codec, region.bytes);
    // As librdkafka: compression that does not help is left off.
    const helps = codec !== Codec.none && packed.length < region.bytes.length;
    return sealBatch(region, {
      packed: helps ? packed : region.bytes,
      attributes: helps ? codec : Codec.none,
      producerId: producer?.id ?? NO_PRODUCER_ID,
      producerEpoch: producer?.epoch ?? NO_PRODUCER_EPOCH,
      baseSequence: producer === null ? NO_SEQUENCE : sequence,
    }, crc32c);
  }

  async #request(partition: number, bytes: Uint8Array): Promise<void> {
    const { acks } = this.#options;
    const client = await this.#cluster.broker(this.#leaders.of(partition));
    const value = {
      acks,
      timeoutMs: TIMEOUT_MS,
      topicData: [{
        name: this.#topic.name,
        topicId: this.#topic.id,
        partitionData: [{ index: partition, records: bytes }],
      }],
    };
    if (acks === 0) {
      client.tell(produceRequest, value);
      await client.drained();
    } else {
      const answer = await client.call({ request: produceRequest, response: produceResponse }, value);
      const result = answer.responses[0]!.partitionResponses[0]!;
      if (result.errorCode !== ErrorCode.NONE && result.errorCode !== ErrorCode.DUPLICATE_SEQUENCE_NUMBER) {
        const reason = result.errorMessage ?? findErrorMessage(result.errorCode);
        throw new KafkaError(result.errorCode as ErrorCode, `${this.#topic.name} ${partition}: ${reason}`);
      }
    }
  }

  #throwFailure(): void {
    if (this.#failure !== null) throw this.#failure;
  }
}

function isPassing(error: unknown): error is Error {
  return error instanceof ConnectionLost || (error instanceof KafkaError && isRetriable(error.errorCode));
}

/** Than the topic allows, or than one of its segments. */
function isTooLarge(error: unknown): error is KafkaError {
  return error instanceof KafkaError &&
    (error.errorCode === ErrorCode.MESSAGE_TOO_LARGE || error.errorCode === ErrorCode.RECORD_LIST_TOO_LARGE);
}

function partOf({ partition, places, records }: Batch, start: number, end?: number): Batch {
  return { partition, places: places.slice(start, end), records: records.slice(start, end) };
}
