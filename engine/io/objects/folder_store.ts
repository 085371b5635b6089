import * as fs from "node:fs/promises";
import { basename, dirname, join, relative, resolve } from "node:path";
import { flushDrive } from "../../../native/drive_cache.ts";
import { DIRECTORY_MODE, FILE_MODE } from "../../../native/file_modes.ts";
import { ObjectStoreError, rangesOf } from "../object_store.ts";
import type { ByteRange, ByteSource, ListedObject, ObjectStore } from "../object_store.ts";
import type { Random } from "../random.ts";
import { IS_WINDOWS, withSlashes } from "../system/windows_paths.ts";

const WRITE_BYTES = 4 * 1024 * 1024;
const CREATE_ATTEMPTS_MAX = 20;
const UNFINISHED = ".unfinished-";

/** Stores one file per object, like the plugin's FileSystemStorage. No call blocks the event loop. */
export class FolderStore implements ObjectStore {
  readonly name: string;
  readonly #random: Random;
  #isClosed = false;

  constructor(root: string, random: Random) {
    this.name = resolve(root);
    this.#random = random;
  }

  put(key: string, source: ByteSource): Promise<void> {
    return this.#at(key, async (path) => {
      const temporary = path + UNFINISHED + this.#random.uuid();
      const file = await create(temporary);
      try {
        for (const range of rangesOf(source.sizeBytes, WRITE_BYTES)) await file.writeFile(await source.read(range));
        await sync(file);
        await fs.rename(temporary, path);
      } catch (error) {
        await fs.rm(temporary, { force: true });
        throw error;
      } finally {
        await file.close();
      }
      // Another call may have made the folders, and not have synced them yet.
      for (let dir = dirname(path); dir.startsWith(this.name) && dir !== dirname(dir); dir = dirname(dir))
        await syncFolder(dir).catch(noneIfMissing); // the object may be removed already
      await syncFolder(dirname(this.name));
    });
  }

  get(key: string, range?: ByteRange): Promise<Uint8Array> {
    const read = async (path: string): Promise<Uint8Array> => {
      if (range === undefined) return fs.readFile(path);
      const file = await fs.open(path);
      const bytes = new Uint8Array(range.length);
      const { bytesRead } = await file.read(bytes, 0, range.length, range.position).finally(() => file.close());
      if (bytesRead < range.length) throw new ObjectStoreError(`${path} is shorter than it should be`);
      return bytes;
    };
    return this.#at(key, read, true);
  }

  remove(key: string): Promise<void> {
    return this.#at(key, async (path) => {
      await fs.rm(path, { force: true });
      // `rmdir` fails on a non-empty directory, which ends the pruning.
      for (let dir = dirname(path); dir !== this.name; dir = dirname(dir)) {
        if (
          !(await fs.rmdir(dir).then(
            () => true,
            () => false,
          ))
        )
          return;
      }
    });
  }

  removeUnfinished(key: string): Promise<void> {
    return this.#at(key, async (path) => {
      const names = await fs.readdir(dirname(path)).catch(noneIfMissing);
      for (const name of names.filter((each) => each.startsWith(basename(path) + UNFINISHED))) {
        await fs.rm(join(dirname(path), name), { force: true });
      }
    });
  }

  async *list(folder: string): AsyncGenerator<ListedObject> {
    // One folder at a time: a recursive `readdir` fails as a whole when a folder below it vanishes.
    const read = (path: string) => fs.readdir(path, { withFileTypes: true }).catch(noneIfMissing);
    for (const entry of await this.#at(folder, read)) {
      const key = withSlashes(relative(this.name, join(this.name, folder, entry.name)));
      if (entry.isDirectory()) yield* this.list(`${key}/`);
      if (!entry.isFile() || entry.name.includes(UNFINISHED)) continue;
      yield* await this.#at(key, (path) => fs.stat(path).then(({ size }) => [{ key, sizeBytes: size }], noneIfMissing));
    }
  }

  close(): void {
    this.#isClosed = true;
  }

  async #at<Result>(key: string, work: (path: string) => Promise<Result>, isGet = false): Promise<Result> {
    const path = join(this.name, key);
    if (this.#isClosed) throw new ObjectStoreError(`${this.name} is closed`);
    if (withSlashes(key).split("/").includes("..")) throw new ObjectStoreError(`${key} is outside of ${this.name}`);
    try {
      return await work(path);
    } catch (error) {
      const { code, syscall } = error as NodeJS.ErrnoException;
      if (syscall === undefined) throw error;
      throw new ObjectStoreError(`${syscall} ${path}: ${code}`, isGet && code === "ENOENT");
    }
  }
}

/** Until the file is in it, a `remove` of another key may prune the folder. */
async function create(path: string): Promise<fs.FileHandle> {
  for (let attempt = 1; ; attempt++) {
    try {
      await fs.mkdir(dirname(path), { recursive: true, mode: DIRECTORY_MODE });
      return await fs.open(path, "wx", FILE_MODE);
    } catch (error) {
      // A recursive `mkdir` fails with EEXIST if an existing directory is removed during the call.
      const isRace = /^(ENOENT|EEXIST)$/.test((error as NodeJS.ErrnoException).code ?? "");
      if (!isRace || attempt === CREATE_ATTEMPTS_MAX) throw error;
    }
  }
}

async function sync(file: fs.FileHandle): Promise<void> {
  await file.sync();
  flushDrive(file.fd);
}

async function syncFolder(path: string): Promise<void> {
  if (IS_WINDOWS) return; // it has no fsync for a directory
  const folder = await fs.open(path);
  await sync(folder).finally(() => folder.close());
}

function noneIfMissing(error: NodeJS.ErrnoException): never[] {
  if (error.code === "ENOENT") return [];
  throw error;
}
