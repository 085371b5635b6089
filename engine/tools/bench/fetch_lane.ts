import { assert } from "../../core/base/assert.ts";
import { readInt32, writeInt32 } from "../../core/base/int64.ts";
import type { Clock } from "../../io/clock.ts";
import type { LoadSocket, LoadSocketEvents } from "../../io/bun/load_socket.ts";
import { LEADER_EPOCH_AT } from "../../core/model/record_batch.ts";
import type { EncodedBatch } from "./batch.ts";
import { DueQueue } from "./due_queue.ts";
import type { EndToEnd } from "./end_to_end.ts";
import { ANSWER_CORRELATION_AT, CORRELATION_AT, readFetchedHead, setFetchOffset } from "./frames.ts";
import type { FetchAnswer, FetchFrame, FetchedHead } from "./frames.ts";
import type { Meter } from "./meter.ts";

const LENGTH_BYTES = 4;
/** The next answer of this size is waited for, for a moment, so that little of it is copied. */
const LARGE_ANSWER_BYTES = 64 * 1024;
/** What a broker may set in a stored batch: base offset in front of the length, and the leader's epoch. */
const STAMPED_END = LEADER_EPOCH_AT + 4;

export interface FetchLaneOptions {
  readonly places: readonly number[];
  readonly frames: readonly FetchFrame[];
  readonly answer: FetchAnswer;
  readonly batch: EncodedBatch;
  readonly inFlight: number;
  /**
   * Stored batches of each place, read round and round from `firstBatch` on; null: the place is read to its
   * end and then as it grows, with one request under way.
   */
  readonly storedBatches: number | null;
  readonly firstBatch: number;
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
 * FetchLane: one connection that fetches. The first answer is kept whole and compared with what was
 * sent, byte by byte; of the others only the head is looked at (error codes, length, base offset), and the
 * rest is dropped, in the kernel where the native shim can.
 */
export class FetchLane implements LoadSocketEvents {
  readonly #options: FetchLaneOptions;
  readonly #queue = new DueQueue();
  readonly #out: Uint8Array;
  #outStart = 0;
  #outEnd = 0;
  /** Offsets asked for, by number of the request, as long as it is under way. */
  readonly #asked: number[];
  #index: number;
  #tailOffset = 0;
  /** Of the answer that arrives: its head, its size (-1: not known yet), how much of it has come. */
  #head: Uint8Array;
  #headHave = 0;
  #size = -1;
  #have = 0;
  #fetched: FetchedHead | null = null;
  #isVerified = false;
  #socket: LoadSocket | null = null;
  #stopped = false;

  constructor(options: FetchLaneOptions) {
    this.#options = options;
    const { places, frames, inFlight, storedBatches } = options;
    assert(storedBatches !== null || (places.length === 1 && inFlight === 1), "a tail has one reader");
    this.#out = new Uint8Array(frames[places[0]!]!.bytes.length);
    this.#asked = new Array<number>(inFlight).fill(0);
    this.#index = options.firstBatch;
    this.#head = new Uint8Array(options.answer.headBytes);
  }

  start(socket: LoadSocket): void {
    this.#socket = socket;
  }

  /** Batches that this lane has asked for and got. */
  get tailOffset(): number {
    return this.#tailOffset;
  }

  get underWay(): number {
    return this.#queue.underWay;
  }

  get isIdle(): boolean {
    return this.#queue.underWay === 0 && this.#outEnd === 0;
  }

  offerAll(): void {
    for (let count = 0; count < this.#options.inFlight; count++) this.#offer();
  }

  stop(): void {
    this.#stopped = true;
    this.#queue.dropOffered();
  }

  close(): void {
    this.#socket?.close();
  }

  #offer(): void {
    if (!this.#stopped && this.#options.mayOffer()) this.#queue.offer(Number.NaN);
  }

  pump(): void {
    const socket = this.#socket;
    if (socket === null) return;
    for (;;) {
      if (this.#outEnd === 0 && !this.#fill()) return;
      const taken = socket.write(this.#out, this.#outStart, this.#outEnd);
      if (taken < 0) return;
      this.#outStart += taken;
      if (this.#outStart < this.#outEnd) return;
      this.#outStart = 0;
      this.#outEnd = 0;
    }
  }

  #fill(): boolean {
    const { frames, places, inFlight, storedBatches, batch, clock, meter } = this.#options;
    if (this.#queue.offered === 0 || this.#queue.underWay >= inFlight) return false;
    const number = this.#queue.nextSent;
    const frame = frames[places[number % places.length]!]!;
    let offset = this.#tailOffset;
    if (storedBatches !== null) {
      offset = (this.#index % storedBatches) * batch.records;
      // Every place gives its n-th batch before the next one is asked for.
      if ((number + 1) % places.length === 0) this.#index++;
    }
    this.#out.set(frame.bytes);
    setFetchOffset(frame, this.#out, 0, offset);
    writeInt32(this.#out, CORRELATION_AT, number | 0);
    this.#asked[number % inFlight] = offset;
    const now = clock.monotonicMs();
    const due = this.#queue.send(now);
    if (storedBatches !== null) meter.sent(due, now);
    this.#outEnd = this.#out.length;
    return true;
  }

  onWritable(): void {
    this.pump();
  }

  onData(bytes: Uint8Array): void {
    for (let at = 0; at < bytes.length; ) {
      if (this.#size < 0 || this.#headHave < Math.min(this.#size, this.#head.length)) {
        at += this.#takeHead(bytes, at);
      } else {
        const count = Math.min(bytes.length - at, this.#size - this.#have);
        at += count;
        this.#have += count;
      }
      this.#finishIfWhole();
    }
  }

  /** Copies what belongs to the head; returns how much. */
  #takeHead(bytes: Uint8Array, at: number): number {
    const wanted = this.#size < 0 ? LENGTH_BYTES : Math.min(this.#size, this.#head.length);
    const count = Math.min(wanted - this.#headHave, bytes.length - at);
    this.#head.set(bytes.subarray(at, at + count), this.#headHave);
    this.#headHave += count;
    this.#have += count;
    if (this.#headHave < wanted) return count;
    if (this.#size < 0) {
      this.#size = LENGTH_BYTES + readInt32(this.#head, 0);
      if (!this.#isVerified) this.#keepWhole();
    } else {
      this.#fetched = readFetchedHead(this.#options.answer, this.#head, this.#headHave);
    }
    return count;
  }

  /** The first answer is all head. */
  #keepWhole(): void {
    const whole = new Uint8Array(Math.max(this.#size, this.#options.answer.headBytes));
    whole.set(this.#head.subarray(0, LENGTH_BYTES));
    this.#head = whole;
  }

  #finishIfWhole(): void {
    if (this.#size < 0 || this.#have < this.#size) return;
    const fetched = this.#fetched ?? readFetchedHead(this.#options.answer, this.#head, this.#headHave);
    this.#answered(fetched);
    if (this.#head.length > this.#options.answer.headBytes && this.#isVerified) {
      this.#head = new Uint8Array(this.#options.answer.headBytes);
    }
    this.#headHave = 0;
    this.#size = -1;
    this.#have = 0;
    this.#fetched = null;
    this.pump();
    this.#options.onProgress();
  }

  #answered(fetched: FetchedHead): void {
    const { meter, batch, places, inFlight, storedBatches, clock } = this.#options;
    const number = this.#queue.nextAnswered;
    if (this.#queue.underWay === 0 || readInt32(this.#head, ANSWER_CORRELATION_AT) !== (number | 0)) {
      meter.problem("a response out of order");
      this.close();
      return;
    }
    const due = this.#queue.answer();
    const now = clock.monotonicMs();
    const asked = this.#asked[number % inFlight]!;
    const batches = Math.floor(fetched.recordsBytes / batch.bytes.length);
    if (fetched.errorCode !== 0) {
      meter.errorCode(fetched.errorCode, "a fetch was refused");
      this.stop();
    } else if (batches > 0) {
      this.#check(fetched, asked);
    } else if (storedBatches !== null) {
      meter.problem(`a response without a complete batch at offset ${asked}`);
    }
    const records = batches * batch.records;
    if (storedBatches !== null) {
      meter.answered(due, now, records, fetched.recordsBytes);
      if (batches > 0) meter.acknowledgedRequests++;
    } else if (batches > 0) {
      this.#tailOffset += records;
      meter.arrived(records, fetched.recordsBytes);
      this.#options.endToEnd?.arrived(places[0]!, asked, batches, now);
    }
    this.#offer();
  }

  #check(fetched: FetchedHead, asked: number): void {
    const { meter, batch } = this.#options;
    if (fetched.baseOffset !== asked) {
      meter.problem(`a response begins at offset ${fetched.baseOffset}, not at ${asked}`);
    }
    if (this.#isVerified) return;
    this.#isVerified = true;
    for (let at = STAMPED_END; at < batch.bytes.length; at++) {
      if (this.#head[fetched.recordsAt + at] === batch.bytes[at]) continue;
      meter.problem(`the stored batch differs from what was sent, from byte ${at} on`);
      return;
    }
  }

  unwantedBytes(): number {
    const headWanted = Math.min(this.#size, this.#head.length);
    return this.#size < 0 || this.#headHave < headWanted ? 0 : this.#size - this.#have;
  }

  headBytes(): number {
    const { batch, storedBatches } = this.#options;
    const isLarge = storedBatches !== null && batch.bytes.length >= LARGE_ANSWER_BYTES;
    if (!isLarge || !this.#isVerified || this.#queue.underWay === 0) return 0;
    return (this.#size < 0 ? LENGTH_BYTES : Math.min(this.#size, this.#head.length)) - this.#headHave;
  }

  onDropped(count: number): void {
    this.#have += count;
    this.#finishIfWhole();
  }

  onEnd(error: Error | null): void {
    this.#options.onEnded(error ?? new Error("the broker closed the connection"));
  }
}
