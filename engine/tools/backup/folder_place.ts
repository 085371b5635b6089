import { makeDirectories } from "../../cluster/store/held_directories.ts";
import { UsageError } from "../../core/model/errors.ts";
import type { Disk } from "../../io/disk.ts";
import { LOCK_FILE } from "../../storage/log/directory_names.ts";
import { SHARED_SYNC_MIN } from "../../storage/segment/syncer.ts";
import type { BackupPace } from "./backup_pace.ts";
import type { BackupLock, BackupPlace } from "./backup_place.ts";

const OWN_NAMES: readonly string[] = ["manifests", "chunks", LOCK_FILE, "lost+found"];

/** Errors: DiskFault. */
export class FolderPlace implements BackupPlace {
  readonly name: string;
  readonly #disk: Disk;
  readonly #paces: readonly BackupPace[];
  readonly #unsynced = new Set<string>();

  /** `paces`: of the data directories, for a folder that shares a volume with one of them. */
  constructor(disk: Disk, dir: string, paces: readonly BackupPace[] = []) {
    this.#paces = paces;
    this.#disk = disk;
    this.name = dir;
  }

  /** Creates the folder if it does not exist. */
  async lock(): Promise<BackupLock> {
    const disk = this.#disk;
    const dir = this.name;
    makeDirectories(disk, dir);
    const foreign = disk.list(dir).find((name) => !OWN_NAMES.includes(name));
    if (foreign !== undefined && !(await this.list("manifests")).some((key) => key.endsWith(".manifest"))) {
      throw new UsageError(`${dir} has no backups, and holds "${foreign}": name an empty folder`);
    }
    const lock = disk.lock(`${dir}/${LOCK_FILE}`);
    if (lock === null) throw new UsageError(`another backup writes to ${dir}: wait until it has ended`);
    for (const name of ["manifests", "chunks"]) disk.makeDirectory(`${dir}/${name}`);
    return { release: () => Promise.resolve(lock.release()) };
  }

  list(folder: string): Promise<string[]> {
    return Promise.resolve(this.#disk.isDirectory(this.#path(folder)) ? this.#keysBelow(folder) : []);
  }

  #keysBelow(folder: string): string[] {
    return this.#disk
      .listEntries(this.#path(folder))
      .flatMap(({ isDirectory, name }) => (isDirectory ? this.#keysBelow(`${folder}/${name}`) : `${folder}/${name}`));
  }

  sizeOf(key: string): Promise<number> {
    return Promise.resolve(this.#disk.fileSize(this.#path(key)));
  }

  async read(key: string): Promise<Uint8Array | null> {
    return this.#disk.readAll(this.#path(key));
  }

  /** Compares an existing file's content, because it may be corrupt or partly written by a killed run. */
  async add(key: string, bytes: Uint8Array): Promise<boolean> {
    const path = this.#path(key);
    const found = this.#disk.readAll(path);
    const isNew = found === null || Buffer.compare(found, bytes) !== 0;
    if (isNew) {
      this.#disk.makeDirectory(folderOf(path));
      const fileSystem = this.#disk.fileSystemOf?.(this.name) ?? NaN;
      const pace = this.#paces.find(({ dir }) => this.#disk.fileSystemOf?.(dir) === fileSystem);
      await writeFile(this.#disk, path, [bytes], pace);
    }
    this.#unsynced.add(path);
    return isNew;
  }

  async commit(key: string, bytes: Uint8Array): Promise<void> {
    const disk = this.#disk;
    const paths = [...this.#unsynced];
    if (paths.length < SHARED_SYNC_MIN || !(await disk.syncFileSystem())) {
      for (const path of paths) {
        const file = disk.file(path);
        await file.sync().finally(() => file.close());
      }
      for (const dir of new Set([...paths.map(folderOf), this.#path("chunks"), this.name])) disk.syncDirectory(dir);
    }
    disk.replaceFile(this.#path(key), bytes);
  }

  async remove(keys: readonly string[]): Promise<void> {
    for (const key of keys) this.#disk.remove(this.#path(key));
  }

  async syncRemovals(): Promise<void> {
    this.#disk.syncDirectory(this.#path("manifests"));
  }

  close(): void {}

  #path(key: string): string {
    return `${this.name}/${key}`;
  }
}

function folderOf(path: string): string {
  return path.slice(0, path.lastIndexOf("/"));
}

/** Replaces any existing file. It need not be durable afterwards. */
export async function writeFile(
  disk: Disk,
  path: string,
  pieces: Iterable<Uint8Array> | AsyncIterable<Uint8Array>,
  pace?: BackupPace,
): Promise<void> {
  disk.remove(path);
  const file = disk.file(path);
  try {
    file.create();
    let position = 0;
    for await (const piece of pieces) {
      if (pace !== undefined) await pace.write(file, piece, position);
      else if (piece.length > 0) file.write([piece], position);
      position += piece.length;
    }
  } finally {
    file.close();
  }
}
