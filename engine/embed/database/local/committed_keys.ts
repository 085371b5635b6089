import type { SearchKey } from "../../../database/keys/index_part.ts";
import { PendingKeys } from "../../../database/keys/pending_keys.ts";
import type { Watch } from "../../../database/keys/pending_keys.ts";
import type { OpenPartition } from "../../../database/open_partition.ts";
import type { LogReader } from "../../../database/reader/log_reader.ts";
import type { Cancel } from "../../../io/clock.ts";

/**
 * Reads a partition's new batches once for all followers of a prefix, and for those of a key that this process does
 * not append. It ends with its last watch.
 */
export class CommittedKeys {
  readonly #source: OpenPartition;
  readonly #reader: LogReader;
  readonly #keys: PendingKeys;
  readonly #stopWaiting: Cancel;
  #seenTo: number;
  #isReading = false;
  isEnded = false;

  constructor(source: OpenPartition, reader: LogReader, from: number) {
    this.#source = source;
    this.#reader = reader;
    this.#seenTo = from;
    this.#keys = new PendingKeys(source.machine.codecs, from);
    this.#stopWaiting = source.partition.wait({ onProgress: () => queueMicrotask(() => void this.#read()) });
    if (source.partition.lastStableOffset > from) queueMicrotask(() => void this.#read());
  }

  /** See PendingKeys. */
  watch(key: SearchKey, offset: number, wake: () => void): Watch | null {
    const watch = this.#keys.watch(key, offset, wake, () => this.#seenTo);
    if (watch === null) return null;
    return {
      get quietTo() {
        return watch.quietTo;
      },
      cancel: () => {
        watch.cancel();
        if (!this.#keys.isWatched) this.#end();
      },
    };
  }

  async #read(): Promise<void> {
    if (this.#isReading) return;
    this.#isReading = true;
    try {
      for (this.#source.refresh(); !this.isEnded && this.#seenTo < this.#source.partition.lastStableOffset;) {
        const end = this.#source.partition.lastStableOffset;
        for await (const { bytes, next, spans } of this.#reader.runs({ from: this.#seenTo, isolation: "committed" })) {
          for (const span of spans) this.#keys.add([bytes.subarray(span.start, span.end)]);
          this.#seenTo = next;
        }
        this.#seenTo = Math.max(this.#seenTo, end);
      }
    } catch {
      // Each follower meets the error in its own read.
      this.#end();
      this.#keys.wakeAll(this.#seenTo);
    }
    this.#isReading = false;
  }

  #end(): void {
    this.isEnded = true;
    this.#stopWaiting();
  }
}
