import type { Client } from "../../cluster/client/client.ts";
import { refuseError } from "../../cluster/client/coordinators.ts";
import { findErrorMessage } from "../../cluster/client/error_message.ts";
import type { TopicPlace } from "../../cluster/client/cluster.ts";
import { Codec } from "../../core/model/compression.ts";
import type { Codecs } from "../../core/model/compression.ts";
import { ErrorCode } from "../../core/model/error_code.ts";
import { KafkaError } from "../../core/model/errors.ts";
import type { TimestampMs } from "../../core/model/offsets.ts";
import { stampProducer } from "../../core/model/producer_stamp.ts";
import type { ProducerStamp } from "../../core/model/producer_stamp.ts";
import { NO_PRODUCER_EPOCH, NO_PRODUCER_ID, NO_SEQUENCE, recordsCountOf } from "../../core/model/record_batch.ts";
import { encodeRecords, plainBatch, sealBatch } from "../../core/model/records.ts";
import type { Crc32c, RecordInput } from "../../core/model/records.ts";
import { UnknownOutcomeError } from "../../core/model/unknown_outcome.ts";
import { produceRequest, produceResponse } from "../../core/wire/api/00_produce.ts";
import { initProducerIdRequest, initProducerIdResponse } from "../../core/wire/api/22_init_producer_id.ts";
import type { Operation, Route } from "./operations.ts";
import type { PartitionRoute } from "./routes.ts";

export const WRITE_CHANNEL = "writes";
export const INIT_PRODUCER_ID = { request: initProducerIdRequest, response: initProducerIdResponse };

/** Below the time for which a client waits for a response. */
const COMMIT_MS_MAX = 5_000;
const SEQUENCE_END = 2 ** 31;
const EPOCH_MAX = 2 ** 15 - 1;
const NO_PRODUCER = { producerId: NO_PRODUCER_ID, producerEpoch: NO_PRODUCER_EPOCH, baseSequence: NO_SEQUENCE };

/** A leader can give these after it has appended the batch. */
const AFTER_APPEND: readonly number[] = [
  ErrorCode.UNKNOWN_SERVER_ERROR,
  ErrorCode.NOT_LEADER_OR_FOLLOWER,
  ErrorCode.REQUEST_TIMED_OUT,
  ErrorCode.NOT_ENOUGH_REPLICAS_AFTER_APPEND,
  ErrorCode.DUPLICATE_SEQUENCE_NUMBER,
  ErrorCode.KAFKA_STORAGE_ERROR,
];

/** The log has lost or forgotten the producer's earlier batches. */
export const OUT_OF_SEQUENCE: readonly number[] = [
  ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER,
  ErrorCode.UNKNOWN_PRODUCER_ID,
  ErrorCode.INVALID_PRODUCER_EPOCH,
];

/** This copy of a request has written nothing. */
export class Refused extends KafkaError {}

/** No copy of a request has written anything, and none will. */
export class NeverWritten extends Error {}

export interface Encoding {
  readonly codecs: Codecs;
  readonly codec: Codec;
  readonly crc32c: Crc32c;
}

/** What one request sends to one partition. */
export interface PartitionBatches {
  readonly route: PartitionRoute;
  readonly batches: readonly Uint8Array[];
}

/** One batch without a producer. */
export function encodeBatch(records: readonly RecordInput[], nowMs: TimestampMs, encoding: Encoding): Uint8Array {
  const { codec, codecs, crc32c } = encoding;
  if (codec === Codec.none) return plainBatch(records, nowMs, crc32c);
  const region = encodeRecords(records, nowMs);
  const packed = codecs.compressNow(codec, region.bytes);
  // As in librdkafka, compression that does not help is left off.
  const stored = packed.length < region.bytes.length ? { packed, attributes: codec } : null;
  return sealBatch(region, { ...NO_PRODUCER, ...(stored ?? { packed: region.bytes, attributes: Codec.none }) }, crc32c);
}

/** Returns the sequence number after the batches. */
export function stampAll(batches: readonly Uint8Array[], first: ProducerStamp, crc32c: Crc32c): number {
  return batches.reduce((sequence, bytes) => {
    stampProducer(bytes, { ...first, sequence }, crc32c);
    return (sequence + recordsCountOf(bytes, 0)) % SEQUENCE_END;
  }, first.sequence);
}

export interface ProduceOptions {
  readonly acks?: 0 | 1 | -1;
  readonly transactionalId?: string;
  readonly versionMax?: number;
  /** The default is for a caller that repeats the request. */
  readonly timeoutMs?: number;
}

/** One request. Resolves to the base offset, or with acks=0 to -1 once it is sent. */
export async function produceBatch(
  client: Client,
  { index, topic }: { readonly topic: { readonly place: Pick<TopicPlace, "id" | "name"> }; readonly index: number },
  records: Uint8Array,
  { acks = -1, transactionalId, timeoutMs = COMMIT_MS_MAX, versionMax = Infinity }: ProduceOptions = {},
): Promise<number> {
  const { id: topicId, name } = topic.place;
  const topicData = [{ name, topicId, partitionData: [{ index, records }] }];
  const request = { transactionalId: transactionalId ?? null, acks, timeoutMs, topicData };
  const version = Math.min(versionMax, client.versionOf(produceRequest));
  if (acks === 0) {
    client.tell(produceRequest, request, version);
    return client.drained().then(() => -1);
  }
  const { responses } = await client.call({ request: produceRequest, response: produceResponse }, request, version);
  const { baseOffset, errorCode, errorMessage, isUnwritten } = responses[0]!.partitionResponses[0]!;
  if (errorCode === ErrorCode.NONE) return baseOffset;
  const Failure = AFTER_APPEND.includes(errorCode) && !isUnwritten ? KafkaError : Refused;
  throw new Failure(errorCode as ErrorCode, `${name} ${index}: ${errorMessage ?? findErrorMessage(errorCode)}`);
}

/**
 * An idempotent producer (KIP-98): it repeats a request until it has an outcome, and the broker stores it once.
 *
 * A partition may have one delivery at a time, because a broker that restarts remembers only a producer's last batch.
 * After a delivery whose fate is open, the partition gets a new epoch, so that no sequence number has two meanings.
 */
export class Producer {
  readonly #crc32c: Crc32c;
  readonly #next = new WeakMap<PartitionRoute, ProducerStamp>();
  #id: number | null = null;

  constructor(crc32c: Crc32c) {
    this.#crc32c = crc32c;
  }

  /** Resolves to the base offset. */
  produce(operation: Operation, route: PartitionRoute, batch: Uint8Array): Promise<number> {
    return this.deliver(operation, route, [{ route, batches: [batch] }], (client) =>
      produceBatch(client, route, batch),
    );
  }

  /**
   * Numbers the batches, and calls `send` until it succeeds. `isRetry` says that an earlier copy may be written.
   * Rejects with UnknownOutcomeError, or with any other error if nothing was written.
   */
  async deliver<Result>(
    operation: Operation,
    route: Route,
    parts: readonly PartitionBatches[],
    send: (client: Client, isRetry: boolean) => Promise<Result>,
  ): Promise<Result> {
    for (;;) {
      const stamps: ProducerStamp[] = [];
      for (const part of parts) stamps.push(this.#next.get(part.route) ?? (await this.#firstStamp(operation)));
      const nexts = parts.map(({ batches }, at) => stampAll(batches, stamps[at]!, this.#crc32c));
      let copiesSent = 0;
      let copiesRefused = 0;
      const sendCopy = (client: Client): Promise<Result> =>
        send(client, copiesSent++ > copiesRefused).catch((error: unknown) => {
          if (error instanceof Refused) copiesRefused++;
          throw error;
        });
      try {
        const result = await operation.retry(() => operation.call(route, WRITE_CHANNEL, sendCopy));
        parts.forEach((part, at) => this.#next.set(part.route, { ...stamps[at]!, sequence: nexts[at]! }));
        return result;
      } catch (error) {
        const isKnown = error instanceof NeverWritten || copiesSent === copiesRefused;
        const isOutOfSequence = error instanceof Refused && OUT_OF_SEQUENCE.includes(error.errorCode);
        if (!isKnown || isOutOfSequence || copiesSent > 1)
          parts.forEach((part, at) => this.#bump(part.route, stamps[at]!));
        if (!isKnown) throw new UnknownOutcomeError(error);
        if (!isOutOfSequence) throw error;
        await operation.pause(error);
      }
    }
  }

  #bump(route: PartitionRoute, { producerEpoch, producerId }: ProducerStamp): void {
    this.#next.set(route, { producerId, producerEpoch: producerEpoch + 1, sequence: 0, isTransactional: false });
    if (producerEpoch + 1 < EPOCH_MAX) return;
    this.#next.delete(route);
    this.#id = null;
  }

  async #firstStamp(operation: Operation): Promise<ProducerStamp> {
    const producerId =
      this.#id ??
      (await operation.callAny(async (client) => {
        const response = await client.call(INIT_PRODUCER_ID, { transactionalId: null, transactionTimeoutMs: 60_000 });
        refuseError(response.errorCode, "a producer id, which needs Write on a topic");
        return response.producerId;
      }));
    return { producerId: (this.#id ??= producerId), producerEpoch: 0, sequence: 0, isTransactional: false };
  }
}
