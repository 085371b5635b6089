import { assert } from "../engine/core/base/assert.ts";
import type { ShimSymbols } from "./symbols.ts";

/** As in socket_set.c. */
const READABLE_MAX = 256;
const WAIT_US_MAX = 999_999;

/**
 * SocketSet: tells which of many sockets can be read.
 *
 * Owner: whoever opened it; closes it, which leaves the sockets as they are. Errors: results.
 */
export class SocketSet {
  /** Descriptors, as `findReadable` wrote them. */
  readonly readable = new Int32Array(READABLE_MAX);
  readonly #c: ShimSymbols;
  readonly #wakerFd: number;
  #descriptor: number;

  private constructor(symbols: ShimSymbols, descriptor: number, wakerFd: number) {
    this.#c = symbols;
    this.#descriptor = descriptor;
    this.#wakerFd = wakerFd;
  }

  /** Null: the process has no descriptor left. */
  static open(symbols: ShimSymbols, wakerFd: number): SocketSet | null {
    const descriptor = symbols.mr_set_open();
    return descriptor < 0 ? null : new SocketSet(symbols, descriptor, wakerFd);
  }

  /** False: the system refuses. */
  add(socketFd: number): boolean {
    return this.#c.mr_set_change(this.#descriptor, socketFd, 1) === 0;
  }

  delete(socketFd: number): void {
    this.#c.mr_set_change(this.#descriptor, socketFd, 0);
  }

  /** How many have bytes, an end or an error. While none has, the thread waits, for at most `waitUs`. */
  findReadable(waitUs: number): number {
    assert(waitUs >= 0 && waitUs <= WAIT_US_MAX, "bad time to wait", waitUs);
    return this.#c.mr_set_readable(this.#descriptor, this.readable, waitUs, this.#wakerFd);
  }

  close(): void {
    assert(this.#descriptor >= 0, "a set of sockets closed twice");
    this.#c.mr_close(this.#descriptor);
    this.#descriptor = -1;
  }
}
