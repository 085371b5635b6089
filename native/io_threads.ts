import { assert } from "../engine/core/base/assert.ts";
import { addressOfView, memoryAt } from "./builtins.ts";
import type { ShimSymbols } from "./symbols.ts";
import { ThreadChannel } from "./runtime.ts";
import { FEWER_THREADS, noteRefusal } from "./refusals.ts";
import { EAGAIN, errnoName } from "./errno.ts";
import { describe } from "./page_work.ts";
import type { PageWork } from "./page_work.ts";

/** As in io_threads.c. */
const JOBS_A_THREAD = 64;
export const PIECES_A_JOB = 52;
export const DIRECT_ZERO_BYTES_MAX = 256 * 1024;
const JOB_WORDS = 128;
const RESULT_AT = 6;
const OUT_AT = 8;
const PIECES_AT = 24;

/** The limit on concurrent fsyncs: overlapping journal blocks, a round, and a few logs' own. */
const SYNC_THREADS_MAX = 8;

/** A thread with less than this queued gets more jobs, because it finishes before another thread could wake up. */
const LIGHT_BYTES_MAX = 128 * 1024;
/** The fixed cost of a job, expressed in bytes. */
const JOB_BYTES = 4096;

/**
 * The inputs and results of each kind. Any may return -errno. A path is a NUL-terminated piece.
 *
 *   WRITE           fd, pieces, position -> bytes written; out: milliseconds
 *   SYNC            fd, and to write first: pages and their work, `length` zeros, position -> 0, or the write's errno;
 *                   out: milliseconds
 *   SYNC_TOGETHER   a piece with `length` descriptors -> 0; out: milliseconds
 *   WRITE_BACK      fd, position, length -> 0; out: milliseconds
 *   SCAN            a ScanList of `position` batches and `length` bytes, flags -> 0
 *   OPEN            path, flags -> descriptor
 *   RENAME          two paths
 *   STAT            path -> out: size, 1 for a directory, last change in milliseconds
 *   FREE_BYTES      path -> bytes
 *   TRUNCATE        fd, length
 *   ALLOCATE        fd, flags, position, length
 *   SYNC_FILE_SYSTEM  fd
 *   UNPACK          walk, bytes, blocks and room as pieces, `length` blocks -> as for mr_unpack_and_walk
 */
export const JobKind = {
  WRITE: 0,
  SYNC: 1,
  SCAN: 2,
  OPEN: 3,
  CLOSE: 4,
  MAKE_DIRECTORY: 5,
  RENAME: 6,
  UNLINK: 7,
  STAT: 8,
  FREE_BYTES: 9,
  TRUNCATE: 10,
  ALLOCATE: 11,
  SYNC_FILE_SYSTEM: 12,
  UNPACK: 13,
  SYNC_TOGETHER: 14,
  WRITE_BACK: 15,
} as const;
export type JobKind = (typeof JobKind)[keyof typeof JobKind];

export interface IoJob {
  readonly kind: JobKind;
  readonly fd?: number;
  readonly position?: number;
  readonly length?: number;
  readonly flags?: number;
  /** At most PIECES_A_JOB. The caller keeps them unchanged, and the descriptor open, until the job completes. */
  readonly pieces?: readonly Uint8Array[];
  /** Owns memory that the pieces refer to, which must not be garbage collected meanwhile. */
  readonly keeps?: unknown;
}

/** Called once, asynchronously. `out` is valid only during the call. */
export type JobDone = (result: number, out: Float64Array) => void;

/** `tookMs` is the duration as the thread saw it. */
export type SyncDone = (result: number, tookMs: number) => void;

/** A write that bypasses the page cache. Address, position and both lengths are multiples of 4 KiB. */
export interface DirectWrite {
  readonly pages: Uint8Array;
  /** The number of zeros to write after `pages`, up to DIRECT_ZERO_BYTES_MAX. */
  readonly zeroBytes: number;
  readonly position: number;
  /** The file has never been written there, so the file system commits too. */
  readonly grows?: boolean;
  /** Absent: the pages are complete. */
  readonly work?: PageWork;
}

/** The threads currently assigned to one disk. A hung disk blocks only its own threads. */
export interface Crew {
  readonly threads: IoThread[];
  /** Notified when a job enters a thread's ring and when it completes. Waiting for ring space is excluded. */
  readonly watch?: JobWatch;
}

export interface JobWatch<Mark = unknown> {
  begin(): Mark;
  end(mark: Mark): void;
}

interface QueuedJob {
  /** Keeps the job's buffers from being garbage collected. */
  readonly job: IoJob;
  readonly done: JobDone;
  readonly bytes: number;
  readonly watch: JobWatch | undefined;
  mark: unknown;
}

export interface IoThread {
  readonly address: number;
  readonly words: Float64Array;
  /** The idle list that the thread returns to. */
  readonly home: IoThread[];
  /** Oldest first. Those beyond JOBS_A_THREAD wait for room in the ring. */
  readonly jobs: QueuedJob[];
  crew: Crew;
  bytes: number;
  /** Counts wrap at 32 bits. */
  submitted: number;
  published: number;
  collected: number;
}

const NO_PIECES: readonly Uint8Array[] = [];

/**
 * IoThreads: dispatches jobs to the threads of io_threads.c. Jobs complete in any order, so a caller that needs
 * ordering submits one at a time.
 *
 * Owner: the shim. Errors: reported in job results.
 */
export class IoThreads {
  readonly #c: ShimSymbols;
  #address = 0;
  #channel: ThreadChannel | null = null;
  readonly #all: IoThread[] = [];
  /** A stack, because the most recently used thread is the most likely to be awake. */
  readonly #idle: IoThread[] = [];
  readonly #idleForSyncs: IoThread[] = [];
  readonly #idleForScans: IoThread[] = [];
  readonly #syncCrew: Crew = { threads: [] };
  readonly #out = new Float64Array(PIECES_AT - OUT_AT);
  #busyCount = 0;
  #isReleasing = false;

  constructor(symbols: ShimSymbols) {
    this.#c = symbols;
  }

  /** Ends the threads and closes their channel as soon as no job runs. A later job starts them again. */
  release(): void {
    this.#isReleasing = this.#busyCount > 0;
    if (this.#isReleasing || this.#channel === null) return;
    for (const { address } of this.#all.splice(0)) this.#c.mr_io_stop(address);
    this.#idle.length = this.#idleForSyncs.length = this.#idleForScans.length = 0;
    this.#channel.close();
    this.#channel = null;
    this.#c.mr_io_close(this.#address);
  }

  /** Ensures that a thread exists. Returns false if none can be started. */
  prepare(): boolean {
    this.#isReleasing = false;
    if (this.#all.some(({ home }) => home === this.#idle)) return true;
    const thread = this.#start(this.#idle);
    if (thread !== null) this.#idle.push(thread);
    return thread !== null;
  }

  /** On one of at most `threadsMax` threads of the crew. */
  run(crew: Crew, threadsMax: number, job: IoJob, done: JobDone): void {
    let idlest: IoThread | undefined;
    const { threads } = crew;
    for (const thread of threads) if (idlest === undefined || thread.bytes < idlest.bytes) idlest = thread;
    const wantsMore = idlest === undefined || (idlest.bytes >= LIGHT_BYTES_MAX && threads.length < threadsMax);
    const thread =
      (wantsMore ? this.#acquireThread(job.kind === JobKind.SCAN ? this.#idleForScans : this.#idle, crew) : null) ??
      idlest ??
      this.#all.find(({ home }) => home === this.#idle);
    if (thread === undefined) queueMicrotask(() => done(-EAGAIN, this.#out));
    else this.#enqueue(thread, job, done, crew.watch);
  }

  /** See Native.fdatasyncBeside. */
  sync(fd: number, done: SyncDone, write?: DirectWrite): boolean {
    return this.#sync(write === undefined ? { kind: JobKind.SYNC, fd } : syncJobOf(fd, write), done);
  }

  /** Whether `sync` would find a thread. It starts one if need be. */
  hasSyncThread(): boolean {
    const idle = this.#idleForSyncs;
    const started = idle.length > 0 || this.#syncCrew.threads.length === SYNC_THREADS_MAX ? null : this.#start(idle);
    if (started !== null) idle.push(started);
    return idle.length > 0;
  }

  /** Like `sync` for each of the files, with one commit of the file system for all. Requires `hasSyncThread`. */
  syncTogether(fds: readonly number[], done: SyncDone): void {
    // An array with a buffer of its own never moves.
    const table = new Uint8Array(new ArrayBuffer(fds.length * Int32Array.BYTES_PER_ELEMENT));
    new Int32Array(table.buffer).set(fds);
    const isTaken = this.#sync({ kind: JobKind.SYNC_TOGETHER, length: fds.length, pieces: [table] }, done);
    assert(isTaken, "a round without a sync thread");
  }

  /** Waits until the range has been written to the device, which does not make it durable. Requires `hasSyncThread`. */
  writeBack(fd: number, position: number, length: number, done: SyncDone): void {
    const isTaken = this.#sync({ kind: JobKind.WRITE_BACK, fd, position, length }, done);
    assert(isTaken, "a writeback without a sync thread");
  }

  #sync(job: IoJob, done: SyncDone): boolean {
    if (!this.hasSyncThread()) return false;
    const thread = this.#acquireThread(this.#idleForSyncs, this.#syncCrew)!;
    this.#enqueue(thread, job, (result, out) => done(result, out[0]!));
    return true;
  }

  #acquireThread(home: IoThread[], crew: Crew): IoThread | null {
    const thread = home.pop() ?? this.#start(home);
    if (thread === null) return null;
    thread.crew = crew;
    crew.threads.push(thread);
    if (this.#busyCount++ === 0) this.#channel!.hold();
    return thread;
  }

  #start(home: IoThread[]): IoThread | null {
    if (this.#channel === null) {
      this.#address = this.#c.mr_io_open();
      if (this.#address < 0) return refused(this.#address);
      this.#channel = new ThreadChannel(this.#c.mr_io_channel(this.#address), this.#collect);
    }
    const role = [this.#idle, this.#idleForSyncs, this.#idleForScans].indexOf(home);
    const address = this.#c.mr_io_start(this.#address, this.#all.length, role);
    if (address < 0) return refused(address);
    const words = new Float64Array(memoryAt(address, JOBS_A_THREAD * JOB_WORDS * 8));
    const crew = { threads: [] };
    const thread = { address, words, home, jobs: [], crew, bytes: 0, submitted: 0, published: 0, collected: 0 };
    this.#all.push(thread);
    return thread;
  }

  #enqueue(thread: IoThread, job: IoJob, done: JobDone, watch?: JobWatch): void {
    // Metadata operations are the most likely to block.
    let bytes = job.kind <= JobKind.SCAN ? JOB_BYTES : LIGHT_BYTES_MAX;
    if (job.kind === JobKind.SCAN) bytes += job.length!;
    for (const piece of job.pieces ?? NO_PIECES) bytes += piece.length;
    thread.bytes += bytes;
    const given = { job, done, bytes, watch, mark: null };
    if (thread.jobs.push(given) <= JOBS_A_THREAD) this.#submit(thread, given);
  }

  #submit(thread: IoThread, given: QueuedJob): void {
    const { fd, flags, kind, length, pieces = NO_PIECES, position } = given.job;
    given.mark = given.watch?.begin();
    assert(pieces.length <= PIECES_A_JOB, "a job of too many pieces", pieces.length);
    const { words } = thread;
    const at = (thread.submitted & (JOBS_A_THREAD - 1)) * JOB_WORDS;
    let count = 0;
    for (const piece of pieces) {
      if (piece.length === 0) continue;
      words[at + PIECES_AT + 2 * count] = addressOfView(piece);
      words[at + PIECES_AT + 2 * count++ + 1] = piece.length;
    }
    words[at] = kind;
    words[at + 1] = fd ?? -1;
    words[at + 2] = position ?? 0;
    words[at + 3] = length ?? 0;
    words[at + 4] = flags ?? 0;
    words[at + 5] = count;
    thread.submitted = (thread.submitted + 1) | 0;
    if (thread.jobs.length === 1) this.#publish(thread);
    else if (thread.published === ((thread.submitted - 1) | 0)) queueMicrotask(() => this.#publish(thread));
  }

  /** Jobs behind the first are published together, or a fast thread would have to be woken for each. */
  #publish(thread: IoThread): void {
    if (thread.published === thread.submitted) return;
    thread.published = thread.submitted;
    this.#c.mr_io_submit(thread.address, thread.published);
  }

  readonly #collect = (number: number): void => {
    const thread = this.#all[number];
    if (thread === undefined) return; // a late signal from before `release`
    const { jobs, words } = thread;
    const end = this.#c.mr_io_collect(thread.address) | 0;
    while (thread.collected !== end) {
      const at = (thread.collected & (JOBS_A_THREAD - 1)) * JOB_WORDS;
      const result = words[at + RESULT_AT]!;
      for (let word = 0; word < this.#out.length; word++) this.#out[word] = words[at + OUT_AT + word]!;
      thread.collected = (thread.collected + 1) | 0;
      const { bytes, done, mark, watch } = jobs.shift()!;
      watch?.end(mark);
      thread.bytes -= bytes;
      if (jobs.length >= JOBS_A_THREAD) this.#submit(thread, jobs[JOBS_A_THREAD - 1]!);
      else if (jobs.length === 0) this.#releaseThread(thread);
      done(result, this.#out);
    }
    if (this.#isReleasing) this.release();
  };

  #releaseThread(thread: IoThread): void {
    const { threads } = thread.crew;
    threads[threads.indexOf(thread)] = threads[threads.length - 1]!;
    threads.pop();
    thread.home.push(thread);
    if (--this.#busyCount === 0) this.#channel!.release();
  }
}

function syncJobOf(fd: number, { pages, position, work, zeroBytes }: DirectWrite): IoJob {
  const pieces = work === undefined ? [pages] : [pages, describe(work)];
  return { kind: JobKind.SYNC, fd, position, length: zeroBytes, pieces, keeps: work };
}

function refused(result: number): null {
  noteRefusal("an I/O thread", errnoName(result), FEWER_THREADS);
  return null;
}
