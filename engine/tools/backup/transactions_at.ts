import { TRANSACTION_STATE_TOPIC } from "../../server/coordinators/runtime/internal_topic.ts";
import type { Transaction } from "../../server/coordinators/transaction/transaction.ts";
import { parseTransactionRecord } from "../../server/coordinators/transaction/transaction_records.ts";
import { TransactionState, isIdle } from "../../server/coordinators/transaction/transaction_state.ts";
import { endAtBackup } from "./truncation_points.ts";
import type { IsCommitted } from "./truncation_points.ts";
import type { SavedLog } from "./manifest.ts";
import { batchesOf, recordsOf } from "./saved_batches.ts";
import type { Tools } from "./tools.ts";

/** The state of the transaction coordinators at a point in time. */
export interface TransactionsAt {
  /** The requested time, or slightly earlier. */
  readonly timeMs: number;
  readonly isCommitted: IsCommitted;
  /** Transactional ids that had an open transaction then or were used later, with their state topic partition. */
  readonly inUse: readonly { readonly id: string; readonly partition: number }[];
}

/** The last record of a transactional id at the restore point. */
interface TransactionEntry {
  readonly partition: number;
  readonly transaction: Transaction;
  readonly writtenMs: number;
  /** When the id was last idle. */
  readonly idleMs: number;
  wentOn: boolean;
}

/**
 * A prepared commit may have its marker in only some logs. In those logs, open records belong to the next
 * transaction. The timestamp of the producer's last marker distinguishes the cases, unless the previous transaction
 * ended in the same millisecond as the prepare. The restore point then moves to the preceding millisecond.
 */
export async function transactionsAt(tools: Tools, logs: readonly SavedLog[], timeMs: number): Promise<TransactionsAt> {
  const states = logs.filter(({ topic }) => topic === TRANSACTION_STATE_TOPIC.name);
  const all = (await Array.fromAsync(states, (log) => entriesIn(tools, log, timeMs))).flat();
  const decided = all.filter(({ transaction }) => transaction.state === TransactionState.PREPARE_COMMIT);
  const unclear = decided.find(({ idleMs, wentOn, writtenMs }) => wentOn && idleMs >= writtenMs);
  if (unclear !== undefined) {
    return transactionsAt(tools, states.map(unsettled), Math.min(timeMs, unclear.writtenMs) - 1);
  }
  const byProducer = new Map(decided.map((entry) => [entry.transaction.producerId, entry]));
  return {
    timeMs,
    isCommitted({ partition, topic }, producerId, lastMarkerMs) {
      const entry = byProducer.get(producerId);
      if (entry?.transaction.partitions.get(topic)?.has(partition) !== true) return false;
      return !entry.wentOn || lastMarkerMs < entry.writtenMs;
    },
    inUse: all
      .filter(({ transaction, wentOn }) => wentOn || !isIdle(transaction.state))
      .map(({ partition, transaction }) => ({ id: transaction.transactionalId, partition })),
  };
}

/** Clears `settledOffset` for a restore point before the backup time, since any batch may be newer than that. */
export function unsettled(log: SavedLog): SavedLog {
  return { ...log, settledOffset: 0 };
}

async function entriesIn(tools: Tools, log: SavedLog, timeMs: number): Promise<TransactionEntry[]> {
  const endOffset = await endAtBackup(tools, log, timeMs);
  const entries = new Map<string, TransactionEntry>();
  for await (const batch of batchesOf(tools, log)) {
    for (const { key, offset, timestamp: writtenMs, value } of recordsOf(tools, batch)) {
      const record = key === null ? null : parseTransactionRecord({ key, value });
      if (record === null) continue;
      const { transaction, transactionalId: id } = record;
      const before = entries.get(id);
      if (offset >= endOffset) {
        if (before !== undefined) before.wentOn = true;
      } else if (transaction === null) {
        entries.delete(id);
      } else {
        const idleMs = isIdle(transaction.state) ? writtenMs : (before?.idleMs ?? -1);
        entries.set(id, { partition: log.partition, transaction, writtenMs, idleMs, wentOn: false });
      }
    }
  }
  return [...entries.values()];
}
