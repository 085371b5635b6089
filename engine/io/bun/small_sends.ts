import type { SendHelper } from "../../../native/send_helper.ts";
import { RING_JOBS_MAX, RING_JOB_WORDS } from "../../../native/send_ring.ts";
import type { SendRing } from "../../../native/send_ring.ts";
import type { Native } from "../../../native/native.ts";

/** An answer with 16 KiB of records. To copy larger ones takes as long as a system call. */
const SMALL_BYTES_MAX = 20 * 1024;
const BYTES_MAX = 1024 * 1024;

/** So much is worth waking a thread for (bench/load, fetch-16k-100). */
const OFFER_BYTES_MIN = 192 * 1024;

/** With fewer sockets in one turn of the event loop nothing is gained: each sends for itself. */
const SOCKETS_MIN = 2;

/** After such a turn so many answers are sent at once, before it is tried again. */
const DIRECT_SENDS = 100;

/** A connection whose answers may leave with others. */
export interface SmallSender {
  readonly descriptor: number;
  /** Its place among those that wait; -1: it has none. Belongs to SmallSends. */
  job: number;
  /** `bytes` could not leave with the others: they are its own again. -errno: the connection is broken. */
  fellShort(bytes: Uint8Array, errno: number): void;
}

/**
 * SmallSends: the small answers of one turn of the event loop leave together, in one system call.
 *
 *   bytes   | answer | answer | answer |             jobs: to whom, where, how many
 *
 * With a hundred connections a request takes a third less processor time (bench/load, small-100x1).
 *
 * Invariants:
 *  S1  a socket has one job at a time; before anything else is sent there comes `flush`, and before its
 *      descriptor is closed `flush` or `forget`
 *  S2  nothing waits longer than the turn in which it was handed over
 *  S3  no more wait than `#bytes` holds
 *  S4  a thread has jobs only within `helpedIn`: at other times Bun may close a descriptor before it says so
 *
 * Owner: SystemNet. Errors: handed on to the senders.
 */
export class SmallSends {
  readonly #native: Native;
  readonly #senders: (SmallSender | null)[] = [];
  #ring: SendRing | null = null;
  /** Undefined: not asked for yet. With one, the two arrays are its own. */
  #helper: SendHelper | null | undefined;
  #mayBeHelped = false;
  /** Of the jobs that the helper may be sending. */
  #offeredBytes = 0;
  #isRefused = false;
  /** Made with the ring. Long enough never to move. */
  #bytes = new Uint8Array();
  #jobs = new Int32Array();
  #count = 0;
  #length = 0;
  /** That have left in this turn. */
  #turnJobs = 0;
  #isPlanned = false;
  #connections = 0;
  /** So many more are sent at once. */
  #direct = DIRECT_SENDS;
  /** The event loop hands over what it has received: there may be more answers before its turn ends. */
  isReceiving = false;

  constructor(native: Native) {
    this.#native = native;
  }

  opened(): void {
    this.#connections++;
  }

  closed(sender: SmallSender): void {
    this.forget(sender);
    if (--this.#connections > 0) return;
    this.flush();
    this.#helper?.close();
    this.#helper = undefined;
    this.#ring?.close();
    this.#ring = null;
    this.#direct = DIRECT_SENDS;
  }

  /** Takes all of bytes[start, end), or nothing: then the caller sends them. */
  take(sender: SmallSender, bytes: Uint8Array, start: number, end: number): boolean {
    const length = end - start;
    if (this.#connections < SOCKETS_MIN || length > SMALL_BYTES_MAX) return false;
    if (this.#direct > 0) {
      this.#direct--;
      return false;
    }
    if (this.#ring === null && !this.#open()) return false;
    if (this.#count === RING_JOBS_MAX || this.#length + length > this.#bytes.length) this.flush();
    this.#copy(bytes, start, end);
    const at = this.#count * RING_JOB_WORDS;
    this.#jobs[at] = sender.descriptor;
    this.#jobs[at + 1] = this.#length;
    this.#jobs[at + 2] = length;
    this.#senders[this.#count] = sender;
    sender.job = this.#count++;
    this.#length += length;
    if (!this.#isPlanned) this.#plan();
    if (this.#mayBeHelped && this.#length - this.#offeredBytes >= OFFER_BYTES_MIN) this.#offer();
    return true;
  }

  /** Where `work` makes many answers, a thread sends the first while it goes on. */
  helpedIn<Result>(work: () => Result): Result {
    this.#mayBeHelped = true;
    try {
      return work();
    } finally {
      this.#mayBeHelped = false;
      if (this.#offeredBytes > 0) this.flush();
    }
  }

  #offer(): void {
    if (this.#helper === undefined) this.#helper = this.#openHelper();
    if (this.#helper === null) return;
    this.#offeredBytes = this.#length;
    this.#helper.offer(this.#count);
  }

  #openHelper(): SendHelper | null {
    const helper = navigator.hardwareConcurrency > 1 ? this.#ring!.openHelper() : null;
    if (helper === null) return null;
    helper.bytes.set(this.#bytes.subarray(0, this.#length));
    helper.jobs.set(this.#jobs);
    this.#bytes = helper.bytes;
    this.#jobs = helper.jobs;
    return helper;
  }

  /** Whoever has a job, and must not be sent to any more. */
  forget(sender: SmallSender): void {
    if (sender.job >= 0 && this.#offeredBytes > 0) this.flush(); // it may be on its way
    if (sender.job < 0) return;
    const last = --this.#count;
    // The last one takes its place; the bytes stay where they are.
    if (sender.job !== last) {
      const moved = this.#senders[last]!;
      this.#jobs.copyWithin(sender.job * RING_JOB_WORDS, last * RING_JOB_WORDS, (last + 1) * RING_JOB_WORDS);
      this.#senders[sender.job] = moved;
      moved.job = sender.job;
    }
    this.#senders[last] = null;
    sender.job = -1;
  }

  flush(): void {
    const count = this.#count;
    this.#length = 0; // forgotten jobs have left their bytes
    if (count === 0) return;
    const jobs = this.#jobs;
    const isOffered = this.#offeredBytes > 0;
    const missed = isOffered ? this.#helper!.finish(count) : this.#ring!.send(this.#bytes, jobs, count);
    this.#offeredBytes = 0;
    this.#turnJobs += count;
    const late: { sender: SmallSender; bytes: Uint8Array; errno: number }[] = [];
    for (let index = 0; index < count; index++) {
      const sender = this.#senders[index]!;
      sender.job = -1;
      this.#senders[index] = null;
      if (missed === 0) continue;
      const job = index * RING_JOB_WORDS;
      const at = jobs[job + 1]!;
      const length = jobs[job + 2]!;
      const result = jobs[job + 3]!;
      if (result === length) continue;
      const bytes = this.#bytes.slice(at + Math.max(result, 0), at + length);
      late.push({ sender, bytes, errno: Math.min(result, 0) });
    }
    this.#count = 0;
    // Last, for they may hand over anew.
    for (const { sender, bytes, errno } of late) sender.fellShort(bytes, errno);
  }

  /**
   * Answers to what has come are written while the loop takes one event after the other: they leave behind
   * the last of them. All others, of appends that are settled say, are written in one row of microtasks.
   */
  #plan(): void {
    this.#isPlanned = true;
    if (this.isReceiving) setImmediate(this.#endTurn);
    else queueMicrotask(this.#endTurn);
  }

  readonly #endTurn = (): void => {
    this.#isPlanned = false;
    this.flush();
    if (this.#turnJobs < SOCKETS_MIN) this.#direct = DIRECT_SENDS;
    this.#turnJobs = 0;
  };

  #open(): boolean {
    if (this.#isRefused) return false;
    this.#ring = this.#native.openSendRing();
    this.#isRefused = this.#ring === null;
    if (this.#ring === null || this.#jobs.length > 0) return this.#ring !== null;
    this.#bytes = new Uint8Array(BYTES_MAX);
    this.#jobs = new Int32Array(RING_JOBS_MAX * RING_JOB_WORDS);
    return true;
  }

  #copy(bytes: Uint8Array, start: number, end: number): void {
    const target = this.#bytes;
    const to = this.#length;
    if (end - start > COPIED_ONE_BY_ONE_MAX) {
      target.set(start === 0 && end === bytes.length ? bytes : bytes.subarray(start, end), to);
      return;
    }
    for (let at = start; at < end; at++) target[to + at - start] = bytes[at]!;
  }
}

/** Up to here a loop takes less time than `set`. */
const COPIED_ONE_BY_ONE_MAX = 100;
