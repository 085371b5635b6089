import { ignore } from "../../io/async/wait.ts";
import type { FileReader } from "../../io/disk.ts";

/** Around a header that is read in: others that the same walk passes lie within it, mostly. */
const COLD_READ_BYTES = 64 * 1024;

/** After so many looks the next one waits for the disk: pages may go as fast as they were read in. */
export const COLD_LOOKS_MAX = 8;

/**
 * A read cannot be planned yet: the reader waits for `load`, then plans again. Lookups throw it, and a
 * Partition returns it in its plan.
 */
export class PendingRead extends Error {
  /** A disk read starts with `load`. A download is already running, and wakes the partition's waiters. */
  readonly source: "disk" | "remote";
  /** Only a download rejects, with KafkaError. The next plan runs into a disk's error again. */
  readonly load: () => Promise<void>;

  private constructor(source: "disk" | "remote", load: () => Promise<void>) {
    super(`a read waits for ${source} storage`);
    this.source = source;
    this.load = load;
  }

  static onDisk(load: () => Promise<void>): PendingRead {
    return new PendingRead("disk", () => load().catch(ignore));
  }

  static onPage(file: FileReader, position: number): PendingRead {
    return PendingRead.onDisk(() => file.warm(position, COLD_READ_BYTES));
  }

  static onDownload(download: Promise<void>): PendingRead {
    return new PendingRead("remote", () => download);
  }
}
