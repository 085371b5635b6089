import { type Pointer, toArrayBuffer } from "bun:ffi";
import { assert } from "../engine/core/base/assert.ts";
import type { ShimSymbols } from "./symbols.ts";

/** As `struct helper` in send_helper.c begins. */
const JOBS_MAX = 256;
const JOBS_BYTES = JOBS_MAX * 16;
const BYTES_MAX = 2 * 1024 * 1024;

/**
 * SendHelper: a SendRing whose first jobs a thread sends while more are written. See send_helper.c.
 *
 * From `offer` until `finish` returns, these jobs and their bytes must not change, and their sockets must
 * stay open.
 *
 * Owner: whoever opened it; closes it before its ring. Errors: results, one for each job.
 */
export class SendHelper {
  /** Memory of the shim, where SendRing.send takes arrays. Empty after `close`. */
  readonly jobs: Int32Array<ArrayBuffer>;
  readonly bytes: Uint8Array<ArrayBuffer>;
  readonly #c: ShimSymbols;
  readonly #address: number;
  #offered = 0;

  private constructor(symbols: ShimSymbols, address: number) {
    this.#c = symbols;
    this.#address = address;
    const memory = toArrayBuffer(address as Pointer, 0, JOBS_BYTES + BYTES_MAX);
    this.jobs = new Int32Array(memory, 0, JOBS_BYTES / Int32Array.BYTES_PER_ELEMENT);
    this.bytes = new Uint8Array(memory, JOBS_BYTES);
  }

  /** Null: there is no thread to be had. */
  static open(symbols: ShimSymbols, ringAddress: number): SendHelper | null {
    const address = symbols.mr_helper_open(ringAddress);
    return address < 0 ? null : new SendHelper(symbols, address);
  }

  /** The first `count` jobs may leave. */
  offer(count: number): void {
    this.#check(count);
    this.#offered = count;
    this.#c.mr_helper_offer(this.#address, count);
  }

  /** As SendRing.send, of the first `count` jobs. */
  finish(count: number): number {
    this.#check(count);
    this.#offered = 0;
    return this.#c.mr_helper_finish(this.#address, count);
  }

  close(): void {
    this.#check(0);
    this.bytes.buffer.transfer(0);
    this.#c.mr_helper_close(this.#address);
  }

  #check(count: number): void {
    assert(this.bytes.length > 0, "a helper used after close");
    assert(count >= this.#offered && count <= JOBS_MAX, "bad number of jobs", count, this.#offered);
  }
}
