import { assert } from "../engine/core/base/assert.ts";
import { EAGAIN, ENOSYS } from "./errno.ts";
import type { ShimSymbols } from "./symbols.ts";
import { ThreadChannel } from "./thread_channel.ts";

/** As in senders.c. */
const JOBS_MAX = 256;
export const SENDER_BYTES_MAX = 1024;

const JOB_WORDS = 8;
const JOB_IS_COLD = 1;
const JOB_YIELDS = 2;

/** `head`, then part of a file, then `tail`; both together have at most SENDER_BYTES_MAX bytes. */
export interface SendJob {
  /** A non-blocking socket. The caller keeps both descriptors open until the job is over. */
  readonly socketFd: number;
  readonly fileFd: number;
  readonly position: number;
  readonly length: number;
  readonly head: Uint8Array;
  readonly tail: Uint8Array;
  /** The range is not in the page cache: it is read ahead. */
  readonly isCold: boolean;
  /** What the disk is asked for beyond a cold range, for the next one. */
  readonly readOnBytes: number;
  /** The thread leaves its processor to others afterwards. Absent: it goes on with the next job. */
  readonly yields?: boolean;
}

/**
 * SenderThreads: send parts of files to sockets beside the event loop. See senders.c.
 *
 *   slots   | free | job | job | free ...      a slot is a job's from `send` until its result was read
 *
 * Owner: whoever opened it, and closes it when no job is under way. Concurrency: any number of jobs, one for
 * each socket. A slow reader holds up nobody; to end a job early, shut its socket down. Errors: results.
 */
export class SenderThreads {
  readonly #c: ShimSymbols;
  readonly #address: number;
  readonly #channel: ThreadChannel;
  readonly #free = Array.from({ length: JOBS_MAX }, (_, index) => JOBS_MAX - 1 - index);
  readonly #done: ((result: number) => void)[] = [];
  /** Long enough never to move. */
  readonly #job = new Float64Array(new ArrayBuffer(4096), 0, JOB_WORDS);
  readonly #bytes = new Uint8Array(4096);
  #isClosed = false;

  private constructor(symbols: ShimSymbols, address: number) {
    this.#c = symbols;
    this.#address = address;
    // Who waits for an answer has a connection of its own, which keeps the process alive.
    this.#channel = new ThreadChannel(symbols.mr_senders_channel(address), this.#finish);
  }

  /** Null: the system refuses another thread or descriptor. */
  static open(symbols: ShimSymbols, threadCount: number): SenderThreads | null {
    assert(threadCount >= 1 && threadCount <= 16, "bad number of threads", threadCount);
    const address = symbols.mr_senders_open(threadCount);
    assert(address !== -ENOSYS, "threads were not asked for first");
    return address < 0 ? null : new SenderThreads(symbols, address);
  }

  get underWay(): number {
    return JOBS_MAX - this.#free.length;
  }

  /**
   * Returns the job's slot, or -errno: -EAGAIN when all slots are taken. Then `done` hears, later and once: 0
   * when everything has left, -ENODATA when the file ended before the range, else what the socket or the
   * disk said.
   */
  send(job: SendJob, done: (result: number) => void): number {
    assert(!this.#isClosed, "threads used after close");
    const { head, tail } = job;
    assert(job.length > 0 && job.position >= 0, "bad range", job.position, job.length);
    assert(head.length + tail.length <= SENDER_BYTES_MAX, "too many bytes", head.length, tail.length);
    const slot = this.#free.pop();
    if (slot === undefined) return -EAGAIN;
    const words = this.#job;
    words[0] = job.socketFd;
    words[1] = job.fileFd;
    words[2] = job.position;
    words[3] = job.length;
    words[4] = (job.isCold ? JOB_IS_COLD : 0) | (job.yields === true ? JOB_YIELDS : 0);
    words[5] = head.length;
    words[6] = tail.length;
    words[7] = job.readOnBytes;
    this.#bytes.set(head, 0);
    this.#bytes.set(tail, head.length);
    this.#done[slot] = done;
    const result = this.#c.mr_senders_send(this.#address, slot, words, this.#bytes);
    if (result === 0) return slot;
    this.#free.push(slot);
    return result;
  }

  /** Bytes of a job under way that have left. */
  sentBytes(slot: number): number {
    return this.#c.mr_senders_sent(this.#address, slot);
  }

  close(): void {
    assert(this.underWay === 0, "threads closed with jobs under way", this.underWay);
    assert(!this.#isClosed, "threads closed twice");
    this.#isClosed = true;
    this.#c.mr_senders_close(this.#address);
    this.#channel.close();
  }

  readonly #finish = (slot: number, result: number): void => {
    this.#free.push(slot);
    this.#done[slot]!(result);
  };
}
