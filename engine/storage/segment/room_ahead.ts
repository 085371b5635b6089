import type { DiskFile } from "../../io/disk.ts";
import * as step from "../../io/file_steps.ts";
import type { Steps } from "../../io/file_steps.ts";

/** Smaller files get none: the file system has little to do with them. */
const ROOM_FROM_BYTES = 1 << 20;

/** A file grows by so much at most before more is reserved. */
const ROOM_STEP_BYTES_MAX = 64 << 20;

/**
 * So much is left when more is asked for: what a fast writer appends while the file is written back
 * (disk_node_file.ts), when nothing can be reserved without waiting.
 */
const ROOM_LEFT_BYTES_MAX = 32 << 20;

/**
 * RoomAhead: blocks reserved behind the end of a file whose writes are acknowledged from the page cache.
 *
 *   0 |-- batches --|-- reserved --|
 *                  end        #reservedBytes        the file is as long as its batches
 *
 * Without them the file system decides where bytes go when it writes them back, and holds a lock of the
 * file while it does: an append waits for that, for as long as the device is busy. Sixteen files that grew at
 * once stalled their writer for up to a second (bench/load, "produce-256k-16p"). An append to reserved blocks
 * needs no such lock, and costs a third less.
 *
 * Owner: one ActiveSegment.
 */
export class RoomAhead {
  #reservedBytes: number;
  /** Up to where nobody needs to ask again, whatever the answer was. */
  #askedBytes = 0;

  /** `openedBytes`: what the file held already. Whoever wrote it may have been killed, and left room. */
  constructor(openedBytes: number) {
    this.#reservedBytes = openedBytes >= ROOM_FROM_BYTES ? Infinity : 0;
  }

  /** Whether something is, or may be, reserved behind `endBytes`. */
  isBehind(endBytes: number): boolean {
    return this.#reservedBytes > endBytes;
  }

  /** Whether `prepare` may have something to do. */
  isDue(nextBytes: number, segmentBytes: number): boolean {
    return nextBytes >= ROOM_FROM_BYTES && this.#askedBytes < Math.min(segmentBytes, neededFor(nextBytes));
  }

  /** Before a file that ends at `endBytes` grows to `nextBytes`, and to `segmentBytes` at most. */
  *prepare(file: DiskFile, endBytes: number, nextBytes: number, segmentBytes: number): Steps {
    if (!this.isDue(nextBytes, segmentBytes)) return;
    const needed = neededFor(nextBytes);
    let unit = ROOM_FROM_BYTES;
    while (unit < needed && unit < ROOM_STEP_BYTES_MAX) unit *= 2;
    const wanted = Math.min(Math.ceil(needed / unit) * unit, segmentBytes);
    if (wanted <= endBytes) return;
    const answer = yield* step.waitFor(file.reserveSoon(endBytes, wanted - endBytes));
    if (answer === "later") return;
    this.#askedBytes = wanted;
    if (answer === "made") this.#reservedBytes = wanted;
  }

  /** The file was cut to its batches. */
  cut(): void {
    this.#reservedBytes = 0;
    this.#askedBytes = 0;
  }
}

function neededFor(nextBytes: number): number {
  return nextBytes + Math.min(nextBytes / 4, ROOM_LEFT_BYTES_MAX);
}
