import { assert } from "../../core/base/assert.ts";
import { readInt16, readInt32, readInt64, writeInt32 } from "../../core/base/int64.ts";
import type { Clock } from "../../io/clock.ts";
import type { LoadSocket, LoadSocketEvents } from "../../io/bun/load_socket.ts";
import type { EncodedBatch } from "./batch.ts";
import { DueQueue } from "./due_queue.ts";
import type { EndToEnd } from "./end_to_end.ts";
import { ANSWER_CORRELATION_AT, CORRELATION_AT } from "./frames.ts";
import type { ProduceAnswer, ProduceFrame } from "./frames.ts";
import type { Meter } from "./meter.ts";

/** Small requests that are due together leave with one write of at most so many bytes. */
const WRITE_BYTES = 256 * 1024;
const LENGTH_BYTES = 4;

export interface ProduceLaneOptions {
  /** What the requests go to in turn, by number of the place. All frames are of one size. */
  readonly places: readonly number[];
  readonly frames: readonly ProduceFrame[];
  readonly answer: ProduceAnswer;
  readonly batch: EncodedBatch;
  readonly inFlight: number;
  readonly hasAnswers: boolean;
  /** False: no further request may be sent. Asked once for each. */
  readonly mayOffer: () => boolean;
  readonly meter: Meter;
  readonly endToEnd: EndToEnd | null;
  readonly clock: Clock;
  /** Something was answered. */
  readonly onProgress: () => void;
  /** The connection is gone. */
  readonly onEnded: (error: Error) => void;
}

/**
 * ProduceLane: one connection that sends the same batch again and again.
 *
 *   out   | head batch tail | head batch tail | ...      slots, filled once
 *           ^ only heads and correlation ids are written anew
 *
 * The batch is never copied while anything is measured. A slot is written to only when the socket has taken
 * all that was filled before. Owner: one run. Errors: told to the meter; nothing is sent twice.
 */
export class ProduceLane implements LoadSocketEvents {
  readonly #options: ProduceLaneOptions;
  readonly #queue = new DueQueue();
  readonly #out: Uint8Array;
  readonly #slotBytes: number;
  readonly #slots: number;
  #outStart = 0;
  #outEnd = 0;
  #outRequests = 0;
  #rest: Uint8Array | null = null;
  #socket: LoadSocket | null = null;
  #stopped = false;
  /** The broker keeps requests from being sent that are due; and until when it did so last. */
  #isHeldUp = false;
  #freeAt = 0;

  constructor(options: ProduceLaneOptions) {
    this.#options = options;
    const { frames, batch, places } = options;
    assert(places.length > 0 && frames.length > 0, "a lane without a place");
    const frame = frames[places[0]!]!;
    this.#slotBytes = frame.head.length + batch.bytes.length + frame.tail.length;
    this.#slots = Math.max(1, Math.min(options.inFlight, Math.floor(WRITE_BYTES / this.#slotBytes)));
    this.#out = new Uint8Array(this.#slots * this.#slotBytes);
    for (let slot = 0; slot < this.#slots; slot++) {
      const at = slot * this.#slotBytes;
      this.#out.set(batch.bytes, at + frame.head.length);
      this.#out.set(frame.tail, at + frame.head.length + batch.bytes.length);
    }
  }

  start(socket: LoadSocket): void {
    this.#socket = socket;
  }

  get underWay(): number {
    return this.#queue.underWay;
  }

  /** Nothing is to be sent, and everything that was is answered. */
  get isIdle(): boolean {
    return this.#queue.underWay === 0 && this.#queue.offered === 0 && this.#outEnd === 0;
  }

  /** A request becomes due. In a closed loop (NaN) it is when it can be sent. */
  offer(dueMs: number): void {
    if (this.#stopped || !this.#options.mayOffer()) return;
    if (!this.#queue.offer(dueMs)) this.#options.meter.problem("the broker is hopelessly behind the rate");
  }

  /** As many as may be under way: the beginning of a closed loop. */
  offerAll(): void {
    for (let count = 0; count < this.#options.inFlight; count++) this.offer(Number.NaN);
  }

  /** Nothing new; what is under way is still answered, and what was due at a time is still sent. */
  stop(): void {
    this.#stopped = true;
    if (!this.#options.meter.isOpenLoop) this.#queue.dropOffered();
  }

  /** What was due and could not be sent until now never will be. */
  giveUp(): void {
    const { meter, clock } = this.#options;
    const now = clock.monotonicMs();
    this.#queue.dropOffered((due) => meter.gaveUp(due, now));
  }

  close(): void {
    this.#socket?.close();
  }

  /** Sends what is due, as far as the socket takes it. */
  pump(): void {
    const socket = this.#socket;
    if (socket === null) return;
    for (;;) {
      if (this.#outEnd === 0 && !this.#fill()) return;
      const taken = socket.write(this.#out, this.#outStart, this.#outEnd);
      if (taken < 0) return;
      this.#outStart += taken;
      this.#holdUp(this.#outStart < this.#outEnd);
      if (this.#isHeldUp) return;
      this.#outStart = 0;
      this.#outEnd = 0;
      if (this.#options.hasAnswers) continue;
      this.#countUnanswered();
      this.#options.clock.atEndOfTick(() => this.pump());
      return;
    }
  }

  #fill(): boolean {
    const { frames, places, inFlight, meter, clock, hasAnswers } = this.#options;
    const room = hasAnswers ? inFlight - this.#queue.underWay : inFlight;
    const many = Math.min(this.#slots, this.#queue.offered, room);
    this.#holdUp(many <= 0 && this.#queue.offered > 0);
    if (many <= 0) return false;
    const now = clock.monotonicMs();
    for (let slot = 0; slot < many; slot++) {
      const at = slot * this.#slotBytes;
      const number = this.#queue.nextSent;
      this.#out.set(frames[places[number % places.length]!]!.head, at);
      writeInt32(this.#out, at + CORRELATION_AT, number | 0);
      meter.sent(this.#queue.send(now), now, this.#freeAt);
    }
    this.#outEnd = many * this.#slotBytes;
    this.#outRequests = many;
    return true;
  }

  #holdUp(isHeldUp: boolean): void {
    if (this.#isHeldUp && !isHeldUp) this.#freeAt = this.#options.clock.monotonicMs();
    this.#isHeldUp = isHeldUp;
  }

  /** Without answers nothing paces a closed loop but the socket: the next ones come after other events. */
  #countUnanswered(): void {
    const { meter, clock, batch, onProgress } = this.#options;
    const now = clock.monotonicMs();
    for (let count = 0; count < this.#outRequests; count++) {
      meter.answered(this.#queue.answer(), now, batch.records, batch.bytes.length);
      meter.acknowledgedRequests++;
      this.offer(Number.NaN);
    }
    onProgress();
  }

  onWritable(): void {
    this.pump();
  }

  onData(bytes: Uint8Array): void {
    const now = this.#options.clock.monotonicMs();
    const chunk = this.#rest === null ? bytes : joined(this.#rest, bytes);
    let at = 0;
    while (chunk.length - at >= LENGTH_BYTES) {
      const end = at + LENGTH_BYTES + readInt32(chunk, at);
      if (end > chunk.length) break;
      this.#answered(chunk, at, end, now);
      at = end;
    }
    this.#rest = at === chunk.length ? null : chunk.slice(at);
    this.pump();
    this.#options.onProgress();
  }

  #answered(chunk: Uint8Array, at: number, end: number, now: number): void {
    const { meter, answer, batch, places, endToEnd } = this.#options;
    const number = this.#queue.nextAnswered;
    if (this.#queue.underWay === 0 || readInt32(chunk, at + ANSWER_CORRELATION_AT) !== (number | 0)) {
      meter.problem("a response out of order");
      this.close();
      return;
    }
    const due = this.#queue.answer();
    meter.answered(due, now, batch.records, batch.bytes.length);
    const isWhole = at + answer.baseOffsetAt + 8 <= end;
    const code = isWhole ? readInt16(chunk, at + answer.errorAt) : -1;
    if (code === 0) {
      meter.acknowledgedRequests++;
      const place = places[number % places.length]!;
      endToEnd?.acknowledged(place, readInt64(chunk, at + answer.baseOffsetAt), due);
    } else {
      meter.errorCode(code, "a batch was refused");
    }
    if (!meter.isOpenLoop) this.offer(Number.NaN);
  }

  unwantedBytes(): number {
    return 0;
  }

  headBytes(): number {
    return 0;
  }

  onDropped(): void {}

  onEnd(error: Error | null): void {
    this.#options.onEnded(error ?? new Error("the broker closed the connection"));
  }
}

function joined(one: Uint8Array, other: Uint8Array): Uint8Array {
  const both = new Uint8Array(one.length + other.length);
  both.set(one);
  both.set(other, one.length);
  return both;
}
