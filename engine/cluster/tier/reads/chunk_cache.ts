import { assert } from "../../../core/base/assert.ts";
import type { Uuid } from "../../../core/base/uuid.ts";
import { ErrorCode } from "../../../core/model/error_code.ts";
import { DiskFault, KafkaError } from "../../../core/model/errors.ts";
import type { Cancel } from "../../../io/clock.ts";
import type { Disk, DiskFile } from "../../../io/disk.ts";
import { Semaphore } from "../../../io/async/semaphore.ts";
import type { PartitionId } from "../catalog/remote_segment.ts";
import { CacheFolder, CHECK_MS } from "./cache_folder.ts";
import { CachedChunk } from "./cached_chunk.ts";
import type { ChunkIndex } from "./cached_chunk.ts";
import { onlyKafkaErrors } from "../tier_context.ts";
import type { TierContext } from "../tier_context.ts";

/** The segment that a chunk is a part of. */
export interface ChunkSource {
  readonly partition: PartitionId;
  readonly segmentId: Uuid;
}

interface Entry {
  readonly source: ChunkSource;
  readonly chunk: CachedChunk;
  readonly keys: readonly string[];
  usedAtMs: number;
}

/** Creates the file. */
type Download = (path: string, disk: Disk) => Promise<ChunkIndex>;

/** The grace period for sending a response that references the file. */
const SENT_MS = 250;
/** The grace period for the reader of an unfinished chunk to fetch again. */
const RETURN_MS = 5_000;
/** A reader that is idle for this long counts as gone. */
export const LEFT_MS = 60_000;
const SPACE_POLL_MS = 50;
const SPACE_WAIT_MS_MAX = 30_000;
/** The space that readers may use even on a nearly full disk. */
const WORKING_BYTES = 4 * 1024 * 1024;
/** File descriptor exhaustion does not indicate a faulty directory. */
const DESCRIPTOR_CODES: readonly string[] = ["EMFILE", "ENFILE"];

/**
 * ChunkCache: stores downloaded chunks as files, and evicts fully read ones first. It starts empty.
 *
 * Invariant: space is reserved before a download, so the files never exceed the limit, unless a single chunk is larger.
 * The limit follows the disk's free space.
 */
export class ChunkCache {
  /** Files and reservations. */
  usedBytes = 0;
  readonly #context: TierContext;
  readonly #inDataDirectory: CacheFolder;
  readonly #configured: CacheFolder | null;
  readonly #byKey = new Map<string, Entry>();
  /** Both have the least recently used first. */
  readonly #unfinished = new Map<DiskFile, Entry>();
  readonly #finished = new Map<DiskFile, Entry>();
  readonly #queue = new Semaphore(1);
  #folder: CacheFolder;
  #waitingCount = 0;
  #grantedAtMs = -Infinity;
  #storedBytes = 0;
  /** What the disk can spare. Null: the folder is not open. */
  #spareBytes: number | null = null;
  #cancelChecks: Cancel | null = null;

  constructor(context: TierContext) {
    const { cacheDir } = context.settings;
    this.#context = context;
    this.#inDataDirectory = new CacheFolder(context, null);
    this.#configured = cacheDir ? new CacheFolder(context, cacheDir) : null;
    this.#folder = this.#configured ?? this.#inDataDirectory;
    this.#configured?.disk.onFault((fault) => this.#leaveConfigured(fault));
  }

  get limitBytes(): number {
    return Math.min(this.#context.settings.cacheBytes, Math.max(WORKING_BYTES, this.#spareBytes ?? 0));
  }

  /** Creates the folder, and learns the limit. Rejects with KafkaError. */
  async open(): Promise<void> {
    this.#context.requireRunning();
    this.#cancelChecks ??= this.#context.clock.every(CHECK_MS, () => this.#checkDisk());
    const folder = this.#folder;
    try {
      await folder.make();
      const freeBytes = await folder.unlessStalled(() => folder.freeBytes());
      if (folder === this.#folder) this.#noteSpace(this.#storedBytes + freeBytes);
    } catch (error) {
      this.#noteFailure(folder, error);
      if (folder === this.#folder) throw error;
      await this.open();
    }
  }

  get isOpen(): boolean {
    return this.#spareBytes !== null;
  }

  peek(key: string): CachedChunk | undefined {
    return this.#byKey.get(key)?.chunk;
  }

  /** `isFinished`: the reader has no more use for it. */
  noteRead({ stored: file }: CachedChunk, isFinished: boolean): void {
    const entry = this.#unfinished.get(file) ?? this.#finished.get(file);
    if (entry === undefined) return;
    this.#unfinished.delete(file);
    this.#finished.delete(file);
    (isFinished ? this.#finished : this.#unfinished).set(file, entry);
    entry.usedAtMs = this.#context.clock.monotonicMs();
  }

  /** Drops an unreadable chunk so that it is downloaded again. Returns true if the cache has moved to another disk. */
  noteUnreadable(path: string): boolean {
    for (const entry of this.#byKey.values()) if (entry.chunk.file.path === path) this.#drop(entry);
    const configured = this.#configured;
    return configured !== null && configured !== this.#folder && path.startsWith(configured.path);
  }

  /** Reserves space for read-ahead without evicting chunks in use. On success the caller must call `fill`. */
  tryReserve(bytes: number): boolean {
    const mostBytes = Math.min(this.limitBytes, this.#spareBytes ?? 0) - bytes;
    if (this.#waitingCount > 0 || mostBytes < 0 || !this.#shrink(mostBytes, LEFT_MS)) return false;
    this.usedBytes += bytes;
    return true;
  }

  /** Reserves space in FIFO order. The caller must then call `fill`. Rejects with KafkaError. */
  async reserve(bytes: number): Promise<void> {
    const { clock } = this.#context;
    const requestedAtMs = clock.monotonicMs();
    this.#waitingCount++;
    await this.#queue.acquire();
    try {
      for (;;) {
        const waitedMs = clock.monotonicMs() - Math.max(requestedAtMs, this.#grantedAtMs);
        const isSpaceNear = this.#finished.size > 0 && waitedMs <= SENT_MS;
        if (this.#shrink(Math.max(0, this.limitBytes - bytes), isSpaceNear ? LEFT_MS : RETURN_MS)) break;
        if (waitedMs >= SPACE_WAIT_MS_MAX) throw this.#noSpace();
        await this.#folder.unlessStalled(() => this.#context.sleep(SPACE_POLL_MS));
      }
      this.usedBytes += bytes;
      this.#grantedAtMs = clock.monotonicMs();
    } finally {
      this.#waitingCount--;
      this.#queue.release();
    }
  }

  /** If the folder is lost meanwhile, it resolves without the chunk. Rejects with KafkaError. */
  async fill(source: ChunkSource, keys: readonly string[], sizeBytes: number, download: Download): Promise<void> {
    const folder = this.#folder;
    const file = folder.newFile();
    let writing: Promise<ChunkIndex> | undefined;
    const write = async (): Promise<ChunkIndex> => {
      const index = await download(file.path, folder.disk);
      // An I/O thread opens the file, or else the first read would do so on the event loop.
      if (folder.disk.hasThreads) await file.warm(0, 0);
      return index;
    };
    try {
      const chunk = new CachedChunk(file, sizeBytes, await folder.unlessStalled(() => (writing = write())));
      chunk.file.verified.advanceTo(this.#context.clock.monotonicMs());
      chunk.file.verified.add(0, sizeBytes, chunk.readableEnd);
      if (folder === this.#folder)
        return this.#add({ source, chunk, keys, usedAtMs: this.#context.clock.monotonicMs() });
    } catch (error) {
      const isLost = this.#noteFailure(folder, error);
      if (!isLost) throw error;
    } finally {
      if (!this.#unfinished.has(file)) void this.#discard(folder, file, sizeBytes, writing);
    }
  }

  /** For chunks that no new read uses. Resolves when their files are gone. Rejects with KafkaError. */
  async evict(isUnwanted: (source: ChunkSource) => boolean): Promise<void> {
    const unwanted = (): Entry[] =>
      [...this.#finished.values(), ...this.#unfinished.values()].filter(({ source }) => isUnwanted(source));
    const nowMs = this.#context.clock.monotonicMs();
    if (unwanted().some(({ usedAtMs }) => nowMs - usedAtMs < SENT_MS)) await this.#context.sleep(SENT_MS);
    for (const entry of unwanted()) this.#drop(entry);
    await this.#folder.finishRemovals();
  }

  /** For temporary files, which a start removes too. Rejects with KafkaError unless it has room for `bytes`. */
  async scratchFolder(bytes: number): Promise<CacheFolder> {
    await this.open();
    const folder = this.#folder;
    const { neededBytes } = this.#context.host.environment.gate;
    if ((await folder.unlessStalled(() => folder.freeBytes())) >= bytes + neededBytes) return folder;
    throw new KafkaError(ErrorCode.KAFKA_STORAGE_ERROR, `${folder.path} has no room to rewrite ${bytes} bytes`);
  }

  async clear(): Promise<void> {
    this.#cancelChecks?.();
    this.#cancelChecks = null;
    this.#dropAll();
    await Promise.all([this.#inDataDirectory.remove(), this.#configured?.remove()]);
  }

  #checkDisk(): void {
    const folder = this.#folder;
    const storedBytes = this.#storedBytes;
    if (folder !== this.#configured && this.#configured?.isAwaited === true) this.#configured.look(() => {});
    folder.look((freeBytes) => {
      if (folder === this.#folder && this.isOpen) this.#noteSpace(storedBytes + freeBytes);
    });
  }

  /**
   * The cache takes half of the free space above the threshold at which producers are rejected; the other half absorbs
   * their writes between two checks. A configured directory may share a log's file system too.
   */
  #noteSpace(availableBytes: number): void {
    this.#spareBytes = Math.max(0, availableBytes - this.#context.host.environment.gate.neededBytes) / 2;
    this.#shrink(this.#spareBytes, RETURN_MS);
    // Producers do not wait for readers to come back. A single chunk stays, or its reader might never get it.
    if (this.#unfinished.size > 1) this.#shrink(1.5 * this.limitBytes, SENT_MS);
  }

  /** Evicts chunks, unfinished ones only after `idleMs`. Returns false if more than `mostBytes` remain. */
  #shrink(mostBytes: number, idleMs: number): boolean {
    const nowMs = this.#context.clock.monotonicMs();
    const evict = (entries: ReadonlyMap<DiskFile, Entry>, ageMs: number): void => {
      for (const entry of entries.values()) {
        if (this.usedBytes <= mostBytes || nowMs - entry.usedAtMs < ageMs) return;
        this.#drop(entry);
      }
    };
    evict(this.#finished, SENT_MS);
    evict(this.#unfinished, idleMs);
    return this.usedBytes <= mostBytes;
  }

  #noSpace(): KafkaError {
    const isDiskFull = this.limitBytes < this.#context.settings.cacheBytes;
    const advice = isDiskFull ? `free space in ${this.#folder.path}` : "raise rsm.config.fetch.chunk.cache.size";
    return new KafkaError(ErrorCode.KAFKA_STORAGE_ERROR, `the cache has no room for so many readers: ${advice}`);
  }

  /** True: the folder is lost, and the next attempt gets a new one. */
  #noteFailure(folder: CacheFolder, error: unknown): boolean {
    if (!(error instanceof DiskFault) || DESCRIPTOR_CODES.includes(error.systemCode)) return false;
    if (error.systemCode === "ENOENT" && folder.wasMade) {
      folder.noteMissing();
      if (folder === this.#folder) this.#dropAll();
      return true;
    }
    if (folder === this.#configured) this.#leaveConfigured(error);
    return folder !== this.#folder;
  }

  #leaveConfigured({ message: reason }: DiskFault): void {
    if (this.#folder !== this.#configured) return;
    const text = "cannot use rsm.config.fetch.chunk.cache.path: the cache moves to the data directory";
    this.#context.logger.warn(text, { reason });
    this.#dropAll();
    this.#folder = this.#inDataDirectory;
  }

  /** A hung write keeps its reservation, because it may still create the file. */
  async #discard(folder: CacheFolder, file: DiskFile, bytes: number, writing?: Promise<unknown>): Promise<void> {
    await writing?.catch(onlyKafkaErrors);
    this.usedBytes -= bytes;
    assert(this.usedBytes >= this.#storedBytes, "a reservation is released twice", this.usedBytes, this.#storedBytes);
    if (writing !== undefined) folder.removeFile(file);
  }

  #add(entry: Entry): void {
    for (const key of entry.keys) this.#byKey.set(key, entry);
    this.#unfinished.set(entry.chunk.stored, entry);
    this.#storedBytes += entry.chunk.readableBytes;
    assert(this.#storedBytes <= this.usedBytes, "a chunk has no reservation", this.#storedBytes, this.usedBytes);
  }

  #dropAll(): void {
    for (const entry of this.#byKey.values()) this.#drop(entry);
    this.#spareBytes = null;
  }

  #drop({ chunk: { readableBytes, stored: file }, keys }: Entry): void {
    assert(this.#unfinished.has(file) !== this.#finished.has(file), "a chunk is not in exactly one LRU list");
    for (const key of keys) this.#byKey.delete(key);
    this.#unfinished.delete(file);
    this.#finished.delete(file);
    this.usedBytes -= readableBytes;
    this.#storedBytes -= readableBytes;
    this.#folder.removeFile(file);
  }
}
