import * as fs from "node:fs";
import { alignedBytes } from "../../../native/builtins.ts";
import { afterDriveFlush } from "../../../native/drive_cache.ts";
import { EAGAIN, errnoName } from "../../../native/errno.ts";
import type { MappedFile } from "../../../native/mapped_file.ts";
import {
  FADVISE_DONTNEED,
  FADVISE_NORMAL,
  FADVISE_RANDOM,
  FALLOC_FL_KEEP_SIZE,
  FALLOCATE_GROW,
} from "../../../native/native.ts";
import type { Native } from "../../../native/native.ts";
import type { DirectWrite } from "../../../native/io_threads.ts";
import { isUnavailable } from "../../../native/refusals.ts";
import { assert } from "../../core/base/assert.ts";
import { DiskFault } from "../../core/model/errors.ts";
import { DIRECT_BLOCK_BYTES, FILE_CLOSED, WriteFault } from "../disk.ts";
import { CacheTrust } from "./cache_trust.ts";
import type { ColdRead, ColdReads } from "./cold_reads.ts";
import type { DiskFile, Reservation, Soon } from "../disk.ts";
import { DescriptorSlot } from "./disk_descriptors.ts";
import type { DescriptorPool, WriteNumbers } from "./disk_descriptors.ts";
import { SYNC_STAGE, codeOf } from "../disk_fault.ts";
import type { FaultLatch } from "../disk_fault.ts";
import type { PendingSyncs } from "../pending_syncs.ts";
import { commitOf, transferOf } from "../volume/volume.ts";
import type { Volume } from "../volume/volume.ts";
import type { WriteBack } from "./write_back.ts";
import { RunningSync } from "./running_sync.ts";
import { errorOf, settleSync } from "./sync_result.ts";
import type { DiskThreads } from "./disk_threads.ts";
import { writeWhole, writeWholeOnThread } from "./whole_write.ts";
import { openDataFile, openDataFileOn } from "./open_data_file.ts";
import type { OpenQueue } from "./open_queue.ts";
import type { SyncPace } from "./sync_pace.ts";
import { DirtyRun } from "./sync_pace.ts";
import { IS_WINDOWS } from "./windows_paths.ts";
import { renameOnWindows } from "./windows_rename.ts";
import { finishPages } from "../../../native/page_work.ts";

/**
 * What is reserved is written within so much time, or it is not reserved: so all files together never hold
 * more of the disk than they are given in that time, however many they are.
 */
const RESERVED_MS = 10_000;

/** Larger fsyncs go to the runtime's thread pool, so that small ones do not wait behind them. */
const SMALL_SYNC_BYTES_MAX = 256 * 1024;

/** A file with more reads than so many in this time is checked in whole stretches, which count for the rest of it. */
const NARROW_CHECKS_MAX = 32;
const SEEN_FOR_MS = 100;

const NO_PACE = { bytes: 0, ms: -Infinity };

/** What the files of one NodeDisk share. */
export interface FileContext {
  readonly native: Native;
  readonly descriptors: DescriptorPool;
  readonly opens: OpenQueue;
  readonly latch: FaultLatch;
  readonly reads: ColdReads;
  readonly pace: SyncPace;
  readonly writes: WriteNumbers;
  readonly pendingSyncs: PendingSyncs;
  readonly volume: Volume;
  readonly writeBack: WriteBack;
  readonly readOnly: boolean;
  /** Null: see Disk.useThreads. */
  threads: DiskThreads | null;
}

export interface BegunSync {
  readonly fd: number;
  /** Written since the file's last fsync. */
  readonly bytes: number;
  end(hasSucceeded: boolean): void;
}

/** `threadMs`: see Volume.end. */
type SyncEnded = (error: unknown, threadMs?: number) => void;

/** A file of NodeDisk. See DiskFile. */
export class NodeDiskFile implements DiskFile {
  readonly #context: FileContext;
  readonly #slot: DescriptorSlot;
  #maps: Set<MappedFile> | null = null;
  readonly #run = new DirtyRun();
  /** While a thread opens it. */
  #opening: Promise<void> | null = null;
  #writingBack: Promise<void> | null = null;
  /** How long the file was, and when: at its creation, or when room was last asked for. */
  #pace = NO_PACE;
  /** `ends`: up to where the stretch from each start was found cached. */
  #seen: { readonly sinceMs: number; checks: number; ends: Map<number, number> | null } | null = null;
  /** The descriptor on which readahead is off, or -1. */
  #exactFd = -1;
  #trust: CacheTrust | null = null;

  constructor(path: string, context: FileContext) {
    this.#context = context;
    this.#slot = new DescriptorSlot(path, context.readOnly, context.writes);
  }

  get path(): string {
    return this.#slot.path;
  }

  create(ifThere: "refuse" | "keep" = "refuse"): void {
    const { latch, descriptors } = this.#context;
    latch.guard("create", this.path);
    const fd = latch.run("create", this.path, () =>
      descriptors.withRoom(() => openDataFile(this.path, creationFlags(ifThere))),
    );
    descriptors.adopt(this.#slot, fd);
    this.#pace = { bytes: 0, ms: performance.now() };
  }

  createSoon(ifThere: "refuse" | "keep" = "refuse"): Soon<void> {
    const { latch, descriptors, threads } = this.#context;
    if (threads === null) return this.create(ifThere);
    latch.guard("create", this.path);
    const open = (): Promise<number> => openDataFileOn(threads, this.path, creationFlags(ifThere));
    descriptors.hold(this.#slot);
    return this.#context.opens.run(async () => {
      const fd = await latch.during("create", this.path, descriptors.withRoomLater(open));
      descriptors.adopt(this.#slot, fd);
      this.#pace = { bytes: 0, ms: performance.now() };
    }).finally(() => descriptors.unpin(this.#slot));
  }

  size(): number {
    const fd = this.#use();
    return this.#context.latch.run("stat", this.path, () => fs.fstatSync(fd).size);
  }

  read(target: Uint8Array, targetAt: number, length: number, position: number): number {
    return this.#read(target, targetAt, length, position, true);
  }

  readCached(target: Uint8Array, targetAt: number, length: number, position: number): number {
    return this.#read(target, targetAt, length, position, false);
  }

  #read(
    target: Uint8Array,
    targetAt: number,
    length: number,
    position: number,
    mayWait: boolean,
  ): number {
    this.#checkOpen("read");
    const { native } = this.#context;
    const fd = this.#use();
    this.#adviseReadahead(fd);
    const result = mayWait
      ? native.pread(fd, target, targetAt, length, position)
      : native.preadCached(fd, target, targetAt, length, position);
    if (result === -EAGAIN && !mayWait) return -1;
    if (result < 0) this.#fail("read", result);
    return result;
  }

  /** One miss starts a readahead that goes on while the file is read in order, and fsyncs would queue behind it. */
  #adviseReadahead(fd: number, isExact = false): void {
    const { native, volume } = this.#context;
    const exactFd = isExact || volume.isServingFsyncs ? fd : -1;
    if (isExact || exactFd !== this.#exactFd) native.fadvise(fd, 0, 0, exactFd < 0 ? FADVISE_NORMAL : FADVISE_RANDOM);
    this.#exactFd = exactFd;
  }

  write(pieces: readonly Uint8Array[], position: number): void {
    const { latch, native } = this.#context;
    latch.guard("write", this.path);
    const fd = this.#use();
    this.#slot.noteWrite();
    this.#wrote(position, writeWhole(native, latch, { fd, path: this.path, pieces, position }));
  }

  writeSoon(pieces: readonly Uint8Array[], position: number, isBackground = false): Soon<void> {
    const { threads } = this.#context;
    if (threads === null) return this.write(pieces, position);
    if (this.#slot.fd < 0) return this.#opened(() => this.#writeBeside(threads, pieces, position));
    const beganMs = performance.now();
    const isInline = !isBackground && threads.placement.isInline(beganMs);
    if (!isInline) return this.#writeBeside(threads, pieces, position);
    this.write(pieces, position);
    const endedMs = performance.now();
    threads.placement.wrote(this.#run.end - position, endedMs - beganMs, endedMs);
  }

  #writeBeside(threads: DiskThreads, pieces: readonly Uint8Array[], position: number): Promise<void> {
    const { descriptors, latch } = this.#context;
    latch.guard("write", this.path);
    const fd = this.#pin();
    return new Promise((resolve, reject) => {
      writeWholeOnThread(threads, latch, { fd, path: this.path, pieces, position }, (fault, end) => {
        // Not before: a sync that began meanwhile does not cover it.
        this.#slot.noteWrite();
        if (fault === null && !this.#slot.dropped) this.#wrote(position, end);
        descriptors.unpin(this.#slot);
        if (fault === null) resolve();
        else reject(fault);
      });
    });
  }

  /** The write itself went well: when its writeback fails, whoever comes next meets the latch. */
  #wrote(position: number, end: number): void {
    const { pace } = this.#context;
    if (!pace.wrote(this.#run, position, end)) return;
    const done = (): void => pace.wroteBack(this.#run);
    this.sync().then(done, done);
  }

  allocateSoon(position: number, length: number): Soon<void> {
    const { latch, native, threads } = this.#context;
    if (threads !== null) {
      return this.#change("allocate", (fd) => threads.allocate(fd, FALLOCATE_GROW, position, length));
    }
    latch.guard("allocate", this.path);
    const fd = this.#use();
    this.#slot.noteWrite();
    const result = native.fallocate(fd, FALLOCATE_GROW, position, length);
    if (result < 0) this.#fail("allocate", result);
  }

  reserveSoon(end: number, length: number): Soon<Reservation> {
    const { latch, native, threads } = this.#context;
    latch.guard("allocate", this.path);
    if (this.#run.isWritingBack) return "later";
    if (!native.capabilities.fallocate || !this.#growsBy(length, end)) return "none";
    if (threads !== null) {
      return this.#opened((fd) => threads.allocate(fd, FALLOC_FL_KEEP_SIZE, end, length).then(
        () => "made" as const,
        () => threads.truncate(fd, end).then(() => "none" as const, () => "none" as const),
      ));
    }
    const fd = this.#use();
    if (native.fallocate(fd, FALLOC_FL_KEEP_SIZE, end, length) === 0) return "made";
    // A part of it is no help, and a full disk may still hold the next batches.
    native.ftruncate(fd, end);
    return "none";
  }

  /** Whether `length` more bytes are a matter of seconds, at the pace since this was last asked. */
  #growsBy(length: number, end: number): boolean {
    const { bytes, ms } = this.#pace;
    const nowMs = performance.now();
    this.#pace = { bytes: end, ms: nowMs };
    return ((end - bytes) / (nowMs - ms)) * RESERVED_MS >= length;
  }

  async release(end: number): Promise<void> {
    const { latch } = this.#context;
    latch.guard("truncate", this.path);
    await this.#opened((fd) => truncateLater(latch, fd, end, this.path));
  }

  truncate(size: number): void {
    const { latch, native } = this.#context;
    this.#assertUnmapped();
    latch.guard("truncate", this.path);
    const fd = this.#use();
    this.#slot.noteWrite();
    const result = native.ftruncate(fd, size);
    if (result < 0) this.#fail("truncate", result);
  }

  truncateSoon(size: number): Soon<void> {
    const { threads } = this.#context;
    if (threads === null) return this.truncate(size);
    this.#assertUnmapped();
    return this.#change("truncate", (fd) => threads.truncate(fd, size));
  }

  #change(stage: string, call: (fd: number) => Promise<void>): Promise<void> {
    const { latch } = this.#context;
    latch.guard(stage, this.path);
    return this.#opened((fd) => latch.during(stage, this.path, call(fd)))
      .finally(() => this.#slot.noteWrite());
  }

  sync(): Promise<void> {
    return this.#sync(undefined);
  }

  async writeBack(bytesMin: number): Promise<void> {
    const context = this.#context;
    const run = this.#run;
    if (this.#slot.fd < 0 || run.end - run.start < bytesMin || !context.volume.estimate.isDistant) return;
    if (this.#writingBack !== null) return this.#writingBack;
    const fd = this.#pin();
    try {
      await (this.#writingBack = context.writeBack.run(context, fd, this.path, run));
    } finally {
      this.#writingBack = null;
      context.descriptors.unpin(this.#slot);
    }
  }

  writeDurably(write: DirectWrite): Promise<void> {
    this.#slot.noteWrite();
    return this.#sync(write);
  }

  #sync(write: DirectWrite | undefined): Promise<void> {
    const { latch, descriptors, native, pace } = this.#context;
    const slot = this.#slot;
    let fd: number;
    try {
      latch.guard(SYNC_STAGE, this.path);
      if (slot.isUnlinked && slot.fd < 0) return Promise.resolve();
      this.#checkOpen(SYNC_STAGE);
      if (slot.fd < 0) {
        return this.#opened(() => this.#sync(write)).catch((error: unknown) => {
          if (!slot.isUnlinked || latch.fault !== null) throw error;
        });
      }
      fd = this.#pin();
    } catch (error) {
      return Promise.reject(error);
    }
    const covered = slot.lastWrite;
    const bytes = write?.pages.length ?? this.#run.end - this.#run.start;
    const zeroBytes = write?.zeroBytes ?? 0;
    const work = write !== undefined && write.grows !== true ? transferOf(bytes) : commitOf([bytes + zeroBytes]);
    const running = new RunningSync(this.#context, work, bytes, zeroBytes);
    this.#run.start = this.#run.end;
    return new Promise((resolve, reject) => {
      const done = (error: unknown, threadMs?: number): void => {
        running.end(threadMs);
        if (error instanceof WriteFault) {
          descriptors.unpin(slot);
          return reject(latch.latchIfGrave(error));
        }
        if (error == null && covered > slot.syncedWrite) slot.syncedWrite = covered;
        descriptors.unpin(slot);
        settleSync(latch, slot.path, error, resolve, reject);
      };
      if (running.isInline) pace.afterInline(done, this.#syncInline(fd, write), running.startedMs);
      else if (write === undefined) syncBeside(native, fd, bytes, done);
      else this.#writeAndSync(fd, write, done);
    });
  }

  /** For a caller that fsyncs the descriptor itself. Null: the file is not open. */
  beginSync(): BegunSync | null {
    const slot = this.#slot;
    if (slot.fd < 0) return null;
    const covered = slot.lastWrite;
    const bytes = this.#run.end - this.#run.start;
    this.#run.start = this.#run.end;
    const end = (hasSucceeded: boolean): void => {
      if (hasSucceeded && covered > slot.syncedWrite) slot.syncedWrite = covered;
      this.#context.descriptors.unpin(slot);
    };
    return { fd: this.#pin(), bytes, end };
  }

  /** Returns the error, or null. */
  #syncInline(fd: number, write: DirectWrite | undefined): unknown {
    try {
      if (write !== undefined) this.#writeInline(fd, write);
    } catch (error) {
      return error;
    }
    return errorOf(this.#context.native.fdatasync(fd));
  }

  #writeInline(fd: number, write: DirectWrite): void {
    const { latch, native } = this.#context;
    this.#finishPages(write);
    if (write.zeroBytes === 0) {
      const result = native.writeDirectly(fd, write.pages, write.position);
      if (result >= 0) return;
      if (!isUnavailable(result)) throw new WriteFault(this.path, errnoName(result), 0);
    }
    writeWhole(native, latch, this.#buffered(fd, write));
  }

  #finishPages({ pages, work }: DirectWrite): void {
    if (work !== undefined) finishPages(pages, work, this.#context.native.crc32c);
  }

  /** Aligned all the same, because a sync thread may have switched the descriptor to O_DIRECT. */
  #buffered(fd: number, { pages, position, zeroBytes }: DirectWrite): Parameters<typeof writeWhole>[2] {
    const pieces = zeroBytes === 0 ? [pages] : [pages, alignedBytes(zeroBytes, DIRECT_BLOCK_BYTES)];
    return { fd, path: this.path, pieces, position };
  }

  /** Without a free sync thread, the bytes go through the page cache. */
  #writeAndSync(fd: number, write: DirectWrite, done: SyncEnded): void {
    const { latch, native, threads } = this.#context;
    const isTaken = native.fdatasyncBeside(fd, (result, tookMs) => {
      if (result > 0) done(new WriteFault(this.path, errnoName(-result), 0));
      else done(errorOf(result), tookMs);
    }, write);
    if (isTaken) return;
    this.#finishPages(write);
    const whole = this.#buffered(fd, write);
    const sync = (fault: unknown): void => (fault === null ? fs.fdatasync(fd, afterDriveFlush(fd, done)) : done(fault));
    if (threads !== null) return writeWholeOnThread(threads, latch, whole, sync);
    try {
      writeWhole(native, latch, whole);
    } catch (error) {
      return done(error);
    }
    sync(null);
  }

  syncNow(): void {
    const { latch, native } = this.#context;
    latch.guard(SYNC_STAGE, this.path);
    const fd = this.#use();
    const result = native.fdatasync(fd);
    if (result < 0) this.#fail(SYNC_STAGE, result);
    this.#slot.syncedWrite = this.#slot.lastWrite;
    this.#run.start = this.#run.end;
  }

  isResident(position: number, length: number): boolean {
    this.#checkOpen("read");
    return this.#context.native.isResident(this.#use(), position, length) ?? true;
  }

  hasEvicted(position: number, length: number, start: number, end: number): boolean {
    this.#checkOpen("read");
    const nowMs = performance.now();
    if (this.#seen === null || nowMs - this.#seen.sinceMs > SEEN_FOR_MS) {
      this.#seen = { sinceMs: nowMs, checks: 0, ends: null };
    }
    const seen = this.#seen;
    const seenTo = seen.ends?.get(start) ?? start;
    if (position + length <= seenTo) return false;
    const isBusy = ++seen.checks > NARROW_CHECKS_MAX;
    const from = isBusy ? seenTo : position;
    const to = Math.max(isBusy ? end : 0, position + length);
    if (this.#context.native.isResident(this.#use(), from, to - from, true) === false) return true;
    if (isBusy) (seen.ends ??= new Map()).set(start, to);
    return false;
  }

  mayBeReloaded(): boolean {
    const nowMs = performance.now();
    return (this.#trust ??= new CacheTrust(this.#context.native, nowMs)).hasLapsed(nowMs);
  }

  get isWatched(): boolean {
    return this.#trust?.isWatched === true;
  }

  watchOpens(): void {
    // A user has few inotify descriptors, and only a broker relies on verified bytes.
    if (this.#context.pace.mayBlock) return;
    if (this.#slot.fd >= 0 && !this.isClosed) this.#trust?.watch(this.#slot.fd);
  }

  evict(start: number, end: number): void {
    this.#context.native.fadvise(this.#use(), start, end - start, FADVISE_DONTNEED);
  }

  async warm(position: number, length: number, isExact = false): Promise<void> {
    this.#checkOpen("read");
    await this.#opened((fd) => this.#context.reads.warm(this.#coldRead(fd, position, length, isExact)));
  }

  readLater(position: number, length: number, use: (bytes: Uint8Array) => void): Promise<void> {
    const beganMs = performance.now();
    const timed = (bytes: Uint8Array): void => {
      this.#trust?.noteRead(performance.now() - beganMs);
      use(bytes);
    };
    return this.#opened((fd) => this.#context.reads.read(this.#coldRead(fd, position, length, false), timed));
  }

  #coldRead(fd: number, position: number, length: number, isExact: boolean): ColdRead {
    return { fd, path: this.path, position, length, beforeStep: () => this.#adviseReadahead(fd, isExact) };
  }

  get isClosed(): boolean {
    return this.#slot.dropped;
  }

  borrow(): number {
    this.#checkOpen("read");
    return this.#pin();
  }

  giveBack(): void {
    this.#context.descriptors.unpin(this.#slot);
  }

  map(length: number): MappedFile {
    const { latch, native } = this.#context;
    this.#maps ??= new Set();
    for (const map of this.#maps) if (!map.isMapped) this.#maps.delete(map);
    const fd = this.#use();
    const map = latch.run("map", this.path, () => native.mapFile(fd, length));
    this.#maps.add(map);
    return map;
  }

  renameTo(path: string): void {
    this.#assertUnmapped();
    const { descriptors, latch } = this.#context;
    latch.guard("rename", this.path);
    if (IS_WINDOWS) latch.run("rename", this.path, () => renameOnWindows(descriptors, this.path, path));
    else latch.run("rename", this.path, () => fs.renameSync(this.path, path));
    this.#slot.path = path;
  }

  renameToSoon(path: string): Soon<void> {
    const { latch, threads } = this.#context;
    if (threads === null) return this.renameTo(path);
    latch.guard("rename", this.path);
    // Opened first: until the loop hears of the new name, nobody could open it.
    return this.#opened(async () => {
      await latch.during("rename", this.path, threads.rename(this.path, path));
      this.#slot.path = path;
    });
  }

  moved(path: string): void {
    this.#slot.path = path;
  }

  remove(): void {
    this.#assertUnmapped();
    const { latch } = this.#context;
    latch.guard("remove", this.path);
    this.#holdOpen();
    latch.run("remove", this.path, () => unlinkIfThere(this.path));
    this.#slot.isUnlinked = true;
    this.close();
  }

  removeSoon(): Soon<void> {
    const { threads } = this.#context;
    return threads === null ? this.remove() : this.#removeBy((path) => threads.unlink(path));
  }

  async removeLater(): Promise<void> {
    await this.#removeBy(unlinkLater);
    await this.#slot.closing; // the kernel frees the blocks at the last close
  }

  async #removeBy(unlink: (path: string) => Promise<void>): Promise<void> {
    this.#assertUnmapped();
    const { latch } = this.#context;
    const { path } = this;
    latch.guard("remove", path);
    // First: who comes from here on comes too late, and must not look for a name that may be gone.
    this.#slot.isUnlinked = true;
    this.close();
    await latch.during("remove", path, unlink(path));
  }

  closeIdle(): void {
    this.#context.descriptors.closeIfIdle(this.#slot);
    this.#pace = NO_PACE;
  }

  close(): void {
    this.#trust?.close();
    this.#context.descriptors.drop(this.#slot);
  }

  /** While a descriptor is open, unlinking frees nothing: the pool closes this one off the loop. */
  #holdOpen(): void {
    try {
      this.#use();
    } catch (error) {
      if (!(error instanceof DiskFault)) throw error; // not there, or no descriptor left to hold it
    }
  }

  #checkOpen(stage: string): void {
    const { dropped, fd, path } = this.#slot;
    if (dropped && fd < 0) throw new DiskFault(stage, path, FILE_CLOSED);
  }

  #use(): number {
    const slot = this.#slot;
    if (slot.fd >= 0) return this.#context.descriptors.use(slot);
    return this.#context.latch.run("open", slot.path, () => this.#context.descriptors.use(slot));
  }

  #pin(): number {
    const slot = this.#slot;
    return this.#context.latch.run("open", slot.path, () => this.#context.descriptors.pin(slot));
  }

  /** Runs `work` with the descriptor pinned. A thread opens it, if the disk has any. */
  async #opened<Result>(work: (fd: number) => Promise<Result>): Promise<Result> {
    const { descriptors, opens, threads } = this.#context;
    this.#checkOpen("open");
    descriptors.hold(this.#slot);
    try {
      if (this.#slot.fd >= 0) return await work(this.#use());
      return await opens.run(async () => {
        if (this.#slot.fd < 0 && threads !== null) await (this.#opening ??= this.#openBeside(threads));
        return work(this.#use());
      });
    } finally {
      descriptors.unpin(this.#slot);
    }
  }

  async #openBeside(threads: DiskThreads): Promise<void> {
    const { descriptors, latch, readOnly } = this.#context;
    const open = (flags: number) =>
      descriptors.withRoomLater(() => openDataFileOn(threads, this.path, flags));
    let isWritable = !readOnly;
    try {
      for (;;) {
        const { path } = this;
        try {
          const fd = await open(isWritable ? fs.constants.O_RDWR : fs.constants.O_RDONLY);
          return descriptors.adopt(this.#slot, fd, isWritable);
        } catch (error) {
          const code = codeOf(error);
          if (isWritable && (code === "EACCES" || code === "EROFS")) isWritable = false;
          else if (path === this.path) throw latch.capture("open", path, error);
        }
      }
    } finally {
      this.#opening = null;
    }
  }

  #fail(stage: string, result: number): never {
    this.#context.latch.failCode(stage, this.path, errnoName(result));
  }

  #assertUnmapped(): void {
    for (const map of this.#maps ?? []) assert(!map.isMapped, "file changed under a map", this.path);
  }
}

function creationFlags(ifThere: "refuse" | "keep"): number {
  return fs.constants.O_RDWR | fs.constants.O_CREAT | (ifThere === "refuse" ? fs.constants.O_EXCL : 0);
}

async function unlinkLater(path: string): Promise<void> {
  try {
    await fs.promises.unlink(path);
  } catch (error) {
    if (codeOf(error) !== "ENOENT") throw error;
  }
}

/** True: removed. False: there was nothing. */
export function unlinkIfThere(path: string): boolean {
  try {
    fs.unlinkSync(path);
    return true;
  } catch (error) {
    if (codeOf(error) !== "ENOENT") throw error;
    return false;
  }
}

/** fdatasync off the loop: a small one on an I/O thread while one is free. */
function syncBeside(native: Native, fd: number, bytes: number, done: SyncEnded): void {
  const isTaken = bytes <= SMALL_SYNC_BYTES_MAX &&
    native.fdatasyncBeside(fd, (result, tookMs) => done(errorOf(result), tookMs));
  if (!isTaken) fs.fdatasync(fd, afterDriveFlush(fd, done));
}

function truncateLater(latch: FaultLatch, fd: number, size: number, path: string): Promise<void> {
  return new Promise((resolve, reject) => {
    fs.ftruncate(fd, size, (error) => {
      if (error == null) resolve();
      else reject(latch.capture("truncate", path, error));
    });
  });
}

/** fsync off the loop of a descriptor that the caller keeps open. */
export function syncLater(latch: FaultLatch, fd: number, path: string): Promise<void> {
  return new Promise((resolve, reject) => {
    fs.fsync(fd, afterDriveFlush(fd, (error) => settleSync(latch, path, error, resolve, reject)));
  });
}
