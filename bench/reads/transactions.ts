/**
 * Writes a log of many transactions by sending their batches and markers to the partition directly. Java producers
 * would need over a minute for it. The broker must run without transaction.partition.verification.enable.
 */
import { TRANSACTIONAL_BIT } from "../../engine/core/model/record_batch.ts";
import { produceRequest, produceResponse } from "../../engine/core/wire/api/00_produce.ts";
import { writeTxnMarkersRequest, writeTxnMarkersResponse } from "../../engine/core/wire/api/27_write_txn_markers.ts";
import { batchOf } from "../../test/support/broker/harness.ts";
import { connect } from "../load/many_partitions.ts";
import type { Tally } from "./clients.ts";
import type { Topic } from "./rows.ts";

/** Each has a transaction open at the same time. */
const PRODUCERS = 50;
const RECORDS_PER_TRANSACTION = 10;
/** The other transactions abort. */
const COMMIT_EVERY = 5;
/** The last version with which a produce request does not add its partition to the transaction. */
const PRODUCE_VERSION = 11;
const TIMEOUT_MS = 30_000;
const PRODUCE = { request: produceRequest, response: produceResponse };
const WRITE_MARKERS = { request: writeTxnMarkersRequest, response: writeTxnMarkersResponse };

/** Returns the committed records. A value begins with its ID, as in Writer.java. */
export async function writeTransactions(port: number, { name, recordBytes }: Topic, count: number): Promise<Tally> {
  const client = await connect(port);
  const committed = { records: 0, idSum: 0 };
  const commits = (producerId: number, turn: number): boolean => (producerId + turn) % COMMIT_EVERY === 0;
  const produce = async (producerId: number, turn: number): Promise<number> => {
    const records = Array.from({ length: RECORDS_PER_TRANSACTION }, (_, at) => {
      const id = (turn * PRODUCERS + producerId) * RECORDS_PER_TRANSACTION + at;
      if (commits(producerId, turn)) {
        committed.records++;
        committed.idSum += id;
      }
      const value = Buffer.alloc(recordBytes);
      value.writeBigInt64BE(BigInt(id));
      return { value };
    });
    const producer = { producerId, producerEpoch: 0, baseSequence: turn * RECORDS_PER_TRANSACTION };
    const partitionData = [{ index: 0, records: batchOf(records, { ...producer, attributes: TRANSACTIONAL_BIT }) }];
    const topicData = [{ name, partitionData }];
    const request = { transactionalId: `reads-${producerId}`, acks: -1, timeoutMs: TIMEOUT_MS, topicData };
    const { responses } = await client.call(PRODUCE, request, PRODUCE_VERSION);
    return responses[0]!.partitionResponses[0]!.errorCode;
  };
  const producerIds = Array.from({ length: PRODUCERS }, (_, at) => at + 1);
  try {
    for (let turn = 0; turn < count / PRODUCERS; turn++) {
      requireNone(await Promise.all(producerIds.map((id) => produce(id, turn))));
      const common = { producerEpoch: 0, coordinatorEpoch: 0, topics: [{ name, partitionIndexes: [0] }] };
      const markers = producerIds.map((id) => ({ ...common, producerId: id, transactionResult: commits(id, turn) }));
      const response = await client.call(WRITE_MARKERS, { markers }, 1);
      requireNone(response.markers.map(({ topics }) => topics[0]!.partitions[0]!.errorCode));
    }
  } finally {
    client.close();
  }
  return committed;
}

function requireNone(errorCodes: readonly number[]): void {
  const errorCode = errorCodes.find((code) => code !== 0);
  if (errorCode !== undefined) throw new Error(`writing transactions: error code ${errorCode}`);
}
