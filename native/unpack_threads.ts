import { assert } from "../engine/core/base/assert.ts";
import { memoryAt } from "./builtins.ts";
import { WALK_WORDS } from "./record_walk.ts";
import type { ShimSymbols } from "./symbols.ts";
import { ThreadChannel } from "./runtime.ts";
import { BLOCKS_MAX, PackedBlocks, UNPACKS_TO_MORE } from "./unpack.ts";
import type { UnpackJob } from "./unpack.ts";
import { FEWER_THREADS, noteRefusal } from "./refusals.ts";
import { errnoName } from "./errno.ts";

/** Batches that are unpacked at one time; others wait. Up to 8 (unpack.c). */
const THREADS = 2;
/** Address space, of which only as much becomes memory as the largest batch took. */
const PACKED_BYTES_MAX = 16 * 1024 * 1024;
/** Of struct unpack_job: the walk, then the blocks, then the compressed records. */
const BLOCKS_AT = 256;
const BLOCKS_BYTES = BLOCKS_MAX * 32;

interface Slot {
  readonly number: number;
  readonly walk: Float64Array;
  readonly blocks: PackedBlocks;
  readonly bytes: Uint8Array;
  job: UnpackJob | null;
}

/**
 * UnpackThreads: unpacks and walks batches beside the event loop, in the order in which they came: unpack.c.
 *
 * Owner: the shim, until `close`. Errors: results. What is unpacked at one time is bounded
 * by the number of threads; whoever comes later waits, with nothing but the bytes that arrived.
 */
export class UnpackThreads {
  readonly #c: ShimSymbols;
  readonly #address: number;
  readonly #channel: ThreadChannel;
  readonly #slots: Slot[] = [];
  /** The one that worked last has the next turn: its thread is most likely still awake. */
  readonly #free: Slot[] = [];
  readonly #waiting: UnpackJob[] = [];
  #running = 0;
  #isClosing = false;

  private constructor(symbols: ShimSymbols, address: number) {
    this.#c = symbols;
    this.#address = address;
    this.#channel = new ThreadChannel(symbols.mr_unpackers_channel(address), this.#finish);
  }

  /** Null: the system refuses. */
  static open(symbols: ShimSymbols): UnpackThreads | null {
    const address = symbols.mr_unpackers_open();
    if (address < 0) return null;
    const threads = new UnpackThreads(symbols, address);
    if (threads.#addSlot()) return threads;
    threads.close();
    return null;
  }

  /** Ends the threads once the jobs that it has taken are done. It must get no more. */
  close(): void {
    this.#isClosing = true;
    if (this.#running > 0) return;
    this.#channel.close();
    this.#c.mr_unpackers_close(this.#address);
  }

  /** False: it is larger than a slot. */
  take(job: UnpackJob): boolean {
    if (totalBytes(job.packed) > PACKED_BYTES_MAX) return false;
    if (this.#free.length === 0 && this.#slots.length < THREADS) this.#addSlot();
    const slot = this.#free.pop();
    if (slot === undefined) this.#waiting.push(job);
    else if (!this.#begin(slot, job)) this.#free.push(slot);
    return true;
  }

  #addSlot(): boolean {
    const number = this.#slots.length;
    const address = this.#c.mr_unpackers_start(this.#address, number, PACKED_BYTES_MAX);
    if (address < 0) {
      noteRefusal("a decompression thread", errnoName(address), FEWER_THREADS);
      return false;
    }
    const memory = memoryAt(address, BLOCKS_AT + BLOCKS_BYTES + PACKED_BYTES_MAX);
    const slot = {
      number,
      walk: new Float64Array(memory, 0, WALK_WORDS),
      blocks: new PackedBlocks(new Float64Array(memory, BLOCKS_AT, BLOCKS_BYTES / 8)),
      bytes: new Uint8Array(memory, BLOCKS_AT + BLOCKS_BYTES),
      job: null,
    };
    this.#slots.push(slot);
    this.#free.push(slot);
    return true;
  }

  /** False: the slot is still free, and the job has heard why. */
  #begin(slot: Slot, job: UnpackJob): boolean {
    let length = 0;
    for (const piece of job.packed) {
      slot.bytes.set(piece, length);
      length += piece.length;
    }
    slot.blocks.clear();
    try {
      job.findBlocks(slot.bytes.subarray(0, length), slot.blocks);
    } catch (error) {
      job.failed(error);
      return false;
    }
    if (slot.blocks.isBeyond) {
      job.done(UNPACKS_TO_MORE);
      return false;
    }
    slot.walk.set(job.walk.memory);
    slot.job = job;
    this.#c.mr_unpackers_begin(this.#address, slot.number, slot.blocks.count);
    if (this.#running++ === 0) this.#channel.hold();
    return true;
  }

  readonly #finish = (number: number, reason: number): void => {
    const slot = this.#slots[number]!;
    const { job } = slot;
    assert(job !== null, "the result of no batch", number);
    job.walk.memory.set(slot.walk);
    slot.job = null;
    this.#goOn(slot);
    if (--this.#running === 0) this.#channel.release();
    if (this.#isClosing) this.close();
    job.done(reason);
  };

  #goOn(slot: Slot): void {
    for (let next = this.#waiting.shift(); next !== undefined; next = this.#waiting.shift()) {
      if (this.#begin(slot, next)) return;
    }
    this.#free.push(slot);
  }
}

function totalBytes(pieces: readonly Uint8Array[]): number {
  return pieces.reduce((sum, { length }) => sum + length, 0);
}
