import { DiskFault } from "../../core/model/errors.ts";
import { Lifetime } from "../../io/async/lifetime.ts";
import { Semaphore } from "../../io/async/semaphore.ts";
import type { Logger } from "../../io/logger.ts";
import type { Log } from "../log/log.ts";
import type { LogEnvironment } from "../segment/log_environment.ts";

export interface DoomedFolder {
  readonly partition: number;
  readonly log: Log | null;
}

/** The folders of deleted partitions of one topic. */
export interface Deletion {
  readonly topic: string;
  readonly folders: readonly DoomedFolder[];
  /** A partition's folder, and the name that it is to get. */
  readonly pathsOf: (partition: number) => { readonly from: string; readonly to: string };
}

/** All folders of a topic are due at the same time, and others need the runtime's threads too. */
const REMOVALS_AT_ONCE = 2;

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
  readonly #renaming = new Set<Promise<void>>();
  /** How many of those each topic has, by its name in lower case. */
  readonly #renamingCounts = new Map<string, number>();
  readonly #removals = new Semaphore(REMOVALS_AT_ONCE);
  readonly #lifetime: Lifetime;

  constructor(options: DeletedFoldersOptions) {
    this.#lifetime = new Lifetime(options.environment.clock);
    this.#options = options;
  }

  /** Renames on I/O threads. Once the renames are durable, `then` receives the folders that failed. */
  rename(deletion: Deletion, then: (left: DoomedFolder[]) => void): void {
    const counts = this.#renamingCounts;
    const name = deletion.topic.toLowerCase();
    counts.set(name, (counts.get(name) ?? 0) + 1);
    const renaming = this.#rename(deletion)
      .then(then)
      .finally(() => {
        this.#renaming.delete(renaming);
        if (counts.get(name) === 1) counts.delete(name);
        else counts.set(name, counts.get(name)! - 1);
      });
    this.#renaming.add(renaming);
  }

  async #rename({ folders, pathsOf, topic }: Deletion): Promise<DoomedFolder[]> {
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
    const renamed: { readonly log: Log | null; readonly to: string }[] = [];
    for (const folder of folders) {
      const { log, partition } = folder;
      const { from, to } = pathsOf(partition);
      await log?.quiet();
      try {
        if ((await disk.statSoon(from)) === null) {
          log?.closeFiles();
          continue;
        }
        await disk.renameSoon(from, to);
        this.#keep(to, log);
        renamed.push({ log, to });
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
    return this.#renamingCounts.size > 0 && this.#renamingCounts.has(topic.toLowerCase());
  }

  /** Resolves when all renames requested so far have finished. */
  renamed(): Promise<unknown> {
    return Promise.all(this.#renaming);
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
    const remove = async (): Promise<void> => (this.#lifetime.isStopped ? undefined : this.remove(path));
    this.#lifetime.after(delayMs, () => void this.#removals.run(remove));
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
