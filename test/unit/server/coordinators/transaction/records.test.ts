/** Records of `__transaction_state`: Kafka's own, byte for byte, and ours there and back. */
import { describe, expect, test } from "bun:test";
import { batchesIn } from "../../../../../engine/core/model/batch_run.ts";
import type { TimestampMs } from "../../../../../engine/core/model/offsets.ts";
import * as batch from "../../../../../engine/core/model/record_batch.ts";
import { readRecords } from "../../../../../engine/core/model/records.ts";
import { NO_PARTITIONS, newTransaction, withPartitions } from "../../../../../engine/server/coordinators/transaction/transaction.ts";
import type { Transaction } from "../../../../../engine/server/coordinators/transaction/transaction.ts";
import { parseTransactionRecord, tombstone, transactionRecord } from "../../../../../engine/server/coordinators/transaction/transaction_records.ts";
import { TransactionState, stateName } from "../../../../../engine/server/coordinators/transaction/transaction_state.ts";
import { goldenFiles } from "../../../../support/golden_disk.ts";

const hex = (bytes: Uint8Array | null) => bytes === null ? null : Buffer.from(bytes).toString("hex");

const FULL: Transaction = {
  transactionalId: "an id",
  producerId: 7,
  previousProducerId: 6,
  nextProducerId: 8,
  producerEpoch: 32767,
  timeoutMs: 60_000,
  state: TransactionState.PREPARE_COMMIT,
  partitions: withPartitions(NO_PARTITIONS, [{ topic: "t", index: 0 }, { topic: "u", index: 3 }, { topic: "t", index: 9 }]),
  startedMs: 1000 as TimestampMs,
  updatedMs: 2000 as TimestampMs,
  clientVersion: 2,
};

describe("Kafka's records", () => {
  test("are understood, and written again with the same bytes", () => {
    const states: string[] = [];
    for (const [path, bytes] of goldenFiles("transactions")) {
      if (!/^__transaction_state-\d+\/.*\.log$/.test(path)) continue;
      for (const { start, end } of batchesIn(bytes, 0, bytes.length)) {
        for (const { key, value } of readRecords(bytes, start, bytes.subarray(start + batch.RECORDS_AT, end))) {
          const parsed = parseTransactionRecord({ key: key!, value });
          if (parsed?.transaction == null) throw new Error(`not understood: ${hex(key)} ${hex(value)}`);
          const again = transactionRecord(parsed.transaction, 1);
          expect([hex(again.key), hex(again.value)]).toEqual([hex(key), hex(value)]);
          states.push(stateName(parsed.transaction.state));
        }
      }
    }
    expect(new Set(states)).toEqual(
      new Set(["Empty", "Ongoing", "PrepareCommit", "CompleteCommit", "PrepareAbort", "CompleteAbort"]),
    );
  });
});

describe("our records", () => {
  test("of version 1 keep everything", () => {
    expect(parseTransactionRecord(transactionRecord(FULL, 1))).toEqual({ transactionalId: "an id", transaction: FULL });
    const empty = newTransaction("an id", 7, 1, 5 as TimestampMs);
    expect(parseTransactionRecord(transactionRecord(empty, 1))!.transaction).toEqual(empty);
  });

  test("of version 0 lack what came later", () => {
    expect(parseTransactionRecord(transactionRecord(FULL, 0))!.transaction)
      .toEqual({ ...FULL, previousProducerId: -1, nextProducerId: -1, clientVersion: 0 });
  });

  test("a tombstone forgets", () => {
    expect(parseTransactionRecord(tombstone("an id"))).toEqual({ transactionalId: "an id", transaction: null });
  });

  test("what is not known is passed over: kinds, versions, states that are never stored", () => {
    const { key, value } = transactionRecord(FULL, 1);
    const otherKind = Uint8Array.from(key);
    otherKind[1] = 1;
    expect(parseTransactionRecord({ key: otherKind, value })).toBe(null);
    const otherVersion = Uint8Array.from(value!);
    otherVersion[1] = 2;
    expect(parseTransactionRecord({ key, value: otherVersion })).toBe(null);
    for (const state of [TransactionState.DEAD, TransactionState.PREPARE_EPOCH_FENCE, 9 as TransactionState]) {
      expect(parseTransactionRecord(transactionRecord({ ...FULL, state }, 1))).toBe(null);
    }
    expect(parseTransactionRecord({ key: new Uint8Array(1), value })).toBe(null);
  });
});
