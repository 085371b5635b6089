import type { Client } from "../../../cluster/client/client.ts";
import { refuseError } from "../../../cluster/client/coordinators.ts";
import { batchesIn } from "../../../core/model/batch_run.ts";
import { leaderEpochOf, nextOffsetOf } from "../../../core/model/record_batch.ts";
import type { RecordHeader } from "../../../core/model/records.ts";
import { EARLIEST, LATEST } from "../../../core/wire/api/02_list_offsets.ts";
import { NO_RECORD, QUERY_COUNT_MAX, QueryKind } from "../../../core/wire/api/1004_key_lookup.ts";
import type { FoundRecord, QueryResult } from "../../../core/wire/api/1004_key_lookup.ts";
import {
  offsetForLeaderEpochRequest,
  offsetForLeaderEpochResponse,
} from "../../../core/wire/api/23_offset_for_leader_epoch.ts";
import type { KeyVersion } from "../../../database/key_lookup.ts";
import { KeyPrefix, binaryOf, bytesOf } from "../../../database/keys/index_part.ts";
import type { KeyRange, SearchKey } from "../../../database/keys/index_part.ts";
import type { ErasurePage } from "../../../database/keys/key_index.ts";
import type { Watch } from "../../../database/keys/pending_keys.ts";
import type { FetchedRecord } from "../../../database/records.ts";
import type { Stop } from "../../../io/async/wait.ts";
import type { Soon } from "../../../io/disk.ts";
import { plainTextOf } from "../../../io/text_bytes.ts";
import { objectOf } from "../../../storage/erasure/companions.ts";
import type { ErasureNote } from "../../../storage/erasure/erasure_record.ts";
import type { FetchedRun } from "../../../tools/client/fetch_partitions.ts";
import type { Operation } from "../../../tools/client/operations.ts";
import type { PartitionRoute } from "../../../tools/client/routes.ts";
import type { Chunks, KeyEntry, KeysQuery, Range, Target } from "../backend.ts";
import { ErasedView } from "../streams/erased_view.ts";
import type { ErasureSource } from "../streams/erased_view.ts";
import { fetchRecords } from "./fetch_records.ts";
import type { FetchedPartition } from "./fetch_records.ts";
import { Unsupported, naming } from "./link.ts";
import type { Link } from "./link.ts";
import type { LookupRequests, QueryInput } from "./lookup_requests.ts";
import { Lookups } from "./lookups.ts";
import { deleteRecords, listOffset } from "./partition_requests.ts";
import { Tail } from "./tail.ts";
import type { Tails } from "./tails.ts";

/** A partition's offsets, as its leader had them at one moment. */
export interface Bounds {
  readonly leaderEpoch: number;
  readonly startOffset: number;
  readonly stableOffset: number;
  readonly highWatermark: number;
  /** See KeyLookup. */
  readonly compactedTo: number;
}

interface RemoteVersion extends KeyVersion {
  readonly found: FoundRecord;
}

export interface Readers {
  readonly requests: LookupRequests;
  readonly tails: Tails;
}

/** What the batches of a topic can hold. */
export interface BatchLimit {
  readonly recordBytesMax: number;
  learnBatchLimit(operation: Operation): Promise<boolean>;
}

const FIRST_PAGE_RECORDS = 64;
/** Enough for the records that a reader has not saved yet. */
const GAPS_MAX = 2_000;
const NO_HEADERS: readonly RecordHeader[] = [];
const lenientUtf8 = new TextDecoder("utf-8", { ignoreBOM: true });
const asGet = naming("get");
const asListing = naming("keys or entries");

/** A partition on a server, with what this connection has heard of it. */
export class RemoteTarget implements Target, FetchedPartition, ErasureSource {
  readonly route: PartitionRoute;
  readonly topic: BatchLimit;
  readonly name: string;
  readonly index: number;
  readonly erased: ErasedView;
  hasErasures = false;
  /** Once its leader has told it. */
  erasureId: string | null = null;
  startOffset = 0;
  stableOffset = 0;
  highWatermark = 0;
  /** The offset after this connection's last write. */
  acknowledgedEnd = 0;
  readonly #link: Link;
  readonly #requests: LookupRequests;
  readonly #tails: Tails;
  readonly #lookups: Lookups;
  /** Where stretches without a record end, by where they begin. */
  readonly #gaps = new Map<number, number>();
  readonly #toldWitnesses = new Set<number>();
  #tail: Tail | null = null;
  #leaderEpoch = -1;
  /** No record below `end` is of a later epoch. A Fetch can bring records of a leader that is not known yet. */
  #newest = { leaderEpoch: -1, end: 0 };
  #isCompacted = false;

  constructor(link: Link, { requests, tails }: Readers, route: PartitionRoute, topic: BatchLimit) {
    this.route = route;
    this.topic = topic;
    this.name = route.name;
    this.index = route.index;
    this.#link = link;
    this.#requests = requests;
    this.#tails = tails;
    this.#lookups = new Lookups(link, requests, route, (findings) => {
      this.hasErasures ||= findings.hasErasures;
      this.#noteBounds(findings);
    });
    this.erased = new ErasedView(this, link.machine.clock);
  }

  get servingEpoch(): number {
    return Math.max(this.#leaderEpoch, this.route.leaderEpoch);
  }

  renew(): Promise<unknown> {
    return this.#lookups.findings().catch(unlessUnsupported);
  }

  async pendingErasures(from: number): Promise<ErasurePage> {
    const page = await this.#lookups.query({ kind: QueryKind.ERASURES, from, count: QUERY_COUNT_MAX });
    return { ...page, notes: page.records.map(({ value }) => objectOf(value) as unknown as ErasureNote) };
  }

  refresh(): void {
    if (this.route.topic.deletion !== null) throw this.route.topic.deletion;
  }

  /** Millrace's brokers also prove that they lead. */
  bounds(): Promise<Bounds> {
    return this.#lookups.findings().catch(async (error: unknown) => {
      if (!(error instanceof Unsupported)) throw error;
      const offset = (timestamp: number, committedOnly: boolean): Promise<number> =>
        listOffset(this.#link, this.route, { timestamp, committedOnly });
      // The broker serves them in this order, so that none overtakes the next.
      const asked = [offset(EARLIEST, false), offset(LATEST, true), offset(LATEST, false)] as const;
      const [startOffset, stableOffset, highWatermark] = await Promise.all(asked);
      const bounds = { leaderEpoch: this.route.leaderEpoch, startOffset, stableOffset, highWatermark, compactedTo: -1 };
      this.#noteBounds(bounds);
      return bounds;
    });
  }

  async locate(key: SearchKey, withRecord: boolean): Promise<KeyVersion | null> {
    const found = withRecord
      ? await this.#lookups.latest(key.bytes).catch(asGet)
      : (await this.#lookups.query({ kind: QueryKind.LATEST, key: key.bytes })).records[0]!;
    return found.offset === NO_RECORD ? null : versionOf(found);
  }

  async holds(key: SearchKey): Promise<boolean> {
    return (await this.locate(key, false)) !== null;
  }

  async hasDeletedTraces(key: SearchKey): Promise<boolean> {
    return (await this.#lookups.query({ kind: QueryKind.DELETED_TRACES, key: key.bytes })).isComplete;
  }

  latest(key: SearchKey, wantsText: boolean): Promise<FetchedRecord | null> {
    return this.#lookups.latest(key.bytes).then((found) => found.value && recordOf(found, wantsText), asGet);
  }

  recordOf([, version]: KeyEntry, wantsText: boolean): FetchedRecord {
    return recordOf((version as RemoteVersion).found, wantsText);
  }

  /** Whether the key has a record at this offset. */
  async hasRecord(key: SearchKey, offset: number): Promise<boolean> {
    const query = { kind: QueryKind.HISTORY, key: key.bytes, from: offset, to: offset + 1, skipsDeleted: true };
    return (await this.#lookups.query(query)).records.length > 0;
  }

  async keys({
    count,
    endOffset,
    range,
    withRecords,
  }: KeysQuery): Promise<{ entries: KeyEntry[]; rest: KeyRange | null }> {
    const { from, isReverse, to } = range;
    const bounds = { key: bytesOf(from), toKey: to === null ? null : bytesOf(to), isReverse };
    const query = { kind: QueryKind.KEYS, ...bounds, to: endOffset, count, withRecords };
    const { isComplete, nextKey, records } = await this.#lookups.query(query).catch(asListing);
    const entries = records.map((found): KeyEntry => [binaryOf(found.key!), versionOf(found)]);
    return { entries, rest: isComplete ? null : { ...range, [isReverse ? "to" : "from"]: binaryOf(nextKey!) } };
  }

  readForwards(range: Range, bufferBytes: number): Chunks {
    return fetchRecords(this.#link, this, range, bufferBytes);
  }

  async *readKey(range: Range, key: SearchKey, isReverse: boolean, scan: (range: Range) => Chunks): Chunks {
    const { skipsDeleted, stop, wantsText } = range;
    const erased = this.erased.current;
    for (
      let { from, to } = range, count = FIRST_PAGE_RECORDS;
      from < to;
      count = Math.min(QUERY_COUNT_MAX, 8 * count)
    ) {
      if (this.#tail?.lacks(key, from, to) === true) return;
      const query: QueryInput = { kind: QueryKind.HISTORY, key: key.bytes, from, to, count, isReverse, skipsDeleted };
      const isKept = !isReverse && this.keptRunAt(from, range) !== undefined;
      const page = isKept ? null : await this.#link.operations.stoppable(this.#queryIfServed(query), stop);
      if (page === null) return yield* scan({ ...range, from, to });
      const records = page.records.map((found) => recordOf(found, wantsText));
      if (records.length > 0) yield { partition: this.index, records, erased };
      if (page.isComplete) return;
      if (isReverse) to = records.at(-1)!.offset;
      else from = records.at(-1)!.offset + 1;
    }
  }

  async offsetNear(timestamp: number, stop: Stop): Promise<number | null> {
    const offset = await listOffset(this.#link, this.route, { timestamp, committedOnly: true }, stop);
    return offset < 0 ? null : offset;
  }

  async leaderTimeMs(): Promise<number> {
    return (await this.#lookups.findings()).nowMs;
  }

  async isCompactedBeyond(offset: number): Promise<boolean> {
    return this.#isCompacted && (await this.bounds()).compactedTo > offset;
  }

  async hasMissedNothing(offset: number, key: SearchKey | null): Promise<boolean> {
    const isPrefix = key instanceof KeyPrefix;
    const query = { kind: QueryKind.MISSED_NOTHING, key: key?.bytes ?? null, isPrefix, from: offset };
    const result = await this.#queryIfServed(query);
    if (result !== null && key !== null) for (const nodeId of this.route.isr) void this.#tellWitness(nodeId, query);
    return result?.isComplete === true;
  }

  /** Any replica may be the leader at the next read, and then needs its own evidence. */
  async #tellWitness(nodeId: number, query: QueryInput): Promise<void> {
    if (nodeId === this.route.nodeId || this.#toldWitnesses.has(nodeId)) return;
    this.#toldWitnesses.add(nodeId);
    if (!(await this.#requests.tell(nodeId, this.route, query))) this.#toldWitnesses.delete(nodeId);
  }

  epochBefore(offset: number): number {
    return offset <= this.#newest.end ? this.#newest.leaderEpoch : -1;
  }

  endOfEpoch(leaderEpoch: number): Soon<number | null> {
    // Each read has just asked for the bounds, so the usual case needs no request.
    if (leaderEpoch >= this.#leaderEpoch) return null;
    const { route } = this;
    const send = async (client: Client): Promise<number | null> => {
      const partitions = [{ partition: route.index, currentLeaderEpoch: route.leaderEpoch, leaderEpoch }];
      const call = { request: offsetForLeaderEpochRequest, response: offsetForLeaderEpochResponse };
      const response = await client.call(call, {
        replicaId: -1,
        topics: [{ topic: route.topic.place.name, partitions }],
      });
      const { endOffset, errorCode } = response.topics[0]!.partitions[0]!;
      refuseError(errorCode, route.name);
      return endOffset < 0 ? null : endOffset;
    };
    return this.#link.operations.run((operation) => operation.retry(() => operation.call(route, "offsets", send)));
  }

  /** The write of a position checks it. */
  mayHave(): boolean {
    return true;
  }

  nextRecord(offset: number): number {
    return this.#gaps.get(offset) ?? offset;
  }

  watch(key: SearchKey | null, offset: number, wake: (failure?: unknown) => void): Watch {
    if (this.#tail?.isEnded === false) return this.#tail.watch(key, offset, wake);
    const tail = (this.#tail = new Tail(this, this.#link.machine, offset));
    const watch = tail.watch(key, offset, wake);
    this.#tails.add(tail);
    return watch;
  }

  async deleteBefore(offset: number): Promise<void> {
    this.startOffset = Math.max(await deleteRecords(this.#link, this.route, offset), this.startOffset);
  }

  /** The leader forgets an erasure when it has purged it, and a kept run would still have the records. */
  keptRunAt(offset: number, { isLive }: Range): FetchedRun | undefined {
    return offset < this.startOffset || (this.hasErasures && isLive !== true) ? undefined : this.#tail?.runAt(offset);
  }

  noteRun(run: FetchedRun): void {
    this.#noteOffsets(run);
    for (const { start } of batchesIn(run.bytes, run.spans.at(-1)?.start ?? 0, run.bytes.length)) {
      this.#noteEpoch(leaderEpochOf(run.bytes, start), nextOffsetOf(run.bytes, start));
    }
    for (const { from, to } of run.gaps) {
      if (this.#gaps.set(from, to).size > GAPS_MAX) this.#gaps.delete(this.#gaps.keys().next().value!);
    }
    this.route.topic.renewIfOld();
  }

  /** Offsets go back only with a new leader, after an unclean election or a restore. */
  #noteBounds(bounds: Bounds): void {
    if (bounds.leaderEpoch > this.#leaderEpoch && bounds.highWatermark < this.highWatermark) {
      this.startOffset = this.stableOffset = this.highWatermark = this.acknowledgedEnd = 0;
      this.#gaps.clear();
    }
    this.#leaderEpoch = Math.max(this.#leaderEpoch, bounds.leaderEpoch);
    this.#isCompacted = bounds.compactedTo >= 0;
    this.#noteOffsets(bounds);
    this.#noteEpoch(bounds.leaderEpoch, bounds.highWatermark);
  }

  #noteEpoch(leaderEpoch: number, end: number): void {
    const newest = this.#newest;
    this.#newest = { leaderEpoch: Math.max(leaderEpoch, newest.leaderEpoch), end: Math.max(end, newest.end) };
  }

  #noteOffsets(offsets: Pick<Bounds, "startOffset" | "stableOffset" | "highWatermark">): void {
    this.startOffset = Math.max(this.startOffset, offsets.startOffset);
    this.stableOffset = Math.max(this.stableOffset, offsets.stableOffset);
    this.highWatermark = Math.max(this.highWatermark, offsets.highWatermark);
  }

  #queryIfServed(query: QueryInput): Promise<QueryResult | null> {
    return this.#lookups.query(query).catch(unlessUnsupported);
  }
}

function unlessUnsupported(error: unknown): null {
  if (error instanceof Unsupported) return null;
  throw error;
}

function versionOf(found: FoundRecord): RemoteVersion {
  return { offset: found.offset, timestamp: found.timestamp, isTombstone: found.value === null, found };
}

/** Without the key, which the caller knows. */
function recordOf({ headers, offset, timestamp, value }: FoundRecord, wantsText: boolean): FetchedRecord {
  const named =
    headers.length === 0 ? NO_HEADERS : headers.map((each) => ({ ...each, key: lenientUtf8.decode(each.key) }));
  const text = wantsText && value !== null ? plainTextOf(value, 0, value.length) : null;
  return { offset, timestamp, key: null, value: text ?? value, headers: named } as FetchedRecord;
}
