import type { BatchSpan } from "./batch_run.ts";
import * as batch from "./record_batch.ts";

interface AbortedStart {
  readonly producerId: number;
  readonly firstOffset: number;
  /** Ends the transaction even if the bytes lack its marker. */
  readonly markerOffset?: number;
}

/**
 * Follows which producers' transactions are aborted at the place that a reader has reached. Made from
 * what a read of isolation "committed" says of the bytes that it returned.
 */
export class AbortedProducers {
  readonly #starts: AbortedStart[];
  /** By producer: the offset of the marker, if it is known. */
  readonly #open = new Map<number, number>();

  constructor(aborted: readonly AbortedStart[]) {
    this.#starts = [...aborted].sort((one, other) => one.firstOffset - other.firstOffset);
  }

  /** Whether the batch is data of an aborted transaction. Call once a batch, in order. */
  covers(bytes: Uint8Array, span: BatchSpan): boolean {
    const last = batch.lastOffsetOf(bytes, span.start);
    while (this.#starts.length > 0 && this.#starts[0]!.firstOffset <= last) {
      const start = this.#starts.shift()!;
      this.#open.set(start.producerId, start.markerOffset ?? Infinity);
    }
    const attributes = batch.attributesOf(bytes, span.start);
    const producerId = batch.producerIdOf(bytes, span.start);
    if ((attributes & batch.CONTROL_BIT) !== 0) {
      // The only control batch of a producer that concerns it here is its abort marker.
      this.#open.delete(producerId);
      return true;
    }
    return (attributes & batch.TRANSACTIONAL_BIT) !== 0 && last < (this.#open.get(producerId) ?? -1);
  }
}
