import { assert } from "../../engine/core/base/assert.ts";
import { shim } from "./addon.ts";
import { Doorbell } from "./doorbell.ts";

const RESULT_BYTES = 2 * Int32Array.BYTES_PER_ELEMENT;
const RESULTS_A_TURN = 128;

/** See bun/thread_channel.ts. */
export class ThreadChannel {
  readonly #fd: number;
  readonly #onResult: (slot: number, result: number) => void;
  readonly #doorbell: Doorbell;
  readonly #bytes = new Uint8Array(RESULTS_A_TURN * RESULT_BYTES);
  readonly #words = new Int32Array(this.#bytes.buffer);

  constructor(fd: number, onResult: (slot: number, result: number) => void) {
    this.#fd = fd;
    this.#onResult = onResult;
    this.#doorbell = new Doorbell(shim(), fd, () => this.#read());
    this.release();
  }

  hold(): void {
    this.#doorbell.hold(true);
  }

  release(): void {
    this.#doorbell.hold(false);
  }

  close(): void {
    this.#doorbell.close();
    shim().mr_close(this.#fd);
  }

  #read(): void {
    const count = Math.max(0, shim().mr_recv(this.#fd, this.#bytes, 0, this.#bytes.length));
    assert(count % RESULT_BYTES === 0, "part of a result", count);
    for (let at = 0; at < count / 4; at += 2) this.#onResult(this.#words[at]!, this.#words[at + 1]!);
  }
}
