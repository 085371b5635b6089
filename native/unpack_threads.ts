import { JobKind } from "./io_threads.ts";
import type { Crew, IoThreads } from "./io_threads.ts";
import { PackedBlocks, UNPACKS_TO_MORE, UNPACK_ROOM_BYTES } from "./unpack.ts";
import type { UnpackJob } from "./unpack.ts";

/** Batches that are decompressed at one time; others wait. */
const THREADS = 2;
/** This is virtual size: only the pages that the largest batch has touched are resident. */
const PACKED_BYTES_MAX = 16 * 1024 * 1024;

class Slot {
  readonly blocks = new PackedBlocks();
  readonly bytes = new Uint8Array(PACKED_BYTES_MAX);
  readonly room = new Uint8Array(UNPACK_ROOM_BYTES);
}

/** UnpackThreads: decompresses and validates batches on I/O threads, in the order in which they came. */
export class UnpackThreads {
  readonly #threads: IoThreads;
  readonly #crew: Crew = { threads: [] };
  readonly #free: Slot[] = [];
  readonly #waiting: UnpackJob[] = [];
  #running = 0;

  constructor(threads: IoThreads) {
    this.#threads = threads;
  }

  /** Returns false if the batch is larger than a slot. */
  take(job: UnpackJob): boolean {
    if (job.packed.reduce((sum, { length }) => sum + length, 0) > PACKED_BYTES_MAX) return false;
    this.#waiting.push(job);
    this.#serve();
    return true;
  }

  #serve(): void {
    while (this.#running < THREADS && this.#waiting.length > 0) {
      const slot = this.#free.pop() ?? new Slot();
      const job = this.#waiting.shift()!;
      if (fill(slot, job)) this.#run(slot, job);
      else this.#free.push(slot);
    }
  }

  #run(slot: Slot, job: UnpackJob): void {
    const pieces = [bytesOf(job.walk.memory), slot.bytes, bytesOf(slot.blocks.memory), slot.room];
    this.#running++;
    this.#threads.run(this.#crew, THREADS, { kind: JobKind.UNPACK, length: slot.blocks.count, pieces }, (reason) => {
      this.#running--;
      this.#free.push(slot);
      this.#serve();
      job.done(reason < 0 ? UNPACKS_TO_MORE : reason); // without a thread, the caller falls back
    });
  }
}

/** Returns false if there is nothing to run, after calling the job's `done` or `failed`. */
function fill({ blocks, bytes }: Slot, job: UnpackJob): boolean {
  let length = 0;
  for (const piece of job.packed) {
    bytes.set(piece, length);
    length += piece.length;
  }
  blocks.clear();
  try {
    job.findBlocks(bytes.subarray(0, length), blocks);
  } catch (error) {
    job.failed(error);
    return false;
  }
  if (blocks.isBeyond) job.done(UNPACKS_TO_MORE);
  return !blocks.isBeyond;
}

function bytesOf({ buffer, byteLength, byteOffset }: Float64Array): Uint8Array {
  return new Uint8Array(buffer, byteOffset, byteLength);
}
