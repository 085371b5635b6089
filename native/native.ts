import { assert } from "../engine/core/base/assert.ts";
import type { MappedFile } from "./mapped_file.ts";
import { PortableNative } from "./portable_native.ts";
import type { ReactorCalls } from "./reactor.ts";
import type { RecordWalk } from "./record_walk.ts";
import type { BatchScan, RunScan } from "./scan.ts";
import { loadCompiledShim, loadTinyccShim, ShimUnavailable } from "./shim_build.ts";
import type { FindBlocks, UnpackJob } from "./unpack.ts";
import { ShimNative } from "./shim_native.ts";
import type { DirectWrite, IoThreads, SyncDone } from "./io_threads.ts";

/**
 * The whole native surface: what Bun lacks, or does at a higher price. JavaScript decides, native code
 * executes: few, coarse calls, arguments asserted here, never in C.
 *
 * Results: a call returns its count (or 0) when it succeeded, and `-errno` (Linux numbers on every
 * platform, see errno.ts) when the world refused; only `lockFile` and `mapFile` throw NativeError.
 * EINTR is retried inside.
 *
 * Ownership: a buffer is lent for the duration of one call and never kept. `pieces` are one logical
 * run of bytes that happens to lie in several arrays. Positions and lengths are integers from 0 to
 * 2^53 - 1.
 *
 * Three implementations behind one contract (native/contract.test.ts): C built by the system's
 * compiler, the same C built by Bun's embedded TinyCC, and TypeScript over node:fs. What one lacks is a
 * flag in `capabilities`; the call then returns -ENOSYS.
 */
export interface Native {
  readonly build: NativeBuild;
  readonly capabilities: NativeCapabilities;

  // Files

  /** Bytes read into target[targetAt, targetAt + length); fewer only at the end of the file. */
  pread(
    fd: number,
    target: Uint8Array,
    targetAt: number,
    length: number,
    position: number,
  ): number;
  /**
   * The same without waiting for the disk: what is in the page cache from `position` on, -EAGAIN when nothing
   * is. It may wait all the same where that cannot be told.
   */
  preadCached(
    fd: number,
    target: Uint8Array,
    targetAt: number,
    length: number,
    position: number,
  ): number;
  /** Bytes written; fewer when the disk filled up on the way. */
  pwrite(
    fd: number,
    source: Uint8Array,
    sourceAt: number,
    length: number,
    position: number,
  ): number;
  /** Bytes written, all pieces in order; one system call up to 16 pieces. Fewer: a short write. */
  pwritev(fd: number, pieces: readonly Uint8Array[], position: number): number;
  /** Writes all `pages`, with O_DIRECT where the file system allows it. Returns 0 or -errno. See DirectWrite. */
  writeDirectly(fd: number, pages: Uint8Array, position: number): number;
  fdatasync(fd: number): number;
  /**
   * The same beside the event loop: `done` hears its result, later and once; until then the descriptor stays
   * open, and the process lives on. False, and nothing happens: this build has no threads
   * (`capabilities.threads`), or all of them are busy. `write` is done first, and its pages must stay as they
   * are until `done`; if it fails, the result is its errno as a positive number.
   */
  fdatasyncBeside(fd: number, done: SyncDone, write?: DirectWrite): boolean;
  /** Null: this build has no threads, or this is a Worker. */
  ioThreads(): IoThreads | null;
  /** Counts open data directories. The last `release` frees threads and buffers until their next use. */
  retain(): void;
  release(): void;
  fsync(fd: number): number;
  /** Writes back the whole file system that `fd` lives on. */
  syncfs(fd: number): number;
  /** The same on a thread; the descriptor stays open meanwhile. Null: there is no thread. */
  syncfsBeside(fd: number): Promise<number> | null;
  ftruncate(fd: number, size: number): number;
  /** `mode`: FALLOCATE_GROW (extends the size) or a combination of FALLOC_FL_*. */
  fallocate(fd: number, mode: number, position: number, length: number): number;
  /** `advice`: FADVISE_*. Length 0 means to the end. */
  fadvise(fd: number, position: number, length: number, advice: number): number;
  /**
   * Pages of the range in the page cache (Linux 6.5). Counts pages still being read: after a warming
   * read it is exact, after fadvise(WILLNEED) it promises too much.
   */
  cachestat(fd: number, position: number, length: number): number;
  /**
   * A number of the mount that the file was opened through, which no other mount ever had since the machine
   * was started. -ENOSYS before Linux 6.8.
   */
  mountId(fd: number): number;
  /**
   * The same question where cachestat is missing: 1 when the whole range can be read without waiting
   * (preadv2 RWF_NOWAIT; costs a copy of it), else 0.
   */
  residentNowait(fd: number, position: number, length: number): number;
  /**
   * Whether the whole range, which lies within the file, would be read without waiting for the disk:
   * cachestat, else residentNowait, else mincore; undefined when none can tell. `isPassive`: without residentNowait,
   * which may bring a missing page in so fast that it finds it.
   */
  isResident(fd: number, position: number, length: number, isPassive?: boolean): boolean | undefined;
  /**
   * Maps the first `length` > 0 bytes, read only, shared. Unmap before the file is truncated, renamed
   * or deleted: a page beyond the end of the file kills the process when touched. Throws NativeError.
   */
  mapFile(fd: number, length: number): MappedFile;
  /**
   * Takes the OFD write lock over the whole file without waiting; the fd is open for writing. False:
   * somebody else holds it. Closing the file releases it. Throws NativeError.
   */
  lockFile(fd: number): boolean;
  /** False only if somebody else holds it. Not every build and file system can lock a directory. */
  lockDirectory(fd: number): boolean;
  /** An inotify descriptor for the next three calls. The caller closes it. */
  openWatcher(): number;
  /**
   * The id, above 0, of a watch that ends when anybody opens the file. -EAGAIN: it is open elsewhere already. -EACCES:
   * another user owns it.
   */
  watchOpens(watcherFd: number, fd: number): number;
  unwatchOpens(watcherFd: number, watch: number): number;
  /** The id of a watch that has ended, perhaps not for the first time. 0: events were lost. -EAGAIN: there is none. */
  nextEndedWatch(watcherFd: number): number;

  // Sockets: -EAGAIN when nothing could move

  send(socketFd: number, bytes: Uint8Array, at: number, length: number): number;
  /** Bytes received; 0 when the peer closed. */
  recv(socketFd: number, target: Uint8Array, at: number, length: number): number;
  /** Drops up to `length` received bytes without copying them. 0 when the peer closed. */
  recvDiscard(socketFd: number, length: number): number;
  /** SO_SNDBUF; the kernel doubles what it is told. */
  setSendBuffer(socketFd: number, bytes: number): number;
  /**
   * SO_SNDBUF, and from there on the kernel may enlarge it by itself, as it does while no size was set.
   * Before Linux 5.14 the size stays. `setSendBuffer` ends it.
   */
  growSendBuffer(socketFd: number, bytes: number): number;
  /** Bytes sent that the peer's system has not confirmed: they take memory here. */
  unreadBytes(socketFd: number): number;
  setReceiveBuffer(socketFd: number, bytes: number): number;
  setNoDelay(socketFd: number, on: boolean): number;
  /** TCP_CONGESTION "reno": no timers between segments. Accepted sockets have it from their listener. */
  setReno(socketFd: number): number;
  /** How many connections may wait until a listening socket accepts them; the system has its own bound. */
  setBacklog(listenerFd: number, count: number): number;
  /** Null: this build has no reactor. */
  newReactorCalls(): ReactorCalls | null;
  /** A second descriptor for the same file or socket, closed on exec. */
  dup(fd: number): number;
  /** Closes a descriptor that `dup` or `tcpSocket` returned. */
  close(fd: number): number;
  /** A non-blocking socket for connecting to `ip`, which has 4 or 16 bytes. */
  tcpSocket(ip: Uint8Array): number;
  /** Starts connecting, or polls the attempt: 0, -EINPROGRESS or -EALREADY while pending, or its error. */
  connectSocket(socketFd: number, ip: Uint8Array, port: number): number;

  // Bytes

  /**
   * A copy of bytes[start, end) in memory of its own. Up to 1,000 bytes it takes less time than `slice`, or
   * than a view (bench/micro/embed.bench.ts).
   */
  copyOf(bytes: Uint8Array, start: number, end: number): Uint8Array;
  /** CRC-32C of bytes[start, end), unsigned. `seed`: the CRC of what comes before, 0 for nothing. */
  readonly crc32c: (bytes: Uint8Array, start: number, end: number, seed?: number) => number;
  crc32cPieces(pieces: readonly Uint8Array[], seed?: number): number;
  /**
   * Validates exactly one record batch, spread over the pieces, in one pass with its CRC. Returns
   * SCAN_OK or a reason (scan.ts). `flags`: SCAN_PRODUCE unless told otherwise.
   */
  scanBatch(pieces: readonly Uint8Array[], out: BatchScan, flags?: number): number;
  /**
   * Walks consecutive batches in bytes[start, end) and fills `out` with the valid ones. Returns SCAN_OK
   * when it reached `end` exactly, else why it stopped at `out.stoppedAt`: SCAN_FULL, SCAN_PARTIAL, or
   * what is wrong with the batch there. `flags`: none (header and CRC) unless told otherwise.
   */
  scanRun(bytes: Uint8Array, start: number, end: number, out: RunScan, flags?: number): number;
  /**
   * Takes the next unpacked piece, bytes[start, end), of a compressed batch's records, which may end within a
   * record. Returns SCAN_OK as long as nothing is wrong; `walk.finish()` judges the end.
   */
  walkRecords(walk: RecordWalk, bytes: Uint8Array, start: number, end: number): number;
  /**
   * Unpacks blocks and walks what they hold, up to `bytesMax` bytes. Returns as `walkRecords`, or
   * BLOCK_DAMAGED, or UNPACKS_TO_MORE, when another way is needed. Only with `capabilities.unpacks`.
   */
  unpackAndWalk(walk: RecordWalk, bytes: Uint8Array, findBlocks: FindBlocks, bytesMax: number): number;
  /**
   * The same beside the event loop: the job hears of its end, later and once, or within the call when its
   * blocks cannot be found. False, and nothing happens: there are no threads, or it is too large for them.
   */
  unpackBeside(job: UnpackJob): boolean;
}

/** cc: system compiler at -O3; tcc: Bun's embedded TinyCC; off: TypeScript over node:fs. */
export type NativeBuild = "cc" | "tcc" | "off";

export interface NativeCapabilities {
  /** sendfile, send, recv and socket options work on descriptors. */
  readonly sendfile: boolean;
  /** Work can be done beside the event loop. */
  readonly threads: boolean;
  /** Snappy and LZ4 blocks can be unpacked here; elsewhere packages are better at it. */
  readonly unpacks: boolean;
  /** cachestat answers (probed at load). isResident may know without it. */
  readonly cachestat: boolean;
  /** mapFile maps; otherwise it reads the whole file into memory. */
  readonly mmap: boolean;
  /** fallocate reserves blocks; otherwise it can only set the size. */
  readonly fallocate: boolean;
  /** lockFile works; otherwise a file can be locked only as it is opened. */
  readonly locks: boolean;
  /** How CRC-32C is computed: "folding", "mixed", "instruction", "table" or "javascript". */
  readonly crc: string;
}

export const FALLOCATE_GROW = 0;
export const FALLOC_FL_KEEP_SIZE = 1;

export const FADVISE_NORMAL = 0;
export const FADVISE_RANDOM = 1;
export const FADVISE_WILLNEED = 3;
export const FADVISE_DONTNEED = 4;

const loaded = new Map<NativeBuild, Native>();
const failures = new Map<NativeBuild, string>();
let pinned: NativeBuild | undefined;

/** From now on, `loadNative` gives this thread the portable build by default. */
export function pinPortableBuild(): void {
  pinned = "off";
}

/**
 * The native functions of this process, loaded once per build. Without `choice` the environment's
 * MILLRACE_NATIVE (cc, tcc or off) decides, else the best that works here. A build that was asked for
 * and cannot be had throws ShimUnavailable, saying why.
 */
export function loadNative(choice: NativeBuild | undefined = pinned ?? choiceOfEnvironment()): Native {
  if (choice !== undefined) return load(choice);
  for (const build of ["cc", "tcc"] as const) {
    if (failures.has(build)) continue;
    try {
      return load(build);
    } catch (error) {
      if (!(error instanceof ShimUnavailable)) throw error;
      failures.set(build, error.message);
    }
  }
  return load("off");
}

/** Why loadNative passed over better builds: one line for each, for the log. */
export function nativeFailures(): string[] {
  return [...failures].map(([build, why]) => `native build ${build} skipped: ${why}`);
}

function choiceOfEnvironment(): NativeBuild | undefined {
  const text = process.env["MILLRACE_NATIVE"];
  if (text === undefined || text === "") return undefined;
  if (text === "cc" || text === "tcc" || text === "off") return text;
  throw new ShimUnavailable(`MILLRACE_NATIVE is "${text}": give cc, tcc or off`);
}

function load(build: NativeBuild): Native {
  let native = loaded.get(build);
  if (native === undefined) {
    if (build === "cc") native = new ShimNative(loadCompiledShim(), "cc");
    else if (build === "tcc") native = new ShimNative(loadTinyccShim(), "tcc");
    else native = new PortableNative();
    assert(native.build === build, "loaded another build", native.build, build);
    loaded.set(build, native);
  }
  return native;
}
