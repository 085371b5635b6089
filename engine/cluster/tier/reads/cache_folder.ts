import { ErrorCode } from "../../../core/model/error_code.ts";
import { KafkaError } from "../../../core/model/errors.ts";
import { within } from "../../../io/async/wait.ts";
import { sha256 } from "../../../io/crypto/sha256.ts";
import type { Disk, DiskFile } from "../../../io/disk.ts";
import { META_PROPERTIES_FILE } from "../../../storage/directory/meta_properties.ts";
import { REMOTE_INDEX_DIRECTORY } from "../../../storage/log/directory_names.ts";
import { onlyKafkaErrors } from "../tier_context.ts";
import type { TierContext } from "../tier_context.ts";

export const CHECK_MS = 250;
/** Counted in checks, not time, so that a process pause is not mistaken for a disk stall. */
const STALLED_CHECKS = 40;
const REMOVAL_MS_MAX = 5_000;

/**
 * CacheFolder: a folder for the cache's files, all of which are this node's. It removes what a killed process
 * has left there. Its owner calls `look` every CHECK_MS while it is in use.
 *
 * Errors: promises reject with KafkaError.
 */
export class CacheFolder {
  readonly disk: Disk;
  readonly path: string;
  /** Whether the last attempt to create it has succeeded. */
  wasMade = false;
  readonly #context: TierContext;
  readonly #configured: string | null;
  readonly #emptied: Promise<unknown>;
  readonly #waiting = new Set<(error: KafkaError) => void>();
  /** Until the file is gone. */
  readonly #removals = new Map<DiskFile, Promise<void>>();
  #made: Promise<void> | null = null;
  /** The number of checks since the pending free space query began; 0 if none is pending. */
  #checks = 0;

  /** `configured` may be shared with other nodes and programs. Null: the first data directory. */
  constructor(context: TierContext, configured: string | null) {
    const { dir, environment, nodeId } = context.host;
    this.#context = context;
    this.#configured = configured;
    this.disk = configured === null ? environment.disk : environment.disk.sibling();
    this.path =
      configured === null
        ? `${dir}/${REMOTE_INDEX_DIRECTORY}`
        : `${configured}/millrace-${nodeId}-${fingerprint(environment.disk, dir)}`;
    this.#emptied = this.disk.removeLater(this.path).catch(onlyKafkaErrors);
  }

  get isAwaited(): boolean {
    return this.#waiting.size > 0;
  }

  /** Creates the folder, unless that is done. */
  make(): Promise<void> {
    return this.unlessStalled(() => (this.#made ??= this.#make()));
  }

  /** The folder was removed externally, so `make` must create it again. */
  noteMissing(): void {
    this.#made = null;
  }

  newFile(): DiskFile {
    return this.disk.file(`${this.path}/${this.#context.host.environment.random.uuid()}.tmp`);
  }

  removeFile(file: DiskFile): void {
    file.close();
    if (this.#context.isStopped) return; // shutdown removes the whole folder
    const removal = this.#context.transfers.removeChunk(file.path, { disk: this.disk });
    this.#removals.set(file, removal);
    void removal.then(() => this.#removals.delete(file), onlyKafkaErrors);
  }

  /** Waits for the removals that are under way, and repeats those that have failed. */
  async finishRemovals(): Promise<void> {
    for (const file of [...this.#removals.keys()]) {
      await this.unlessStalled(async () => {
        await this.#removals.get(file)?.catch(() => (this.removeFile(file), this.#removals.get(file)));
      });
    }
  }

  freeBytes(): Promise<number> {
    return this.#context.transfers.freeBytes(this.path, { disk: this.disk });
  }

  /** Detects a disk stall: the free space query queues behind a hung write, but not behind a slow object store. */
  look(onFreeBytes: (bytes: number) => void): void {
    const { isStopped } = this.#context;
    if (!isStopped && this.#checks++ === 0) {
      void this.freeBytes()
        .then(onFreeBytes, onlyKafkaErrors)
        .finally(() => (this.#checks = 0));
    }
    if (this.#checks <= STALLED_CHECKS && !isStopped) return;
    for (const reject of this.#waiting) reject(this.#stalled());
  }

  /** Rejects if the disk stalls, without cancelling `work`. */
  async unlessStalled<Result>(work: () => Promise<Result>): Promise<Result> {
    if (this.#checks > STALLED_CHECKS) throw this.#stalled();
    const { promise, reject, resolve } = Promise.withResolvers<Result>();
    this.#waiting.add(reject);
    work().then(resolve, reject);
    return promise.finally(() => this.#waiting.delete(reject));
  }

  /** Never rejects: the next start removes what is left. */
  async remove(): Promise<void> {
    this.#made = null;
    await within(this.#context.clock, REMOVAL_MS_MAX, this.disk.removeLater(this.path).catch(onlyKafkaErrors));
  }

  async #make(): Promise<void> {
    const { host, transfers } = this.#context;
    if (host.environment.disk.hasThreads && !this.disk.hasThreads) this.disk.useThreads(() => null);
    try {
      await this.#emptied;
      for (const path of this.#configured === null ? [this.path] : [this.#configured, this.path]) {
        await transfers.makeCacheFolder(path, { disk: this.disk });
      }
      this.wasMade = true;
    } catch (error) {
      this.wasMade = false;
      this.#made = null;
      throw error;
    }
  }

  #stalled(): KafkaError {
    return new KafkaError(ErrorCode.KAFKA_STORAGE_ERROR, `the disk of the cache in ${this.path} does not respond`);
  }
}

/** Nodes in containers have the same path, and a copy of a data directory has the same IDs. */
function fingerprint(disk: Disk, dir: string): string {
  try {
    const ids = disk.readAll(`${dir}/${META_PROPERTIES_FILE}`) ?? "";
    return sha256(`${disk.realPath(dir)} ${sha256(ids)}`).slice(0, 16);
  } catch (error) {
    onlyKafkaErrors(error);
    return sha256(dir).slice(0, 16);
  }
}
