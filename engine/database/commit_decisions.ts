import { ReadOnlyPartition } from "../cluster/store/read_only_partition.ts";
import type { ReadOnlyOptions } from "../cluster/store/read_only_partition.ts";
import { batchesIn, recordsOfBatch } from "../core/model/batch_run.ts";
import { ErrorCode } from "../core/model/error_code.ts";
import { KafkaError } from "../core/model/errors.ts";
import type { Offset } from "../core/model/offsets.ts";
import { nextOffsetOf } from "../core/model/record_batch.ts";
import { TRANSACTION_STATE_TOPIC } from "../server/coordinators/runtime/internal_topic.ts";
import { partitionOfKey } from "../server/coordinators/runtime/key_partition.ts";
import { parseTransactionRecord, tombstone } from "../server/coordinators/transaction/transaction_records.ts";
import { TransactionState } from "../server/coordinators/transaction/transaction_state.ts";
import type { CommitDecision } from "../storage/log/read_only_transactions.ts";
import { copyBlocking } from "../storage/read/copy_ranges.ts";
import { isOutOfRange } from "../storage/segment/read_plan.ts";

/** One process owns a data directory, so one id is enough, and the next owner fences this one's open transaction. */
export const TRANSACTIONAL_ID = "millrace-embedded";

const READ_BYTES = 1 << 20;

type Parts = Omit<ReadOnlyOptions, "topic" | "index">;

/** Follows the coordinator's log of a database that another process owns, for the state of its atomic writes. */
export class CommitDecisions {
  readonly #parts: Parts;
  readonly #key = tombstone(TRANSACTIONAL_ID).key;
  #partition: ReadOnlyPartition | null = null;
  #next = 0 as Offset;
  #decision: CommitDecision | null = null;

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  /** See ReadOnlyOptions.decision. Throws DataDirectoryError and KafkaError. */
  readonly current = (): CommitDecision | null => {
    const log = (this.#partition ??= this.#open())?.log;
    if (log === undefined) return null;
    log.refresh();
    while ((this.#next = Math.max(this.#next, log.logStartOffset) as Offset) < log.logEndOffset) {
      const from = this.#next;
      const plan = log.planRead(from, READ_BYTES, true);
      if (isOutOfRange(plan)) continue;
      if (plan.byteCount === 0) break;
      this.#replay(copyBlocking(plan));
      if (this.#next === from)
        throw new KafkaError(ErrorCode.CORRUPT_MESSAGE, `${log.dir} is damaged at offset ${from}`);
    }
    return this.#decision;
  };

  /** So that an idle reader keeps no deleted file open. */
  async closeDeletedFiles(): Promise<void> {
    await this.#partition?.log.closeDeletedFiles();
  }

  close(): void {
    this.#partition?.close();
  }

  #open(): ReadOnlyPartition | null {
    const image = this.#parts.directory.image.get();
    const topic = image.topic(TRANSACTION_STATE_TOPIC.name);
    if (topic === undefined) return null;
    const index = partitionOfKey(TRANSACTIONAL_ID, topic.partitions.length);
    return ReadOnlyPartition.open({ ...this.#parts, topic: topic.name, index }, image);
  }

  #replay(bytes: Uint8Array): void {
    for (const span of batchesIn(bytes, 0, bytes.length)) {
      for (const { key, value } of recordsOfBatch(bytes, span, this.#next, this.#parts.codecs)) {
        if (key === null || Buffer.compare(key, this.#key) !== 0) continue;
        const transaction = parseTransactionRecord({ key, value })?.transaction;
        const isCommitting = transaction?.state === TransactionState.PREPARE_COMMIT;
        this.#decision = isCommitting ? { producerId: transaction.producerId, timestamp: transaction.updatedMs } : null;
      }
      this.#next = nextOffsetOf(bytes, span.start);
    }
  }
}
