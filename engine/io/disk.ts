import type { MappedFile } from "../../native/mapped_file.ts";
import type { DirectWrite } from "../../native/io_threads.ts";
import type { Durations } from "../core/base/durations.ts";
import { DiskFault } from "../core/model/errors.ts";
import type { BatchScanner } from "./batch_scanner.ts";
import type { Cancel } from "./clock.ts";
import type { PendingSyncs } from "./pending_syncs.ts";
import type { Volume } from "./volume/volume.ts";

/**
 * Disk: every access to files goes through here. One Disk serves one data directory.
 *
 * Three implementations behind one contract (test/system/io/disk_contract.ts): NodeDisk over the native shim,
 * NodeDisk over its portable build, and SimulatedDisk, in memory, which can lose what was not synced.
 *
 * Invariants:
 *  K1  after the first latched fault every call that would change or sync anything throws that very
 *      fault, the same object; reads go on. A failed sync is never retried.
 *  K2  what latches: EIO and its kin from any call, and a sync that failed for whatever reason. What
 *      never latches: ENOSPC and EDQUOT of a write, and everything about descriptors or names.
 *  K3  a new, renamed or removed name is durable after its directory was synced, bytes and size of a
 *      file after the file was: neither implies the other.
 *
 * Concurrency: `x` waits for the disk, `xLater` never does, and `xSoon` is `x` on an I/O thread if the disk
 * has any (`useThreads`), else `x` itself. Errors: DiskFault only.
 */
export interface Disk extends DiskLookup, DiskHealth {
  /** False: `isResident` and `readCached` cannot tell what is cached. */
  readonly knowsPageCache: boolean;
  readonly hasThreads: boolean;
  /**
   * For a process that serves others while this disk is slow. `configured`: num.io.threads, if it is set.
   * Nothing changes where there are no threads to be had.
   */
  useThreads(configured: () => number | null): void;
  /** Calls from now on are made on the caller's time again. */
  leaveThreads(): void;
  /** For files outside of the data directory: it shares neither faults, stalls nor threads with this one. */
  sibling(): Disk;
  /** Null: it has no threads, so the appends scan. */
  readonly scanner: BatchScanner | null;

  /** Parents must exist; a directory that is there already is left as it is. */
  makeDirectory(path: string): void;
  makeDirectorySoon(path: string): Soon<void>;
  /** Removes a file. Nothing there: false. */
  remove(path: string): boolean;
  /** Removes a file or a directory with all that is in it. Nothing there: no error. */
  removeTree(path: string): void;
  /** removeTree off the loop: freeing a large file takes tens of milliseconds. */
  removeLater(path: string): Promise<void>;
  /** Atomic; replaces a file at `to`. DiskFiles inside a renamed directory follow by `renameTo`. */
  rename(from: string, to: string): void;
  renameSoon(from: string, to: string): Soon<void>;
  /** Makes a hard link. Absent: this disk has none. */
  linkLater?(from: string, to: string): Promise<void>;
  /** Whether the file has another name. */
  isLinked?(path: string): boolean;
  /** Makes the names in a directory durable, on the caller's time. */
  syncDirectory(dir: string): void;
  /** The same off the loop. */
  syncDirectoryLater(dir: string): Promise<void>;
  /**
   * `sync` for each of these files of its own. All are written back before the first is fsynced, so the file system
   * commits once, unless they are written to meanwhile. It settles when all have, and rejects if one does.
   */
  syncTogether(files: readonly DiskFile[]): Promise<void>;
  /**
   * True: everything that was written by now is durable, names and bytes of all files. For thousands of them:
   * one by one they take minutes. It costs what the whole file system has not written yet, whoever wrote it.
   * False: this machine cannot, or something was lost, perhaps of others: then sync file by file.
   */
  syncFileSystem(): Promise<boolean>;
  /** The same on the caller's time, while nothing else is synced. */
  syncFileSystemNow(): boolean;
  /**
   * `path` holds either its old bytes or the new ones, whatever happens: temporary file
   * (`path` + ".tmp"), sync, rename, directory sync. Kafka's discipline for checkpoints.
   */
  replaceFile(path: string, bytes: Uint8Array): void;
  /**
   * The same with its syncs off the loop: beside a busy writer a sync of a small file waits for the
   * file system's journal. One at a time per path.
   */
  replaceFileLater(path: string, bytes: Uint8Array): Promise<void>;
  setModifiedMs(path: string, ms: number): void;
  setModifiedMsSoon(path: string, ms: number): Soon<void>;
  /** A handle; touches nothing, and needs no descriptor until it is used. */
  file(path: string): DiskFile;
  /** Reads a file from the device itself. It is opened by the first read. */
  directReader(path: string): DirectReader;
  /**
   * Takes the lock that Kafka takes (an fcntl lock on the file, created if absent), without waiting.
   * Null: another process holds it. The descriptor's inode is compared with the path's, because a
   * clean stop unlinks the file.
   */
  lock(path: string): DiskLock | null;
  /** Gives back every descriptor that nobody has borrowed. Files stay usable. */
  closeIdle(): void;
}

/** What can be asked of a disk without changing it or holding a file. */
export interface DiskLookup {
  /** Names in a directory, sorted. */
  list(dir: string): string[];
  /** Empty if there is no such directory. */
  listLater(dir: string): Promise<string[]>;
  /** In no order, with what each name is: saves a stat for each, and sorting where there are very many. */
  listEntries(dir: string): DirectoryEntry[];
  exists(path: string): boolean;
  /** Null: there is nothing. */
  stat(path: string): PathFacts | null;
  statSoon(path: string): Soon<PathFacts | null>;
  /** False when there is nothing, too. */
  isDirectory(path: string): boolean;
  /** Whether this process could create files there: asks, writes nothing. */
  isWritable(dir: string): boolean;
  /** The one path among all names of this file or directory; itself where nothing is. */
  realPath(path: string): string;
  /** Survives renames and reboots, and differs for a copy of the file. Null: there is nothing. */
  identityOf(path: string): string | null;
  identityLater(path: string): Promise<string | null>;
  /** The same for all paths of one file system. Null or absent: unknown. */
  fileSystemOf?(path: string): number | null;
  /** The whole file; null when there is none. */
  readAll(path: string): Uint8Array | null;
  /** -1 when there is no such file. */
  fileSize(path: string): number;
  /** Last change by the wall clock. */
  modifiedMs(path: string): number;
  /** Bytes that this process may still take on the file system of `dir`. */
  freeBytes(dir: string): number;
  freeBytesSoon(dir: string): Soon<number>;
  /** Bytes that the file system of `dir` has in all. */
  totalBytes(dir: string): number;
}

/** Whether a disk works, and how fast. */
export interface DiskHealth {
  /** How long the syncs of its files took. Absent: it has no device. */
  readonly syncTimes?: Durations;
  /** Its asynchronous fsyncs and other calls that have not returned. */
  readonly pendingSyncs: PendingSyncs;
  /** What its fsyncs show of the device. */
  readonly volume: Volume;
  /** The first latched fault of this data directory (K1). */
  readonly fault: DiskFault | null;
  /** Called once, when a fault latches; at once when that has already happened. */
  onFault(listener: (fault: DiskFault) => void): Cancel;
  /** For what failed past this interface, such as a sendfile that met EIO: latches as K2 says. */
  report(fault: DiskFault): void;
}

/** A result that is there already, or will be. A function that returns one may throw or reject. */
export type Soon<Result> = Result | Promise<Result>;

export interface PathFacts {
  readonly sizeBytes: number;
  readonly isDirectory: boolean;
  readonly modifiedMs: number;
}

/**
 * "later": the file is on its way to the device, for which this would wait: ask again soon. "none": the file
 * grows too slowly to need it, or the file system cannot.
 */
export type Reservation = "made" | "later" | "none";

/** The unit in which a DirectReader reads, and in which a device fails. */
export const DIRECT_BLOCK_BYTES = 4096;

/**
 * Reads off the event loop, and neither uses the page cache nor changes what it holds. Its errors never
 * latch, against K2: a bad block that nobody has asked for must not take the whole directory out of service.
 */
export interface DirectReader {
  /** Fewer bytes only where the file ends. They are valid until the next read; one read at a time. */
  read(position: number, length: number): Promise<Uint8Array>;
  close(): void;
}

export interface DirectoryEntry {
  readonly name: string;
  readonly isDirectory: boolean;
}

/** `readLater` has buffers of this size. A longer read allocates one. */
export const READ_LATER_BYTES = 1024 * 1024;

/** What a reader needs of a file. */
export interface FileReader {
  readonly path: string;
  readonly isClosed: boolean;
  size(): number;
  /** Bytes read; fewer than `length` only at the end of the file. */
  read(target: Uint8Array, targetAt: number, length: number, position: number): number;
  /**
   * The same without waiting for the disk: no more than what the page cache has from `position` on, and -1
   * when it has nothing there. It may wait where that cannot be told.
   */
  readCached(target: Uint8Array, targetAt: number, length: number, position: number): number;
  /** Whether reading the range would not wait for the disk. True where that cannot be told. */
  isResident(position: number, length: number): boolean;
  /** Reads the range into the page cache, off the loop. `isExact`: without the kernel's readahead. */
  warm(position: number, length: number, isExact?: boolean): Promise<void>;
  /** `read` off the loop. The bytes are valid during `use`, which is called once. */
  readLater(position: number, length: number, use: (bytes: Uint8Array) => void): Promise<void>;
  /** The descriptor, pinned until `giveBack`: for sendfile. Pairs may nest. */
  borrow(): number;
  giveBack(): void;
}

/**
 * DiskFile: one file, by inode where that can be told: a handle outlives `renameTo` and, while its
 * descriptor is borrowed or a promise of its own is pending, `remove`.
 *
 * Owner: whoever asked for it; two handles on one path know nothing of each other. A handle holds no
 * descriptor but borrows one from a bounded pool for each call.
 */
export interface DiskFile extends FileReader {
  /**
   * Whether pages are missing of the range, or perhaps of the stretch [start, end) in which it begins. It starts no
   * read, and is cheap enough to come before each, because a busy file's stretches are checked only now and then.
   */
  hasEvicted(position: number, length: number, start: number, end: number): boolean;
  /**
   * Whether another process may have read evicted pages back since the last true answer. It says so every
   * second unless `watchOpens` has succeeded.
   */
  mayBeReloaded(): boolean;
  /** Tries to have the system report who opens the file. Watches are scarce. */
  watchOpens(): void;
  /** If not, a false `mayBeReloaded` is no evidence. */
  readonly isWatched: boolean;
  /** Makes the empty file. "refuse": EEXIST when it is there; "keep": then nothing is done. */
  create(ifThere?: "refuse" | "keep"): void;
  createSoon(ifThere?: "refuse" | "keep"): Soon<void>;
  /**
   * Writes all pieces in order, or throws a WriteFault that says how many bytes made it: the rest of a
   * short write is tried once. The writer truncates back before it writes again. An array may be
   * reused as soon as this returns. A long run of writes is started on its way to the device in between,
   * so that dirty pages stay few; only a sync makes it durable.
   */
  write(pieces: readonly Uint8Array[], position: number): void;
  /**
   * The arrays stay as they are until it is done. One at a time. While the disk is fast and threads would
   * cost more than they give, the event loop writes into the page cache itself (placement.ts), unless the
   * write `isBackground`: no response waits for it.
   */
  writeSoon(pieces: readonly Uint8Array[], position: number, isBackground?: boolean): Soon<void>;
  /** Reserves blocks; the file is at least position + length long afterwards, zeros where new. */
  allocateSoon(position: number, length: number): Soon<void>;
  /**
   * Reserves blocks for `length` bytes to come behind `end`, where the file ends; it stays as long as it is.
   * Writes there do not wait for what the file system does with the file meanwhile. A help: that it fails is
   * no error.
   */
  reserveSoon(end: number, length: number): Soon<Reservation>;
  /**
   * Gives back, off the loop, what was reserved behind `end` and not written. Until this resolves nobody may
   * write to the file.
   */
  release(end: number): Promise<void>;
  truncate(size: number): void;
  truncateSoon(size: number): Soon<void>;
  /** fdatasync off the loop: covers what was written before the call. */
  sync(): Promise<void>;
  syncNow(): void;
  /**
   * For writes that no response waits for. On a distant volume, sends them to the device in small steps, so that no
   * sync queues behind many. It leaves fewer than `bytesMin` alone, makes nothing durable, and fails as a sync does.
   */
  writeBack(bytesMin: number): Promise<void>;
  /**
   * `write`, then `sync`, both off the loop and past the page cache where the system allows it. The pages
   * must stay as they are until the promise is settled. Several may run at once, but no other write.
   */
  writeDurably(write: DirectWrite): Promise<void>;
  /** Drops the clean pages that lie wholly in [start, end) from the page cache, where the system allows it. */
  evict(start: number, end: number): void;
  /** The first `length` > 0 bytes as memory. Unmap before truncating, renaming or removing the file. */
  map(length: number): MappedFile;
  /** Renames on disk; the handle follows. */
  renameTo(path: string): void;
  /** The file can be read and mapped meanwhile. */
  renameToSoon(path: string): Soon<void>;
  /** The directory above was renamed: the handle learns its new path, nothing happens on disk. */
  moved(path: string): void;
  /**
   * Unlinks and closes; what the file took is freed off the loop. Nothing there: no error. A sync that was
   * due has nothing to do any more.
   */
  remove(): void;
  /** For a small file. */
  removeSoon(): Soon<void>;
  /** The same off the loop: to find a name may wait for the device while its directory is written back. */
  removeLater(): Promise<void>;
  /** Among many open files, closes the descriptor unless it is in use or has unsynced writes. A use reopens it. */
  closeIdle(): void;
  /**
   * Lets the descriptor go (after pending promises and borrows). The handle must not be used again, but by
   * who was to read or sync a part of the file and comes too late: `read`, `isResident`, `warm`, `borrow` and
   * `sync` throw a DiskFault that says FILE_CLOSED.
   */
  close(): void;
}

export interface DiskLock {
  /**
   * Names the memory in which all that was written beside this file lies until the device has it. Whoever
   * reads the same name later, as another process, finds everything in its place. Null where that cannot
   * be promised. It changes with a start of the machine, with a fault that latched, and for a copy.
   */
  readonly pageCache: string | null;
  /** Changes with a fault that latched and for a copy, but not with a reboot or a new mount. */
  readonly stamp?: string | null;
  /**
   * Unlinks the lock file while the lock is held, then lets go: a clean stop. The file stays on Windows, and
   * so does another file that has taken its name.
   */
  unlinkAndRelease(): void;
  /** Lets go and leaves the file. */
  release(): void;
}

/** A write that did not make it whole. Bytes [position, position + bytesWritten) may be on disk. */
export class WriteFault extends DiskFault {
  readonly bytesWritten: number;

  constructor(path: string, systemCode: string, bytesWritten: number, cause?: unknown) {
    super("write", path, systemCode, cause);
    this.bytesWritten = bytesWritten;
  }
}

/** What DiskFault.systemCode says when a file is used whose owner is done with it: it was deleted, mostly. */
export const FILE_CLOSED = "FILE_CLOSED";

/** What DiskFault.systemCode says when a write stayed short twice without an error number. */
export const SHORT_WRITE = "SHORT_WRITE";
