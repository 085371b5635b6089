import type { ByteRange } from "../../io/object_store.ts";
import type { Places } from "../../storage/segment/places.ts";
import type { CachedChunk } from "./cached_chunk.ts";
import { ChunkCache } from "./chunk_cache.ts";
import { keysOf, parseManifest } from "./object_layout.ts";
import type { PartitionId, RemoteSegment } from "./remote_segment.ts";
import { outlineOf } from "./segment_outline.ts";
import type { SegmentOutline } from "./segment_outline.ts";
import { onlyKafkaErrors } from "./tier_context.ts";
import type { TierContext } from "./tier_context.ts";

/** Thrown by a lookup that cannot be answered from memory and the cache. */
export class NotYet extends Error {
  /** Rejects with KafkaError. */
  readonly download: Promise<void>;

  constructor(download: Promise<void>) {
    super("a download is under way");
    this.download = download;
  }
}

export interface ReadFailure {
  readonly partition: PartitionId;
  readonly reason: string;
  readonly atMs: number;
}

const OUTLINES_MAX = 4096;
/** Readers ask again at once, so a download that has failed ends only after this. */
const FAILED_MS = 1_000;

/** Downloads: brings outlines and chunks here. A download is shared, and outlives its fetch. */
export class Downloads {
  readonly cache: ChunkCache;
  /** By what failed, until it succeeds or the owner has told of it for long enough. */
  readonly failures = new Map<string, ReadFailure>();
  readonly #context: TierContext;
  readonly #places: Places;
  /** The least recently used first. */
  readonly #outlines = new Map<string, SegmentOutline>();
  readonly #running = new Map<string, Promise<void>>();

  constructor(context: TierContext, places: Places) {
    this.#context = context;
    this.cache = new ChunkCache(context);
    this.#places = places;
  }

  /** Throws NotYet. */
  outline(partition: PartitionId, segment: RemoteSegment): SegmentOutline {
    const known = this.#outlines.get(segment.id);
    if (known === undefined) {
      throw new NotYet(this.once(partition, segment.id, () => this.#loadOutline(partition, segment)));
    }
    this.#outlines.delete(segment.id);
    this.#outlines.set(segment.id, known);
    return known;
  }

  /** Throws NotYet. */
  chunk(partition: PartitionId, outline: SegmentOutline, at: number): CachedChunk {
    const key = chunkKey(outline, at);
    const known = this.cache.get(key);
    if (known !== undefined) return known;
    const load = async (): Promise<void> => {
      await this.cache.reserve(outline.chunks[at]!.length);
      await this.#loadChunk(outline, at);
    };
    throw new NotYet(this.once(partition, key, load));
  }

  hasChunk(outline: SegmentOutline, at: number): boolean {
    return this.cache.has(chunkKey(outline, at));
  }

  /** False: the cache has no room to spare. */
  readAhead(partition: PartitionId, outline: SegmentOutline, at: number): boolean {
    const key = chunkKey(outline, at);
    if (this.cache.has(key) || this.#running.has(key)) return true;
    if (!this.cache.tryReserve(outline.chunks[at]!.length)) return false;
    void this.once(partition, key, () => this.#loadChunk(outline, at));
    return true;
  }

  /** Rejects with KafkaError. */
  async get(key: string, range?: ByteRange): Promise<Uint8Array> {
    if (range?.length === 0) return new Uint8Array(0);
    const { counts, transfers } = this.#context;
    const bytes = await this.#inTurn(range?.length ?? 0, () => transfers.get(key, range));
    counts.downloadedBytes += bytes.length;
    return bytes;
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
      if (!this.failures.has(key))
        context.logger.error("cannot read from remote storage: readers wait", fields);
      this.failures.set(key, { partition, reason, atMs: context.clock.monotonicMs() });
      await context.sleep(FAILED_MS);
      throw error;
    }
  }

  async #loadOutline(partition: PartitionId, segment: RemoteSegment): Promise<void> {
    const { chunkBytes, keyPrefix } = this.#context.settings;
    const keys = keysOf(keyPrefix, partition, segment);
    const [manifest, indexes] = await Promise.all([this.get(keys.manifest), this.get(keys.indexes)]);
    const places = parseManifest(keys.manifest, manifest);
    this.#outlines.set(segment.id, outlineOf({ segment, keys, places }, indexes, chunkBytes));
    if (this.#outlines.size > OUTLINES_MAX) this.#outlines.delete(this.#outlines.keys().next().value!);
  }

  #loadChunk(outline: SegmentOutline, at: number): Promise<void> {
    const { chunks, keys, segment } = outline;
    const place = chunks[at]!;
    const { counts, host, transfers } = this.#context;
    const local = { disk: host.environment.disk };
    return this.cache.fill(chunkKey(outline, at), place.length, async (path) => {
      const order = { key: keys.log, place, epochs: segment.epochs, path };
      const index = await this.#inTurn(place.length, () => transfers.getChunk(order, local));
      counts.downloadedBytes += place.length;
      return index;
    });
  }

  /** Keeps to the limits on concurrent downloads and on their rate. */
  async #inTurn<Result>(bytes: number, download: () => Promise<Result>): Promise<Result> {
    await this.#places.take();
    try {
      await this.#context.pace("download", bytes);
      return await download();
    } finally {
      this.#places.leave();
    }
  }
}

function chunkKey({ segment }: SegmentOutline, at: number): string {
  return `${segment.id} ${at}`;
}
