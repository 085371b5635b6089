import { assert } from "../engine/core/base/assert.ts";
import { SendHelper } from "./send_helper.ts";
import type { ShimSymbols } from "./symbols.ts";

/** As in send_ring.c. */
export const RING_JOBS_MAX = 256;
export const RING_JOB_WORDS = 4;

/**
 * SendRing: bytes for many sockets in one system call. See send_ring.c.
 *
 * Owner: whoever opened it, on one thread; closes it. Errors: results, one for each job.
 */
export class SendRing {
  readonly #c: ShimSymbols;
  readonly #address: number;
  #isClosed = false;

  private constructor(symbols: ShimSymbols, address: number) {
    this.#c = symbols;
    this.#address = address;
  }

  /** Null: the system has none, or forbids it. */
  static open(symbols: ShimSymbols): SendRing | null {
    const address = symbols.mr_ring_open();
    return address < 0 ? null : new SendRing(symbols, address);
  }

  /**
   * `jobs` holds four numbers for each: the socket, where its bytes begin, how many there are; and then what
   * became of them, a count or -errno. Returns how many jobs did not leave whole.
   */
  send(bytes: Uint8Array, jobs: Int32Array, count: number): number {
    assert(!this.#isClosed, "a ring used after close");
    assert(count > 0 && count <= RING_JOBS_MAX, "bad number of jobs", count);
    assert(count * RING_JOB_WORDS <= jobs.length, "jobs beyond their array", count, jobs.length);
    return this.#c.mr_ring_send(this.#address, bytes, jobs, count);
  }

  /** Null: there is no thread to be had. */
  openHelper(): SendHelper | null {
    assert(!this.#isClosed, "a ring used after close");
    return SendHelper.open(this.#c, this.#address);
  }

  close(): void {
    assert(!this.#isClosed, "a ring closed twice");
    this.#isClosed = true;
    this.#c.mr_ring_close(this.#address);
  }
}
