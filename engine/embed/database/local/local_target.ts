import { KafkaError } from "../../../core/model/errors.ts";
import type { LeaderEpoch, Offset, TimestampMs } from "../../../core/model/offsets.ts";
import { hasDeletedTraces } from "../../../database/erasure/deleted_traces.ts";
import type { Engine } from "../../../database/engine.ts";
import type { KeyVersion } from "../../../database/key_lookup.ts";
import { KeyPrefix } from "../../../database/keys/index_part.ts";
import type { LatestOfKey, SearchKey } from "../../../database/keys/index_part.ts";
import type { ErasurePage } from "../../../database/keys/key_index.ts";
import type { KeyPage } from "../../../database/keys/key_pages.ts";
import { latestRecordOf } from "../../../database/keys/latest_record.ts";
import type { Watch } from "../../../database/keys/pending_keys.ts";
import { readKey } from "../../../database/keys/read_key.ts";
import type { OpenPartition } from "../../../database/open_partition.ts";
import { OwnedPartition, owned } from "../../../database/owned_partition.ts";
import type { LogReader } from "../../../database/reader/log_reader.ts";
import type { FetchedRecord } from "../../../database/records.ts";
import type { SharedEngine } from "../../../database/shared_engine.ts";
import { withReserve } from "../../../database/space/reserve.ts";
import type { Lifetime } from "../../../io/async/lifetime.ts";
import type { Soon } from "../../../io/disk.ts";
import { keepingAlive } from "../../../io/keep_alive.ts";
import { skipToRecord } from "../../../storage/log/next_record.ts";
import { deleteRecords } from "../../delete_records.ts";
import type { Chunks, KeyEntry, KeysQuery, Range, Target } from "../backend.ts";
import { BUFFER_BYTES_MIN } from "../reads/read_ranges.ts";
import { ErasedView } from "../streams/erased_view.ts";
import type { ErasureSource } from "../streams/erased_view.ts";
import { CommittedKeys } from "./committed_keys.ts";

/** What the partitions of one handle share. */
export interface LocalContext {
  readonly engine: Engine;
  /** Stops when the handle starts to close. */
  readonly lifetime: Lifetime;
  /** Throws UsageError if the database is read-only. */
  readonly owner: SharedEngine;
}

/** A partition in this process, as one handle sees it. */
export class LocalTarget implements Target, ErasureSource {
  readonly source: OpenPartition;
  readonly name: string;
  readonly index: number;
  readonly erased: ErasedView;
  readonly servingEpoch = 0;
  readonly #context: LocalContext;
  #reader: LogReader | null = null;
  #committedKeys: CommittedKeys | null = null;

  constructor(source: OpenPartition, context: LocalContext) {
    this.source = source;
    this.name = source.name;
    this.index = source.partition.index;
    this.#context = context;
    this.erased = new ErasedView(this, source.machine.clock);
  }

  get hasErasures(): boolean {
    return this.source.erasureId !== null;
  }

  /** A reader in another process reads the metadata again. */
  renew(): void {
    this.#context.engine.currentImage();
  }

  pendingErasures(from: number): Soon<ErasurePage> {
    this.refresh();
    const end = Math.max(this.stableOffset, this.source.acknowledgedEnd);
    return this.source.withIndex((index) => index.erasures(from, Infinity, end));
  }

  get startOffset(): number {
    return this.source.partition.log.logStartOffset;
  }

  get stableOffset(): number {
    return this.source.partition.lastStableOffset;
  }

  get highWatermark(): number {
    return this.source.partition.highWatermark;
  }

  refresh(): void {
    this.source.refresh();
  }

  locate(key: SearchKey): Soon<KeyVersion | null> {
    return this.source.withIndex((index) => index.locate(key));
  }

  async holds(key: SearchKey): Promise<boolean> {
    return (await this.source.withIndex((index) => index.untilDecided(key))) !== null;
  }

  hasDeletedTraces(key: SearchKey): Promise<boolean> {
    return hasDeletedTraces(this.#context.owner.store, owned(this.source), key);
  }

  latest(key: SearchKey, wantsText: boolean): Soon<FetchedRecord | null> {
    return this.source.withIndex((index) => index.latest(key, wantsText));
  }

  recordOf(entry: KeyEntry, wantsText: boolean, upcoming: readonly KeyEntry[]): Soon<FetchedRecord | null> {
    return latestRecordOf(this.source, entry as LatestOfKey, { wantsText, upcoming: upcoming as LatestOfKey[] });
  }

  keys({ count, endOffset, range }: KeysQuery): Soon<KeyPage> {
    return this.source.withIndex((index) => index.keys(range, count, endOffset));
  }

  async *readForwards({ from, skipsDeleted, to, wantsText }: Range, bufferBytes: number): Chunks {
    if (from >= to) return;
    const maxBytes = Math.min(bufferBytes, Math.max(BUFFER_BYTES_MIN, (to - from) * 1_024));
    const onOutOfRange = skipsDeleted ? "earliest" : "error";
    const reader = this.#openReader();
    const options = { from, maxBytes, onOutOfRange, isolation: "committed" } as const;
    for await (const all of wantsText ? reader.textsTogether(options) : reader.recordsTogether(options, false)) {
      const lastOffset = all.at(-1)!.offset;
      const records = lastOffset < to ? all : all.filter(({ offset }) => offset < to);
      if (records.length > 0) yield { partition: this.index, records };
      if (lastOffset >= to - 1) return;
    }
  }

  async *readKey({ from, skipsDeleted, to, wantsText }: Range, key: SearchKey, isReverse: boolean): Chunks {
    const erased = this.erased.current;
    for await (const records of readKey(this.source, { key, from, to, isReverse, skipsDeleted, wantsText })) {
      yield { partition: this.index, records, erased };
    }
  }

  async offsetNear(timestamp: number): Promise<number | null> {
    const hit = await keepingAlive(this.source.partition.offsetForTimestamp(timestamp as TimestampMs, "committed"));
    return hit?.offset ?? null;
  }

  leaderTimeMs(): number {
    return this.source.machine.clock.wallMs();
  }

  isCompactedBeyond(offset: number): boolean {
    return this.source.partition.log.isCompactedBeyond(offset);
  }

  hasMissedNothing(offset: number, key: SearchKey | null): Soon<boolean> {
    return this.#context.owner.hasMissedNothing(owned(this.source), offset, key);
  }

  epochBefore(): number {
    const { leaderEpoch, log } = owned(this.source).partition;
    return Math.max(leaderEpoch, log.epochs.latestEpoch);
  }

  endOfEpoch(leaderEpoch: number): number | null {
    return owned(this.source).partition.endOffsetFor(leaderEpoch as LeaderEpoch)?.endOffset ?? null;
  }

  mayHave(offset: number): boolean {
    return offset < this.highWatermark;
  }

  nextRecord(offset: number): number {
    const { lastStableOffset, log } = owned(this.source).partition;
    try {
      return skipToRecord(log, this.#context.owner.store.environment.scanner, offset as Offset, lastStableOffset);
    } catch (error) {
      // Damage behind the processed records is for the next read to report.
      if (error instanceof KafkaError) return offset;
      throw error;
    }
  }

  watch(key: SearchKey | null, offset: number, wake: () => void): Watch {
    const ofKey = key && this.#watchKey(key, offset, wake);
    if (ofKey) return ofKey;
    if (this.stableOffset > offset) wake();
    return { quietTo: 0, cancel: this.source.partition.wait({ onProgress: () => wake() }) };
  }

  async deleteBefore(offset: number): Promise<void> {
    const { store } = this.#context.owner;
    await withReserve(store, () => deleteRecords(store, owned(this.source).partition, offset));
  }

  #watchKey(key: SearchKey, offset: number, wake: () => void): Watch | null {
    if (this.source instanceof OwnedPartition && !(key instanceof KeyPrefix)) {
      return this.source.index?.watch(key, offset, wake) ?? null;
    }
    if (this.#committedKeys?.isEnded !== false) {
      this.#committedKeys = new CommittedKeys(this.source, this.#openReader(), offset);
    }
    return this.#committedKeys.watch(key, offset, wake);
  }

  #openReader(): LogReader {
    if (this.#reader !== null) return this.#reader;
    const { closeListeners } = this.source;
    // Node.js warns of more than ten listeners on one signal.
    const closed = new AbortController();
    // Whichever of the two ends first must not be kept by the other.
    const forget = this.#context.lifetime.onStop(() => {
      closed.abort();
      queueMicrotask(() => closeListeners.delete(forget));
    });
    closeListeners.add(forget);
    return (this.#reader = this.source.newReader(closed.signal));
  }
}
