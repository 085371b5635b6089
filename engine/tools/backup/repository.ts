import { sha256 } from "../../io/crypto/sha256.ts";
import { DataDirectoryError, UsageError } from "../../core/model/errors.ts";
import type { BackupLock, BackupPlace } from "./backup_place.ts";
import { chunksOf, formatManifest, parseManifest } from "./manifest.ts";
import type { Chunk, Manifest } from "./manifest.ts";

const MANIFEST_KEY = /^manifests\/(\d+)\.manifest$/;
const CHUNK_KEY = /^chunks\/[0-9a-f]{2}\/[0-9a-f]{64}$/;
const READ_AHEAD = 3;

/**
 * Repository: the backups of one node.
 *
 *   manifests/7.manifest     backup 7
 *   chunks/ab/ab12...        bytes, by their SHA-256
 *
 * Invariants:
 *  R1  a manifest becomes visible only after all its chunks are durable
 *  R2  a chunk is deleted only when no durable manifest references it
 *  R3  only the holder of the lock changes anything
 *
 * Errors: those of its BackupPlace; DataDirectoryError for corruption; UsageError for a wrong folder.
 */
export class Repository {
  readonly name: string;
  /** Chunk bytes written by this instance. */
  addedBytes = 0;
  readonly #place: BackupPlace;

  constructor(place: BackupPlace) {
    this.#place = place;
    this.name = place.name;
  }

  lock(): Promise<BackupLock> {
    return this.#place.lock();
  }

  /** Oldest first. */
  async ids(): Promise<number[]> {
    const keys = await this.#place.list("manifests");
    return keys
      .flatMap((key) => MANIFEST_KEY.exec(key)?.[1] ?? [])
      .map(Number)
      .sort((a, b) => a - b);
  }

  async manifest(id: number): Promise<Manifest> {
    const bytes = await this.#place.read(manifestKey(id));
    if (bytes !== null) return parseManifest(`${this.name}/${manifestKey(id)}`, bytes);
    throw new UsageError(`${this.name} has no backup ${id}: see \`millrace backup --list\``);
  }

  /** Resolves to null if the manifest is corrupt. */
  async soundManifest(id: number): Promise<Manifest | null> {
    try {
      return await this.manifest(id);
    } catch (error) {
      if (error instanceof DataDirectoryError && error.code === "DAMAGED") return null;
      throw error;
    }
  }

  /** Checks only the sizes, not the content. */
  async hasAll(chunks: readonly Chunk[]): Promise<boolean> {
    for (const { bytes, hash } of chunks) {
      if ((await this.#place.sizeOf(chunkKey(hash))) !== bytes) return false;
    }
    return true;
  }

  async read({ hash }: Chunk): Promise<Uint8Array> {
    const bytes = await this.#place.read(chunkKey(hash));
    if (bytes !== null && sha256(bytes) === hash) return bytes;
    const what = bytes === null ? "is missing" : "does not match its checksum";
    throw new DataDirectoryError("DAMAGED", `${this.name}/${chunkKey(hash)} ${what}`);
  }

  /** Yields the chunks in order, with read-ahead. */
  async *readEach(chunks: readonly Chunk[]): AsyncGenerator<Uint8Array> {
    const reads: Promise<Uint8Array>[] = [];
    for (const chunk of chunks) {
      reads.push(this.read(chunk));
      reads.at(-1)!.catch(() => {}); // awaited below, unless the caller stops early
      if (reads.length > READ_AHEAD) yield await reads.shift()!;
    }
    for (const read of reads) yield await read;
  }

  async put(bytes: Uint8Array): Promise<Chunk> {
    const hash = sha256(bytes);
    if (await this.#place.add(chunkKey(hash), bytes)) this.addedBytes += bytes.length;
    return { hash, bytes: bytes.length };
  }

  /** Resolves with the id of the backup. */
  async commit(manifest: Manifest): Promise<number> {
    const id = ((await this.ids()).at(-1) ?? 0) + 1;
    await this.#place.commit(manifestKey(id), formatManifest(manifest));
    return id;
  }

  /** Resolves to the ids that it removes: all before the newest `count` that are neither `spared` nor corrupt. */
  async keep(count: number, spared: readonly number[] = []): Promise<number[]> {
    const removed = (await this.ids()).filter((id) => !spared.includes(id));
    if (removed.length <= count) return [];
    for (let kept = 0; kept < count && removed.length > 0;) {
      if ((await this.soundManifest(removed.pop()!)) !== null) kept++;
    }
    await this.#place.remove(removed.map(manifestKey));
    return removed;
  }

  /** Removes unreferenced chunks. Removes nothing while a manifest is corrupt, because it may yet be recovered. */
  async sweep(): Promise<void> {
    const needed = new Set<string>();
    await this.#place.syncRemovals(); // R2
    for (const id of await this.ids()) {
      const manifest = await this.soundManifest(id);
      if (manifest === null) return;
      for (const { hash } of chunksOf(manifest)) needed.add(chunkKey(hash));
    }
    const keys = await this.#place.list("chunks");
    await this.#place.remove(keys.filter((key) => CHUNK_KEY.test(key) && !needed.has(key)));
  }
}

function manifestKey(id: number): string {
  return `manifests/${id}.manifest`;
}

function chunkKey(hash: string): string {
  return `chunks/${hash.slice(0, 2)}/${hash}`;
}
