import { processorShare } from "../machine_share.ts";
import { ignore } from "../async/wait.ts";
import * as fs from "node:fs";
import { release as kernelRelease } from "node:os";
import { dirname, join } from "node:path";
import { ENOSYS, errnoName } from "../../../native/errno.ts";
import { DIRECTORY_MODE, FILE_MODE } from "../../../native/file_modes.ts";
import type { Native } from "../../../native/native.ts";
import type { LockedFile } from "../../../native/system_locks.ts";
import type { DiskFault } from "../../core/model/errors.ts";
import type { Durations } from "../../core/base/durations.ts";
import { SystemClock, type Cancel } from "../clock.ts";
import { NodeDirectReader } from "./direct_reader.ts";
import type { DirectReader, DirectoryEntry, Disk, DiskFile, DiskLock, PathFacts, Soon } from "../disk.ts";
import type { BatchScanner } from "../batch_scanner.ts";
import { WriteNumbers } from "./disk_descriptors.ts";
import type { DescriptorPool } from "./disk_descriptors.ts";
import { FaultLatch, SYNC_STAGE, codeOf } from "../disk_fault.ts";
import { ColdReads } from "./cold_reads.ts";
import { NodeDiskFile, syncLater, unlinkIfThere } from "./disk_node_file.ts";
import type { FileContext } from "./disk_node_file.ts";
import { PendingSyncs } from "../pending_syncs.ts";
import { WritePlacement, ioModeOf, processCpuMs } from "../placement.ts";
import { Volume } from "../volume/volume.ts";
import { syncTogether } from "./sync_together.ts";
import { WriteBack } from "./write_back.ts";
import { DiskThreads } from "./disk_threads.ts";
import { writeWhole, writeWholeOnThread } from "./whole_write.ts";
import { openLockedFile, unlinkLockedFile } from "./locked_file.ts";
import { OpenQueue } from "./open_queue.ts";
import { SyncPace } from "./sync_pace.ts";
import { IS_WINDOWS, withSlashes } from "./windows_paths.ts";
import { renameOnWindows, renameSoonOnWindows } from "./windows_rename.ts";

export interface NodeDiskOptions {
  readonly native: Native;
  /** The pool of the process. */
  readonly descriptors: DescriptorPool;
  /** Opens nothing for writing; what would change anything throws EROFS. */
  readonly readOnly: boolean;
  /** Until `useThreads`, a quick fsync may block the event loop: see SyncPace. */
  readonly isEmbedded?: boolean;
}

/** The disk of this machine: data through the native shim, names through node:fs. See Disk. */
export class NodeDisk implements Disk {
  readonly knowsPageCache: boolean;
  readonly #native: Native;
  readonly #descriptors: DescriptorPool;
  readonly #readOnly: boolean;
  readonly #latch: FaultLatch;
  readonly syncTimes: Durations;
  readonly pendingSyncs = new PendingSyncs();
  readonly volume = new Volume(() => performance.now());
  readonly #fileContext: FileContext;
  #lock: NodeDiskLock | null = null;
  /** Syncs of the file system that run. */
  readonly #fileSystemSyncs = new Set<Promise<void>>();
  #hasLostPages = false;
  /** A directory in it is a link, perhaps into another file system: no sync of ours covers that. */
  #mayBeSpread = false;

  constructor(options: NodeDiskOptions) {
    this.#native = options.native;
    this.knowsPageCache = options.native.build !== "off";
    this.#descriptors = options.descriptors;
    this.#readOnly = options.readOnly;
    this.#latch = new FaultLatch(options.readOnly);
    this.#latch.onFault(() => this.#lock?.doubtPageCache());
    const pace = new SyncPace(options.isEmbedded === true);
    this.syncTimes = pace.times;
    this.#fileContext = {
      ...options,
      opens: new OpenQueue(options.descriptors),
      latch: this.#latch,
      reads: new ColdReads(options.native, this.#latch, this.volume, new SystemClock()),
      pace,
      writes: new WriteNumbers(),
      pendingSyncs: this.pendingSyncs,
      volume: this.volume,
      writeBack: new WriteBack(),
      threads: null,
    };
  }

  get hasThreads(): boolean {
    return this.#threads !== null;
  }

  get #threads(): DiskThreads | null {
    return this.#fileContext.threads;
  }

  useThreads(configured: () => number | null): void {
    this.#fileContext.pace.mayBlock = false;
    const threads = this.hasThreads ? null : this.#native.ioThreads();
    if (threads?.prepare() !== true) return;
    const mode = ioModeOf(process.env["MILLRACE_IO"]);
    const processors = processorShare();
    const placement = new WritePlacement({ mode, processors, configured, cpuMs: processCpuMs });
    this.#fileContext.threads = new DiskThreads(threads, placement, this.pendingSyncs);
  }

  leaveThreads(): void {
    this.#fileContext.threads = null;
  }

  sibling(): Disk {
    return new NodeDisk({ native: this.#native, descriptors: this.#descriptors, readOnly: this.#readOnly });
  }

  get scanner(): BatchScanner | null {
    return this.#threads;
  }

  get fault(): DiskFault | null {
    return this.#latch.fault;
  }

  onFault(listener: (fault: DiskFault) => void): Cancel {
    return this.#latch.onFault(listener);
  }

  report(fault: DiskFault): void {
    this.#latch.report(fault);
  }

  list(dir: string): string[] {
    return this.#latch.run("list", dir, () => this.#descriptors.withRoom(() => fs.readdirSync(dir))).sort();
  }

  async listLater(dir: string): Promise<string[]> {
    try {
      return (await fs.promises.readdir(dir)).sort();
    } catch (error) {
      if (codeOf(error) === "ENOENT") return [];
      throw this.#latch.capture("list", dir, error);
    }
  }

  listEntries(dir: string): DirectoryEntry[] {
    const read = () => fs.readdirSync(dir, { withFileTypes: true });
    const found = this.#latch.run("list", dir, () => this.#descriptors.withRoom(read));
    return found.map((entry) => ({
      name: entry.name,
      isDirectory: entry.isSymbolicLink()
        ? this.#isLinkedDirectory(join(dir, entry.name))
        : entry.isDirectory(),
    }));
  }

  #isLinkedDirectory(path: string): boolean {
    if (!this.isDirectory(path)) return false;
    this.#mayBeSpread = true;
    return true;
  }

  exists(path: string): boolean {
    return this.#stat(path) !== null;
  }

  stat(path: string): PathFacts | null {
    const stats = this.#stat(path);
    if (stats === null) return null;
    return { sizeBytes: stats.size, isDirectory: stats.isDirectory(), modifiedMs: Math.floor(stats.mtimeMs) };
  }

  statSoon(path: string): Soon<PathFacts | null> {
    const threads = this.#threads;
    return threads === null ? this.stat(path) : this.#latch.during("stat", path, threads.stat(path));
  }

  isDirectory(path: string): boolean {
    return this.#stat(path)?.isDirectory() ?? false;
  }

  isWritable(dir: string): boolean {
    if (this.#readOnly) return false;
    try {
      fs.accessSync(dir, fs.constants.W_OK | fs.constants.X_OK);
      return true;
    } catch {
      return false; // whatever the reason: no file could be made there
    }
  }

  identityOf(path: string): string | null {
    const stats = this.#stat(path);
    return stats && identityFrom(stats);
  }

  fileSystemOf(path: string): number | null {
    return this.#stat(path)?.dev ?? null;
  }

  async identityLater(path: string): Promise<string | null> {
    try {
      return identityFrom(await fs.promises.stat(path));
    } catch (error) {
      if (codeOf(error) === "ENOENT" || codeOf(error) === "ENOTDIR") return null;
      throw this.#latch.capture("stat", path, error);
    }
  }

  realPath(path: string): string {
    if (!this.exists(path)) return withSlashes(path);
    // Only the system's own call gives one spelling for names that differ in case or are abbreviated.
    const resolve = IS_WINDOWS ? fs.realpathSync.native : fs.realpathSync;
    return withSlashes(this.#latch.run("resolve", path, () => resolve(path)));
  }

  makeDirectory(path: string): void {
    this.#latch.guard("mkdir", path);
    this.#latch.run("mkdir", path, () => {
      try {
        fs.mkdirSync(path, DIRECTORY_MODE);
      } catch (error) {
        if (codeOf(error) !== "EEXIST" || !this.isDirectory(path)) throw error;
      }
    });
  }

  makeDirectorySoon(path: string): Soon<void> {
    const threads = this.#threads;
    if (threads === null) return this.makeDirectory(path);
    this.#latch.guard("mkdir", path);
    return this.#latch.during("mkdir", path, threads.makeDirectory(path).catch(async (error: unknown) => {
      if (codeOf(error) !== "EEXIST" || (await threads.stat(path))?.isDirectory !== true) throw error;
    }));
  }

  remove(path: string): boolean {
    this.#latch.guard("remove", path);
    return this.#latch.run("remove", path, () => unlinkIfThere(path));
  }

  removeTree(path: string): void {
    this.#latch.guard("remove", path);
    this.#latch.run("remove", path, () => fs.rmSync(path, { recursive: true, force: true }));
  }

  async removeLater(path: string): Promise<void> {
    this.#latch.guard("remove", path);
    try {
      await fs.promises.rm(path, { recursive: true, force: true });
    } catch (error) {
      throw this.#latch.capture("remove", path, error);
    }
  }

  rename(from: string, to: string): void {
    this.#latch.guard("rename", from);
    if (IS_WINDOWS) this.#latch.run("rename", from, () => renameOnWindows(this.#descriptors, from, to));
    else this.#latch.run("rename", from, () => fs.renameSync(from, to));
  }

  renameSoon(from: string, to: string): Soon<void> {
    if (IS_WINDOWS) {
      this.#latch.guard("rename", from);
      const waiting = this.#latch.run("rename", from, () => renameSoonOnWindows(this.#descriptors, from, to));
      return waiting instanceof Promise ? this.#latch.during("rename", from, waiting) : undefined;
    }
    const threads = this.#threads;
    if (threads === null) return this.rename(from, to);
    this.#latch.guard("rename", from);
    return this.#latch.during("rename", from, threads.rename(from, to));
  }

  linkLater(from: string, to: string): Promise<void> {
    this.#latch.guard("link", to);
    return this.#latch.during("link", to, fs.promises.link(from, to));
  }

  isLinked(path: string): boolean {
    return (this.#stat(path)?.nlink ?? 0) > 1;
  }

  syncDirectory(dir: string): void {
    this.#latch.guard(SYNC_STAGE, dir);
    // Windows has no fsync for a directory. A missing one is still an error.
    if (IS_WINDOWS) return void this.#latch.run("open", dir, () => fs.statSync(dir));
    const fd = this.#openDirectory(dir);
    try {
      const result = this.#native.fsync(fd);
      if (result < 0) this.#latch.failCode(SYNC_STAGE, dir, errnoName(result));
    } finally {
      fs.closeSync(fd);
    }
  }

  syncDirectoryLater(dir: string): Promise<void> {
    return this.#fileContext.opens.run(() => this.#openAndSyncDirectory(dir));
  }

  async #openAndSyncDirectory(dir: string): Promise<void> {
    if (IS_WINDOWS) return this.syncDirectory(dir);
    this.#latch.guard(SYNC_STAGE, dir);
    const fd = this.hasThreads ? await this.#openBeside("open", dir, READING) : this.#openDirectory(dir);
    try {
      await this.pendingSyncs.during(syncLater(this.#latch, fd, dir));
    } finally {
      await this.#closeSoon(fd);
    }
  }

  /**
   * Through the lock's descriptor: the kernel tells it of every page lost since the lock was taken, be it of
   * somebody else's file. So an error latches nothing: the syncs of our files find out whose it was.
   *
   * It tells of each loss once, to whichever sync ends first, and the page may be of a job that another or a
   * later one is for. So none is believed that ran beside a sync that failed, or after it.
   */
  syncTogether(files: readonly DiskFile[]): Promise<void> {
    return syncTogether(this.#fileContext, files as readonly NodeDiskFile[]);
  }

  async syncFileSystem(): Promise<boolean> {
    const path = this.#lock?.path ?? "";
    this.#latch.guard(SYNC_STAGE, path);
    const fd = this.#tellingDescriptor();
    const sync = fd === null ? null : this.#native.syncfsBeside(fd);
    if (sync === null) return false;
    const { writes } = this.#fileContext;
    const covered = writes.last;
    const ended = this.pendingSyncs.during(sync).then((result) => {
      if (result !== 0) this.#hasLostPages = true;
    });
    this.#fileSystemSyncs.add(ended);
    await ended;
    this.#fileSystemSyncs.delete(ended);
    await Promise.all(this.#fileSystemSyncs);
    if (this.#latch.fault !== null) throw this.#latch.fault;
    if (this.#hasLostPages) return false;
    writes.synced = Math.max(writes.synced, covered);
    return true;
  }

  syncFileSystemNow(): boolean {
    this.#latch.guard(SYNC_STAGE, this.#lock?.path ?? "");
    const fd = this.#tellingDescriptor();
    if (fd === null || this.#fileSystemSyncs.size > 0) return false;
    const result = this.#native.syncfs(fd);
    if (result < 0 && result !== -ENOSYS) this.#hasLostPages = true;
    if (result === 0) this.#fileContext.writes.synced = this.#fileContext.writes.last;
    return result === 0;
  }

  /** Is told of every page lost since it was opened. Null: there is none, or it was told of some. */
  #tellingDescriptor(): number | null {
    if (this.#lock === null || this.#hasLostPages || this.#mayBeSpread) return null;
    return tellsOfLostPages() ? this.#lock.fd : null;
  }

  readAll(path: string): Uint8Array | null {
    return this.#latch.run("read", path, () => {
      try {
        return this.#descriptors.withRoom(() => fs.readFileSync(path));
      } catch (error) {
        if (codeOf(error) !== "ENOENT") throw error;
        return null;
      }
    });
  }

  replaceFile(path: string, bytes: Uint8Array): void {
    this.#latch.guard("write", path);
    const temporary = path + TEMPORARY_SUFFIX;
    const fd = this.#createTemporary(temporary);
    try {
      this.#fill(fd, temporary, bytes);
      const result = this.#native.fsync(fd);
      if (result < 0) this.#latch.failCode(SYNC_STAGE, temporary, errnoName(result));
    } catch (error) {
      removeQuietly(temporary);
      throw error;
    } finally {
      fs.closeSync(fd);
    }
    this.rename(temporary, path);
    this.syncDirectory(dirname(path));
  }

  async replaceFileLater(path: string, bytes: Uint8Array): Promise<void> {
    this.#latch.guard("write", path);
    const temporary = path + TEMPORARY_SUFFIX;
    await this.#fileContext.opens.run(() => this.#writeTemporary(temporary, bytes));
    await this.renameSoon(temporary, path);
    await this.syncDirectoryLater(dirname(path));
  }

  async #writeTemporary(temporary: string, bytes: Uint8Array): Promise<void> {
    const threads = this.#threads;
    const fd = threads === null
      ? this.#createTemporary(temporary)
      : await this.#openBeside("create", temporary, REPLACING);
    try {
      if (threads === null) this.#fill(fd, temporary, bytes);
      else await this.#fillBeside(threads, fd, temporary, bytes);
      await this.pendingSyncs.during(syncLater(this.#latch, fd, temporary));
    } catch (error) {
      await fs.promises.unlink(temporary).catch(ignore);
      throw error;
    } finally {
      await this.#closeSoon(fd);
    }
  }

  fileSize(path: string): number {
    return this.#stat(path)?.size ?? -1;
  }

  modifiedMs(path: string): number {
    return this.#latch.run("stat", path, () => Math.floor(fs.statSync(path).mtimeMs));
  }

  setModifiedMs(path: string, ms: number): void {
    this.#latch.guard("utimes", path);
    this.#latch.run("utimes", path, () => fs.utimesSync(path, ms / 1000, ms / 1000));
  }

  setModifiedMsSoon(path: string, ms: number): Soon<void> {
    if (!this.hasThreads) return this.setModifiedMs(path, ms);
    this.#latch.guard("utimes", path);
    return this.#latch.during("utimes", path, fs.promises.utimes(path, ms / 1000, ms / 1000));
  }

  freeBytes(dir: string): number {
    return this.#latch.run("statfs", dir, () => {
      const stat = fs.statfsSync(dir);
      return stat.bavail * blockBytesOf(stat);
    });
  }

  freeBytesSoon(dir: string): Soon<number> {
    const threads = this.#threads;
    if (threads === null) return this.freeBytes(dir);
    return this.#latch.during("statfs", dir, threads.freeBytes(dir));
  }

  totalBytes(dir: string): number {
    return this.#latch.run("statfs", dir, () => {
      const stat = fs.statfsSync(dir);
      return stat.blocks * blockBytesOf(stat);
    });
  }

  file(path: string): DiskFile {
    return new NodeDiskFile(path, this.#fileContext);
  }

  directReader(path: string): DirectReader {
    return new NodeDirectReader(this.#native, path);
  }

  lock(path: string): DiskLock | null {
    this.#latch.guard("lock", path);
    const open = () => openLockedFile(this.#native, path);
    const file = this.#latch.run("lock", path, () => this.#descriptors.withRoom(open));
    return file === null ? null : (this.#lock = new NodeDiskLock(this.#native, file, path));
  }

  closeIdle(): void {
    this.#descriptors.closeIdle();
  }

  #stat(path: string): fs.Stats | null {
    return this.#latch.run(
      "stat",
      path,
      () => fs.statSync(path, { throwIfNoEntry: false }) ?? null,
    );
  }

  #openDirectory(dir: string): number {
    return this.#latch.run("open", dir, () =>
      this.#descriptors.withRoom(() => fs.openSync(dir, READING)),
    );
  }

  #createTemporary(path: string): number {
    return this.#latch.run("create", path, () =>
      this.#descriptors.withRoom(() => fs.openSync(path, REPLACING, FILE_MODE)),
    );
  }

  #fill(fd: number, path: string, bytes: Uint8Array): void {
    writeWhole(this.#native, this.#latch, { fd, path, pieces: [bytes], position: 0 });
  }

  #fillBeside(threads: DiskThreads, fd: number, path: string, bytes: Uint8Array): Promise<void> {
    return new Promise((resolve, reject) => {
      const write = { fd, path, pieces: [bytes], position: 0 };
      writeWholeOnThread(threads, this.#latch, write, (fault) => (fault === null ? resolve() : reject(fault)));
    });
  }

  #openBeside(stage: string, path: string, flags: number): Promise<number> {
    const threads = this.#threads!;
    const opening = this.#descriptors.withRoomLater(() => threads.open(path, flags));
    return this.#latch.during(stage, path, opening);
  }

  #closeSoon(fd: number): Soon<void> {
    return this.#threads === null ? fs.closeSync(fd) : this.#threads.close(fd);
  }
}

const READING = fs.constants.O_RDONLY;
const REPLACING = fs.constants.O_WRONLY | fs.constants.O_CREAT | fs.constants.O_TRUNC;

/** What Kafka calls the file that becomes a checkpoint. */
export const TEMPORARY_SUFFIX = ".tmp";

/** Since Linux 5.8 syncfs tells of pages that could not be written, and not only of its own errors. */
const TELLING_KERNEL = [5, 8] as const;

function tellsOfLostPages(): boolean {
  const release = /^(\d+)\.(\d+)/.exec(kernelRelease());
  const [major, minor] = [Number(release?.[1] ?? 0), Number(release?.[2] ?? 0)];
  return major > TELLING_KERNEL[0] || (major === TELLING_KERNEL[0] && minor >= TELLING_KERNEL[1]);
}

/** Another one after each start of the machine. */
function bootId(): string | null {
  try {
    return fs.readFileSync("/proc/sys/kernel/random/boot_id", "latin1").trim();
  } catch {
    return null; // Deno opens /proc only with --allow-all
  }
}

/**
 * The major number of a device: 0 for file systems without a block device of their own. What they were
 * given may lie with a server or another process, which can go without this machine (Btrfs is taken for one).
 */
function majorOf(device: bigint): bigint {
  return ((device >> 8n) & 0xfffn) | ((device >> 32n) & ~0xfffn);
}

class NodeDiskLock implements DiskLock {
  readonly #native: Native;
  #file: LockedFile | null;
  readonly path: string;

  constructor(native: Native, file: LockedFile, path: string) {
    this.#native = native;
    this.#file = file;
    this.path = path;
    native.retain();
  }

  /** Null after the release, and on Windows. */
  get fd(): number | null {
    return this.#file?.fd ?? null;
  }

  /**
   * The mount tells the device from a copy of it. Nothing ever writes to the file, so the time of its last
   * change stays, unless it is copied over.
   */
  get pageCache(): string | null {
    if (this.fd === null) return null;
    const mount = this.#native.mountId(this.fd);
    const { dev } = fs.fstatSync(this.fd, { bigint: true });
    const boot = mount < 0 || majorOf(dev) === 0n ? null : bootId();
    return boot === null ? null : `${boot} ${mount} ${this.stamp}`;
  }

  get stamp(): string | null {
    if (this.fd === null) return null;
    const { ctimeNs, ino, mtimeNs } = fs.fstatSync(this.fd, { bigint: true });
    return `${ino} ${ctimeNs} ${mtimeNs}`;
  }

  /** After a fault the page cache may hold what the device will never get. */
  doubtPageCache(): void {
    if (this.fd === null) return;
    try {
      fs.futimesSync(this.fd, 0, 0);
    } catch {
      // Nothing can be written any more: a start of the machine comes before the next one of ours.
    }
  }

  unlinkAndRelease(): void {
    // While the lock is held, or the file of the next owner might be the one that goes.
    if (this.#file !== null) unlinkLockedFile(this.#file, this.path);
    this.release();
  }

  release(): void {
    if (this.#file === null) return;
    this.#file.close();
    this.#file = null;
    this.#native.release();
  }
}

/** For clearing up after an error that is already on its way: that one matters, not this one. */
function removeQuietly(path: string): void {
  try {
    fs.unlinkSync(path);
  } catch {
    // The file stays; every reader of the directory ignores it.
  }
}

/** Linux counts blocks in f_frsize, which differs from f_bsize on Docker Desktop's shared folders. */
function blockBytesOf({ bsize, frsize = 0 }: { readonly bsize: number; readonly frsize?: number }): number {
  return process.platform === "linux" && frsize > 0 ? frsize : bsize;
}

function identityFrom(stats: fs.Stats): string {
  // Whole seconds, which every runtime reports alike.
  return `${stats.ino}-${Math.floor(stats.birthtimeMs / 1000)}`;
}
