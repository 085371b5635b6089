/** What a LogCursor reads: a partition of this node, one replica's files, or a partition of another process. */
import { ErrorCode } from "../../core/model/error_code.ts";
import type { Offset } from "../../core/model/offsets.ts";
import type { LogView } from "../log/log_view.ts";
import { PendingRead } from "../segment/pending_read.ts";
import { isOutOfRange } from "../segment/read_plan.ts";
import type { FileRange } from "../segment/read_plan.ts";

/** What readers see: "written" is for followers, who need what is not committed yet. */
export type Isolation = "uncommitted" | "committed" | "written";

export interface AbortedProducer {
  readonly producerId: number;
  readonly firstOffset: Offset;
}

/** Where records are, or why there are none to be had. */
export interface RecordsPlan {
  readonly errorCode: ErrorCode;
  readonly ranges: readonly FileRange[];
  readonly byteCount: number;
  /** Null unless isolation is "committed". */
  readonly abortedTransactions: readonly AbortedProducer[] | null;
  /** The plan lacks records that are not here yet. */
  readonly pending?: PendingRead;
}

export interface LogSource<Plan extends RecordsPlan = RecordsPlan> {
  readonly topic: string;
  readonly index: number;
  readonly log: { readonly logStartOffset: Offset; readonly logEndOffset: Offset };
  readonly isGone: boolean;
  readonly isFollowing: boolean;
  /** With `minOneBatch` the first batch comes whole even when it exceeds `maxBytes`. Nothing in it is verified. */
  planRead(from: Offset, maxBytes: number, isolation: Isolation, minOneBatch: boolean): Plan;
  /** The batch at `offset` has failed verification. Returns the error for a client. */
  reportDamage(offset: Offset, isolation: Isolation): ErrorCode;
}

export const NO_RANGES: readonly FileRange[] = [];
export const NO_RECORDS: RecordsPlan = {
  errorCode: ErrorCode.NONE,
  ranges: NO_RANGES,
  byteCount: 0,
  abortedTransactions: null,
};

/** All that is written in the local files of one log, until that is truncated or moved. Its plans throw KafkaError. */
export function localSource(log: LogView): LogSource {
  return {
    topic: log.topic,
    index: log.partition,
    log,
    isFollowing: false,
    get isGone() {
      return !log.isOpen;
    },
    planRead(from, maxBytes, _isolation, minOneBatch) {
      if (!log.isOpen) return { ...NO_RECORDS, errorCode: ErrorCode.NOT_LEADER_OR_FOLLOWER };
      const plan = log.planRead(from, log.writtenOffset, maxBytes, minOneBatch);
      if (plan instanceof PendingRead) return { ...NO_RECORDS, pending: plan };
      return { ...NO_RECORDS, ...(isOutOfRange(plan) ? { errorCode: ErrorCode.OFFSET_OUT_OF_RANGE } : plan) };
    },
    reportDamage(offset) {
      log.damage.suspect(offset, true);
      return ErrorCode.CORRUPT_MESSAGE;
    },
  };
}
