import { writeInt16, writeInt32, writeInt64 } from "../base/int64.ts";
import * as batch from "./record_batch.ts";
import type { Crc32c } from "./records.ts";

export interface ProducerStamp {
  readonly producerId: number;
  readonly producerEpoch: number;
  readonly sequence: number;
  readonly isTransactional: boolean;
}

/** Rewrites the header of one batch. */
export function stampProducer(bytes: Uint8Array, stamp: ProducerStamp, crc32c: Crc32c): void {
  const others = batch.attributesOf(bytes, 0) & ~batch.TRANSACTIONAL_BIT;
  writeInt16(bytes, batch.ATTRIBUTES_AT, stamp.isTransactional ? others | batch.TRANSACTIONAL_BIT : others);
  writeInt64(bytes, batch.PRODUCER_ID_AT, stamp.producerId);
  writeInt16(bytes, batch.PRODUCER_EPOCH_AT, stamp.producerEpoch);
  writeInt32(bytes, batch.BASE_SEQUENCE_AT, stamp.sequence);
  writeInt32(bytes, batch.CRC_AT, crc32c(bytes, batch.ATTRIBUTES_AT, bytes.length));
}
