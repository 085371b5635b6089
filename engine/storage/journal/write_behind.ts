import { probe } from "../../core/base/probes.ts";
import { assert } from "../../core/base/assert.ts";
import { DiskFault } from "../../core/model/errors.ts";
import type { Problem } from "../../core/model/problem.ts";
import type { Cancel, Clock } from "../../io/clock.ts";
import type { DiskHealth, DiskFile } from "../../io/disk.ts";
import { SYNC_STAGE } from "../../io/disk_fault.ts";
import { andThen, attempt } from "../../io/file_steps.ts";
import { TailedFile } from "../segment/segment_file.ts";
import type { SegmentFile } from "../segment/segment_file.ts";
import type { TailHolder } from "../segment/syncer.ts";
import { HeldTail } from "./held_tail.ts";
import type { TailOwner } from "./held_tail.ts";
import { CHUNK_BYTES, TailMemory } from "./tail_memory.ts";

const FAILING_MS_MAX = 30_000;

/** See JournalSettings. */
interface WriteBehindSettings {
  readonly heldBytesMax: number;
  readonly pinnedBytesMax: number;
  readonly pinnedFromBytes: number;
  readonly pieceBytes: number;
  readonly writeBackBytesMin: number;
  readonly sweepMs: number;
}

/**
 * WriteBehind: keeps what journaled logs append in memory, and writes it to their segments in large pieces.
 *
 * Invariants:
 *  W1  `#tails` has a file exactly while bytes of it are held
 *  W2  held bytes are dropped unwritten only once the disk has latched or the journal has stopped: then the
 *      journal stays, and the next start replays it
 *  W3  a write ends at a batch boundary, because recovery treats a partial batch as corruption
 *
 * Owner: one Journal.
 */
export class WriteBehind implements TailHolder, TailOwner {
  readonly memory: TailMemory;
  readonly #disk: DiskHealth;
  readonly #clock: Clock;
  readonly #bytesMax: number;
  readonly #pinnedBytesMax: number;
  readonly #pieceBytes: number;
  readonly #writeBackBytesMin: number;
  readonly #sweepMs: number;
  readonly #tails = new Map<DiskFile, HeldTail>();
  #stopSweeping: Cancel | null = null;
  #isStopped = false;

  constructor(disk: DiskHealth, clock: Clock, settings: WriteBehindSettings) {
    this.#disk = disk;
    this.#clock = clock;
    this.#bytesMax = settings.heldBytesMax;
    this.#pinnedBytesMax = settings.pinnedBytesMax;
    this.memory = new TailMemory(settings.pinnedBytesMax, settings.pinnedFromBytes);
    this.#pieceBytes = settings.pieceBytes;
    this.#writeBackBytesMin = settings.writeBackBytesMin;
    this.#sweepMs = settings.sweepMs;
  }

  hold(file: DiskFile, pieces: readonly Uint8Array[], from: number, to: number): HeldTail | null {
    const { memory } = this;
    const hasRoom = memory.chunkBytes + (to - from) + 2 * CHUNK_BYTES <= this.#bytesMax;
    if (!hasRoom) probe("write-behind out of memory");
    if (!hasRoom || this.#isStopped) return null;
    if (2 * memory.newlyPinnedBytes > this.#pinnedBytesMax) this.#unpinSoon();
    const tail = this.#tails.get(file) ?? this.#open(file, from);
    if (tail.fault !== null) return null;
    assert(tail.to === from, "a write that does not follow the tail", from, tail.to);
    for (const piece of pieces) tail.add(piece);
    // Under memory pressure, smaller writes let many busy logs share the budget.
    const pieceBytes = 2 * memory.chunkBytes > this.#bytesMax ? 2 * CHUNK_BYTES : this.#pieceBytes;
    if (tail.durableTo - tail.from >= pieceBytes) this.#write(tail);
    return tail;
  }

  /** A journal block with the file's bytes up to `to` is durable. */
  journaled(file: SegmentFile, to: number): void {
    const tail = file instanceof TailedFile ? file.tail : null;
    if (tail instanceof HeldTail) tail.durableTo = to;
  }

  release(file: DiskFile): void {
    const tail = this.#tails.get(file);
    if (tail === undefined) return;
    try {
      if (!this.#isStopped) file.write(tail.piecesUpTo(tail.to), tail.from);
    } catch (error) {
      this.#latch(error);
    }
    tail.drop();
    this.#tails.delete(file);
  }

  *problems(): Generator<Problem, void, undefined> {
    for (const {
      fault,
      file: { path },
    } of this.#tails.values()) {
      if (fault instanceof DiskFault) yield { kind: "segment_not_written", reason: fault.message, path };
    }
  }

  stop(): void {
    this.#isStopped = true;
    this.#stopSweeping?.();
  }

  emptied({ file }: HeldTail): void {
    this.#tails.delete(file);
  }

  /** One batch of a slow partition keeps a whole buffer from being reused, so all tails that pin are written. */
  #unpinSoon(): void {
    this.memory.newlyPinnedBytes = 0;
    for (const tail of this.#tails.values()) if (tail.pinsBuffers && tail.fault === null) this.#write(tail);
  }

  #open(file: DiskFile, position: number): HeldTail {
    const tail = new HeldTail(this, file, position);
    this.#tails.set(file, tail);
    this.#sweepLater();
    return tail;
  }

  /**
   * Newer batches stay: the journal and the followers are about to read them, and if a kill tore their write, the
   * journal could not restore them. After a fault no append is held, so the retry has to write them all.
   */
  #write(tail: HeldTail): void {
    const end = tail.fault === null ? tail.durableTo : tail.to;
    if (end > tail.from && !tail.isWriting)
      void attempt(() => andThen(tail.writeOut(end), () => this.#writeBack(tail.file)), throwUnlessFault);
  }

  /**
   * Left to the kernel or to the next checkpoint, all segments would be written at once, and acks would wait for it.
   */
  #writeBack(file: DiskFile): void {
    file.writeBack(this.#writeBackBytesMin).catch(throwUnlessFault);
  }

  #sweepLater(): void {
    this.#stopSweeping ??= this.#clock.after(this.#sweepMs, () => this.#sweep());
  }

  #sweep(): void {
    this.#stopSweeping = null;
    this.memory.newlyPinnedBytes = 0;
    if (this.#tails.size === 0 || this.#disk.fault !== null) return this.memory.dropSpareChunks();
    for (const tail of this.#tails.values()) {
      if (tail.fault !== null && ++tail.failedSweeps * this.#sweepMs > FAILING_MS_MAX) return this.#latch(tail.fault);
      this.#write(tail);
    }
    this.#sweepLater();
  }

  /** Acknowledged records that cannot reach their segment are as grave as a failed fsync. */
  #latch(error: unknown): void {
    if (!(error instanceof DiskFault)) throw error;
    this.#disk.report(new DiskFault(SYNC_STAGE, error.path, error.systemCode, error));
  }
}

/** The tail keeps its fault, and the next sweep tries again. */
function throwUnlessFault(error: unknown): void {
  if (!(error instanceof DiskFault)) throw error;
}
