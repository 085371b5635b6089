import { assert } from "../../../core/base/assert.ts";
import { PendingRead } from "../../../storage/segment/pending_read.ts";
import { ObjectStoreError } from "../../../io/object_store.ts";
import type { ByteRange } from "../../../io/object_store.ts";
import { Semaphore } from "../../../io/async/semaphore.ts";
import type { CachedChunk } from "./cached_chunk.ts";
import { ChunkCache, LEFT_MS } from "./chunk_cache.ts";
import { framesFor, parseFrameTable } from "../objects/compressed_layout.ts";
import { keysOf, parseManifest } from "../objects/object_layout.ts";
import type { Catalog } from "../catalog/catalog.ts";
import type { PartitionId, RemoteSegment } from "../catalog/remote_segment.ts";
import { outlineOf } from "../objects/segment_outline.ts";
import type { SegmentOutline } from "../objects/segment_outline.ts";
import type { ChunkPlace } from "./segment_slices.ts";
import { onlyKafkaErrors } from "../tier_context.ts";
import type { TierContext } from "../tier_context.ts";

export interface ReadFailure {
  readonly partition: PartitionId;
  readonly reason: string;
  readonly atMs: number;
}

export interface FoundChunk {
  readonly chunk: CachedChunk;
  /** The index of the first slice after the chunk. */
  readonly end: number;
}

/** Completes the catalog from the store, if this node leads the partition. */
type Reconcile = (partition: PartitionId) => Promise<void>;

const OUTLINES_MAX = 4096;
/** Readers retry immediately, so a failed download rejects only after this delay. */
const FAILED_MS = 1_000;

/** Downloads: loads outlines and chunks from the store. A download is shared, and outlives its fetch. */
export class Downloads {
  readonly cache: ChunkCache;
  /** By download key. An entry stays until the download succeeds or the Tier expires it. */
  readonly failures = new Map<string, ReadFailure>();
  readonly #context: TierContext;
  readonly #catalog: Catalog;
  readonly #reconcile: Reconcile;
  readonly #chunkPermits: Semaphore;
  /** Limits in-memory downloads, which must not queue behind chunks. */
  #smallPermits: Semaphore | null = null;
  /** The least recently used first. */
  readonly #outlines = new Map<string, SegmentOutline>();
  readonly #running = new Map<string, Promise<void>>();
  /** By slice. */
  readonly #arriving = new Map<string, Promise<void>>();
  /** When each partition was last read, the oldest first. */
  readonly #readers = new Map<string, number>();

  constructor(context: TierContext, catalog: Catalog, permits: Semaphore, reconcile: Reconcile) {
    this.#reconcile = reconcile;
    this.#catalog = catalog;
    this.#context = context;
    this.cache = new ChunkCache(context);
    this.#chunkPermits = permits;
  }

  /** Throws PendingRead. */
  outline(partition: PartitionId, segment: RemoteSegment): SegmentOutline {
    const known = this.#outlines.get(segment.id);
    if (known === undefined) {
      const load = () => this.#unlessReplaced(partition, segment, this.#loadOutline(partition, segment));
      throw PendingRead.onDownload(this.once(partition, segment.id, load));
    }
    this.#outlines.delete(segment.id);
    this.#outlines.set(segment.id, known);
    return known;
  }

  /** The partitions that are being read share the cache equally. */
  noteReader({ index, topicId }: PartitionId): void {
    const key = `${topicId} ${index}`;
    const nowMs = this.#context.clock.monotonicMs();
    this.#readers.delete(key);
    this.#readers.set(key, nowMs);
    for (const [oldest, atMs] of this.#readers) {
      if (nowMs - atMs < LEFT_MS) return;
      this.#readers.delete(oldest);
    }
  }

  /** The chunk with slice `at`. `isBrief`: the caller may need no other slice. Throws PendingRead. */
  chunk(partition: PartitionId, outline: SegmentOutline, at: number, isBrief = false): FoundChunk {
    const known = this.cachedChunk(outline, at);
    if (known !== null) return known;
    const arriving = this.#arriving.get(sliceKey(outline, at));
    if (arriving !== undefined) throw PendingRead.onDownload(arriving);
    if (!this.cache.isOpen) throw PendingRead.onDownload(this.once(partition, "cache", () => this.cache.open()));
    const end = isBrief ? at + 1 : this.#endOfNewChunk(outline, at);
    const reservation = this.cache.reserve(outline.slices.place(at, end).length);
    throw PendingRead.onDownload(this.#begin(partition, outline, [at, end], reservation));
  }

  cachedChunk(outline: SegmentOutline, at: number): FoundChunk | null {
    const chunk = this.cache.peek(sliceKey(outline, at));
    if (chunk === undefined) return null;
    let end = at + 1;
    while (this.cache.peek(sliceKey(outline, end)) === chunk) end++;
    outline.slices.noteBoundary(end, chunk.readableEnd);
    return { chunk, end };
  }

  /** How far beyond a reader's slice a download may start. */
  get readAheadBytes(): number {
    return Math.min(this.#context.settings.readAheadBytes, this.#shareBytes / 3);
  }

  /** Returns false if the cache has no spare space. */
  readAhead(partition: PartitionId, outline: SegmentOutline, at: number): boolean {
    if (this.#isCovered(outline, at)) return true;
    const end = this.#endOfNewChunk(outline, at);
    const { length } = outline.slices.place(at, end);
    // A share has to hold the reader's chunk, the read-ahead, and the chunk in which that ends.
    if (length > this.#shareBytes / 3 || !this.cache.tryReserve(length)) return false;
    void this.#begin(partition, outline, [at, end], Promise.resolve());
    return true;
  }

  get #shareBytes(): number {
    return this.cache.limitBytes / Math.max(1, this.#readers.size);
  }

  #isCovered(outline: SegmentOutline, at: number): boolean {
    const key = sliceKey(outline, at);
    return this.cache.peek(key) !== undefined || this.#arriving.has(key);
  }

  #endOfNewChunk(outline: SegmentOutline, first: number): number {
    const { frames, slices } = outline;
    // A part of a compressed frame costs as much as all of it.
    const least = Math.min(frames?.frameBytes ?? 0, this.cache.limitBytes);
    const bytes = Math.max(least, Math.min(this.#context.settings.chunkBytes, this.#shareBytes / 2));
    let end = first + 1;
    while (end < slices.count && slices.place(first, end).length < bytes && !this.#isCovered(outline, end)) end++;
    return end;
  }

  /** Rejects with KafkaError. */
  async get(key: string, range?: ByteRange): Promise<Uint8Array> {
    if (range?.length === 0) return new Uint8Array(0);
    const { counts, transfers } = this.#context;
    const permits = (this.#smallPermits ??= new Semaphore(this.#context.number("remote.log.reader.threads")));
    const bytes = await this.#throttled(permits, range?.length ?? 0, () => transfers.get(key, range));
    counts.downloadedBytes += bytes.length;
    return bytes;
  }

  /** Removes the partition's chunks but those of `kept`, also the ones that are arriving. Rejects with KafkaError. */
  async evictExcept({ index, topicId }: PartitionId, kept: readonly RemoteSegment[]): Promise<void> {
    await Promise.allSettled(this.#arriving.values());
    const ids = new Set(kept.map(({ id }) => id));
    await this.cache.evict(
      ({ partition, segmentId }) => partition.topicId === topicId && partition.index === index && !ids.has(segmentId),
    );
  }

  /** Begins `load`, unless one of that key is under way. */
  once(partition: PartitionId, key: string, load: () => Promise<void>): Promise<void> {
    const running =
      this.#running.get(key) ??
      this.#context.track(this.#noted(partition, key, load).finally(() => this.#running.delete(key)));
    this.#running.set(key, running);
    return running;
  }

  async #noted(partition: PartitionId, key: string, load: () => Promise<void>): Promise<void> {
    const context = this.#context;
    try {
      await load();
      this.failures.delete(key);
    } catch (error) {
      const { message: reason } = onlyKafkaErrors(error);
      context.requireRunning();
      context.counts.readErrors++;
      const fields = { topic: partition.topic, partition: partition.index, reason };
      if (!this.failures.has(key)) context.logger.error("cannot read from remote storage: readers wait", fields);
      this.failures.set(key, { partition, reason, atMs: context.clock.monotonicMs() });
      await context.sleep(FAILED_MS);
      throw error;
    }
  }

  /** After a purge has replaced the segment, the reader plans again and finds the new one. */
  async #unlessReplaced(partition: PartitionId, segment: RemoteSegment, loading: Promise<void>): Promise<void> {
    try {
      await loading;
    } catch (error) {
      if (!(error instanceof ObjectStoreError) || !error.isMissing) throw error;
      const isReplaced = (): boolean => this.#catalog.listOf(partition).latestOf(segment).id !== segment.id;
      await this.#catalog.refresh(partition);
      // A restored catalog may be older than the purge.
      if (!isReplaced()) await this.#reconcile(partition);
      if (!isReplaced()) throw error;
    }
  }

  async #loadOutline(partition: PartitionId, segment: RemoteSegment): Promise<void> {
    const { chunkBytes, keyPrefix } = this.#context.settings;
    const keys = keysOf(keyPrefix, partition, segment);
    const [manifest, indexes] = await Promise.all([this.get(keys.manifest), this.get(keys.indexes)]);
    const places = parseManifest(keys.manifest, manifest);
    const frames = parseFrameTable(keys.manifest, manifest, segment.sizeBytes);
    this.#outlines.set(segment.id, outlineOf({ segment, keys, places, frames }, indexes, chunkBytes));
    if (this.#outlines.size > OUTLINES_MAX) this.#outlines.delete(this.#outlines.keys().next().value!);
  }

  /** Downloads the slices [first, end) as one chunk, once its cache space is reserved. */
  #begin(
    partition: PartitionId,
    outline: SegmentOutline,
    [first, end]: readonly [number, number],
    reservation: Promise<void>,
  ): Promise<void> {
    const keys = Array.from({ length: end - first }, (_, at) => sliceKey(outline, first + at));
    assert(!keys.some((key) => this.#arriving.has(key)), "concurrent downloads of one slice", first, end);
    const load = async (): Promise<void> => {
      await reservation;
      const loading = this.#loadChunk(partition, outline, outline.slices.place(first, end), keys);
      await this.#unlessReplaced(partition, outline.segment, loading);
      for (const key of keys) this.failures.delete(key);
    };
    const arriving = this.#context.track(
      this.#noted(partition, keys[0]!, load).finally(() => keys.forEach((key) => this.#arriving.delete(key))),
    );
    for (const key of keys) this.#arriving.set(key, arriving);
    return arriving;
  }

  #loadChunk(
    partition: PartitionId,
    outline: SegmentOutline,
    place: ChunkPlace,
    keys: readonly string[],
  ): Promise<void> {
    const { counts, transfers } = this.#context;
    const frames = outline.frames === null ? undefined : framesFor(outline.frames, place);
    return this.cache.fill({ partition, segmentId: outline.segment.id }, keys, place.length, async (path, disk) => {
      const order = { key: outline.keys.log, place, frames, epochs: outline.segment.epochs, path };
      const index = await this.#throttled(this.#chunkPermits, place.length, () => transfers.getChunk(order, { disk }));
      counts.downloadedBytes += index.downloadedBytes;
      return index;
    });
  }

  /** Enforces the download concurrency and rate limits. */
  #throttled<Result>(permits: Semaphore, bytes: number, download: () => Promise<Result>): Promise<Result> {
    return permits.run(async () => {
      await this.#context.pace("download", bytes);
      return download();
    });
  }
}

function sliceKey({ segment }: SegmentOutline, at: number): string {
  return `${segment.id} ${at}`;
}
