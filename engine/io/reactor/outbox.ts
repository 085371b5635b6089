import { JobKind } from "../../../native/reactor.ts";
import type { Slot } from "../../../native/reactor.ts";
import { Command } from "../../../native/shard.ts";
import { assert } from "../../core/base/assert.ts";
import type { FileReader } from "../disk.ts";
import type { Recheck } from "../net.ts";
import type { Poller, Reactor } from "./reactor.ts";
import { SendJob } from "./send_job.ts";

/** Under TLS, more than this gets a larger write buffer. */
const SMALL_BYTES_MAX = 32 * 1024;
/** Jobs of at least this size are worth a thread. At 16 KiB the handoff costs a fifth more. */
export const BULK_BYTES_MIN = 128 * 1024;
/** This many bulk jobs yield the CPU after a small response. Always yielding would slow pure readers by a tenth. */
const YIELDING_JOBS = 64;

/**
 * Outbox: double-buffers one socket's sends. A shard runs one job while the next collects writes.
 *
 * The shard reports completion only for a watched job, so a small response costs no event and no wake-up.
 *
 * Owner: one socket.
 */
export class Outbox {
  next: SendJob;
  readonly #reactor: Reactor;
  readonly #slot: Slot;
  #running: SendJob;
  /** Null if no job is running. It stays set until the event loop observes the completion. */
  #poller: Poller | null = null;
  #isWatched = false;
  #isCanceled = false;

  constructor(reactor: Reactor, slot: Slot) {
    this.#reactor = reactor;
    this.#slot = slot;
    this.next = new SendJob(reactor.jobs);
    this.#running = new SendJob(reactor.jobs);
  }

  /** Bytes accepted but not yet passed to the kernel. */
  get pendingBytes(): number {
    const running = this.#poller === null ? 0 : this.#running.sendBytes - this.#slot.jobSentBytes;
    return running + this.next.sendBytes;
  }

  /** The running job's files, for error reports. */
  get files(): readonly FileReader[] {
    return this.#running.files;
  }

  /** False: `next` is full. Throws the DiskFault of `borrow`. */
  addFile(file: FileReader, position: number, length: number, recheck?: Recheck): boolean {
    const { files, filesMax } = this.#reactor.jobs;
    const hasFile = this.next.files.length + this.#running.files.length > 0;
    return !(hasFile && files >= filesMax) && this.next.addFile(file, position, length, recheck);
  }

  /** True: a job runs, and its end will be reported. */
  watch(): boolean {
    if (this.#poller === null || this.#isWatched) return this.#isWatched;
    if (this.#slot.watchJob()) return (this.#isWatched = true);
    this.ended();
    return false;
  }

  /** Called after the loop's shard has run. Releases the job's resources now, or when its completion is reported. */
  reclaim(): void {
    if (this.#poller?.shard.isThread === false) this.watch();
  }

  /** Hands `next` to a shard. No job may be running. */
  start(poller: Poller, isAwaited: boolean): void {
    assert(this.#running.length === 0, "a send job starts while another is running", this.#running.length);
    const job = this.next;
    const reactor = this.#reactor;
    this.next = this.#running;
    this.#running = job;
    this.#poller = poller;
    this.#isWatched = isAwaited || (poller.shard.isThread && !job.isLight);
    let kind: JobKind = job.sendBytes > SMALL_BYTES_MAX ? JobKind.LARGE : JobKind.SMALL;
    if (job.uncopiedBytes === 0) reactor.yieldingJobs = YIELDING_JOBS;
    if (job.sendBytes >= BULK_BYTES_MIN) {
      poller.largeJobs++;
      if (reactor.yieldingJobs > 0) kind = JobKind.YIELDING;
      reactor.yieldingJobs = Math.max(0, reactor.yieldingJobs - 1);
    }
    this.#slot.setJob(job.address, kind, this.#isWatched, job.isStale);
    reactor.command(poller, Command.SEND, this.#slot, job.seal());
  }

  /** After ShardEvent.STALE. Rejects if a file range must not be sent. */
  async resume(): Promise<void> {
    await this.#running.recheck();
    if (!this.#isCanceled) this.#reactor.command(this.#poller!, Command.RESUME, this.#slot);
  }

  /** The shard is done with the job. */
  ended(): void {
    if (this.#poller !== null && this.#running.sendBytes >= BULK_BYTES_MIN) this.#poller.largeJobs--;
    this.#running.clear();
    this.#poller = null;
    this.#isWatched = false;
  }

  /** Discards unsent data. Returns true if a shard will confirm with ShardEvent.STOPPED. */
  cancel(): boolean {
    this.#isCanceled = true;
    this.next.clear();
    if (this.#poller !== null) this.#reactor.command(this.#poller, Command.CANCEL, this.#slot);
    return this.#poller !== null;
  }
}
