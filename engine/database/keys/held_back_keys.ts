import type { Codecs } from "../../core/model/compression.ts";
import type { LogReader } from "../reader/log_reader.ts";
import type { SourcePartition } from "../source_partition.ts";
import type { SearchKey } from "./index_part.ts";
import { PendingKeys } from "./pending_keys.ts";

/**
 * The keys behind an open transaction in another process's log. The owner learns them from its appends; a reader has
 * to read them, so that the lookup of any other key need not wait.
 */
export class HeldBackKeys {
  readonly #partition: SourcePartition;
  readonly #reader: LogReader;
  readonly #codecs: Codecs;
  #keys: PendingKeys;
  /** `#keys` has the records from the last stable offset up to this one. */
  #endOffset = 0;
  #reading: Promise<void> | null = null;

  constructor(partition: SourcePartition, reader: LogReader, codecs: Codecs) {
    this.#partition = partition;
    this.#reader = reader;
    this.#codecs = codecs;
    this.#keys = new PendingKeys(codecs, 0);
  }

  /** An index that reaches the result knows the key's latest record below `upTo`. */
  async endOf(key: SearchKey, upTo: number): Promise<number> {
    while (this.#reading !== null) await this.#reading;
    if (this.#endOffset < upTo || this.#endOffset > this.#partition.log.logEndOffset) {
      await (this.#reading = this.#read().finally(() => (this.#reading = null)));
    }
    return this.#endOffset < upTo ? upTo : Math.min(upTo, this.#keys.endOf(key));
  }

  async #read(): Promise<void> {
    const { lastStableOffset, log } = this.#partition;
    // The log's end moves back when the owner undoes a failed write.
    if (this.#endOffset <= lastStableOffset || this.#endOffset > log.logEndOffset) {
      this.#keys = new PendingKeys(this.#codecs, lastStableOffset);
      this.#endOffset = lastStableOffset;
    }
    const options = { from: this.#endOffset, onOutOfRange: "earliest", isolation: "uncommitted" } as const;
    for await (const { bytes, lastOffset } of this.#reader.batches(options, false)) {
      this.#keys.add([bytes]);
      this.#endOffset = lastOffset + 1;
    }
  }
}
