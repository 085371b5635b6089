import type { TimestampMs } from "../../../core/model/offsets.ts";
import type { Turn } from "../../../io/async/turn.ts";
import type { StateMachine, StateRecord } from "./state_machine.ts";

/** The producer in whose transaction records are written. */
export interface TransactionalProducer {
  readonly producerId: number;
  readonly producerEpoch: number;
  /**
   * Its transaction coordinator was asked, after the partition had begun to verify (KIP-890): the write is
   * refused with INVALID_TXN_STATE when the transaction has ended since.
   */
  readonly isVerified?: boolean;
}

/** One partition of an internal topic, loaded: its state, and the way to change it. */
export interface Shard<S extends StateMachine> {
  /** The partition's number. */
  readonly index: number;
  /** The leader epoch of the partition, which is the coordinator epoch of the protocol. */
  readonly epoch: number;
  /** The time by which its state expires: see Log.expiryMs. */
  readonly expiryMs: TimestampMs;
  readonly state: S;
  readonly isLoaded: boolean;
  /** For background work. All shards of a coordinator share it. */
  readonly turn: Turn;
  /**
   * Appends the records as one atomic batch and replays them before it returns; resolves when they are
   * durable. Without records: resolves when everything written before is durable, which is what an answer
   * that tells state waits for.
   *
   * Rejects with a KafkaError. MESSAGE_TOO_LARGE: nothing was appended, nothing changed. NOT_COORDINATOR,
   * COORDINATOR_NOT_AVAILABLE: this shard is unloaded and loads again from its log, so that nothing
   * unwritten stays visible.
   */
  write(records: readonly StateRecord[], producer?: TransactionalProducer): Promise<void>;
}
