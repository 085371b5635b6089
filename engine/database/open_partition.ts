import { erasureIdOf } from "../cluster/metadata/configs/topic_configs.ts";
import type { MetadataImage } from "../cluster/metadata/image.ts";
import { ErrorCode } from "../core/model/error_code.ts";
import { KafkaError, UsageError } from "../core/model/errors.ts";
import type { TakeField } from "../core/model/records.ts";
import { AwakeTime } from "../io/async/awake_time.ts";
import type { Lifetime } from "../io/async/lifetime.ts";
import { ignore, within } from "../io/async/wait.ts";
import type { Soon } from "../io/disk.ts";
import { keepingAlive } from "../io/keep_alive.ts";
import { scans } from "../io/scans.ts";
import type { Role } from "../storage/read/log_cursor.ts";
import { LogReader } from "./reader/log_reader.ts";
import type { Machine } from "./machine.ts";
import { indexPaths } from "./keys/index_files.ts";
import { KeyIndex } from "./keys/key_index.ts";
import type { IndexedPartition } from "./keys/key_index.ts";
import type { SourcePartition } from "./source_partition.ts";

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
  readonly image: () => MetadataImage;
}

/** A partition as all Database handles of this process share it. */
export class OpenPartition<Source extends SourcePartition = SourcePartition> implements IndexedPartition {
  readonly partition: Source;
  readonly machine: Machine;
  /** Called when it is closed, as after the deletion of its topic. */
  readonly closeListeners = new Set<() => void>();
  acknowledgedEnd = 0;
  readonly #context: PartitionContext;
  #index: KeyIndex | null = null;
  #dropping: Promise<void> | null = null;

  constructor(partition: Source, context: PartitionContext) {
    this.partition = partition;
    this.machine = context.machine;
    this.#context = context;
  }

  get name(): string {
    return `${this.partition.topic}-${this.partition.index}`;
  }

  get erasureId(): string | null {
    return erasureIdOf(this.#context.image(), this.partition.topicId);
  }

  /** Another process's log does not tell. */
  get mayBeCompacted(): boolean {
    return true;
  }

  /** Created at its first use. Null while its files are being deleted. */
  get index(): KeyIndex | null {
    return this.#dropping === null ? (this.#index ??= new KeyIndex(this)) : null;
  }

  get indexInUse(): KeyIndex | null {
    return this.#index;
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

  /** The next lookup loads or builds it again. */
  dropIndex(removesFiles = true): Promise<void> {
    const drop = async (index: KeyIndex | null): Promise<void> => {
      await index?.close(false);
      const { disk } = this.partition.log;
      for (const path of removesFiles ? await indexPaths(this.partition) : []) {
        if (!disk.hasThreads) disk.remove(path);
        else if (!this.partition.isGone) await disk.removeLater(path);
      }
    };
    this.#dropping ??= drop(this.#index).finally(() => (this.#dropping = null));
    this.#index = null;
    return this.#dropping;
  }

  newReader(closed: AbortSignal, role: Role = "leader"): LogReader {
    const copy: TakeField = (bytes, start, end) => scans().copyOf(bytes, start, end);
    const requireOpen = (): void => {
      if (closed.aborted) throw closedError();
    };
    return new LogReader({ ...this.machine, source: this.partition, role, copy, closed, requireOpen });
  }

  /** Each read begins with this, so that it sees what another process has committed. */
  refresh(): void {
    this.partition.refresh?.();
    this.requireServed();
  }

  requireServed(): void {
    if (!this.partition.isGone) return;
    const otherwise =
      this.partition.refresh === undefined ? "" : ", or its directory replaced: open the database again";
    throw new KafkaError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, `topic ${this.partition.topic} was deleted${otherwise}`);
  }

  /** Resolves early if `signal` is aborted. */
  async untilStable(offset: number, signal?: Pick<AbortSignal, "aborted">): Promise<void> {
    if (!this.isStable(offset)) await keepingAlive(this.#waitUntilStable(offset, signal));
  }

  async close(): Promise<void> {
    for (const listener of this.closeListeners) listener();
    await this.#dropping?.catch(ignore); // the caller of `dropIndex` gets the error
    await this.#index?.close(true);
  }

  protected isStable(offset: number): boolean {
    return this.partition.lastStableOffset >= Math.min(offset, this.partition.log.logEndOffset);
  }

  async #waitUntilStable(offset: number, signal: Pick<AbortSignal, "aborted"> | undefined): Promise<void> {
    const { machine, partition } = this;
    const { lifetime, transactionMsMax } = this.#context;
    let seenOffset = partition.lastStableOffset;
    let silence = new AwakeTime(machine.clock);
    while (!this.isStable(offset) && signal?.aborted !== true) {
      this.requireServed();
      if (partition.log.disk.fault !== null) throw partition.log.disk.fault;
      if (partition.lastStableOffset > seenOffset)
        [seenOffset, silence] = [partition.lastStableOffset, new AwakeTime(machine.clock)];
      if (silence.hasPassed(lifetime.isStopped ? CLOSING_SILENCE_MS : transactionMsMax)) {
        const text = `an open transaction or a hanging disk holds ${this.name} back at offset ${seenOffset}`;
        throw new KafkaError(ErrorCode.REQUEST_TIMED_OUT, `${text}: see \`millrace transactions\``);
      }
      const progress = Promise.withResolvers<void>();
      await within(machine.clock, POLL_MS, progress.promise).finally(partition.wait({ onProgress: progress.resolve }));
    }
  }
}

export function closedError(): UsageError {
  return new UsageError("the database was closed");
}
