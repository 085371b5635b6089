import { assert } from "../engine/core/base/assert.ts";
import type { ShimSymbols } from "./symbols.ts";
import { ThreadChannel } from "./thread_channel.ts";

/**
 * Syncs at one time: of one log there is one, and many logs share theirs. As many threads come, at most; up
 * to 8 (file_syncs.c).
 */
const SYNCS_MAX = 4;

export const DIRECT_ZERO_BYTES_MAX = 256 * 1024;

/** A write that bypasses the page cache. Address, position and both lengths are multiples of 4 KiB. */
export interface DirectWrite {
  readonly pages: Uint8Array;
  /** Zeros behind them, up to DIRECT_ZERO_BYTES_MAX. */
  readonly zeroBytes: number;
  readonly position: number;
}

const NO_WRITE: DirectWrite = { pages: new Uint8Array(0), zeroBytes: 0, position: 0 };

/**
 * SyncThreads: fdatasync beside the event loop. See file_syncs.c.
 *
 * Owner: the shim, for as long as the process lives. Errors: results.
 */
export class SyncThreads {
  readonly #c: ShimSymbols;
  readonly #address: number;
  readonly #channel: ThreadChannel;
  /** The one that worked last has the next turn: its thread is most likely still awake. */
  readonly #free = Array.from({ length: SYNCS_MAX }, (_, index) => SYNCS_MAX - 1 - index);
  /** Kept from the collector while a thread writes them. */
  readonly #writes: DirectWrite[] = [];
  readonly #done: ((result: number) => void)[] = [];

  private constructor(symbols: ShimSymbols, address: number) {
    this.#c = symbols;
    this.#address = address;
    this.#channel = new ThreadChannel(symbols.mr_file_syncs_channel(address), this.#finish);
  }

  /** Null: the system refuses. */
  static open(symbols: ShimSymbols): SyncThreads | null {
    const address = symbols.mr_file_syncs_open();
    return address < 0 ? null : new SyncThreads(symbols, address);
  }

  /** See Native.fdatasyncBeside. */
  sync(fd: number, done: (result: number) => void, write = NO_WRITE): boolean {
    const { pages, position, zeroBytes } = write;
    const slot = this.#free.pop();
    if (slot === undefined) return false;
    if (this.#c.mr_file_syncs_begin(this.#address, slot, fd, pages, pages.length, zeroBytes, position) < 0) {
      this.#free.push(slot);
      return false;
    }
    if (this.#free.length === SYNCS_MAX - 1) this.#channel.hold();
    this.#done[slot] = done;
    this.#writes[slot] = write;
    return true;
  }

  readonly #finish = (slot: number, result: number): void => {
    const done = this.#done[slot];
    assert(done !== undefined, "the result of no sync", slot);
    this.#free.push(slot);
    this.#writes[slot] = NO_WRITE;
    if (this.#free.length === SYNCS_MAX) this.#channel.release();
    done(result);
  };
}
