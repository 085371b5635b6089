import { ignore } from "../../io/async/wait.ts";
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
  readonly #load: () => Promise<void>;

  /** `load` is by default to read the bytes around `position`. */
  constructor(file: DiskFile, position: number, load = () => file.warm(position, COLD_READ_BYTES)) {
    super(`${file.path} is not in the page cache at byte ${position}`);
    this.#load = load;
  }

  /** Never rejects: what goes wrong is met again by the next look. */
  warm(): Promise<void> {
    return this.#load().catch(ignore);
  }
}
