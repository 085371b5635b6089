import { DiskFault } from "../../core/model/errors.ts";
import { FILE_CLOSED } from "../../io/disk.ts";
import type { FileReader, Soon } from "../../io/disk.ts";
import { attempt } from "../../io/file_steps.ts";

/** Around a header that is read in: others that the same walk passes lie within it, mostly. */
const COLD_READ_BYTES = 64 * 1024;

/** A reader that must never wait on the event loop gives up after so many. A download takes one for each step. */
export const LOOKS_MAX = 256;

/**
 * A read cannot be planned yet: the reader waits for `loadOrFail`, then plans again. Lookups throw it, and a
 * Partition returns it in its plan.
 */
export class PendingRead extends Error {
  /** A disk read starts with `loadOrFail`. A download is already running, and wakes the partition's waiters. */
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

  /** Rejects with the download's or the disk's error, unless the file was replaced: the next plan does not need it. */
  async loadOrFail(): Promise<void> {
    try {
      await this.#load();
    } catch (error) {
      if (!(error instanceof DiskFault && error.systemCode === FILE_CLOSED)) throw error;
    }
  }
}

/** Like `file.read`, but throws a PendingRead that loads `loadBytes` or more where that would wait for the disk. */
export function readCachedOrThrow(
  file: FileReader,
  target: Uint8Array,
  length: number,
  position: number,
  loadBytes = COLD_READ_BYTES,
): number {
  const count = file.readCached(target, 0, length, position);
  if (count === length || (count >= 0 && file.readCached(target, count, 1, position + count) === 0)) return count;
  throw PendingRead.onDisk(() => file.warm(position, Math.max(loadBytes, length)));
}

/** Nothing is wrong with the data, so the caller tries again later, as after any fault that does not latch. */
export class PagesEvicted extends DiskFault {
  constructor(name: string) {
    super("read", name, "EAGAIN");
    this.message += ": its pages leave the page cache as fast as they are read";
  }
}

/** Repeats `look` after each PendingRead that it throws. Rejects like `loadOrFail`, or with PagesEvicted for `name`. */
export function whenLoaded<Result>(name: string, look: () => Soon<Result>, loadCount = 0): Soon<Result> {
  return attempt(look, (error) => {
    if (!(error instanceof PendingRead)) throw error;
    if (loadCount === LOOKS_MAX) throw new PagesEvicted(name);
    return error.loadOrFail().then(() => whenLoaded(name, look, loadCount + 1));
  });
}
