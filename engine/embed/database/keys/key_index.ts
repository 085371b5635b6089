import { ErrorCode } from "../../../core/model/error_code.ts";
import { DiskFault, KafkaError } from "../../../core/model/errors.ts";
import type { StoredRecord } from "../../../core/model/records.ts";
import { Turn } from "../../../io/async/turn.ts";
import type { Cancel } from "../../../io/clock.ts";
import type { Partition } from "../../../storage/partition/partition.ts";
import type { LogReader } from "../../log_reader.ts";
import type { Machine } from "../../machine.ts";
import { IndexBuilder } from "./index_builder.ts";
import type { IndexState } from "./index_state.ts";
import { newHashSeed } from "./key_hash.ts";
import { PendingKeys } from "./pending_keys.ts";
import { RecordFetcher } from "./record_fetcher.ts";
import type { RecordLocation } from "./record_location.ts";

export interface IndexedPartition {
  readonly partition: Partition;
  readonly machine: Machine;
  /** A read must see the records below it, because they may have been acknowledged to this program. */
  readonly acknowledgedEnd: number;
  newReader(closed: AbortSignal): LogReader;
  /** Resolves when all records below `offset` are committed, aborted or rolled back. */
  untilStable(offset: number): Promise<void>;
}

export interface KeyStatus {
  /** Null if the log has no record of the key, as far as the index knows. */
  readonly lastOffset: number | null;
  /** False if the last record is a tombstone or has been deleted. */
  readonly exists: boolean;
}

/** A stale hint costs about as much as indexing this many records. */
const RECORDS_PER_STALE_HINT = 50;
const STALE_HINTS_MIN = 1_000;

/** Finds the records of a key in one partition. It sees every writer in this process, including Kafka clients. */
export class KeyIndex {
  readonly #host: IndexedPartition;
  readonly #partition: Partition;
  readonly #closed = new AbortController();
  readonly #builder: IndexBuilder;
  readonly #fetcher: RecordFetcher;
  readonly #pending: PendingKeys;
  readonly #cancels: readonly Cancel[];
  #isFollowing = false;
  #isClosed = false;

  constructor(host: IndexedPartition) {
    const { machine, partition } = host;
    const reader = host.newReader(this.#closed.signal);
    this.#host = host;
    this.#partition = partition;
    this.#builder = new IndexBuilder(partition, reader, machine);
    this.#fetcher = new RecordFetcher(partition, reader, machine.codecs);
    this.#pending = new PendingKeys(machine.codecs, newHashSeed(machine.random), partition.log.logEndOffset);
    this.#cancels = [
      partition.onAppend((records) => this.#pending.add(records)),
      partition.wait({ onProgress: () => void this.#follow() }),
    ];
  }

  /** Whether the outcome of every append of this key is known, so that `statusOf` is exact. */
  isSettled(key: Uint8Array): boolean {
    return !this.#isClosed && this.#reaches(this.#pending.endOf(key));
  }

  untilSettled(key: Uint8Array): Promise<void> {
    return this.#reach(this.#pending.endOf(key));
  }

  statusOf(key: Uint8Array): KeyStatus {
    const { table } = this.#builder.state!;
    const entry = table.find(key);
    const offset = entry < 0 ? -1 : table.locationOf(entry).offset;
    if (offset < this.#partition.log.logStartOffset) return { lastOffset: null, exists: false };
    return { lastOffset: offset, exists: !table.isTombstone(entry) };
  }

  /** Null if the key does not exist. It returns without a promise if the record is in the page cache. */
  latest(key: Uint8Array): StoredRecord | null | Promise<StoredRecord | null> {
    const end = this.#visibleEnd(key);
    if (this.#isClosed || !this.#reaches(end)) return this.#reach(end).then(() => this.#fetchLatest(key));
    return this.#fetchLatest(key);
  }

  /** The records of a key in [from, to). */
  async *records(key: Uint8Array, from: number, to: number, isReverse: boolean): AsyncGenerator<StoredRecord> {
    const turn = new Turn(this.#host.machine.clock);
    const newestFirst = this.#locations(key, from, to, turn);
    for await (const location of isReverse ? newestFirst : (await Array.fromAsync(newestFirst)).reverse()) {
      this.#requireOpen();
      if (location.offset < this.#partition.log.logStartOffset) {
        if (isReverse) return;
        const text = `offset ${location.offset} of ${this.#name} was deleted during the read`;
        throw new KafkaError(ErrorCode.OFFSET_OUT_OF_RANGE, text);
      }
      const record = await this.#fetch(location);
      if (record !== null) yield record;
      if (turn.isOver) await turn.next();
    }
  }

  close(keepsFiles: boolean): Promise<void> {
    this.#isClosed = true;
    for (const cancel of this.#cancels) cancel();
    this.#closed.abort();
    return this.#builder.close(keepsFiles);
  }

  #fetchLatest(key: Uint8Array): StoredRecord | null | Promise<StoredRecord | null> {
    const { table } = this.#builder.state!;
    const entry = table.find(key);
    if (entry < 0 || table.isTombstone(entry)) return null;
    const location = table.locationOf(entry);
    if (location.offset < this.#partition.log.logStartOffset) return null;
    const fetched = this.#fetch(location);
    if (!(fetched instanceof Promise)) return fetched;
    return fetched.then(async (record) => {
      if (record !== null) return record;
      // Compaction removes a record only for a newer one, which may have arrived during the read.
      await this.#reach(this.#partition.lastStableOffset);
      return this.statusOf(key).lastOffset === location.offset ? null : this.#fetchLatest(key);
    });
  }

  #fetch(location: RecordLocation): StoredRecord | Promise<StoredRecord | null> {
    const { history, table } = this.#builder.state!;
    const fetcher = this.#fetcher;
    if (fetcher.staleHints > STALE_HINTS_MIN + (table.count + history.count) / RECORDS_PER_STALE_HINT) {
      fetcher.staleHints = 0;
      this.#builder.rebuildSoon();
    }
    return fetcher.fetch(location);
  }

  /** Newest first. If the state is replaced meanwhile, the walk resumes in the new one. */
  async *#locations(key: Uint8Array, from: number, to: number, turn: Turn): AsyncGenerator<RecordLocation> {
    let below = to;
    for (let corruptions = 0; ;) {
      await this.#reach(Math.min(to, this.#partition.lastStableOffset));
      const state = this.#builder.state!;
      const entry = state.table.find(key);
      let next: Previous = entry < 0 ? null : state.table.locationOf(entry);
      while (typeof next !== "string") {
        if (next === null || next.offset < from) return;
        if (next.offset < below) yield next;
        below = Math.min(below, next.offset);
        if (turn.isOver) await turn.next();
        next = await this.#previous(state, next);
      }
      if (next === "replaced") continue;
      if (++corruptions > 1)
        throw new KafkaError(ErrorCode.KAFKA_STORAGE_ERROR, `the key index of ${this.#name} is corrupt`);
      this.#builder.invalidate();
      while (this.#builder.state === state) await this.#builder.catchUp();
    }
  }

  async #previous(state: IndexState, { previous }: RecordLocation): Promise<Previous> {
    if (previous === 0) return null;
    for (let isWarm = false; ; isWarm = true) {
      this.#requireOpen();
      if (this.#builder.state !== state) return "replaced";
      try {
        const location = state.history.read(previous, isWarm);
        if (location !== "cold") return location;
        await state.history.warm(previous);
      } catch (error) {
        if (!(error instanceof DiskFault)) throw error;
        if (this.#builder.state === state) return "corrupt";
      }
    }
  }

  /** An open transaction can hold back the last stable offset, but a program must still see its own writes. */
  #visibleEnd(key: Uint8Array): number {
    const { lastStableOffset } = this.#partition;
    const { acknowledgedEnd } = this.#host;
    if (acknowledgedEnd <= lastStableOffset) return lastStableOffset;
    return Math.max(lastStableOffset, Math.min(acknowledgedEnd, this.#pending.endOf(key)));
  }

  /** A failed write moves the log's end back. */
  #reaches(offset: number): boolean {
    return (this.#builder.state?.endOffset ?? -1) >= Math.min(offset, this.#partition.log.logEndOffset);
  }

  async #reach(offset: number): Promise<void> {
    for (this.#requireOpen(); !this.#reaches(offset); this.#requireOpen()) {
      await this.#host.untilStable(offset);
      this.#requireOpen();
      await this.#catchUp();
    }
  }

  async #catchUp(): Promise<void> {
    await this.#builder.catchUp();
    this.#pending.forgetBelow(this.#builder.state!.endOffset);
  }

  async #follow(): Promise<void> {
    if (this.#isFollowing) return;
    this.#isFollowing = true;
    try {
      // The log calls its listeners in the middle of a commit.
      await Promise.resolve();
      while (!this.#isClosed && !this.#partition.isGone) {
        await this.#catchUp();
        if (this.#reaches(this.#partition.lastStableOffset)) break;
      }
    } catch {
      // The next lookup repeats the pass, and reports the error.
    }
    this.#isFollowing = false;
  }

  #requireOpen(): void {
    if (!this.#isClosed && !this.#partition.isGone) return;
    const text = `the key index of ${this.#name} was closed or dropped, or its topic deleted`;
    throw new KafkaError(ErrorCode.NOT_LEADER_OR_FOLLOWER, text);
  }

  get #name(): string {
    return `${this.#partition.topic}-${this.#partition.index}`;
  }
}

type Previous = RecordLocation | null | "corrupt" | "replaced";
