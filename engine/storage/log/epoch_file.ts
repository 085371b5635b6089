import type { Steps } from "../../io/file_steps.ts";
import type { EpochEntry, EpochHistory } from "./epoch_history.ts";
import type { PartitionFiles } from "./partition_files.ts";

/** Tracks how far `leader-epoch-checkpoint` lags behind the in-memory history. Owner: one Log. */
export class EpochFile {
  /** The file differs from the history, for example by listing epochs below the log start. */
  lags = false;
  /** The file lacks the latest epochs. Recovery rebuilds them unless a snapshot lets it skip their batches. */
  lacksEpochs = false;
  readonly #epochs: EpochHistory;
  readonly #files: PartitionFiles;

  constructor(epochs: EpochHistory, files: PartitionFiles) {
    this.#epochs = epochs;
    this.#files = files;
  }

  /** Steps that store the history as it is at this call. */
  store(): Steps {
    return this.#store(this.#epochs.entries, true);
  }

  storeIfLacking(): Steps {
    return this.#store(this.#epochs.entries, this.lacksEpochs);
  }

  storeIfLagging(): Steps {
    return this.#store(this.#epochs.entries, this.lags);
  }

  *#store(entries: readonly EpochEntry[], isDue: boolean): Steps {
    if (!isDue) return;
    yield* this.#files.storeEpochs(entries);
    if (entries === this.#epochs.entries) this.lags = this.lacksEpochs = false;
  }
}
