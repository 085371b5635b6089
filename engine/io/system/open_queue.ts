import type { DescriptorPool } from "./disk_descriptors.ts";

/** One disk reserves at most 1/POOL_SHARE of the pool's descriptors. */
const POOL_SHARE = 8;

/**
 * OpenQueue: starts asynchronous work that opens a descriptor only when the pool has room for it.
 *
 * One piece of work can always run, so a disk waits only for its own calls, which the stall watch sees, and
 * never for the descriptors that a hung disk holds. Owner: one NodeDisk.
 */
export class OpenQueue {
  readonly #pool: DescriptorPool;
  readonly #waiting: (() => void)[] = [];
  #running = 0;

  constructor(pool: DescriptorPool) {
    this.#pool = pool;
  }

  /** `work` opens one descriptor at most, and does not wait for other work of this queue. */
  async run<Result>(work: () => Promise<Result>): Promise<Result> {
    if (this.#waiting.length > 0 || !this.#reserve()) {
      await new Promise<void>((start) => this.#waiting.push(start));
    }
    try {
      return await work();
    } finally {
      this.#running--;
      this.#pool.unreserve();
      while (this.#waiting.length > 0 && this.#reserve()) this.#waiting.shift()!();
    }
  }

  #reserve(): boolean {
    if (this.#running >= this.#pool.limit / POOL_SHARE) return false;
    if (!this.#pool.freeOne() && this.#running > 0) return false;
    this.#pool.reserve();
    this.#running++;
    return true;
  }
}
