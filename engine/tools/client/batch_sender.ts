import type { Cluster, TopicPlace } from "../../cluster/client/cluster.ts";
import { Operations } from "./operations.ts";
import { Producer, encodeBatch, produceBatch } from "./producer.ts";
import type { Encoding } from "./producer.ts";
import { TopicRoutes } from "./routes.ts";
import type { Clock } from "../../io/clock.ts";
import { ErrorCode } from "../../core/model/error_code.ts";
import { KafkaError } from "../../core/model/errors.ts";
import { BATCH_HEADER_BYTES } from "../../core/model/record_batch.ts";
import { sizeOfRecord } from "../../core/model/records.ts";
import type { RecordInput } from "../../core/model/records.ts";
import { UnknownOutcomeError } from "../../core/model/unknown_outcome.ts";

export interface BatchSenderOptions extends Encoding {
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
  readonly #routes: TopicRoutes;
  readonly #operations: Operations;
  readonly #producer: Producer;
  readonly #options: BatchSenderOptions;
  readonly #filling = new Map<number, Filling>();
  /** By partition. */
  readonly #underWay = new Map<number, Promise<void>>();
  /** Filling, under way, or given up. */
  readonly #unacknowledged = new Set<Batch>();
  #failure: unknown = null;
  readonly #failed = Promise.withResolvers<never>();
  /** Since everything was sent last. */
  #gatheredBytes = 0;
  #added = 0;
  /** Records that the broker acknowledged (acks=0: that were sent). */
  acknowledged = 0;

  constructor(cluster: Cluster, topic: TopicPlace, options: BatchSenderOptions) {
    this.#cluster = cluster;
    this.#routes = new TopicRoutes(cluster, options.clock, topic);
    this.#operations = new Operations({ ...options, cluster, timeoutMs: DELIVERY_MS_MAX });
    this.#producer = new Producer(options.crc32c);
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
    const bytes = this.#encode(batch.records); // while the one before is under way
    await this.#underWay.get(partition);
    while (this.#underWay.size >= IN_FLIGHT_MAX) await Promise.race(this.#underWay.values());
    this.#throwFailure();
    const sent = this.#deliver(batch, bytes)
      .catch((error: unknown) => {
        this.#failure ??= error;
        this.#failed.reject(error);
      })
      .finally(() => this.#underWay.delete(partition));
    this.#underWay.set(partition, sent);
  }

  /** Nothing of a batch that is too large was stored: its halves are tried, one after the other. */
  async #deliver(batch: Batch, bytes = this.#encode(batch.records)): Promise<void> {
    const { partition, places, records } = batch;
    try {
      await this.#request(partition, bytes);
    } catch (error) {
      if (!isTooLarge(error)) throw error;
      if (records.length === 1) throw new RecordTooLarge(places[0]!, error);
      const middle = records.length >> 1;
      const [first, second] = [partOf(batch, 0, middle), partOf(batch, middle)];
      this.#unacknowledged.delete(batch);
      this.#unacknowledged.add(first).add(second);
      await this.#deliver(first);
      await this.#deliver(second);
      return;
    }
    this.#unacknowledged.delete(batch);
    this.acknowledged += records.length;
  }

  #encode(records: readonly RecordInput[]): Uint8Array {
    return encodeBatch(records, this.#options.clock.wallMs(), this.#options);
  }

  async #request(partition: number, bytes: Uint8Array): Promise<number> {
    const [{ acks }, route] = [this.#options, this.#routes.partitions[partition]!];
    const once = { acks, timeoutMs: TIMEOUT_MS };
    if (acks !== -1) return produceBatch(await this.#cluster.broker(route.nodeId), route, bytes, once);
    try {
      return await this.#operations.run((operation) => this.#producer.produce(operation, route, bytes));
    } catch (error) {
      // The command tells how many records are acknowledged, and promises nothing about the others.
      throw error instanceof UnknownOutcomeError ? error.cause : error;
    }
  }

  #throwFailure(): void {
    if (this.#failure !== null) throw this.#failure;
  }
}

/** Than the topic allows, or than one of its segments. */
export function isTooLarge(error: unknown): error is KafkaError {
  return error instanceof KafkaError &&
    (error.errorCode === ErrorCode.MESSAGE_TOO_LARGE || error.errorCode === ErrorCode.RECORD_LIST_TOO_LARGE);
}

function partOf({ partition, places, records }: Batch, start: number, end?: number): Batch {
  return { partition, places: places.slice(start, end), records: records.slice(start, end) };
}
