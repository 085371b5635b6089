import type { Offset } from "../../core/model/offsets.ts";
import type { EpochEntry } from "./epoch_history.ts";
import type { LogParts } from "./log_parts.ts";

/** Tiered storage reports its progress here, and local retention deletes nothing beyond it. */
export class LogTiering {
  readonly #parts: LogParts;
  #copiedUpTo = 0 as Offset;
  #persistedStart = 0 as Offset;
  /** Asked when local retention is about to rely on the copies. */
  mayDeleteCopied: () => boolean = () => true;

  constructor(parts: LogParts) {
    this.#parts = parts;
  }

  /** Remote storage has all records from the local start offset up to this one. */
  get copiedUpTo(): Offset {
    return this.#copiedUpTo;
  }

  /** The checkpoint has this log start offset. A tiered log cannot derive its start from its segments. */
  get persistedStart(): Offset {
    return this.#persistedStart;
  }

  confirmCopies(upTo: Offset): void {
    this.#copiedUpTo = upTo;
  }

  forgetCopies(): void {
    this.#copiedUpTo = 0 as Offset;
  }

  confirmStart(offset: Offset): void {
    this.#persistedStart = offset;
  }

  /** Restores the epochs of remote records after the epoch file was lost. */
  extendEpochs(earlier: readonly EpochEntry[]): void {
    const { epochs, logStartOffset } = this.#parts.log;
    for (const { epoch, startOffset } of earlier.toReversed()) {
      if (epochs.entries.length === 0) epochs.assign(epoch, startOffset);
      else epochs.reachBack(epoch, startOffset);
    }
    epochs.truncateFromStart(logStartOffset);
    this.#parts.epochFile.lags = true;
  }
}
