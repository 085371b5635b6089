/** One record of an internal topic: what a coordinator stores. A null value is a tombstone. */
export interface StateRecord {
  readonly key: Uint8Array;
  readonly value: Uint8Array | null;
}

/** Where a record stands in the log of its partition. */
export interface RecordContext {
  readonly offset: number;
  readonly timestampMs: number;
  /** -1 unless the record belongs to a transaction, whose end `endTransaction` tells. */
  readonly producerId: number;
  readonly producerEpoch: number;
}

/**
 * The state of one partition of an internal topic.
 *
 *   operation -> records -> one batch in the log -> replay -> (durable) -> answer
 *   start     -> every record of the log         -> replay -> loaded
 *
 * What is stored changes by `replay` and `endTransaction` alone, so that what a restart finds is what was
 * there. Timers, parked requests and other passing things lie beside it.
 *
 * Keys and values that are replayed are views that others use again: copy what is kept.
 */
export interface StateMachine {
  /** On load, and right after each append. Records of unknown types are to be ignored. */
  replay(record: StateRecord, context: RecordContext): void;
  /** A transaction that wrote into this partition has ended: on load, and live once that is durable. */
  endTransaction(producerId: number, producerEpoch: number, committed: boolean): void;
  /** Everything has been replayed: start timers. */
  loaded(): void;
  /**
   * The partition went away, a write failed, or the broker stops: cancel timers, answer who waits
   * NOT_COORDINATOR. Called at most once, also for a state that was never `loaded`.
   */
  unloaded(): void;
}
