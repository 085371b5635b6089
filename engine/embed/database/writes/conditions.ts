import { ConflictError } from "../conflict_error.ts";
import type { SearchKey } from "../keys/index_part.ts";
import type { KeyStatus } from "../keys/key_index.ts";
import type { OwnedPartition } from "../owned_partition.ts";

/** A writer calls `isDecidable` and `verify`, and appends, in one synchronous step. */
export interface Condition {
  /** False while the answer depends on appends whose outcome is unknown. */
  isDecidable(): boolean;
  /** Waits for those appends. Later ones can make the condition undecidable again. */
  prepare(): Promise<void>;
  /** Throws ConflictError. */
  verify(): void;
}

export interface PartitionCondition extends Condition {
  readonly target: OwnedPartition;
}

export class LastOffsetCondition implements PartitionCondition {
  readonly target: OwnedPartition;
  readonly #key: SearchKey;
  readonly #expected: number | null;
  #status: KeyStatus | null = null;
  #isPrepared = false;

  constructor(target: OwnedPartition, key: SearchKey, expected: number | null) {
    this.target = target;
    this.#key = key;
    this.#expected = expected;
  }

  isDecidable(): boolean {
    this.#status = this.target.index?.statusOf(this.#key, this.#isPrepared) ?? null;
    return this.#status !== null;
  }

  async prepare(): Promise<void> {
    this.target.requireServed();
    await this.target.withIndex((index) => index.untilSettled(this.#key));
    this.#isPrepared = true;
  }

  verify(): void {
    const { exists, lastOffset } = this.#status!;
    if (this.#expected === lastOffset || (this.#expected === null && !exists)) return;
    const actual = exists ? lastOffset : null;
    const key = `key ${JSON.stringify(Buffer.from(this.#key.bytes).toString())} of ${this.target.name}`;
    throw new ConflictError(`the last offset of ${key} is ${actual}, not ${this.#expected}`, actual);
  }
}

/** Transaction markers and aborted records have offsets that no reader sees, so they may follow the expected end. */
export class EndOffsetCondition implements PartitionCondition {
  readonly target: OwnedPartition;
  readonly #expected: number;
  /** No committed record is in [expected, emptyUpTo). */
  #emptyUpTo: number;
  #hasFailed = false;

  constructor(target: OwnedPartition, expected: number) {
    this.target = target;
    this.#emptyUpTo = this.#expected = expected;
  }

  isDecidable(): boolean {
    return this.#hasFailed || this.target.partition.log.logEndOffset <= this.#emptyUpTo;
  }

  async prepare(): Promise<void> {
    const { partition } = this.target;
    await this.target.untilStable(partition.log.logEndOffset);
    const end = partition.lastStableOffset;
    if (end <= this.#emptyUpTo) return;
    this.#hasFailed = this.#emptyUpTo < partition.log.logStartOffset;
    if (this.#hasFailed) return;
    const reader = this.target.newReader(new AbortController().signal);
    const records = reader.records({ from: this.#emptyUpTo, isolation: "committed", maxBytes: 1 }, false);
    this.#hasFailed = (await records.next()).done !== true;
    await records.return();
    this.#emptyUpTo = end;
  }

  verify(): void {
    const { lastStableOffset, log } = this.target.partition;
    if (!this.#hasFailed && this.#expected <= log.logEndOffset) return;
    throw new ConflictError(`${this.target.name} ends at ${lastStableOffset}, not ${this.#expected}`, lastStableOffset);
  }
}
