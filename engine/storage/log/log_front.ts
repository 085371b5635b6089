import { ErrorCode } from "../../core/model/error_code.ts";
import { KafkaError } from "../../core/model/errors.ts";
import type { Offset } from "../../core/model/offsets.ts";
import type { LogParts } from "./log_parts.ts";

/**
 * The records between a replica's log start offset and its first segment.
 *
 * A replica checkpoints its start before its first roll, and a new one before retention deletes a segment, so a first
 * segment above the checkpoint shows that files were removed. The log then keeps its start, which followers take over
 * from their leader, and refuses to read the missing records until they are restored or deleted.
 */
export class LogFront {
  /** The log start offset is from a replica's checkpoint, and not a guess from the names of its files. */
  readonly isStartKnown: boolean;
  readonly #parts: LogParts;
  #wasShort: boolean;

  constructor(parts: LogParts, isStartKnown = false) {
    this.isStartKnown = isStartKnown;
    this.#parts = parts;
    this.#wasShort = !parts.log.config.remoteStorageEnable && parts.log.logStartOffset < this.#firstBase;
  }

  /** The records from the log start offset up to this one are missing. Null: none are. */
  get missingBelow(): Offset | null {
    this.#wasShort &&= this.#parts.log.logStartOffset < this.#firstBase;
    return this.#wasShort ? this.#firstBase : null;
  }

  /** For the checkpoint. A first segment that the log itself has put above its start must not look like a loss. */
  get explainedStart(): Offset {
    const { config, logStartOffset } = this.#parts.log;
    const isBeforeSegments = config.remoteStorageEnable || this.missingBelow !== null;
    return isBeforeSegments ? logStartOffset : (Math.max(logStartOffset, this.#firstBase) as Offset);
  }

  get #firstBase(): Offset {
    return this.#parts.segments.all[0]?.baseOffset ?? (0 as Offset);
  }

  /** Clients retry after this error, and look for another leader. */
  requirePresent(from: Offset): void {
    if (!this.#wasShort || from >= (this.missingBelow ?? 0)) return;
    throw new KafkaError(ErrorCode.KAFKA_STORAGE_ERROR, `the segments below offset ${this.missingBelow} are missing`);
  }
}
