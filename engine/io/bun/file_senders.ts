import { errnoName } from "../../../native/errno.ts";
import { type Native, SHUTDOWN_BOTH } from "../../../native/native.ts";
import { SENDER_BYTES_MAX, type SenderThreads } from "../../../native/sender_threads.ts";
import { DiskFault } from "../../core/model/errors.ts";
import { FILE_TOO_SHORT, SOCKET_CLOSED } from "../net.ts";
import type { FileSend } from "../net.ts";

/** From so many bytes on a thread is worth the detour: for 16 KiB it costs a fifth more. */
export const BESIDE_BYTES_MIN = 128 * 1024;

/**
 * Those for ranges in the page cache keep a processor busy each, so that there are never more of them than
 * processors. With a third one on two, ten readers get an eighth less, and the median latency of a producer
 * beside them rises by half (bench/load, beside-ten).
 */
const HOT_THREADS_MAX = 3;

/** Those for cold ranges mostly wait for the disk. */
const COLD_THREADS = 4;

/** So many jobs after a small answer make room for the next one. Readers alone would lose a tenth by that. */
const YIELDING_JOBS = 64;

/**
 * FileSenders: the sender threads of one Net. Those for cold ranges are apart: whoever reads what lies on
 * disk holds up nobody whose bytes are in memory.
 *
 * The threads come with the first job, and go when the last connection has closed and no job is left.
 */
export class FileSenders {
  readonly #native: Native;
  readonly #jobsMax: number;
  #hot: SenderThreads | null = null;
  #cold: SenderThreads | null = null;
  #connections = 0;
  #yieldingJobs = 0;

  /** `jobsMax`: descriptors that there are for them. */
  constructor(native: Native, jobsMax: number) {
    this.#native = native;
    this.#jobsMax = jobsMax;
  }

  opened(): void {
    this.#connections++;
  }

  closed(): void {
    this.#connections--;
    this.#endIfUnused();
  }

  /** Somebody was answered without a file, and may soon ask again. */
  answeredOther(): void {
    this.#yieldingJobs = YIELDING_JOBS;
  }

  /** Null: the event loop does as well, or there are no threads. */
  start(socketFd: number, send: FileSend): BesideLoop | null {
    const { isCold, head, tail } = send;
    if (!isCold && send.length < BESIDE_BYTES_MIN) return null;
    if (!this.#native.capabilities.threads || head.length + tail.length > SENDER_BYTES_MAX) return null;
    if ((this.#hot?.underWay ?? 0) + (this.#cold?.underWay ?? 0) >= this.#jobsMax) return null;
    const threads = isCold
      ? this.#cold ??= this.#native.openSenders(COLD_THREADS)
      : this.#hot ??= this.#native.openSenders(Math.min(HOT_THREADS_MAX, navigator.hardwareConcurrency));
    if (threads === null) return null;
    const job = new BesideLoop(this.#native, threads, send, () => this.#endIfUnused());
    const yields = this.#yieldingJobs > 0;
    if (yields) this.#yieldingJobs--;
    return job.start(socketFd, yields) ? job : null;
  }

  #endIfUnused(): void {
    if (this.#connections > 0) return;
    if (this.#hot?.underWay === 0) {
      this.#hot.close();
      this.#hot = null;
    }
    if (this.#cold?.underWay === 0) {
      this.#cold.close();
      this.#cold = null;
    }
  }
}

/**
 * One range on its way beside the event loop. It has a descriptor of its own for the socket: that of Bun may
 * be closed at any time, and its number given to another client.
 */
export class BesideLoop {
  readonly #native: Native;
  readonly #threads: SenderThreads;
  readonly #send: FileSend;
  readonly #over: () => void;
  readonly #settled = Promise.withResolvers<number>();
  #socketFd = -1;
  #slot = -1;

  constructor(native: Native, threads: SenderThreads, send: FileSend, over: () => void) {
    this.#native = native;
    this.#threads = threads;
    this.#send = send;
    this.#over = over;
  }

  /** What `Socket.sendFile` returns; rejects with a DiskFault. */
  get taken(): Promise<number> {
    return this.#settled.promise;
  }

  get sentBytes(): number {
    return this.#slot < 0 ? 0 : this.#threads.sentBytes(this.#slot);
  }

  start(socketFd: number, yields: boolean): boolean {
    const { file, head, tail, ...rest } = this.#send;
    const fileFd = file.borrow(); // first, for it may throw
    const own = this.#native.dup(socketFd);
    if (own < 0) {
      file.giveBack();
      return false;
    }
    const job = { socketFd: own, fileFd, head, tail, yields, ...rest };
    const slot = this.#threads.send(job, (result) => this.#finish(result));
    if (slot < 0) {
      file.giveBack();
      this.#native.close(own);
      return false;
    }
    this.#socketFd = own;
    this.#slot = slot;
    return true;
  }

  /** The connection closes: what has not left does not matter any more. */
  abandon(): void {
    if (this.#slot >= 0) this.#native.shutdownSocket(this.#socketFd, SHUTDOWN_BOTH);
  }

  #finish(result: number): void {
    const { file, length, head, tail } = this.#send;
    this.#slot = -1;
    this.#native.close(this.#socketFd);
    file.giveBack();
    const code = result === 0 ? "" : errnoName(result);
    if (result === 0) this.#settled.resolve(head.length + length + tail.length);
    else if (code === "ENODATA") this.#settled.resolve(FILE_TOO_SHORT);
    else if (code === "EIO") this.#settled.reject(new DiskFault("sendfile", file.path, code));
    else this.#settled.resolve(SOCKET_CLOSED);
    this.#over();
  }
}
