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
 *  R1  a manifest gets its name when all its chunks are durable
 *  R2  a chunk goes only when no durable manifest names it
 *  R3  only the holder of the lock changes anything
 *
 * Errors: those of its place; DataDirectoryError for what is damaged; UsageError for a wrong folder.
 */
export class Repository {
  readonly name: string;
  /** Written by this object. */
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
    return keys.flatMap((key) => MANIFEST_KEY.exec(key)?.[1] ?? []).map(Number).sort((a, b) => a - b);
  }

  async manifest(id: number): Promise<Manifest> {
    const bytes = await this.#place.read(manifestKey(id));
    if (bytes !== null) return parseManifest(`${this.name}/${manifestKey(id)}`, bytes);
    throw new UsageError(`${this.name} has no backup ${id}: see \`millrace backup --list\``);
  }

  /** Null: it is damaged. */
  async soundManifest(id: number): Promise<Manifest | null> {
    try {
      return await this.manifest(id);
    } catch (error) {
      if (error instanceof DataDirectoryError && error.code === "DAMAGED") return null;
      throw error;
    }
  }

  /** By their sizes alone. */
  async hasAll(chunks: readonly Chunk[]): Promise<boolean> {
    for (const { bytes, hash } of chunks) {
      if (await this.#place.sizeOf(chunkKey(hash)) !== bytes) return false;
    }
    return true;
  }

  async read({ hash }: Chunk): Promise<Uint8Array> {
    const bytes = await this.#place.read(chunkKey(hash));
    if (bytes !== null && sha256(bytes) === hash) return bytes;
    const what = bytes === null ? "is missing" : "does not match its checksum";
    throw new DataDirectoryError("DAMAGED", `${this.name}/${chunkKey(hash)} ${what}`);
  }

  /** In order, with the next ones on their way. */
  async *readEach(chunks: readonly Chunk[]): AsyncGenerator<Uint8Array> {
    const reads: Promise<Uint8Array>[] = [];
    for (const chunk of chunks) {
      reads.push(this.read(chunk));
      reads.at(-1)!.catch(() => {}); // it is awaited in its turn, or not needed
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

  /** Removes all but the newest `count` backups, and resolves to the ids that went. */
  async keep(count: number): Promise<number[]> {
    const removed = (await this.ids()).slice(0, -count);
    await this.#place.remove(removed.map(manifestKey));
    return removed;
  }

  /** Removes chunks that no backup needs. None while a manifest is damaged: it may be put back. */
  async sweep(): Promise<void> {
    const needed = new Set<string>();
    await this.#place.settleRemovals(); // R2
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
