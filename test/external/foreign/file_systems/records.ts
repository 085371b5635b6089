/** Writes one record at a time, so that a test decides which write meets a fault, and finds lost records. */
import type { Client } from "../../../../engine/cluster/client/client.ts";
import type { Uuid } from "../../../../engine/core/base/uuid.ts";
import { batchesIn, recordsOfBatch } from "../../../../engine/core/model/batch_run.ts";
import { ErrorCode } from "../../../../engine/core/model/error_code.ts";
import type { Offset, TimestampMs } from "../../../../engine/core/model/offsets.ts";
import { NO_PRODUCER_EPOCH, NO_PRODUCER_ID, NO_SEQUENCE } from "../../../../engine/core/model/record_batch.ts";
import { encodeRecords, sealBatch } from "../../../../engine/core/model/records.ts";
import { produceRequest, produceResponse } from "../../../../engine/core/wire/api/00_produce.ts";
import { fetchRequest, fetchResponse } from "../../../../engine/core/wire/api/01_fetch.ts";
import { metadataRequest, metadataResponse } from "../../../../engine/core/wire/api/03_metadata.ts";
import { NativeCodecs } from "../../../../engine/io/codecs/compression.ts";
import { crc32c } from "../../../../native/crc32c.ts";
import { connect } from "../../../support/programs/load.ts";

const REQUEST_TIMEOUT_MS = 120_000;
/** More than any test writes, so that one fetch returns everything. */
const FETCH_BYTES = 4 << 20;

/** The records of a topic with one partition. */
export class Records {
  readonly #topic: string;
  readonly #acknowledged: { offset: number; value: Buffer }[] = [];
  #valueCount = 0;

  constructor(topic: string) {
    this.#topic = topic;
  }

  /** Each value differs from all earlier ones. */
  nextValue(bytes: number): Buffer {
    return Buffer.alloc(bytes, `${this.#valueCount++} `);
  }

  acknowledge(offset: number, value: Buffer): void {
    this.#acknowledged.push({ offset, value });
  }

  /** Returns the broker's error code. */
  produce(port: number, bytes: number): Promise<number> {
    const value = this.nextValue(bytes);
    const partitionData = [{ index: 0, records: batchOf(value) }];
    return this.#connected(port, async (client, topicId) => {
      const { responses } = await client.call(
        { request: produceRequest, response: produceResponse },
        { acks: -1, timeoutMs: REQUEST_TIMEOUT_MS, topicData: [{ name: this.#topic, topicId, partitionData }] },
      );
      const { baseOffset, errorCode } = responses[0]!.partitionResponses[0]!;
      if (errorCode === ErrorCode.NONE) this.acknowledge(baseOffset, value);
      return errorCode;
    });
  }

  /** Describes each acknowledged record that a consumer does not get at its offset. */
  lost(port: number): Promise<string[]> {
    const partitions = [{ partition: 0, fetchOffset: 0, partitionMaxBytes: FETCH_BYTES }];
    return this.#connected(port, async (client, topicId) => {
      const topics = [{ topic: this.#topic, topicId, partitions }];
      const { responses } = await client.call(
        { request: fetchRequest, response: fetchResponse },
        { maxWaitMs: 0, minBytes: 1, maxBytes: FETCH_BYTES, topics, forgottenTopicsData: [] },
      );
      const { errorCode, records } = responses[0]!.partitions[0]!;
      const values = valuesIn(records ?? new Uint8Array(0));
      return this.#acknowledged
        .filter(({ offset, value }) => values.get(offset)?.equals(value) !== true)
        .map(({ offset }) => `offset ${offset} is lost (fetch error code ${errorCode})`);
    });
  }

  async #connected<Result>(port: number, use: (client: Client, topicId: Uuid) => Promise<Result>): Promise<Result> {
    const client = await connect(port);
    try {
      const { topics } = await client.call(
        { request: metadataRequest, response: metadataResponse },
        { topics: [{ name: this.#topic }], allowAutoTopicCreation: false },
      );
      return await use(client, topics[0]!.topicId);
    } finally {
      client.close();
    }
  }
}

function batchOf(value: Uint8Array): Uint8Array {
  const region = encodeRecords([{ value }], Date.now() as TimestampMs);
  const producer = { producerId: NO_PRODUCER_ID, producerEpoch: NO_PRODUCER_EPOCH, baseSequence: NO_SEQUENCE };
  return sealBatch(region, { packed: region.bytes, attributes: 0, ...producer }, crc32c);
}

function valuesIn(bytes: Uint8Array): Map<number, Buffer> {
  const codecs = new NativeCodecs();
  const records = [...batchesIn(bytes, 0, bytes.length)].flatMap((span) => [
    ...recordsOfBatch(bytes, span, 0 as Offset, codecs),
  ]);
  return new Map(records.map(({ offset, value }) => [offset, Buffer.from(value!)]));
}
