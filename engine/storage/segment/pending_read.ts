import { DiskFault } from "../../core/model/errors.ts";
import { ignore } from "../../io/async/wait.ts";
import { FILE_CLOSED } from "../../io/disk.ts";
import type { FileReader } from "../../io/disk.ts";

/** Around a header that is read in: others that the same walk passes lie within it, mostly. */
const COLD_READ_BYTES = 64 * 1024;

/** After so many looks the next one waits for the disk: pages may go as fast as they were read in. */
export const COLD_LOOKS_MAX = 8;

/** A reader that must never wait on the event loop gives up after so many. A download takes one for each step. */
export const LOOKS_MAX = 256;

/**
 * A read cannot be planned yet: the reader waits for `load`, then plans again. Lookups throw it, and a
 * Partition returns it in its plan.
 */
export class PendingRead extends Error {
  /** A disk read starts with `load`. A download is already running, and wakes the partition's waiters. */
  readonly source: "disk" | "remote";
  readonly #load: () => Promise<void>;

  private constructor(source: "disk" | "remote", load: () => Promise<void>) {
    super(`a read waits for ${source} storage`);
    this.source = source;
    this.#load = load;
  }

  static onDisk(load: () => Promise<void>): PendingRead {
    return new PendingRead("disk", load);
  }

  static onPage(file: FileReader, position: number, length: number): PendingRead {
    return PendingRead.onDisk(() => file.warm(position, Math.max(COLD_READ_BYTES, length)));
  }

  static onDownload(download: Promise<void>): PendingRead {
    return new PendingRead("remote", () => download);
  }

  /** For a reader whose last look waits for the disk, and meets its error then. A download rejects with KafkaError. */
  load(): Promise<void> {
    return this.source === "disk" ? this.#load().catch(ignore) : this.#load();
  }

  /** Also rejects with the disk's error, unless the file was replaced: the next plan does not need it. */
  async loadOrFail(): Promise<void> {
    try {
      await this.#load();
    } catch (error) {
      if (!(error instanceof DiskFault && error.systemCode === FILE_CLOSED)) throw error;
    }
  }
}
