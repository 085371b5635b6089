import { DiskFault } from "../../core/model/errors.ts";
import { Lifetime } from "../../io/async/lifetime.ts";
import type { Logger } from "../../io/logger.ts";
import type { Log } from "../log/log.ts";
import type { LogEnvironment } from "../segment/log_environment.ts";

/** The folder of a deleted partition, and the name that it is to get. */
export interface DoomedFolder {
  readonly partition: number;
  readonly log: Log | null;
  readonly from: string;
  readonly to: string;
}

export interface DeletedFoldersOptions {
  readonly environment: LogEnvironment;
  readonly logger: Logger;
  readonly dir: string;
  /** log.segment.delete.delay.ms, for a folder whose log is not open. */
  readonly delayMs: number;
  /** Called when removal fails. The folder keeps its `-delete` name. */
  readonly onLeft: (path: string) => void;
}

/**
 * DeletedFolders: takes the folders of deleted partitions off the disk. They are renamed at once, and removed
 * after a delay in which readers may finish.
 *
 * Owner: one LogDirectory. Errors: logged; the next start finds what is left.
 */
export class DeletedFolders {
  readonly #options: DeletedFoldersOptions;
  /** Keyed by new path. The log keeps its files open for reads in flight. */
  readonly #renamed = new Map<string, Log | null>();
  /** Maps each pending rename to its topic. */
  readonly #renaming = new Map<Promise<void>, string>();
  readonly #lifetime: Lifetime;

  constructor(options: DeletedFoldersOptions) {
    this.#lifetime = new Lifetime(options.environment.clock);
    this.#options = options;
  }

  /** Renames on I/O threads. Once the renames are durable, `then` receives the folders that failed. */
  rename(topic: string, folders: readonly DoomedFolder[], then: (left: DoomedFolder[]) => void): void {
    const renaming = this.#rename(topic, folders)
      .then(then)
      .finally(() => this.#renaming.delete(renaming));
    this.#renaming.set(renaming, topic);
  }

  async #rename(topic: string, folders: readonly DoomedFolder[]): Promise<DoomedFolder[]> {
    const {
      dir,
      environment: { disk },
      logger,
    } = this.#options;
    const failed = (error: unknown): void => {
      if (!(error instanceof DiskFault)) throw error;
      logger.error("a deleted topic's directories remain", { topic, reason: error.message });
    };
    const left: DoomedFolder[] = [];
    const renamed: DoomedFolder[] = [];
    for (const folder of folders) {
      const { from, log, to } = folder;
      await log?.quiet();
      try {
        if ((await disk.statSoon(from)) === null) {
          log?.closeFiles();
          continue;
        }
        await disk.renameSoon(from, to);
        this.#keep(to, log);
        renamed.push(folder);
      } catch (error) {
        log?.closeFiles();
        if (left.push(folder) === 1) failed(error);
      }
    }
    await disk.syncDirectoryLater(dir).catch(failed);
    // Not earlier: a crash could bring a folder back under its live name, without some of its files.
    for (const { log, to } of renamed) this.#removeLater(to, log);
    return left;
  }

  /** Ignores case, as the file system may. */
  isRenaming(topic: string): boolean {
    return this.#renaming.values().some((name) => name.toLowerCase() === topic.toLowerCase());
  }

  /** Resolves when all renames requested so far have finished. */
  renamed(): Promise<unknown> {
    return Promise.all(this.#renaming.keys());
  }

  /** Schedules the removal of a folder that already has its `-delete` name. */
  add(path: string, log: Log | null): void {
    this.#keep(path, log);
    this.#removeLater(path, log);
  }

  #keep(path: string, log: Log | null): void {
    log?.movedTo(path);
    this.#renamed.set(path, log);
  }

  #removeLater(path: string, log: Log | null): void {
    const delayMs = log?.config.fileDeleteDelayMs ?? this.#options.delayMs;
    this.#lifetime.after(delayMs, () => void this.remove(path));
  }

  async remove(path: string): Promise<void> {
    const {
      environment: { disk },
      logger,
      onLeft,
    } = this.#options;
    this.#renamed.get(path)?.closeFiles();
    this.#renamed.delete(path);
    try {
      await disk.removeLater(path);
    } catch (error) {
      logger.warn("deleted partition could not be removed", { path, reason: String(error) });
      onLeft(path);
    }
  }

  /** Cancels the removal timers. */
  stop(): void {
    this.#lifetime.stop();
  }

  async removeAll(): Promise<void> {
    for (const path of [...this.#renamed.keys()]) await this.remove(path);
  }
}
