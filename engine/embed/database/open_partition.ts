import { ErrorCode } from "../../core/model/error_code.ts";
import { KafkaError } from "../../core/model/errors.ts";
import type { TakeField } from "../../core/model/records.ts";
import type { Lifetime } from "../../io/async/lifetime.ts";
import { ignore, within } from "../../io/async/wait.ts";
import type { Soon } from "../../io/disk.ts";
import { keepingAlive } from "../../io/keep_alive.ts";
import { scans } from "../../io/scans.ts";
import type { Partition } from "../../storage/partition/partition.ts";
import { EarlyWriter } from "../early_writer.ts";
import { LogReader } from "../log_reader.ts";
import type { Machine } from "../machine.ts";
import { removeIndexFiles } from "./keys/index_files.ts";
import { KeyIndex } from "./keys/key_index.ts";
import type { IndexedPartition } from "./keys/key_index.ts";

/** A failed write or fsync wakes no waiter. */
const POLL_MS = 100;
/** A close does not wait longer for another producer's open transaction. */
const CLOSING_SILENCE_MS = 5_000;

export interface PartitionContext {
  readonly machine: Machine;
  /** Stops when the last handle of the directory starts to close. */
  readonly lifetime: Lifetime;
  /** The coordinator aborts any transaction within this time. */
  readonly transactionMsMax: number;
}

/** A partition as all Database handles of this process share it. */
export class OpenPartition implements IndexedPartition {
  readonly partition: Partition;
  readonly machine: Machine;
  readonly earlyWriter: EarlyWriter;
  acknowledgedEnd: number;
  /** See Ordered. */
  lastWrite: Promise<void> | null = null;
  readonly #context: PartitionContext;
  #index: KeyIndex | null = null;
  #dropping: Promise<void> | null = null;

  constructor(partition: Partition, context: PartitionContext) {
    this.partition = partition;
    this.machine = context.machine;
    this.earlyWriter = new EarlyWriter(partition.log, context.machine.clock);
    this.#context = context;
    // An earlier run may have had a write acknowledged behind a transaction that is still open.
    this.acknowledgedEnd = partition.highWatermark;
  }

  get name(): string {
    return `${this.partition.topic}-${this.partition.index}`;
  }

  /** Created at its first use. Null while its files are being deleted. */
  get index(): KeyIndex | null {
    return this.#dropping === null ? (this.#index ??= new KeyIndex(this)) : null;
  }

  async whenIndex(): Promise<KeyIndex> {
    while (this.#dropping !== null) await this.#dropping;
    return this.index!;
  }

  /** Repeats `lookUp` with the next index if `dropIndex` interrupts it. A synchronous result needs no promise. */
  withIndex<Result>(lookUp: (index: KeyIndex) => Soon<Result>): Soon<Result> {
    const { index } = this;
    if (index === null) return this.whenIndex().then(() => this.withIndex(lookUp));
    const result = lookUp(index);
    if (!(result instanceof Promise)) return result;
    return result.catch((error: unknown) => (index === this.#index ? Promise.reject(error) : this.withIndex(lookUp)));
  }

  dropIndex(): Promise<void> {
    const drop = async (index: KeyIndex | null): Promise<void> => {
      await index?.close(false);
      if (!this.partition.isGone) removeIndexFiles(this.partition.log, null);
    };
    this.#dropping ??= drop(this.#index).finally(() => (this.#dropping = null));
    this.#index = null;
    return this.#dropping;
  }

  newReader(closed: AbortSignal): LogReader {
    const { crc32c } = scans();
    const copy: TakeField = (bytes, start, end) => scans().copyOf(bytes, start, end);
    const requireOpen = (): void => {
      if (closed.aborted) throw closedError();
    };
    return new LogReader({ ...this.machine, source: this.partition, crc32c, copy, closed, requireOpen });
  }

  requireServed(): void {
    if (!this.partition.isGone) return;
    throw new KafkaError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, `topic ${this.partition.topic} was deleted`);
  }

  /** Resolves early if `signal` is aborted. */
  async untilStable(offset: number, signal?: AbortSignal): Promise<void> {
    if (!this.#isStable(offset)) await keepingAlive(this.#waitUntilStable(offset, signal));
  }

  async close(): Promise<void> {
    await this.#dropping?.catch(ignore); // the caller of `dropIndex` gets the error
    await this.#index?.close(true);
  }

  #isStable(offset: number): boolean {
    return this.partition.lastStableOffset >= Math.min(offset, this.partition.log.logEndOffset);
  }

  async #waitUntilStable(offset: number, signal: AbortSignal | undefined): Promise<void> {
    const { machine, partition } = this;
    const { lifetime, transactionMsMax } = this.#context;
    let [seenOffset, seenAtMs] = [partition.lastStableOffset, machine.clock.monotonicMs()];
    while (!this.#isStable(offset) && signal?.aborted !== true) {
      this.requireServed();
      if (partition.log.disk.fault !== null) throw partition.log.disk.fault;
      const nowMs = machine.clock.monotonicMs();
      if (partition.lastStableOffset > seenOffset) [seenOffset, seenAtMs] = [partition.lastStableOffset, nowMs];
      if (nowMs - seenAtMs > (lifetime.isStopped ? CLOSING_SILENCE_MS : transactionMsMax)) {
        const text = `an open transaction or a hanging disk holds ${this.name} back at offset ${seenOffset}`;
        throw new KafkaError(ErrorCode.REQUEST_TIMED_OUT, `${text}: see \`millrace transactions\``);
      }
      const progress = Promise.withResolvers<void>();
      await within(machine.clock, POLL_MS, progress.promise).finally(partition.wait({ onProgress: progress.resolve }));
    }
  }
}

export function closedError(): KafkaError {
  return new KafkaError(ErrorCode.NOT_LEADER_OR_FOLLOWER, "the database was closed");
}
