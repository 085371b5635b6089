import { DataDirectoryError, KafkaError } from "../../core/model/errors.ts";
import type { Cancel, Clock } from "../../io/clock.ts";
import type { Disk } from "../../io/disk.ts";
import { FileMemo } from "../../io/file_memo.ts";
import { keepProcessAlive } from "../../io/keep_alive.ts";
import { CLEAN_SHUTDOWN_FILE } from "../../storage/directory/clean_shutdown.ts";
import { ANY_NODE, inspectDirectory } from "../../storage/directory/directory_state.ts";
import { refuseMachine } from "../../storage/directory/machine_directory.ts";
import type { MetaProperties } from "../../storage/directory/meta_properties.ts";
import { StoredVerdicts } from "../../storage/directory/stored_verdicts.ts";
import { JournalFollower } from "../../storage/journal/journal_follower.ts";
import { METADATA_LOG_DIRECTORY } from "../../storage/log/directory_names.ts";
import { ForeignCheckpoints } from "../../storage/log/foreign_checkpoints.ts";
import { refuseLost, topicsWithoutMetadata } from "./lost_metadata.ts";
import type { MetadataImage } from "../metadata/image.ts";
import { loadMetadata } from "../metadata/log/metadata_reader.ts";

/** How often a waiting reader checks for new records: no more than a person notices. */
const POLL_MS = 20;
/** Every read asks for the metadata, which can be large. */
const IMAGE_TRUST_MS = 60_000;
const METADATA_READS_MAX = 3;

/**
 * What the readers of a data directory share while another process may own it. Its top-level files describe all
 * partitions, so reading them for each would take quadratic time. Errors: DataDirectoryError, DiskFault.
 */
export class ForeignDirectory {
  readonly dir: string;
  readonly image: FileMemo<MetadataImage>;
  /** For opening a partition. The owner replaces these files by renaming, which changes the directory's mtime. */
  readonly stored: FileMemo<StoredVerdicts>;
  /** For an open partition. */
  readonly checkpoints: ForeignCheckpoints;
  readonly journal: JournalFollower;
  /** Fsyncs a file or directory. Throws DiskFault. */
  readonly sync: (path: string) => void;
  readonly #disk: Disk;
  readonly #clock: Clock;
  readonly #polls = new Set<() => void>();
  #stopPolling: Cancel[] = [];
  #meta: MetaProperties | null = null;

  constructor(disk: Disk, clock: Clock, path: string, sync: (path: string) => void) {
    const dir = (this.dir = disk.realPath(path));
    const folder = `${dir}/${METADATA_LOG_DIRECTORY}`;
    const paths = () => [
      folder,
      ...(disk.isDirectory(folder) ? disk.list(folder) : []).map((name) => `${folder}/${name}`),
    ];
    this.image = new FileMemo({ disk, clock, paths, trustMs: IMAGE_TRUST_MS, load: () => this.#readImage() });
    this.stored = new FileMemo({ disk, clock, paths: () => [dir], load: () => new StoredVerdicts(disk, dir) });
    this.checkpoints = new ForeignCheckpoints(disk, clock, dir);
    this.journal = new JournalFollower(disk, clock, dir);
    this.sync = sync;
    this.#disk = disk;
    this.#clock = clock;
  }

  currentImage(): MetadataImage {
    for (let attempt = 1; ; attempt++) {
      try {
        return this.image.get();
      } catch (error) {
        // The owner may have replaced a file of the metadata while it was read.
        const isOfFiles = error instanceof KafkaError || error instanceof DataDirectoryError;
        if (!isOfFiles || attempt === METADATA_READS_MAX) throw error;
      }
    }
  }

  /** Valid once `image` has been read. */
  get meta(): MetaProperties {
    return this.#meta!;
  }

  /** Its last owner has closed it. One that was killed leaves no such evidence. */
  get isClosed(): boolean {
    return this.#disk.exists(`${this.dir}/${CLEAN_SHUTDOWN_FILE}`);
  }

  /** All polls share a timer, because a wake-up costs more than a check. They keep the process alive. */
  poll(check: () => void): Cancel {
    if (this.#polls.add(check).size === 1) {
      const checkAll = () => [...this.#polls].forEach((each) => this.#polls.has(each) && each());
      this.#stopPolling = [keepProcessAlive(), this.#clock.every(POLL_MS, checkAll)];
    }
    return () => {
      if (this.#polls.delete(check) && this.#polls.size === 0) for (const stop of this.#stopPolling) stop();
    };
  }

  #readImage(): MetadataImage {
    const disk = this.#disk;
    const { dir } = this;
    const { meta } = inspectDirectory(disk, dir, ANY_NODE);
    if (meta === null)
      throw new DataDirectoryError("FOREIGN", `${dir} holds no data directory: there is nothing to read`);
    this.#meta = meta;
    refuseMachine(disk, dir);
    refuseLost(dir, topicsWithoutMetadata(disk, dir));
    return loadMetadata(disk, `${dir}/${METADATA_LOG_DIRECTORY}`, null).image;
  }
}
