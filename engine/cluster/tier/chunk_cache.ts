import { ErrorCode } from "../../core/model/error_code.ts";
import { KafkaError } from "../../core/model/errors.ts";
import { REMOTE_INDEX_DIRECTORY } from "../../storage/log/directory_names.ts";
import { CachedChunk } from "./cached_chunk.ts";
import type { ChunkIndex } from "./cached_chunk.ts";
import { onlyKafkaErrors } from "./tier_context.ts";
import type { TierContext } from "./tier_context.ts";

interface Entry {
  readonly chunk: CachedChunk;
  /** Not evicted before then. */
  keptUntilMs: number;
}

/** For the reader who asked for it to come back. */
const UNREAD_MS = 5_000;
/** For a response that names the file to be sent. */
const READ_MS = 250;
const ROOM_LOOK_MS = 50;
const ROOM_WAIT_MS_MAX = 30_000;

/**
 * ChunkCache: downloaded chunks as files, the least recently used of which give way. It starts empty.
 *
 * Invariant: room is reserved before a download, so the files never take more than the limit, unless a single
 * chunk is larger.
 */
export class ChunkCache {
  usedBytes = 0;
  readonly #context: TierContext;
  readonly #dir: string;
  /** The least recently used first. */
  readonly #entries = new Map<string, Entry>();
  #made: Promise<void> | null = null;
  #fileCount = 0;

  constructor(context: TierContext) {
    this.#context = context;
    this.#dir = `${context.host.dir}/${REMOTE_INDEX_DIRECTORY}`;
  }

  has(key: string): boolean {
    return this.#entries.has(key);
  }

  /** For a read. */
  get(key: string): CachedChunk | undefined {
    const entry = this.#entries.get(key);
    if (entry === undefined) return undefined;
    this.#entries.delete(key);
    this.#entries.set(key, entry);
    entry.keptUntilMs = this.#context.clock.monotonicMs() + READ_MS;
    return entry.chunk;
  }

  /** True: `fill` has to follow. */
  tryReserve(bytes: number): boolean {
    const { clock, settings } = this.#context;
    const fits = (): boolean => this.usedBytes === 0 || this.usedBytes + bytes <= settings.cacheBytes;
    const nowMs = clock.monotonicMs();
    for (const [key, { chunk, keptUntilMs }] of this.#entries) {
      if (fits()) break;
      if (keptUntilMs > nowMs) continue;
      this.#entries.delete(key);
      this.#drop(chunk);
    }
    if (!fits()) return false;
    this.usedBytes += bytes;
    return true;
  }

  /** Rejects with KafkaError. */
  async reserve(bytes: number): Promise<void> {
    for (let waitedMs = 0; !this.tryReserve(bytes); waitedMs += ROOM_LOOK_MS) {
      const text = "the cache has no room for so many readers: raise rsm.config.fetch.chunk.cache.size";
      if (waitedMs >= ROOM_WAIT_MS_MAX) throw new KafkaError(ErrorCode.KAFKA_STORAGE_ERROR, text);
      await this.#context.sleep(ROOM_LOOK_MS);
    }
  }

  /** `download` creates the file. Rejects with KafkaError. */
  async fill(key: string, sizeBytes: number, download: (path: string) => Promise<ChunkIndex>): Promise<void> {
    const { clock, host } = this.#context;
    const file = host.environment.disk.file(`${this.#dir}/${this.#fileCount++}.tmp`);
    try {
      await (this.#made ??= this.#makeFolder());
      const chunk = new CachedChunk(file, sizeBytes, await download(file.path));
      this.#entries.set(key, { chunk, keptUntilMs: clock.monotonicMs() + UNREAD_MS });
    } catch (error) {
      this.#drop({ file, readableBytes: sizeBytes });
      throw error;
    }
  }

  /** Also what a killed process has left. */
  async clear(): Promise<void> {
    for (const { chunk } of this.#entries.values()) chunk.file.close();
    this.#entries.clear();
    await this.#context.host.environment.disk.removeLater(this.#dir).catch(onlyKafkaErrors);
  }

  async #makeFolder(): Promise<void> {
    try {
      await this.clear();
      await this.#context.host.environment.disk.makeDirectorySoon(this.#dir);
    } catch (error) {
      this.#made = null;
      throw error;
    }
  }

  #drop({ file, readableBytes }: Pick<CachedChunk, "file" | "readableBytes">): void {
    this.usedBytes -= readableBytes;
    void this.#context.track(file.removeLater());
  }
}
