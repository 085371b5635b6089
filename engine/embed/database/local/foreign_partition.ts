import type { ForeignDirectory } from "../../../cluster/store/foreign_directory.ts";
import type { ReadOnlyPartition } from "../../../cluster/store/read_only_partition.ts";
import { ErrorCode } from "../../../core/model/error_code.ts";
import { KafkaError } from "../../../core/model/errors.ts";
import { AwakeTime } from "../../../io/async/awake_time.ts";
import type { Lifetime } from "../../../io/async/lifetime.ts";
import { keepingAlive } from "../../../io/keep_alive.ts";
import { OpenPartition, closedError } from "../../../database/open_partition.ts";
import type { PartitionContext } from "../../../database/open_partition.ts";

const POLL_MS = 20;
const PASSES_MAX = 1_000;
/** Far below a transaction's timeout, because without the lock a killed owner looks like an idle one. */
const SILENCE_MS_MAX = 10_000;

/** A partition that another process may own. */
export class ForeignPartition extends OpenPartition<ReadOnlyPartition> {
  readonly #directory: ForeignDirectory;
  readonly #lifetime: Lifetime;
  /** All reads share it, so that only the first ones wait for a transaction that nobody ends. */
  #stall: { readonly offset: number; readonly time: AwakeTime } | null = null;

  constructor(
    partition: ReadOnlyPartition,
    directory: ForeignDirectory,
    context: Omit<PartitionContext, "transactionMsMax">,
  ) {
    super(partition, { ...context, transactionMsMax: SILENCE_MS_MAX });
    this.#directory = directory;
    this.#lifetime = context.lifetime;
  }

  /** The files do not say who wrote a record, so every plain or committed one counts as acknowledged. */
  override refresh(): void {
    super.refresh();
    this.acknowledgedEnd = this.partition.decidedEnd;
  }

  override async untilStable(offset: number, signal?: Pick<AbortSignal, "aborted">): Promise<void> {
    while (!this.isStable(offset) && signal?.aborted !== true) {
      // Before the refresh, because the owner may end the transaction just before it closes the directory.
      const isClosed = this.#directory.isClosed;
      this.refresh();
      if (this.isStable(offset)) return;
      if (isClosed) throw this.#heldBack("the database is closed, and only a running owner can end it");
      if (this.#hasStalled())
        throw this.#heldBack("try again when it has ended, and start the owner if it is not running");
      await keepingAlive(this.#lifetime.sleep(POLL_MS));
      if (this.#lifetime.isStopped) throw closedError();
    }
  }

  #hasStalled(): boolean {
    const offset = this.partition.lastStableOffset;
    if (this.#stall?.offset !== offset) this.#stall = { offset, time: new AwakeTime(this.machine.clock) };
    return this.#stall.time.hasPassed(SILENCE_MS_MAX);
  }

  #heldBack(advice: string): KafkaError {
    const text = `an open transaction at offset ${this.partition.lastStableOffset} of ${this.name} hides later writes`;
    return new KafkaError(ErrorCode.REQUEST_TIMED_OUT, `${text}: ${advice}`);
  }
}

/**
 * Another process's partitions are looked at one by one, so `ends` may include only a part of an atomic write. All
 * markers of a write have one timestamp, so this adds the writes up to now until a whole pass finds no more of them.
 */
export async function withWholeWrites(
  targets: readonly ForeignPartition[],
  ends: readonly number[],
  catchUp: () => Promise<unknown>,
): Promise<number[]> {
  let timestamp: number = targets[0]!.machine.clock.wallMs();
  for (let pass = 0, known = [...ends]; pass < PASSES_MAX; pass++) {
    await catchUp();
    const found = targets.map(({ partition }, at) => partition.endAsOf(known[at]!, timestamp));
    if (found.every(({ end }, at) => end === known[at])) return known;
    known = found.map(({ end }) => end);
    for (const { latest } of found) timestamp = Math.max(timestamp, latest);
  }
  const text = `topic ${targets[0]!.partition.topic} keeps getting atomic writes from the past`;
  throw new KafkaError(ErrorCode.REQUEST_TIMED_OUT, `${text}: check the clock of its owner, and read again`);
}
