import * as fs from "node:fs";
import { NativeError, errnoName } from "../../../native/errno.ts";
import { FILE_MODE } from "../../../native/file_modes.ts";
import { JobKind, PIECES_A_JOB } from "../../../native/io_threads.ts";
import type { Crew, IoJob, IoThreads, JobDone } from "../../../native/io_threads.ts";
import { SHARES_DESCRIPTORS } from "../../../native/runtime.ts";
import { SCAN_PRODUCE } from "../../../native/scan.ts";
import { scanListOf } from "../../../native/scan_list.ts";
import type { PathFacts } from "../disk.ts";
import type { BatchOrigin, BlocksByBatch, ScannedBatches } from "../batch_scanner.ts";
import { codeOf } from "../disk_fault.ts";
import type { PendingSyncs } from "../pending_syncs.ts";
import type { WritePlacement } from "../placement.ts";
import { isUnavailable, noteRefusal } from "../../../native/refusals.ts";

/** The event loop validates a smaller request faster than it could hand it to a thread. */
const SCAN_BYTES_MIN = 64 * 1024;
const JOINED_PIECE_BYTES_MAX = 8 * 1024;

/**
 * DiskThreads: the system calls of one disk on I/O threads. The stall watch sees each until it has returned.
 *
 * Owner: one NodeDisk. Errors: rejects with NativeError, whose `code` is the one that node:fs would give.
 */
export class DiskThreads {
  readonly placement: WritePlacement;
  readonly #threads: IoThreads;
  readonly #crew: Crew;
  /** A request may be for several disks, so its scan must not queue behind a write to this one. */
  readonly #scanners: Crew = { threads: [] };

  constructor(threads: IoThreads, placement: WritePlacement, pending: PendingSyncs) {
    this.placement = placement;
    this.#threads = threads;
    this.#crew = { threads: [], watch: pending };
  }

  /** Runs one pwritev. `done` receives the bytes written, or -errno. */
  write(fd: number, pieces: readonly Uint8Array[], position: number, done: (result: number) => void): void {
    const first = pieces.length > PIECES_A_JOB ? fewerOf(pieces) : pieces;
    this.#run({ kind: JobKind.WRITE, fd, position, pieces: first }, (result, out) => {
      this.placement.wrote(Math.max(result, 0), out[0]!, performance.now());
      done(result);
    });
  }

  scans(bytes: number): boolean {
    if (bytes < SCAN_BYTES_MIN) return false;
    this.placement.look(performance.now());
    return this.placement.isSpread;
  }

  scan(
    batches: readonly (readonly Uint8Array[])[],
    origin: BatchOrigin,
    unpacked?: BlocksByBatch,
  ): Promise<ScannedBatches> {
    const flags = origin === "produced" ? SCAN_PRODUCE : 0;
    const { bytes, results, table } = scanListOf(batches, flags, unpacked);
    const job = { kind: JobKind.SCAN, flags, position: batches.length, length: bytes, pieces: [table], keeps: results };
    return new Promise((resolve) => {
      const done = (result: number): void => resolve(result < 0 ? null : results);
      this.#threads.run(this.#scanners, this.placement.threadCount, job, done);
    });
  }

  open(path: string, flags: number): Promise<number> {
    if (!SHARES_DESCRIPTORS) return this.#onRuntimeThread((done) => fs.open(path, flags, FILE_MODE, done));
    return this.#call("open", { kind: JobKind.OPEN, flags, pieces: [terminated(path)] });
  }

  /** Ignores errors, because the descriptor is released regardless. */
  close(fd: number): Promise<void> {
    if (!SHARES_DESCRIPTORS) return this.#onRuntimeThread((done) => fs.close(fd, () => done(null)));
    return new Promise((resolve) => this.#run({ kind: JobKind.CLOSE, fd }, () => resolve()));
  }

  async makeDirectory(path: string): Promise<void> {
    await this.#call("mkdir", { kind: JobKind.MAKE_DIRECTORY, pieces: [terminated(path)] });
  }

  async rename(from: string, to: string): Promise<void> {
    await this.#call("rename", { kind: JobKind.RENAME, pieces: [terminated(from), terminated(to)] });
  }

  /** Succeeds if the file does not exist. */
  async unlink(path: string): Promise<void> {
    await this.#call("unlink", { kind: JobKind.UNLINK, pieces: [terminated(path)] }).catch(nullIfMissing);
  }

  stat(path: string): Promise<PathFacts | null> {
    return new Promise<PathFacts>((resolve, reject) => {
      this.#run({ kind: JobKind.STAT, pieces: [terminated(path)] }, (result, out) => {
        if (isUnavailable(result)) resolve(this.#statWithoutStatx(path, result));
        else if (result < 0) reject(new NativeError("statx", result));
        else resolve({ sizeBytes: out[0]!, isDirectory: out[1] === 1, modifiedMs: out[2]! });
      });
    }).catch(nullIfMissing);
  }

  async #statWithoutStatx(path: string, result: number): Promise<PathFacts> {
    const stats = await this.#onRuntimeThread<fs.Stats>((done) => fs.stat(path, done));
    noteRefusal("statx", errnoName(result), "the runtime's threads examine files instead");
    return { sizeBytes: stats.size, isDirectory: stats.isDirectory(), modifiedMs: Math.floor(stats.mtimeMs) };
  }

  freeBytes(dir: string): Promise<number> {
    return this.#call("statfs", { kind: JobKind.FREE_BYTES, pieces: [terminated(dir)] });
  }

  async truncate(fd: number, length: number): Promise<void> {
    await this.#call("ftruncate", { kind: JobKind.TRUNCATE, fd, length });
  }

  async allocate(fd: number, flags: number, position: number, length: number): Promise<void> {
    await this.#call("fallocate", { kind: JobKind.ALLOCATE, fd, flags, position, length });
  }

  #onRuntimeThread<Result>(begin: (done: (error: unknown, result: Result) => void) => void): Promise<Result> {
    const { watch } = this.#crew;
    const mark = watch?.begin();
    return new Promise<Result>((resolve, reject) => {
      begin((error, result) => (error === null ? resolve(result) : reject(error)));
    }).finally(() => watch?.end(mark));
  }

  #call(name: string, job: IoJob): Promise<number> {
    return new Promise((resolve, reject) => {
      this.#run(job, (result) => (result < 0 ? reject(new NativeError(name, result)) : resolve(result)));
    });
  }

  #run(job: IoJob, done: JobDone): void {
    this.placement.look(performance.now());
    this.#threads.run(this.#crew, this.placement.threadCount, job, done);
  }
}

/** The first pieces, for one job. Small ones are joined: another job would cost two wake-ups. */
function fewerOf(pieces: readonly Uint8Array[]): Uint8Array[] {
  const large = pieces.findIndex(({ length }) => length >= JOINED_PIECE_BYTES_MAX);
  const count = large < 0 ? pieces.length : large;
  return count > PIECES_A_JOB ? [Buffer.concat(pieces.slice(0, count))] : pieces.slice(0, PIECES_A_JOB);
}

function terminated(path: string): Uint8Array {
  return Buffer.from(`${path}\0`);
}

function nullIfMissing(error: unknown): null {
  const code = codeOf(error);
  if (code !== "ENOENT" && code !== "ENOTDIR") throw error;
  return null;
}
