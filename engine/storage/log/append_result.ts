import type { ErrorCode } from "../../core/model/error_code.ts";
import type { Offset, TimestampMs } from "../../core/model/offsets.ts";
import type { LogAcks } from "./write/log_acks.ts";
import type { AckWaiter } from "./write/offset_waiters.ts";
import type { Write } from "./write/write.ts";

/**
 * Who sends the records: "client" is checked in full; "coordinator" (the broker's own group and
 * transaction state, transaction markers) and "raft" (the metadata log) may write control batches and
 * are not held to a producer's sequence.
 */
export type AppendSource = "client" | "coordinator" | "raft";

export type AppendResult = Appended | AppendRefused;

/** A batch that has its offsets, and the way to wait until this replica may acknowledge it. */
export class Appended {
  readonly ok = true;
  readonly baseOffset: Offset;
  readonly lastOffset: Offset;
  /** The stamped time on LogAppendTime topics, else -1. */
  readonly logAppendTimeMs: TimestampMs;
  readonly logStartOffset: Offset;
  /** The batch was here already; offsets are those of the first time. */
  readonly duplicate: boolean;
  /** Null for a duplicate of a batch that is settled. */
  readonly write: Write | null;
  readonly #acks: LogAcks;

  constructor(batch: Pick<Appended, Described>, acks: LogAcks, write: Write | null) {
    this.baseOffset = batch.baseOffset;
    this.lastOffset = batch.lastOffset;
    this.logAppendTimeMs = batch.logAppendTimeMs;
    this.logStartOffset = batch.logStartOffset;
    this.duplicate = batch.duplicate;
    this.write = write;
    this.#acks = acks;
  }

  get endOffset(): Offset {
    return (this.lastOffset + 1) as Offset;
  }

  get isPending(): boolean {
    return this.#acks.outcomeOf(this.endOffset, this.write) === "pending";
  }

  /**
   * Tells the waiter when the batch is written (mode "os") or on the device (mode "commit"). By then the stable offset
   * has moved. The error is a DiskFault if the write or the fsync failed, or a KafkaError if the log went away.
   */
  whenSettled(waiter: AckWaiter): void {
    this.#acks.wait(waiter, this.write);
  }

  /** `whenSettled` as a promise, which the appends of one write share. */
  get settled(): Promise<void> {
    return this.#acks.promiseFor(this.endOffset, this.write);
  }
}

type Described = "baseOffset" | "lastOffset" | "logAppendTimeMs" | "logStartOffset" | "duplicate";

export interface AppendRefused {
  readonly ok: false;
  readonly errorCode: ErrorCode;
  readonly message: string;
  /** Which records are to blame, when it is records (Produce 8 and later say so). */
  readonly recordErrors?: readonly RecordError[];
  readonly logStartOffset: Offset;
}

export type BatchRefusal = Pick<AppendRefused, "errorCode" | "message" | "recordErrors">;

export interface RecordError {
  /** Index of the record in its batch. */
  readonly batchIndex: number;
  readonly message: string;
}
