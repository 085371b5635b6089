import { partitionPoint } from "../../core/base/partition_point.ts";
import { ErrorCode } from "../../core/model/error_code.ts";
import { KafkaError } from "../../core/model/errors.ts";
import { Lifetime } from "../../io/async/lifetime.ts";
import { ignore } from "../../io/async/wait.ts";
import type { Soon } from "../../io/disk.ts";
import { andThen } from "../../io/file_steps.ts";
import type { ErasureNote } from "../../storage/erasure/erasure_record.ts";
import type { Role } from "../../storage/read/log_cursor.ts";
import { PendingRead, whenLoaded } from "../../storage/segment/pending_read.ts";
import type { LogReader } from "../reader/log_reader.ts";
import type { FetchedRecord } from "../records.ts";
import type { SourcePartition } from "../source_partition.ts";
import { HeldBackKeys } from "./held_back_keys.ts";
import { IndexBuilder } from "./index_builder.ts";
import type { IndexHost } from "./index_builder.ts";
import { IndexFiles } from "./index_files.ts";
import type { HistoryQuery, KeyRange, SearchKey } from "./index_part.ts";
import type { HistoryPage, IndexState } from "./index_state.ts";
import type { KeyPage } from "./key_pages.ts";
import { PendingKeys } from "./pending_keys.ts";
import type { OwnTransaction, Watch } from "./pending_keys.ts";
import type { QuickReads } from "./quick_reads.ts";
import { RecordFetcher } from "./record_fetcher.ts";
import type { FetchWish } from "./record_fetcher.ts";
import type { RecordLocation } from "./record_location.ts";
import { CorruptIndex } from "./runs/run_store.ts";

export interface IndexedPartition extends IndexHost {
  readonly name: string;
  /** A read must see the records below it, because they may have been acknowledged to this program. */
  readonly acknowledgedEnd: number;
  newReader(closed: AbortSignal, role: Role): LogReader;
  /** Resolves when all records below `offset` are committed, aborted or rolled back. */
  untilStable(offset: number): Promise<void>;
}

export interface KeyStatus {
  /** The key's last record, which may be a tombstone. Null if the log has none. */
  readonly location: RecordLocation | null;
}

export interface ErasurePage {
  readonly notes: readonly ErasureNote[];
  /** This replica has purged the erasures below it. */
  readonly purgedBelow: number;
  readonly isComplete: boolean;
}

/** New records are indexed together after this time, unless a lookup needs them sooner. */
const FOLLOW_DELAY_MS = 20;

const NO_KEYS: FetchWish["upcoming"] = [];

/** Finds the records of a key in one partition. It sees every writer in this process, including Kafka clients. */
export class KeyIndex {
  readonly #host: IndexedPartition;
  readonly #partition: SourcePartition;
  readonly #lifetime: Lifetime;
  readonly #reads: QuickReads;
  readonly #builder: IndexBuilder;
  readonly #fetcher: RecordFetcher;
  readonly #pending: PendingKeys;
  /** Null in the owner. */
  readonly #heldBack: HeldBackKeys | null;
  #isFollowPlanned = false;

  constructor(host: IndexedPartition) {
    const { machine, partition } = host;
    const isOwner = partition.onAppend !== undefined;
    const closed = new AbortController();
    const reader = host.newReader(closed.signal, "replica");
    const files = new IndexFiles(partition, machine, isOwner);
    this.#host = host;
    this.#partition = partition;
    this.#reads = files.reads;
    this.#builder = new IndexBuilder(host, reader, files);
    this.#fetcher = new RecordFetcher(partition, reader, machine.codecs, files.reads, this.#builder);
    this.#pending = new PendingKeys(machine.codecs, isOwner ? partition.log.logEndOffset : Infinity);
    this.#heldBack = isOwner ? null : new HeldBackKeys(partition, reader, machine.codecs);
    this.#lifetime = new Lifetime(machine.clock);
    this.#lifetime.onStop(() => closed.abort());
    if (!isOwner) return;
    this.#lifetime.onStop(partition.onAppend!((records) => this.#pending.add(records)));
    this.#lifetime.onStop(partition.wait({ onProgress: () => this.#followLater() }));
  }

  /** Null while the outcome of an append of this key is unknown, or the index must be read or built first. */
  statusOf(key: SearchKey, mayBlock: boolean, own: OwnTransaction | null): KeyStatus | null {
    if (!this.covers(key, Infinity, own)) return null;
    const location = this.#attempt((state) =>
      mayBlock && !this.#reads.isServing ? this.#reads.blocking(() => state.latest(key)) : state.latest(key),
    );
    return location instanceof Error ? null : { location: this.#unlessDeleted(location) };
  }

  /** Resolves to the key's last record when the outcome of all its appends so far is known. */
  async untilDecided(key: SearchKey, own: OwnTransaction | null = null): Promise<RecordLocation | null> {
    return this.#unlessDeleted(await this.#query(this.#pending.endOf(key, own), (state) => state.latest(key)));
  }

  /** Null if the key does not exist. */
  latest(key: SearchKey, wantsText: boolean): Soon<FetchedRecord | null> {
    const wish = { wantsText, upcoming: NO_KEYS };
    return andThen(this.#visibleEnd(key), (end) => this.#latest(key, wish, end, -1));
  }

  /** Like `latest`, but reads no record, and also finds a tombstone. */
  locate(key: SearchKey): Soon<RecordLocation | null> {
    return andThen(this.#visibleEnd(key), (end) => this.#query(end, (state) => this.#unlessDeleted(state.latest(key))));
  }

  /** The entry of a deleted record stays until a merge. */
  hasEntry(key: SearchKey): Soon<boolean> {
    return this.#query(0, (state) => state.latest(key) !== null);
  }

  #visibleEnd(key: SearchKey): Soon<number> {
    const { acknowledgedEnd } = this.#host;
    const { lastStableOffset } = this.#partition;
    if (this.#heldBack !== null && acknowledgedEnd > lastStableOffset) {
      return this.#heldBack.endOf(key, acknowledgedEnd).then((end) => Math.max(end, lastStableOffset));
    }
    // An open transaction can hold back the last stable offset, but a program must still see its own writes.
    return Math.min(Math.max(lastStableOffset, acknowledgedEnd), this.#pending.endOf(key));
  }

  #unlessDeleted(location: RecordLocation | null): RecordLocation | null {
    return location === null || location.offset < this.#partition.log.logStartOffset ? null : location;
  }

  history(query: HistoryQuery): Soon<HistoryPage> {
    return this.#query(Math.min(query.to, this.#pending.endOf(query.key)), (state) => state.history(query));
  }

  /** Includes at least the records below `endOffset`. */
  keys(range: KeyRange, count: number, endOffset: number): Soon<KeyPage> {
    return this.#query(endOffset, (state) => state.keys(range, count, this.#partition.log.logStartOffset));
  }

  /** The pending erasures from an offset on, with at least those below `endOffset`. */
  erasures(from: number, count: number, endOffset: number): Soon<ErasurePage> {
    return this.#query(endOffset, (state) => {
      const { notes } = state.ledger.pending;
      const start = partitionPoint(notes.length, (at) => notes[at]!.offset < from);
      const purgedBelow = notes[0]?.offset ?? state.endOffset;
      return { notes: notes.slice(start, start + count), purgedBelow, isComplete: start + count >= notes.length };
    });
  }

  /** For background work. Null until `catchUp`. */
  get state(): IndexState | null {
    const { state } = this.#builder;
    return this.#isOpen && state?.ledger.needsLoad === false ? state : null;
  }

  /** See IndexBuilder. */
  whilePurging(purge: (state: IndexState) => Promise<number>): Promise<void> {
    this.#requireOpen();
    return this.#builder.whilePurging(purge);
  }

  /** Null if the record has been deleted. */
  fetch(location: RecordLocation, wish: FetchWish): Soon<FetchedRecord | null> {
    this.#requireOpen();
    return this.#fetcher.fetch(location, wish);
  }

  /** See PendingKeys. */
  watch(key: SearchKey, offset: number, wake: () => void): Watch | null {
    return this.#pending.watch(key, offset, wake, () => this.#partition.lastStableOffset);
  }

  /** Whether it has the records below `offset`, of the key or of all keys, so that a lookup need not wait. */
  covers(key: SearchKey | null, offset: number, own: OwnTransaction | null = null): boolean {
    return this.#reaches(key === null ? offset : Math.min(offset, this.#pending.endOf(key, own)));
  }

  /** The index has the committed records below it. */
  get endOffset(): number {
    return this.#builder.state?.endOffset ?? 0;
  }

  /** For a replica that has followed another leader, whose appends it was not told of. */
  forgetAppends(): void {
    this.#pending.forgetBelow(this.#partition.log.logEndOffset);
  }

  /** Errors are left to the next lookup, which repeats the pass. */
  follow(): Promise<void> {
    return this.catchUp().catch(ignore);
  }

  /** The share of its bytes in files that the owner has deleted. */
  async deletedShare(): Promise<number> {
    let deleted = 0;
    let total = 0;
    for (const { store, summary } of this.#builder.state?.runs.runs ?? []) {
      const isDeleted = store.file !== null && (await this.#partition.log.disk.identityLater(store.file.path)) === null;
      if (isDeleted) deleted += summary.sizeBytes;
      total += summary.sizeBytes;
    }
    return total === 0 ? 0 : deleted / total;
  }

  /** See IndexBuilder. */
  followCompaction(): Promise<void> {
    return this.#builder.followCompaction();
  }

  close(keepsFiles: boolean): Promise<void> {
    this.#lifetime.stop();
    this.#pending.wakeAll(this.#partition.lastStableOffset);
    return this.#builder.close(keepsFiles);
  }

  #latest(key: SearchKey, wish: FetchWish, endOffset: number, missingOffset: number): Soon<FetchedRecord | null> {
    return andThen(
      this.#query(endOffset, (state) => state.latest(key)),
      (location) => {
        if (location === null || location.isTombstone || location.offset === missingOffset) return null;
        const fetched = this.fetch(location, wish);
        if (!(fetched instanceof Promise)) return fetched;
        // Compaction removes a record only for a newer one, which may have arrived during the read.
        return fetched.then(
          (record) => record ?? this.#latest(key, wish, this.#partition.lastStableOffset, location.offset),
        );
      },
    );
  }

  /** Asks a state that has the records below `endOffset`. It needs no promise if that state can answer at once. */
  #query<Result>(endOffset: number, ask: (state: IndexState) => Result): Soon<Result> {
    if (!this.#reaches(endOffset)) return this.#queryLater(endOffset, ask);
    const result = this.#attempt(ask);
    return result instanceof Error ? this.#queryLater(endOffset, ask) : result;
  }

  #queryLater<Result>(endOffset: number, ask: (state: IndexState) => Result): Soon<Result> {
    return whenLoaded(`the key index of ${this.#partition.topic}`, () => this.#queryCaughtUp(endOffset, ask));
  }

  /** Rejects with PendingRead. */
  async #queryCaughtUp<Result>(endOffset: number, ask: (state: IndexState) => Result): Promise<Result> {
    for (let corruptions = 0; ;) {
      while (!this.#reaches(endOffset)) {
        this.#requireOpen();
        await this.#host.untilStable(endOffset);
        await this.catchUp();
      }
      const result = this.#attempt(ask);
      if (!(result instanceof Error)) return result;
      if (result instanceof PendingRead) throw result;
      if (++corruptions > 1) throw new KafkaError(ErrorCode.KAFKA_STORAGE_ERROR, result.message);
    }
  }

  #attempt<Result>(ask: (state: IndexState) => Result): Result | PendingRead | CorruptIndex {
    const state = this.#builder.state!;
    try {
      return ask(state);
    } catch (error) {
      if (error instanceof CorruptIndex) state.runs.isCorrupt = true;
      else if (!(error instanceof PendingRead)) throw error;
      return error;
    }
  }

  /** A failed write moves the log's end back. */
  #reaches(offset: number): boolean {
    return (this.state?.endOffset ?? -1) >= Math.min(offset, this.#partition.log.logEndOffset);
  }

  /** Indexes the records that are committed now. */
  async catchUp(): Promise<void> {
    this.#requireOpen();
    const { lastStableOffset } = this.#partition;
    await this.#builder.catchUp();
    // That pass may have begun earlier.
    if (this.#isOpen && !this.#reaches(lastStableOffset)) await this.#builder.catchUp();
    this.#pending.forgetBelow(this.endOffset);
  }

  #followLater(): void {
    if (this.#isFollowPlanned) return;
    this.#isFollowPlanned = true;
    this.#lifetime.after(FOLLOW_DELAY_MS, () => {
      this.#isFollowPlanned = false;
      void this.follow();
    });
  }

  get #isOpen(): boolean {
    return !this.#lifetime.isStopped && !this.#partition.isGone;
  }

  #requireOpen(): void {
    if (this.#isOpen) return;
    const { isGone, topic } = this.#partition;
    if (isGone) throw new KafkaError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, `topic ${topic} was deleted`);
    const text = `the key index of ${this.#host.name} was closed or dropped`;
    throw new KafkaError(ErrorCode.NOT_LEADER_OR_FOLLOWER, text);
  }
}
