import type { DirectReader, Disk } from "../../io/disk.ts";
import type { SegmentFile } from "../segment/segment_file.ts";
import type { ScrubTarget } from "./scrub_targets.ts";

/**
 * Reads a segment for the scrub: from the device, past the page cache. Only what is cached of an active
 * segment is read from the cache, because a direct read holds the file's lock, and appends would wait for it.
 */
export class SegmentReader {
  /** Null: all of it is read from the device. */
  readonly #cached: SegmentFile | null;
  readonly #file: SegmentFile | null;
  readonly #direct: DirectReader;
  #buffer: Uint8Array = new Uint8Array(0);

  constructor(disk: Disk, target: ScrubTarget) {
    this.#cached = target.isActive && disk.knowsPageCache ? target.file : null;
    this.#file = target.file;
    this.#direct = disk.directReader(target.path);
  }

  isCached(position: number, length: number): boolean {
    return this.#cached?.isResident(position, length) === true;
  }

  /** See ReadBytes. */
  async read(position: number, length: number): Promise<Uint8Array> {
    const file = this.#cached;
    if (file === null || !this.isCached(position, length)) {
      return this.#file?.readFromDevice(this.#direct, position, length) ?? this.#direct.read(position, length);
    }
    if (this.#buffer.length < length) this.#buffer = new Uint8Array(length);
    return this.#buffer.subarray(0, file.read(this.#buffer, 0, length, position));
  }

  close(): void {
    this.#direct.close();
  }
}
