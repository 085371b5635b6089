import { Semaphore } from "../async/semaphore.ts";
import type { DiskFile, FileReader } from "../disk.ts";
import { FIRST_PACE, allowedRate, guaranteedRate, isFast, nextPace, stepBytesOf } from "./background_pace.ts";
import { commitOf, transferOf } from "./volume.ts";
import type { Volume, VolumeWork } from "./volume.ts";

/** A job's own sleep, which its stop may end early or reject. */
export type Sleep = (ms: number) => Promise<void>;

/** A segment is one. Asking the file for its size could make the event loop wait for the disk. */
export interface SizedFile {
  readonly file: Pick<FileReader, "isResident" | "warm">;
  readonly readableBytes: number;
}

export interface BackgroundOptions {
  readonly volume: Pick<Volume, "estimate">;
  readonly nowMs: () => number;
  /** Changes whenever the volume has served an ack. It is polled, so that an ack costs nothing here. */
  readonly ackCount: () => number;
  /** True: no job may wait, because it may be the one that frees space. */
  readonly isUrgent?: () => boolean;
}

/** Without an ack for this long, nobody is left to yield to. */
const QUIET_MS = 3_000;
/** Timers are this coarse, so a step may make up for as much. */
const TIMER_MS = 2;
/** Twice the largest readahead that distributions set. */
const LEAD_BYTES = 8 << 20;
const WRITE_TRIPS = commitOf([0]).trips;

/**
 * Background: the gate through which compaction, the scrub, moves, uploads and backups reach one volume. Cold reads and
 * writes share one rate (background_pace.ts), and take turns. Unless it `isPacing`, each call does its work at once
 * and in one piece.
 *
 * Errors: those of the work, and of the job's `sleep`.
 */
export class Background {
  readonly #options: BackgroundOptions;
  readonly #turns = new Semaphore(1);
  #pace = FIRST_PACE;
  /** When the rate has paid for all steps so far. */
  #paidUntilMs = 0;
  #notedAcks = 0;
  #seenAcks = 0;
  #ackSeenMs = -Infinity;

  constructor(options: BackgroundOptions) {
    this.#options = options;
  }

  /** For an ack that `ackCount` does not show. */
  noteAck(): void {
    this.#notedAcks++;
  }

  get isPacing(): boolean {
    const { ackCount, isUrgent, volume } = this.#options;
    const nowMs = this.#options.nowMs();
    const acks = ackCount() + this.#notedAcks;
    if (acks !== this.#seenAcks) [this.#seenAcks, this.#ackSeenMs] = [acks, nowMs];
    return nowMs - this.#ackSeenMs < QUIET_MS && isUrgent?.() !== true && !isFast(volume.estimate, nowMs);
  }

  /** The size of the next write that should be fsynced. */
  get writeBytes(): number {
    return this.#stepBytes(WRITE_TRIPS);
  }

  /** One read from the device. */
  read<Result>(bytes: number, sleep: Sleep, read: () => Promise<Result>): Promise<Result> {
    return this.isPacing ? this.#step(transferOf(bytes), false, sleep, read) : read();
  }

  /**
   * Reads what is missing of the range into the page cache. The kernel's readahead would spend megabytes past the gate,
   * so a paced job stays ahead of it. It reads from the far end, because a cached page can start a readahead too.
   */
  async warm(source: SizedFile, position: number, length: number, sleep: Sleep): Promise<void> {
    const { file } = source;
    if (!this.isPacing) return file.isResident(position, length) ? undefined : file.warm(position, length);
    for (let end = endOfLead(source, position, length); end > position && !file.isResident(position, end - position);) {
      const from = Math.max(position, end - this.#stepBytes(1));
      const bytes = end - from;
      if (!file.isResident(from, bytes)) await this.read(bytes, sleep, () => file.warm(from, bytes, true));
      end = from;
    }
  }

  /** Fsyncs a job's output once its dirty bytes make a step. Resolves to what the job counts on from. */
  async writeBack(file: Pick<DiskFile, "sync">, dirtyBytes: number, sleep: Sleep): Promise<number> {
    if (!this.isPacing) return 0;
    // Jobs write whole batches or buffers, and rounding up would double their steps.
    if (2 * dirtyBytes < this.writeBytes) return dirtyBytes;
    await this.#step(commitOf([dirtyBytes]), true, sleep, () => file.sync());
    return 0;
  }

  /** For a write that has begun without the gate, and ends with `durable`. Returns when the next one may begin. */
  charge(bytes: number, durable: Promise<void>): number {
    const work = commitOf([bytes]);
    this.#timed(work, true, durable).catch(() => {}); // its writer handles the failure
    return (this.#paidUntilMs = this.#paidWith(bytes));
  }

  #step<Result>(work: VolumeWork, isWrite: boolean, sleep: Sleep, run: () => Promise<Result>): Promise<Result> {
    return this.#turns.run(async () => {
      const nowMs = this.#options.nowMs();
      const debtMs = this.#paidUntilMs - nowMs;
      // However much was charged, the steps get the guaranteed share.
      const waitMsMax = work.bytes / guaranteedRate(this.#pace, this.#options.volume.estimate, nowMs);
      if (debtMs <= waitMsMax) this.#paidUntilMs = this.#paidWith(work.bytes);
      if (debtMs >= 1) await sleep(Math.min(debtMs, waitMsMax));
      return this.#timed(work, isWrite, run());
    });
  }

  async #timed<Result>(work: VolumeWork, isWrite: boolean, running: Promise<Result>): Promise<Result> {
    const startMs = this.#options.nowMs();
    const result = await running;
    const endMs = this.#options.nowMs();
    const step = { ...work, isWrite, endMs, tookMs: endMs - startMs };
    this.#pace = nextPace(this.#pace, step, this.#options.volume.estimate);
    return result;
  }

  #paidWith(bytes: number): number {
    return Math.max(this.#paidUntilMs, this.#options.nowMs() - TIMER_MS) + bytes / this.#rate;
  }

  #stepBytes(trips: number): number {
    return stepBytesOf(this.#rate, this.#options.volume.estimate.latencyMs, trips);
  }

  get #rate(): number {
    return allowedRate(this.#pace, this.#options.volume.estimate, this.#options.nowMs());
  }
}

/** Whether a paced `warm` has anything to read. */
export function isCold(source: SizedFile, position: number, length: number): boolean {
  const end = endOfLead(source, position, length);
  return end > position && !source.file.isResident(position, end - position);
}

function endOfLead({ readableBytes }: SizedFile, position: number, length: number): number {
  return Math.min(readableBytes, position + length + LEAD_BYTES);
}
