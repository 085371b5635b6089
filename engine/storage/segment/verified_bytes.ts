import { assert } from "../../core/base/assert.ts";
import { partitionPoint } from "../../core/base/partition_point.ts";
import type { Offset } from "../../core/model/offsets.ts";
import type { DiskFile } from "../../io/disk.ts";

/** A place between two batches of a file. */
export interface Boundary {
  readonly position: number;
  /** No later batch has a lower offset. */
  readonly nextOffset: Offset;
  /** Of the batch before it, if that is known. */
  readonly epoch?: number | undefined;
}

/** Whole batches, from `start` to the boundary. */
export interface Run {
  start: number;
  position: number;
  nextOffset: Offset;
  epoch: number | undefined;
}

type WatchedFile = Pick<DiskFile, "mayBeReloaded" | "watchOpens" | "isWatched">;

/** A smaller file gets no watch, because verifying it again costs little. */
const WATCHED_BYTES_MIN = 256 * 1024;
/** It gets one after all if it is verified again this often in a second. */
const WATCHED_RECHECKS_MIN = 256;
/** Each scattered read leaves a run. */
const RUNS_MAX = 1024;
/** A run is forgotten as a whole, so it stops growing at this size. */
const RUN_BYTES_MAX = 4 * 1024 * 1024;
/** Readers retry at once, and must not have the same bad batch read each time. */
export const DAMAGED_FOR_MS = 5_000;

/**
 * VerifiedBytes: the batches of one file that are known to be intact in the page cache, because this process has
 * written or verified them, and has seen none of them evicted since. Cached alone is not enough: the kernel's
 * readahead and other readers bring in pages that nobody has verified. If that may have been another process,
 * `advanceTo`, `covers` and `add` forget everything.
 *
 * Owner: a segment's file, which reports every read that may go to the disk. `advanceTo` tells it the time.
 */
export class VerifiedBytes {
  readonly #file: WatchedFile;
  /** Ascending, and without overlaps. */
  #runs: Run[] = [];
  /** The adjacent runs that `endFrom` has found last. One fetch asks several times, and most ask the same. */
  #known: Run | null = null;
  #nowMs = 0;
  #watchedFrom = 0;
  #recheckCount = 0;
  #staysUnwatched = false;
  #damage: { readonly position: number; readonly sinceMs: number } | null = null;

  constructor(file: WatchedFile) {
    this.#file = file;
  }

  /** Another process may have reloaded the verified bytes below it unnoticed. */
  get unwatchedBelow(): number {
    return this.#file.isWatched ? this.#watchedFrom : Infinity;
  }

  /** The last verification has left the file without a watch, so the next will most likely hold for one response. */
  get staysUnwatched(): boolean {
    return this.#staysUnwatched;
  }

  noteRecheck(): void {
    this.#recheckCount++;
  }

  /** Where the last verification has met a bad batch, or -1. */
  get damagedAt(): number {
    return this.#damage?.position ?? -1;
  }

  set damagedAt(position: number) {
    this.#damage = position < 0 ? null : { position, sinceMs: this.#nowMs };
  }

  advanceTo(nowMs: number): void {
    this.#nowMs = nowMs;
    if (this.#damage !== null && nowMs - this.#damage.sinceMs >= DAMAGED_FOR_MS) this.#damage = null;
    this.#forgetIfReloaded();
  }

  #forgetIfReloaded(): void {
    if (!this.#file.mayBeReloaded()) return;
    this.forget(0, Infinity);
    if (this.#recheckCount < WATCHED_RECHECKS_MIN) this.#recheckCount = 0;
  }

  /** The run that has this byte, if it is verified. */
  runAt(position: number): Readonly<Run> | null {
    const index = this.#indexAt(position);
    return index >= 0 && this.#runs[index]!.position > position ? this.#runs[index]! : null;
  }

  /** Where the verified batches end that go on from this byte. Null: the byte is not verified. */
  endFrom(position: number): Boundary | null {
    const known = this.#known;
    if (known !== null && known.start <= position && position < known.position) return known;
    const runs = this.#runs;
    let index = this.#indexAt(position);
    if (index < 0 || runs[index]!.position <= position) return null;
    const { start } = runs[index]!;
    while (index + 1 < runs.length && runs[index + 1]!.start === runs[index]!.position) index++;
    const last = runs[index]!;
    this.#known = { start, position: last.position, nextOffset: last.nextOffset, epoch: last.epoch };
    return this.#known;
  }

  covers(start: number, end: number): boolean {
    this.#forgetIfReloaded();
    return (this.endFrom(start)?.position ?? start) >= end;
  }

  add(start: number, end: number, nextOffset: Offset, epoch?: number): void {
    assert(start < end, "no bytes were verified", start, end);
    this.#forgetIfReloaded();
    if (this.#runs.length >= RUNS_MAX) this.#runs = [];
    this.#known = null;
    if (!this.#file.isWatched && (end >= WATCHED_BYTES_MIN || this.#recheckCount >= WATCHED_RECHECKS_MIN)) {
      this.#watchedFrom = this.#runs.at(-1)?.position ?? 0;
      this.#file.watchOpens();
    }
    this.#staysUnwatched = !this.#file.isWatched;
    const runs = this.#runs;
    let index = this.#indexAt(start);
    const before = index < 0 || runs[index]!.position < start ? null : runs[index]!;
    if (before !== null && before.position >= end) return;
    if (before !== null && end - before.start <= RUN_BYTES_MAX) {
      before.position = end;
      before.nextOffset = nextOffset;
      before.epoch = epoch;
    } else {
      runs.splice(++index, 0, { start: before?.position ?? start, position: end, nextOffset, epoch });
    }
    while (index + 1 < runs.length && runs[index + 1]!.start < end) {
      if (runs[index + 1]!.position <= end) runs.splice(index + 1, 1);
      else runs[index + 1]!.start = end;
    }
  }

  /** Forgets each run that has bytes in [start, end), unless `isKept` says so of those bytes. */
  forget(start: number, end: number, isKept?: (from: number, length: number, run: Readonly<Run>) => boolean): void {
    if (this.#runs.length === 0) return;
    this.#known = null;
    this.#runs = this.#runs.filter((run) => {
      const from = Math.max(start, run.start);
      const length = Math.min(end, run.position) - from;
      return length <= 0 || isKept?.(from, length, run) === true;
    });
  }

  /** The last run that starts at or before `position`, or -1. Most reads and all writes are at the end. */
  #indexAt(position: number): number {
    const runs = this.#runs;
    if (runs.length === 0 || runs[runs.length - 1]!.start <= position) return runs.length - 1;
    return partitionPoint(runs.length, (index) => runs[index]!.start <= position) - 1;
  }
}
