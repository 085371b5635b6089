import type { Offset } from "../../core/model/offsets.ts";
import { CONTROL_BIT, TRANSACTIONAL_BIT } from "../../core/model/record_batch.ts";
import { HeaderScanner } from "../segment/header_scanner.ts";
import type { ReadOnlyLog } from "./read_only_log.ts";
import { headersFrom } from "./read_only_transactions.ts";
import type { ReadOnlyTransactions } from "./read_only_transactions.ts";

/** Finds the plain and committed records that an open transaction holds back in another process's log. */
export class HeldBackRecords {
  readonly #log: ReadOnlyLog;
  readonly #transactions: ReadOnlyTransactions;
  readonly #scanner = new HeaderScanner();
  /** By producer: the offset after the last scanned batch of its open transaction. */
  readonly #undecidedEnds = new Map<number, number>();
  #scannedEnd = 0;
  #decidedEnd = 0;

  constructor(log: ReadOnlyLog, transactions: ReadOnlyTransactions) {
    this.#log = log;
    this.#transactions = transactions;
  }

  /** The offset after the last of them, or else the last stable offset. Throws DiskFault and KafkaError. */
  get endOffset(): Offset {
    const { lastStableOffset } = this.#transactions;
    const { logEndOffset } = this.#log;
    // The log's end moves back when the owner undoes a failed write.
    if (this.#scannedEnd <= lastStableOffset || this.#scannedEnd > logEndOffset) {
      this.#undecidedEnds.clear();
      this.#scannedEnd = lastStableOffset;
      this.#decidedEnd = 0;
    }
    if (logEndOffset === lastStableOffset) return lastStableOffset;
    for (const batch of headersFrom(this.#log, this.#scannedEnd, this.#scanner)) this.#take(batch);
    const unmarkedEnd = this.#undecidedEnds.get(this.#transactions.unmarked?.producerId ?? NaN) ?? 0;
    return Math.max(this.#decidedEnd, unmarkedEnd, lastStableOffset) as Offset;
  }

  #take({ attributes, lastOffset, producerId }: HeaderScanner): void {
    this.#scannedEnd = lastOffset + 1;
    if ((attributes & CONTROL_BIT) !== 0) {
      const end = this.#undecidedEnds.get(producerId) ?? 0;
      this.#undecidedEnds.delete(producerId);
      if (!this.#transactions.isAbortAt(lastOffset)) this.#decidedEnd = Math.max(this.#decidedEnd, end);
    } else if ((attributes & TRANSACTIONAL_BIT) !== 0) this.#undecidedEnds.set(producerId, lastOffset + 1);
    else this.#decidedEnd = lastOffset + 1;
  }
}
