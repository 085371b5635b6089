import type { Steps } from "../../io/file_steps.ts";
import type { EpochEntry, EpochHistory } from "./epoch_history.ts";
import type { PartitionFiles } from "./partition_files.ts";

/** EpochFile: how far `leader-epoch-checkpoint` is behind the history in memory. Owner: one Log. */
export class EpochFile {
  /** It differs from the history: the log start moved past epochs that it still names, for one. */
  lags = false;
  /** It lacks the last epochs. A recovery finds them, until a snapshot lets it start later. */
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
