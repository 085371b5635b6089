import { ConflictError } from "../conflict_error.ts";
import { requireLastOffset, suspectsOf } from "../key_lookup.ts";
import type { KeyHolder } from "../key_lookup.ts";
import type { SearchKey } from "../keys/index_part.ts";
import type { OwnTransaction } from "../keys/pending_keys.ts";
import type { OpenPartition } from "../open_partition.ts";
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

/** The partitions of a topic, including those that are added later. */
export interface OpenTopic {
  readonly all: readonly OpenPartition[];
}

export class LastOffsetCondition implements PartitionCondition {
  /** Where the key is written. */
  readonly target: OwnedPartition;
  readonly key: SearchKey;
  readonly expected: number | null;
  /** The transaction that has this condition, if it has written other keys of `target` already. */
  readonly own: OwnTransaction | null;
  /** Null if no other partition counts. */
  readonly #topic: OpenTopic | null;
  #holders: KeyHolder<OpenPartition>[] = [];
  /** Whether a partition has the key at the expected offset, behind a tombstone. */
  readonly #hidesExpected = new Map<OpenPartition, boolean>();
  #isPrepared = false;

  constructor(
    target: OwnedPartition,
    topic: OpenTopic | null,
    key: SearchKey,
    expected: number | null,
    own: OwnTransaction | null = null,
  ) {
    this.own = own;
    this.target = target;
    this.#topic = topic;
    this.key = key;
    this.expected = expected;
  }

  isDecidable(): boolean {
    this.#holders = [];
    for (const target of this.#searched) {
      const status = target.index?.statusOf(this.key, this.#isPrepared, this.own) ?? null;
      if (status === null) return false;
      if (status.location !== null) this.#holders.push({ target, location: status.location });
    }
    return this.#suspects.every(({ target }) => this.#hidesExpected.has(target));
  }

  async prepare(): Promise<void> {
    for (const target of this.#searched) {
      target.requireServed();
      await target.withIndex((index) => index.untilDecided(this.key, this.own));
    }
    for (const { target } of this.#suspects) {
      const query = { key: this.key, from: this.expected!, to: this.expected! + 1, isReverse: false, count: 1 };
      const { locations } = await target.withIndex((index) => index.history(query));
      this.#hidesExpected.set(target, locations.length > 0);
    }
    this.#isPrepared = true;
  }

  verify(): void {
    requireLastOffset<OpenPartition>(this, this.#holders, (suspect) => this.#hidesExpected.get(suspect) === true);
  }

  /** Ignores the appends that are in flight, so only a failure is certain. Rejects with ConflictError. */
  async verifyCommitted(): Promise<void> {
    const { key, target } = this;
    const location = await target.withIndex((index) => index.locate(key));
    requireLastOffset<OpenPartition>(this, location === null ? [] : [{ target, location }], () => false);
  }

  get #suspects(): KeyHolder<OpenPartition>[] {
    return suspectsOf(this.expected, this.#holders);
  }

  get #searched(): readonly OpenPartition[] {
    return this.#topic?.all ?? [this.target];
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
