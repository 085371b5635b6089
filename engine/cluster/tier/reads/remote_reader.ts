import { ErrorCode } from "../../../core/model/error_code.ts";
import { DiskFault, KafkaError } from "../../../core/model/errors.ts";
import type { Offset, TimestampMs } from "../../../core/model/offsets.ts";
import { ignore, within } from "../../../io/async/wait.ts";
import { planRead } from "../../../storage/log/read_planner.ts";
import type { RemoteStart } from "../../../storage/log/remote_start.ts";
import { findTimestamp } from "../../../storage/log/timestamp_lookup.ts";
import type { TimestampHit, TimestampQuery } from "../../../storage/log/timestamp_lookup.ts";
import type {
  RemotePart,
  RemotePlan,
  RemotePurge,
  RemoteRead,
  TieredLeader,
} from "../../../storage/partition/remote_part.ts";
import { PendingRead, whenLoaded } from "../../../storage/segment/pending_read.ts";
import { isOutOfRange } from "../../../storage/segment/read_plan.ts";
import { DamagedSegment } from "../../../storage/segment/segment_lookup.ts";
import { TIME_ENTRY_BYTES, findTimeEntry, timeEntryOffset } from "../../../storage/segment/time_index.ts";
import { collectAborted } from "../../../storage/segment/txn_index.ts";
import type { AbortedTransaction } from "../../../storage/segment/txn_index.ts";
import type { CachedChunk } from "./cached_chunk.ts";
import type { Downloads, FoundChunk } from "./downloads.ts";
import { StorePurge } from "../erasure/store_purge.ts";
import type { PurgeParts } from "../erasure/store_purge.ts";
import { findRemoteStart } from "../follower_start.ts";
import type { AgreedSegment } from "../catalog/segment_list.ts";
import type { SegmentOutline } from "../objects/segment_outline.ts";
import type { TierContext } from "../tier_context.ts";
import type { TieredReplica } from "../tiered_replica.ts";
import { Turn } from "../../../io/async/turn.ts";

type TimeBounds = Pick<TimestampQuery, "from" | "timestamp" | "upTo">;

const NO_POSITION = { offset: -1 as Offset, file: null, position: 0 };

/**
 * RemoteReader: serves one partition's records below its local start.
 *
 *   offset -> segment of this lineage -> outline -> chunk in the cache -> file ranges
 *
 * A cache miss at any step throws PendingRead, and the read restarts after the download.
 */
export class RemoteReader implements RemotePart {
  readonly #parts: PurgeParts;
  readonly #context: TierContext;
  readonly #downloads: Downloads;
  readonly #findReplica: () => TieredReplica;
  /** Caches the pending read, because a fetch polls all its partitions whenever one of them has records. */
  #waiting: { readonly read: RemoteRead; readonly pending: PendingRead } | null = null;

  constructor(parts: PurgeParts, findReplica: () => TieredReplica) {
    this.#parts = parts;
    this.#context = parts.context;
    this.#downloads = parts.downloads;
    this.#findReplica = findReplica;
  }

  get #replica(): TieredReplica {
    return this.#findReplica();
  }

  planRead(read: RemoteRead): RemotePlan | PendingRead {
    const waiting = this.#waiting;
    if (waiting?.read.from === read.from && waiting.read.isCommitted === read.isCommitted) {
      return waiting.pending;
    }
    this.#downloads.noteReader(this.#replica.id);
    try {
      return this.#plan(read);
    } catch (error) {
      if (error instanceof PendingRead) return this.#waitFor(read, error);
      if (error instanceof DiskFault && this.#downloads.cache.noteUnreadable(error.path)) {
        return PendingRead.onDownload(Promise.resolve());
      }
      throw error;
    }
  }

  #waitFor(read: RemoteRead, pending: PendingRead): PendingRead {
    // A parked fetch loads nothing itself, so a cold chunk of the cache counts as a download.
    if (pending.source === "disk") return PendingRead.onDownload(pending.loadOrFail().catch(ignore));
    const ended = (): void => {
      if (this.#waiting?.pending === pending) this.#waiting = null;
    };
    this.#waiting = { read, pending };
    void pending.loadOrFail().then(ended, ended);
    return pending;
  }

  async copiedUpTo(): Promise<Offset> {
    await this.#replica.refresh();
    // The log counts only the copies that this process has verified.
    const { localStartOffset, tiering } = this.#replica.log;
    const { copiedUpTo } = tiering;
    return Math.max(copiedUpTo, localStartOffset) as Offset;
  }

  async startBehind(leader: TieredLeader): Promise<RemoteStart> {
    const list = await this.#replica.refresh();
    return findRemoteStart(this.#context, this.#downloads, list, leader);
  }

  deleteLocal(): Promise<void> {
    return this.#replica.deleteLocal();
  }

  beginPurge(): Promise<RemotePurge> {
    return StorePurge.begin(this.#parts, this.#replica);
  }

  noteNothingToPurge(below: number): void {
    const { history, hold, partition } = this.#replica;
    const { leaderEpoch } = partition;
    // Until then, the log may have erasures beyond the last stable offset that another replica has purged.
    if (!partition.isLed || below < (partition.log.epochs.entries.at(-1)?.startOffset ?? 0)) return;
    hold.noteLocalPurge(leaderEpoch);
    if (history.purged?.leaderEpoch !== leaderEpoch) history.purged = { below, leaderEpoch };
  }

  /** Compaction before the topic was tiered may have left the end of a segment without records. */
  #plan(read: RemoteRead): RemotePlan {
    const { id, log } = this.#replica;
    for (let { from } = read; ;) {
      if (from >= log.localStartOffset || from >= read.upTo) return this.#planLocal({ ...read, from });
      const found = this.#segmentAt(from);
      const outline = this.#downloads.outline(id, found.segment);
      const chunks = this.#chunksFrom(outline, found, from);
      if (chunks.length === 0 || chunks[0]!.baseOffset >= found.end) {
        from = found.end;
        continue;
      }
      const upTo = Math.min(read.upTo, found.end) as Offset;
      const request = { ...read, from, upTo, known: NO_POSITION, mayWait: false };
      const plan = planRead(chunks, this.#context.host.environment.scanner, request);
      for (const { file, length, position } of plan.ranges) {
        const chunk = chunks.find((each) => each.file === file)!;
        if (file.verified.damagedAt >= 0) return this.#downloadAgain(chunk);
        this.#downloads.cache.noteRead(chunk, position + length === chunk.readableBytes);
      }
      const isFiltered = read.isCommitted && plan.byteCount > 0;
      return { ...plan, aborted: isFiltered ? this.#abortedIn(found, plan.startOffset, plan.endOffset) : [] };
    }
  }

  /** The copy in the cache has rotted since its download was verified. */
  #downloadAgain({ file }: CachedChunk): never {
    this.#downloads.cache.noteUnreadable(file.path);
    throw PendingRead.onDownload(Promise.resolve());
  }

  #planLocal({ from, isCommitted, maxBytes, minOneBatch, upTo }: RemoteRead): RemotePlan {
    const { log } = this.#replica;
    const plan = log.planRead(from, upTo, maxBytes, minOneBatch);
    if (plan instanceof PendingRead) throw plan;
    if (isOutOfRange(plan)) return { ranges: [], byteCount: 0, aborted: [] };
    return { ...plan, aborted: isCommitted ? log.abortedTransactions(plan.startOffset, plan.endOffset) : [] };
  }

  #segmentAt(offset: Offset): AgreedSegment {
    const replica = this.#replica;
    const found = replica.find(offset);
    if (found !== null) return found;
    const look = async (): Promise<void> => {
      await replica.refresh();
      const { localStartOffset, logStartOffset } = replica.log;
      if (offset < logStartOffset || offset >= localStartOffset || replica.find(offset) !== null) return;
      throw new KafkaError(ErrorCode.KAFKA_STORAGE_ERROR, `no remote segment is known for offset ${offset}`);
    };
    throw PendingRead.onDownload(
      this.#downloads.once(replica.id, `${replica.id.topicId} ${replica.id.index} ${offset}`, look),
    );
  }

  /** The chunk with the first record from `offset` on, and the next one if that is cached. */
  #chunksFrom(outline: SegmentOutline, found: AgreedSegment, offset: Offset): CachedChunk[] {
    const downloads = this.#downloads;
    const { id } = this.#replica;
    for (let at = outline.slices.firstFor(offset); at < outline.slices.count;) {
      let first: FoundChunk;
      try {
        first = downloads.chunk(id, outline, at);
        // Before the read-ahead, which looks for chunks to evict.
        downloads.cache.noteRead(first.chunk, first.chunk.readableEnd <= offset);
      } finally {
        this.#readAhead(found, at + 1);
      }
      at = first.end;
      if (first.chunk.readableEnd <= offset) continue;
      const next = downloads.cachedChunk(outline, at);
      return next === null ? [first.chunk] : [first.chunk, next.chunk];
    }
    return [];
  }

  #readAhead(first: AgreedSegment, firstSlice: number): void {
    const { id, log } = this.#replica;
    let left = this.#downloads.readAheadBytes;
    try {
      for (let found: AgreedSegment | null = first, at: number = firstSlice; found !== null && left > 0; at = 0) {
        const outline = this.#downloads.outline(id, found.segment);
        for (; at < outline.slices.count && left > 0; at++) {
          if (!this.#downloads.readAhead(id, outline, at)) return;
          left -= outline.slices.place(at, at + 1).length;
        }
        found = found.end < log.localStartOffset ? this.#replica.find(found.end) : null;
      }
    } catch (error) {
      if (!(error instanceof PendingRead)) throw error; // the next read goes on from here
    }
  }

  /** A transaction's abort marker may lie in any later segment, remote or local, while it is still open. */
  #abortedIn(first: AgreedSegment, from: Offset, upTo: Offset): AbortedTransaction[] {
    const { id, log } = this.#replica;
    const byMarker = new Map<Offset, AbortedTransaction>();
    for (let { end, segment } = first; ; { end, segment } = this.#segmentAt(end)) {
      const { aborted, openSince } = this.#downloads.outline(id, segment);
      const entries: AbortedTransaction[] = [];
      collectAborted(aborted, from, upTo, entries);
      for (const entry of entries) if (entry.lastOffset < end) byMarker.set(entry.lastOffset, entry);
      if (end === segment.nextOffset && openSince >= upTo) return [...byMarker.values()];
      if (end < log.localStartOffset) continue;
      for (const entry of log.abortedTransactions(from, upTo)) byMarker.set(entry.lastOffset, entry);
      return [...byMarker.values()];
    }
  }

  // Lookups by time

  async recordByTime(timestamp: TimestampMs | "largest", upTo: Offset): Promise<TimestampHit | null> {
    const { clock } = this.#context;
    const search = timestamp === "largest" ? this.#largest(upTo) : this.#search(timestamp, upTo);
    return within(clock, this.#context.number("remote.list.offsets.request.timeout.ms"), search, () => {
      throw new KafkaError(ErrorCode.REQUEST_TIMED_OUT, "remote storage is too slow for a lookup by time");
    });
  }

  async #largest(upTo: Offset): Promise<TimestampHit | null> {
    const replica = this.#replica;
    const list = await replica.refresh();
    const { localStartOffset, logStartOffset } = replica.log;
    let remote = -1 as TimestampMs;
    for (const { end, segment } of list.from(logStartOffset, replica.view)) {
      remote = Math.max(remote, segment.maxTimestamp) as TimestampMs;
      if (end >= localStartOffset) break;
    }
    const local = await replica.log.offsetOfMaxTimestamp(upTo);
    if (remote < (local?.timestamp ?? 0)) return local;
    return (await this.#search(remote, upTo)) ?? local;
  }

  async #search(timestamp: TimestampMs, upTo: Offset): Promise<TimestampHit | null> {
    const replica = this.#replica;
    const turn = new Turn(this.#context.clock);
    for (let from = replica.log.logStartOffset; from < upTo;) {
      if (turn.isOver) await turn.next();
      const found = await whenThere(() => {
        from = Math.max(from, replica.log.logStartOffset) as Offset;
        return from < replica.log.localStartOffset ? this.#segmentAt(from) : null;
      });
      // Retention may have moved the local start during the await.
      if (found === null && from < replica.log.localStartOffset) continue;
      if (found === null) return replica.log.offsetForTimestamp(timestamp, upTo);
      const bounds = { timestamp, from, upTo: Math.min(upTo, found.end) as Offset };
      const hit = found.segment.maxTimestamp < timestamp ? null : await this.#searchSegment(found, bounds);
      if (hit !== null) return hit;
      from = found.end;
    }
    return null;
  }

  async #searchSegment({ segment }: AgreedSegment, bounds: TimeBounds): Promise<TimestampHit | null> {
    const downloads = this.#downloads;
    const { id } = this.#replica;
    const outline = await whenThere(() => downloads.outline(id, this.#parts.catalog.listOf(id).latestOf(segment)));
    const index = await downloads.get(outline.keys.indexes, outline.places.timestamp);
    const entry = findTimeEntry(index, Math.floor(index.length / TIME_ENTRY_BYTES), bounds.timestamp);
    // An entry names the last offset of a batch, whose first record may be the one that is wanted.
    const near = entry < 0 ? bounds.from : Math.max(bounds.from, timeEntryOffset(index, entry, segment.baseOffset));
    const { slices } = outline;
    const first = slices.firstFor(near);
    for (let at = first; at < slices.count && slices.place(at, at + 1).from < bounds.upTo;) {
      const { chunk, end } = await whenThere(() => downloads.chunk(id, outline, at, at <= first + 1));
      const hit = await this.#searchChunk(chunk, bounds);
      if (hit !== null) return hit;
      at = end;
    }
    return null;
  }

  async #searchChunk(chunk: CachedChunk, bounds: TimeBounds): Promise<TimestampHit | null> {
    const { codecs, scanner } = this.#context.host.environment;
    const { cache } = this.#downloads;
    cache.noteRead(chunk, false);
    try {
      return await findTimestamp({ ...bounds, segments: () => [chunk], scanner, codecs, mayWait: false });
    } catch (error) {
      if (error instanceof DiskFault) cache.noteUnreadable(error.path);
      if (error instanceof DamagedSegment) cache.noteUnreadable(chunk.file.path);
      throw error;
    } finally {
      cache.noteRead(chunk, true);
    }
  }
}

async function whenThere<Result>(lookUp: () => Result): Promise<Result> {
  return whenLoaded("tiered storage", lookUp);
}
