import { assert } from "../../../core/base/assert.ts";
import { ignore } from "../../../io/async/wait.ts";
import type { Turn } from "../../../io/async/turn.ts";
import type { Cancel, Clock } from "../../../io/clock.ts";
import { WHATEVER_IS_HELD } from "../../../storage/segment/verification.ts";
import type { Codec } from "../../../core/model/compression.ts";
import { ErrorCode } from "../../../core/model/error_code.ts";
import { KafkaError } from "../../../core/model/errors.ts";
import type { Partition } from "../../../storage/partition/partition.ts";
import type { Shard, TransactionalProducer } from "./shard.ts";
import { stateBatch } from "./state_batch.ts";
import type { BatchTools } from "./state_batch.ts";
import type { LoadReport } from "./shard_load.ts";
import { loadState } from "./shard_load.ts";
import type { StateMachine, StateRecord } from "./state_machine.ts";
import type { TimestampMs } from "../../../core/model/offsets.ts";

export interface PartitionShardParts<S extends StateMachine> extends BatchTools {
  readonly partition: Partition;
  readonly clock: Clock;
  readonly turn: Turn;
  makeState(shard: Shard<S>): S;
  /** The codec of batches from now on. */
  codec(): Codec;
  writeTimeoutMs(): number;
  /** It is unloaded, for `error`: no call of it does anything any more. */
  onUnloaded(shard: PartitionShard<S>, error: KafkaError): void;
}

const NOTHING_TO_WAIT_FOR = Promise.resolve();

/**
 * PartitionShard: a state, and the partition that it is stored in.
 *
 *   loading --> loaded --> unloaded      loading --> unloaded
 *
 * Invariants:
 *  H1  the state is what a replay of the log up to its end would give, but for what is not stored
 *  H2  offsets of what is replayed are those of the log
 *  H3  after a failed write nothing of it is seen: the shard is unloaded before anybody hears of the failure
 *
 * Owner: one Coordinator. Concurrency: everything but loading and becoming durable is synchronous.
 */
export class PartitionShard<S extends StateMachine> implements Shard<S> {
  readonly state: S;
  readonly partition: Partition;
  readonly #parts: PartitionShardParts<S>;
  #phase: "loading" | "loaded" | "unloaded" = "loading";
  /** Of the last append: everything before it is durable with it. */
  #lastSettled: Promise<void> = NOTHING_TO_WAIT_FOR;
  /** The log's promise that it stands for. */
  #followed: Promise<void> | null = null;
  #cancelListening: Cancel = () => {};

  constructor(parts: PartitionShardParts<S>) {
    this.#parts = parts;
    this.partition = parts.partition;
    this.state = parts.makeState(this);
  }

  get expiryMs(): TimestampMs {
    return this.partition.log.expiryMs;
  }

  get turn(): Turn {
    return this.#parts.turn;
  }

  get index(): number {
    return this.partition.index;
  }

  get epoch(): number {
    return this.partition.leaderEpoch;
  }

  get isLoaded(): boolean {
    return this.#phase === "loaded";
  }

  get isGone(): boolean {
    return this.#phase === "unloaded";
  }

  /** Replays the log; resolves when the state is complete. Rejects with KafkaError or DiskFault. */
  async load(onWait: () => void): Promise<LoadReport> {
    assert(this.#phase === "loading", "a shard is loaded once", this.index);
    let report: LoadReport | null = null;
    const isCancelled = () => this.#phase !== "loading";
    await loadState({ ...this.#parts, isCancelled, onWait }, this.state, (found) => {
      report = found;
      this.#phase = "loaded";
      this.#cancelListening = this.partition.onTransactionEnd((producerId, epoch, committed) => {
        this.state.endTransaction(producerId, epoch, committed);
      });
      this.state.loaded();
    });
    return report!;
  }

  write(records: readonly StateRecord[], producer: TransactionalProducer | null = null): Promise<void> {
    if (this.#phase !== "loaded") return Promise.reject(this.#notHere());
    if (records.length === 0) return this.#lastSettled;
    if (this.partition.lacksReplicas) return Promise.reject(this.#tooFew());
    const committed = this.append(records, producer, this.#parts.clock.wallMs());
    return committed instanceof KafkaError ? Promise.reject(committed) : this.#lastSettled;
  }

  /** Like `write` to a loaded shard, for a caller in this process: it returns a refusal at once, and has no timeout. */
  append(
    records: readonly StateRecord[],
    producer: TransactionalProducer | null,
    nowMs: TimestampMs,
  ): Promise<void> | KafkaError {
    const bytes = stateBatch(records, nowMs, producer, this.#parts.codec(), this.#parts);
    const guard = producer?.isVerified === true ? WHATEVER_IS_HELD : null;
    const result = this.partition.append([bytes], "coordinator", guard);
    if (!result.ok) {
      const refused = refusedWrite(result.errorCode, result.message);
      if (refused.errorCode === ErrorCode.NOT_COORDINATOR) this.unload(refused);
      return refused;
    }
    const { producerId, producerEpoch } = producer ?? { producerId: -1, producerEpoch: -1 };
    records.forEach((record, index) => {
      const offset = result.baseOffset + index;
      this.state.replay(record, { offset, timestampMs: nowMs, producerId, producerEpoch });
    });
    const committed = this.partition.committed(result);
    this.#follow(committed);
    return committed;
  }

  /** What whoever waits is given: one promise for all appends of one write. */
  #follow(settled: Promise<void>): void {
    if (settled === this.#followed) return;
    this.#followed = settled;
    const { promise, reject, resolve } = Promise.withResolvers<void>();
    const cancel = this.#limit(reject);
    settled.then(() => {
      cancel();
      resolve();
      // Late or not, there is nothing left to wait for.
      if (this.#lastSettled === promise) this.#lastSettled = NOTHING_TO_WAIT_FOR;
    }, (cause: unknown) => {
      cancel();
      const error = failedWrite(cause);
      this.unload(error);
      reject(error);
    });
    // Whoever asked hears of it; if nobody waits, the unloading has told.
    promise.catch(ignore);
    this.#lastSettled = promise;
  }

  /** The write stays on its way: it may become durable all the same. */
  #limit(reject: (error: KafkaError) => void): Cancel {
    const timeoutMs = this.#parts.writeTimeoutMs();
    return this.#parts.clock.after(timeoutMs, () => {
      const { index, topic } = this.partition;
      const text = `${topic}-${index} was not written within ${timeoutMs} ms`;
      reject(new KafkaError(ErrorCode.COORDINATOR_NOT_AVAILABLE, text));
    });
  }

  /** The end, for `error`; a second one changes nothing. */
  unload(error: KafkaError): void {
    if (this.#phase === "unloaded") return;
    this.#phase = "unloaded";
    this.#cancelListening();
    this.state.unloaded();
    this.#parts.onUnloaded(this, error);
  }

  #tooFew(): KafkaError {
    const { index, topic } = this.partition;
    const text = `${topic}-${index} has too few replicas in sync`;
    return new KafkaError(ErrorCode.COORDINATOR_NOT_AVAILABLE, text);
  }

  #notHere(): KafkaError {
    const { index, topic } = this.partition;
    return new KafkaError(ErrorCode.NOT_COORDINATOR, `${topic}-${index} is no longer loaded`);
  }
}

/** What the log refused: nothing was appended. The codes are those that clients know how to take. */
function refusedWrite(errorCode: ErrorCode, message: string): KafkaError {
  switch (errorCode) {
    case ErrorCode.MESSAGE_TOO_LARGE:
    case ErrorCode.RECORD_LIST_TOO_LARGE:
      return new KafkaError(ErrorCode.MESSAGE_TOO_LARGE, message);
    case ErrorCode.INVALID_PRODUCER_EPOCH:
    case ErrorCode.INVALID_TXN_STATE:
      return new KafkaError(errorCode, message);
    default:
      return new KafkaError(ErrorCode.NOT_COORDINATOR, message);
  }
}

function failedWrite(cause: unknown): KafkaError {
  const reason = cause instanceof Error ? cause.message : String(cause);
  return new KafkaError(ErrorCode.NOT_COORDINATOR, `what was to be stored could not be: ${reason}`, cause);
}
