import type { DiskFile } from "../../io/disk.ts";

/** Around a header that is read in: others that the same walk passes lie within it, mostly. */
const COLD_READ_BYTES = 64 * 1024;

/** After so many looks the next one waits for the disk: pages may go as fast as they were read in. */
export const COLD_LOOKS_MAX = 8;

/**
 * Thrown instead of waiting for the disk: what was looked for is not in the page cache. Whoever asked not to
 * wait reads it in, off the loop, and asks again.
 */
export class ColdRead extends Error {
  readonly #file: DiskFile;
  readonly #position: number;

  constructor(file: DiskFile, position: number) {
    super(`${file.path} is not in the page cache at byte ${position}`);
    this.#file = file;
    this.#position = position;
  }

  /** Never rejects: what goes wrong is met again by the next look. */
  warm(): Promise<void> {
    return this.#file.warm(this.#position, COLD_READ_BYTES).catch(ignore);
  }
}

function ignore(): void {}
