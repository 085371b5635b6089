import { assert } from "../engine/core/base/assert.ts";
import type { ShimSymbols } from "./symbols.ts";
import { ThreadChannel } from "./thread_channel.ts";

/**
 * Syncs at one time: of one log there is one, and many logs share theirs. As many threads come, at most; up
 * to 8 (file_syncs.c).
 */
const SYNCS_MAX = 4;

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
  sync(fd: number, done: (result: number) => void): boolean {
    const slot = this.#free.pop();
    if (slot === undefined) return false;
    if (this.#c.mr_file_syncs_begin(this.#address, slot, fd) < 0) {
      this.#free.push(slot);
      return false;
    }
    if (this.#free.length === SYNCS_MAX - 1) this.#channel.hold();
    this.#done[slot] = done;
    return true;
  }

  readonly #finish = (slot: number, result: number): void => {
    const done = this.#done[slot];
    assert(done !== undefined, "the result of no sync", slot);
    this.#free.push(slot);
    if (this.#free.length === SYNCS_MAX) this.#channel.release();
    done(result);
  };
}
