import type { Disk, DiskLock } from "../../io/disk.ts";
import { sha256 } from "../../io/crypto/sha256.ts";
import { LOCK_FILE } from "../../storage/log/directory_names.ts";
import { SHARED_SYNC_MIN } from "../../storage/segment/syncer.ts";
import { DataDirectoryError, UsageError } from "../../core/model/errors.ts";
import { makeDirectories } from "../../cluster/store/held_directories.ts";
import { chunksOf, formatManifest, parseManifest } from "./manifest.ts";
import type { Chunk, Manifest } from "./manifest.ts";

const OWN_NAMES: readonly string[] = ["manifests", "chunks", LOCK_FILE, "lost+found"];
const MANIFEST_NAME = /^(\d+)\.manifest$/;

/**
 * Repository: the folder with the backups of one node.
 *
 *   manifests/7.manifest     backup 7
 *   chunks/ab/ab12...        bytes, by their SHA-256
 *
 * Invariants:
 *  R1  a manifest gets its name when all its chunks are on the device
 *  R2  a chunk goes only when no manifest on the device names it
 *  R3  only the holder of the lock changes anything
 *
 * Errors: DiskFault; DataDirectoryError for what is damaged; UsageError for a wrong folder.
 */
export class Repository {
  readonly dir: string;
  /** Written by this object. */
  addedBytes = 0;
  readonly #disk: Disk;
  readonly #unsynced = new Set<string>();

  constructor(disk: Disk, dir: string) {
    this.#disk = disk;
    this.dir = dir;
  }

  /** Makes the folder where there is none. */
  lock(): DiskLock {
    const disk = this.#disk;
    makeDirectories(disk, this.dir);
    const foreign = disk.list(this.dir).find((name) => !OWN_NAMES.includes(name));
    if (foreign !== undefined && this.ids().length === 0) {
      throw new UsageError(`${this.dir} has no backups, and holds "${foreign}": name an empty folder`);
    }
    const lock = disk.lock(`${this.dir}/${LOCK_FILE}`);
    if (lock === null) throw new UsageError(`another backup writes to ${this.dir}: wait until it has ended`);
    for (const name of ["manifests", "chunks"]) disk.makeDirectory(`${this.dir}/${name}`);
    return lock;
  }

  /** Oldest first. */
  ids(): number[] {
    const dir = `${this.dir}/manifests`;
    const names = this.#disk.isDirectory(dir) ? this.#disk.list(dir) : [];
    return names.flatMap((name) => MANIFEST_NAME.exec(name)?.[1] ?? []).map(Number).sort((a, b) => a - b);
  }

  manifest(id: number): Manifest {
    const bytes = this.#disk.readAll(this.#manifestPath(id));
    if (bytes !== null) return parseManifest(this.#manifestPath(id), bytes);
    throw new UsageError(`${this.dir} has no backup ${id}: see \`millrace backup --list\``);
  }

  /** Null: it is damaged. */
  soundManifest(id: number): Manifest | null {
    try {
      return this.manifest(id);
    } catch (error) {
      if (error instanceof DataDirectoryError && error.code === "DAMAGED") return null;
      throw error;
    }
  }

  /** By its size alone. */
  has({ bytes, hash }: Chunk): boolean {
    return this.#disk.fileSize(this.#chunkPath(hash)) === bytes;
  }

  read({ hash }: Chunk): Uint8Array {
    const bytes = this.#disk.readAll(this.#chunkPath(hash));
    if (bytes !== null && sha256(bytes) === hash) return bytes;
    const what = bytes === null ? "is missing" : "does not match its checksum";
    throw new DataDirectoryError("DAMAGED", `${this.#chunkPath(hash)} ${what}`);
  }

  /** A chunk that is there is compared: it may be damaged, or half written by a run that was killed. */
  put(bytes: Uint8Array): Chunk {
    const hash = sha256(bytes);
    const path = this.#chunkPath(hash);
    const found = this.#disk.readAll(path);
    if (found === null || Buffer.compare(found, bytes) !== 0) {
      this.#disk.makeDirectory(folderOf(path));
      writeFile(this.#disk, path, [bytes]);
      this.addedBytes += bytes.length;
    }
    this.#unsynced.add(path);
    return { hash, bytes: bytes.length };
  }

  /** Resolves with the id of the backup. */
  async commit(manifest: Manifest): Promise<number> {
    const disk = this.#disk;
    const paths = [...this.#unsynced];
    if (paths.length < SHARED_SYNC_MIN || !await disk.syncFileSystem()) {
      for (const path of paths) {
        const file = disk.file(path);
        await file.sync().finally(() => file.close());
      }
      for (const dir of new Set([...paths.map(folderOf), `${this.dir}/chunks`, this.dir])) {
        disk.syncDirectory(dir);
      }
    }
    const id = (this.ids().at(-1) ?? 0) + 1;
    disk.replaceFile(this.#manifestPath(id), formatManifest(manifest));
    return id;
  }

  /** Removes all but the newest `count` backups, and returns the ids that went. */
  keep(count: number): number[] {
    const removed = this.ids().slice(0, -count);
    for (const id of removed) this.#disk.remove(this.#manifestPath(id));
    return removed;
  }

  /** Removes chunks that no backup needs. None while a manifest is damaged: it may be put back. */
  sweep(): void {
    const needed = new Set<string>();
    this.#disk.syncDirectory(`${this.dir}/manifests`); // R2
    for (const id of this.ids()) {
      const manifest = this.soundManifest(id);
      if (manifest === null) return;
      for (const { hash } of chunksOf(manifest)) needed.add(hash);
    }
    for (const { isDirectory, name: folder } of this.#disk.listEntries(`${this.dir}/chunks`)) {
      for (const name of isDirectory ? this.#disk.list(`${this.dir}/chunks/${folder}`) : []) {
        if (/^[0-9a-f]{64}$/.test(name) && !needed.has(name)) this.#disk.remove(this.#chunkPath(name));
      }
    }
  }

  #manifestPath(id: number): string {
    return `${this.dir}/manifests/${id}.manifest`;
  }

  #chunkPath(hash: string): string {
    return `${this.dir}/chunks/${hash.slice(0, 2)}/${hash}`;
  }
}

function folderOf(path: string): string {
  return path.slice(0, path.lastIndexOf("/"));
}

/** In place of what is there, and not synced. */
export function writeFile(disk: Disk, path: string, pieces: Iterable<Uint8Array>): void {
  disk.remove(path);
  const file = disk.file(path);
  try {
    file.create();
    let position = 0;
    for (const piece of pieces) {
      if (piece.length > 0) file.write([piece], position);
      position += piece.length;
    }
  } finally {
    file.close();
  }
}
