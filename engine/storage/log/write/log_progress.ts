import { assert } from "../../../core/base/assert.ts";
import type { Offset } from "../../../core/model/offsets.ts";
import type { ProducerState } from "../../producers/producer_state.ts";
import type { KnownPosition } from "../read_planner.ts";

const NOWHERE: KnownPosition = { offset: -1 as Offset, file: null, position: 0 };

export interface LogListener {
  /** The stable offset or the log start has moved. Also called once at the end. */
  onLogMoved(): void;
  /** A failed write has taken the log's end back, and no offset has been assigned again yet. */
  onLogUndone?(error: Error): void;
}

interface ProgressingLog {
  readonly producers: ProducerState;
  activate(): void;
}

/** Tells a log's partition how far it can be read, and follows the high watermark that results. */
export class LogProgress {
  /** Other replicas decide what is committed. Followers read what is written, so the listener hears of each write. */
  sharesCommits = false;
  /** Where the high watermark lies in its segment, when that is known. */
  committedPosition: KnownPosition = NOWHERE;
  readonly #log: ProgressingLog;
  /** The ends of recent writes, oldest first. The high watermark will be one of them. */
  #ends: KnownPosition[] | null = null;
  #stableOffset: Offset;
  #listener: LogListener | null = null;

  constructor(log: ProgressingLog, stableOffset: Offset) {
    this.#log = log;
    this.#stableOffset = stableOffset;
    this.commitTo(stableOffset);
  }

  listen(listener: LogListener): void {
    assert(this.#listener === null, "a log has one listener");
    this.#listener = listener;
    this.#log.activate(); // the partition decides the high watermark from now on
  }

  undone(error: Error): void {
    this.#listener?.onLogUndone?.(error);
  }

  startMoved(): void {
    this.#listener?.onLogMoved();
  }

  /** `end` is null for a write that is stable at once. */
  wrote(end: KnownPosition | null, stableOffset: Offset): void {
    if (end !== null) (this.#ends ??= []).push(end);
    if (stableOffset > this.#stableOffset) this.stableAt(stableOffset);
    else if (this.sharesCommits) this.#listener?.onLogMoved();
  }

  stableAt(stableOffset: Offset): void {
    if (stableOffset <= this.#stableOffset) return;
    this.#stableOffset = stableOffset;
    if (!this.sharesCommits) this.commitTo(stableOffset);
    this.#listener?.onLogMoved();
  }

  /** This replica is the only one again. */
  commitAlone(): void {
    this.sharesCommits = false;
    this.commitTo(this.#stableOffset);
  }

  /** Readers see all below it, so the transactions that end there have ended for them. */
  commitTo(highWatermark: Offset): void {
    const ends = this.#ends;
    while (ends !== null && ends.length > 0 && ends[0]!.offset <= highWatermark) this.committedPosition = ends.shift()!;
    this.#log.producers.onHighWatermark(highWatermark);
    this.#log.activate();
  }

  /** Positions only save a lookup. */
  shrink(): void {
    this.#ends = null;
    this.committedPosition = NOWHERE;
  }

  close(): void {
    const listener = this.#listener;
    this.#listener = null;
    listener?.onLogMoved();
  }
}
