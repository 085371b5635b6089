import { fstatSync } from "node:fs";
import { assert } from "../engine/core/base/assert.ts";
import { CODEC_MASK } from "../engine/core/model/record_batch.ts";
import { clearScan } from "./batch_scan.ts";
import { addressForCall, addressOf, copyBytes, isMainThread, memoryAt } from "./builtins.ts";
import { EACCES, EAGAIN, ENOSYS, EOPNOTSUPP, EPERM, NativeError, errnoName } from "./errno.ts";
import { ReactorCalls } from "./reactor.ts";
import type { RecordWalk } from "./record_walk.ts";
import { type BatchScan, type RunScan, SCAN_OK, SCAN_PRODUCE, SCAN_RECORDS } from "./scan.ts";
import type { ShimSymbols } from "./symbols.ts";
import { DIRECT_ZERO_BYTES_MAX, IoThreads, JobKind } from "./io_threads.ts";
import type { DirectWrite, SyncDone } from "./io_threads.ts";
import { PackedBlocks, UNPACKS_TO_MORE, UNPACK_ROOM_BYTES } from "./unpack.ts";
import type { FindBlocks, UnpackJob } from "./unpack.ts";
import { UnpackThreads } from "./unpack_threads.ts";
import { isUnavailable, noteRefusal } from "./refusals.ts";
import type { Mapping } from "./reactor.ts";

const AF_INET = 2;
const AF_INET6 = 10;
const SOL_SOCKET = 1;
const SO_SNDBUF = 7;
const SO_RCVBUF = 8;
const SO_BUF_LOCK = 72;
const IPPROTO_TCP = 6;
const TCP_NODELAY = 1;
const TCP_CONGESTION = 13;
/** A name of four letters, as the number that lies in memory like them. */
const RENO = new Uint32Array(new TextEncoder().encode("reno").buffer)[0]!;

/** Room for struct crc_tables of crc32c.c. */
const CRC_TABLES_BYTES = 24 * 1024;
/** The most pieces that the kernel takes in one pwritev (IOV_MAX). */
const PIECES_MAX = 1024;
/** What one scan writes: OUT_* in batch_scan.c. */
const SCAN_WORDS = 16;
/** What cachestat counts. On aarch64 a page may have 4, 16 or 64 KiB: there residency is probed. */
const PAGE_BYTES = 4096;
/** Shorter ranges are not worth a second question: the disk has them before their sender notices. */
const BEING_READ_BYTES_MIN = 128 * 1024;
const PAGE_BYTES_KNOWN = process.arch === "x64";

const COLD_READS_BLOCK = "reads that miss the page cache can block the event loop";

const CRC_KINDS = ["", "table", "instruction", "mixed", "folding"];

/**
 * ShimNative: the native surface over the C shim, whichever compiler built it. Asserts every argument,
 * because C checks none; see native.ts for the contract of each call.
 *
 * Memory handed to C: views that the caller passes, for the length of the call; and long-lived
 * tables allocated here in one piece of more than 4 KiB, which never moves.
 *
 * Concurrency: one per thread; the library itself has no state.
 */
export class ShimNative {
  readonly build: "cc" | "tcc";
  readonly capabilities: {
    readonly sendfile: boolean;
    readonly threads: boolean;
    readonly unpacks: boolean;
    readonly cachestat: boolean;
    readonly mmap: boolean;
    readonly fallocate: boolean;
    readonly locks: boolean;
    readonly crc: string;
  };
  readonly #c: ShimSymbols;
  /** Address and size of each piece, two doubles each; filled right before a call. */
  readonly #table = new Float64Array(PIECES_MAX * 2);
  readonly #crcMemory = new ArrayBuffer(CRC_TABLES_BYTES);
  readonly #crcTables = addressOf(this.#crcMemory);
  #unpackRoom: Mapping | null = null;
  #userCount = 0;
  #ioThreads: IoThreads | null = null;
  #unpackers: UnpackThreads | null = null;
  #blocks: PackedBlocks | null = null;
  readonly #scanOut = new Float64Array(new ArrayBuffer(4096), 0, SCAN_WORDS);

  constructor(symbols: ShimSymbols, build: "cc" | "tcc") {
    this.#c = symbols;
    this.build = build;
    const kind = symbols.mr_crc_prepare(this.#crcTables, 0);
    const cachestat = symbols.mr_cachestat(-1, 0, 1); // EBADF where the call exists
    this.capabilities = {
      sendfile: true,
      // A Worker can be terminated at any time: its threads would stay, and use memory that was freed.
      threads: isMainThread && symbols.mr_has_threads() === 1,
      unpacks: build === "cc",
      cachestat: cachestat !== -ENOSYS && cachestat !== -EPERM,
      mmap: true,
      fallocate: true,
      locks: true,
      crc: CRC_KINDS[kind]!,
    };
  }

  pread(
    fd: number,
    target: Uint8Array,
    targetAt: number,
    length: number,
    position: number,
  ): number {
    assertFd(fd);
    assertRange(target, targetAt, length);
    assertCount(position);
    return this.#c.mr_pread(fd, target, targetAt, length, position);
  }

  preadCached(
    fd: number,
    target: Uint8Array,
    targetAt: number,
    length: number,
    position: number,
  ): number {
    assertFd(fd);
    assertRange(target, targetAt, length);
    assertCount(position);
    const result = this.#c.mr_pread_cached(fd, target, targetAt, length, position);
    if (result >= 0 || !isUnavailable(result)) return result;
    // EOPNOTSUPP is the normal response of tmpfs and overlayfs.
    if (result !== -EOPNOTSUPP) noteRefusal("preadv2", errnoName(result), COLD_READS_BLOCK);
    // No page is resident beyond the end of the file.
    const isCold = this.isResident(fd, position, length) === false &&
      this.isResident(fd, position, Math.max(0, Math.min(length, fstatSync(fd).size - position))) === false;
    return isCold ? -EAGAIN : this.pread(fd, target, targetAt, length, position);
  }

  pwrite(
    fd: number,
    source: Uint8Array,
    sourceAt: number,
    length: number,
    position: number,
  ): number {
    assertFd(fd);
    assertRange(source, sourceAt, length);
    assertCount(position);
    return this.#c.mr_pwrite(fd, source, sourceAt, length, position);
  }

  pwritev(fd: number, pieces: readonly Uint8Array[], position: number): number {
    assertFd(fd);
    assertCount(position);
    if (pieces.length === 1) return this.pwrite(fd, pieces[0]!, 0, pieces[0]!.length, position);
    let written = 0;
    for (let from = 0; from < pieces.length; from += PIECES_MAX) {
      const count = this.#fillTable(pieces, from);
      const bytes = this.#tableBytes(count);
      const result = this.#c.mr_pwritev(fd, this.#table, count, position + written);
      if (result < 0) return written > 0 ? written : result;
      written += result;
      if (result < bytes) return written;
    }
    return written;
  }

  writeDirectly(fd: number, pages: Uint8Array, position: number): number {
    assertFd(fd);
    assertCount(position);
    return this.#c.mr_write_directly(fd, pages, pages.length, position);
  }

  fdatasync(fd: number): number {
    assertFd(fd);
    return this.#c.mr_fdatasync(fd);
  }

  fdatasyncBeside(fd: number, done: SyncDone, write?: DirectWrite): boolean {
    assertFd(fd);
    assert((write?.zeroBytes ?? 0) <= DIRECT_ZERO_BYTES_MAX, "too many zeros behind a direct write");
    return this.ioThreads()?.sync(fd, done, write) ?? false;
  }

  ioThreads(): IoThreads | null {
    if (!this.capabilities.threads) return null;
    return (this.#ioThreads ??= new IoThreads(this.#c));
  }

  retain(): void {
    this.#userCount++;
  }

  release(): void {
    if (--this.#userCount > 0) return;
    this.#ioThreads?.release();
    this.#unpackers = null;
    this.#unpackRoom = null;
  }

  fsync(fd: number): number {
    assertFd(fd);
    return this.#c.mr_fsync(fd);
  }

  syncfs(fd: number): number {
    assertFd(fd);
    return this.#c.mr_syncfs(fd);
  }

  syncfsBeside(fd: number): Promise<number> | null {
    assertFd(fd);
    const threads = this.ioThreads();
    if (threads?.prepare() !== true) return null;
    const crew = { threads: [] }; // of its own: it may take seconds
    return new Promise((resolve) => threads.run(crew, 1, { kind: JobKind.SYNC_FILE_SYSTEM, fd }, resolve));
  }

  ftruncate(fd: number, size: number): number {
    assertFd(fd);
    assertCount(size);
    return this.#c.mr_ftruncate(fd, size);
  }

  fallocate(fd: number, mode: number, position: number, length: number): number {
    assertFd(fd);
    assertCount(position);
    assertCount(length);
    return this.#c.mr_fallocate(fd, mode, position, length);
  }

  fadvise(fd: number, position: number, length: number, advice: number): number {
    assertFd(fd);
    assertCount(position);
    assertCount(length);
    return this.#c.mr_fadvise(fd, position, length, advice);
  }

  cachestat(fd: number, position: number, length: number): number {
    assertFd(fd);
    assertCount(position);
    assertCount(length);
    if (length === 0) return 0; // the kernel takes 0 for "to the end of the file"
    return this.#c.mr_cachestat(fd, position, length);
  }

  mountId(fd: number): number {
    assertFd(fd);
    return this.#c.mr_mount_id(fd);
  }

  residentNowait(fd: number, position: number, length: number): number {
    assertFd(fd);
    assertCount(position);
    assertCount(length);
    return this.#c.mr_resident_nowait(fd, position, length);
  }

  isResident(fd: number, position: number, length: number, isPassive = false): boolean | undefined {
    if (length === 0) return true;
    if (this.capabilities.cachestat && PAGE_BYTES_KNOWN) {
      const pages = this.cachestat(fd, position, length);
      // On overlayfs it counts the pages of the overlay's own inode, which has none.
      if (pages === 0) return this.#c.mr_resident_mapped(fd, position, length) === 1;
      if (pages > 0) {
        // It counts pages that are still being read: with a long range the last one tells.
        return pages >= pagesOf(position, length) &&
          (isPassive || length < BEING_READ_BYTES_MIN || this.residentNowait(fd, position + length - 1, 1) !== 0);
      }
    }
    let answer = isPassive ? -1 : this.residentNowait(fd, position, length);
    if (answer < 0) answer = this.#c.mr_resident_mapped(fd, position, length);
    if (answer >= 0) return answer === 1;
    if (isUnavailable(answer)) noteRefusal("mincore", errnoName(answer), COLD_READS_BLOCK);
    return undefined;
  }

  mapFile(fd: number, length: number): ShimMappedFile {
    assertFd(fd);
    assert(length > 0 && Number.isSafeInteger(length), "bad length of a map", length);
    const address = this.#c.mr_mmap(fd, length);
    if (address < 0) throw new NativeError("mmap", address);
    return new ShimMappedFile(this.#c, address, length);
  }

  lockFile(fd: number): boolean {
    assertFd(fd);
    const result = this.#c.mr_lock(fd);
    if (result === -EAGAIN || result === -EACCES) return false;
    if (result < 0) throw new NativeError("fcntl(F_OFD_SETLK)", result);
    return true;
  }

  lockDirectory(fd: number): boolean {
    assertFd(fd);
    return this.#c.mr_lock_directory(fd) !== -EAGAIN;
  }

  openWatcher(): number {
    return this.#c.mr_open_watcher();
  }

  watchOpens(watcherFd: number, fd: number): number {
    assertFd(watcherFd);
    assertFd(fd);
    // Looking up the file's own name could wait for the disk.
    return this.#c.mr_watch_opens(watcherFd, fd, new TextEncoder().encode(`/proc/self/fd/${fd}\0`));
  }

  unwatchOpens(watcherFd: number, watch: number): number {
    assertFd(watcherFd);
    return this.#c.mr_unwatch_opens(watcherFd, watch);
  }

  nextEndedWatch(watcherFd: number): number {
    assertFd(watcherFd);
    return this.#c.mr_next_ended_watch(watcherFd);
  }

  send(socketFd: number, bytes: Uint8Array, at: number, length: number): number {
    assertFd(socketFd);
    assertRange(bytes, at, length);
    return this.#c.mr_send(socketFd, bytes, at, length);
  }

  recv(socketFd: number, target: Uint8Array, at: number, length: number): number {
    assertFd(socketFd);
    assertRange(target, at, length);
    return this.#c.mr_recv(socketFd, target, at, length);
  }

  recvDiscard(socketFd: number, length: number): number {
    assertFd(socketFd);
    assertCount(length);
    return this.#c.mr_recv_discard(socketFd, length);
  }

  setSendBuffer(socketFd: number, bytes: number): number {
    return this.#setOption(socketFd, SOL_SOCKET, SO_SNDBUF, bytes);
  }

  growSendBuffer(socketFd: number, bytes: number): number {
    const result = this.setSendBuffer(socketFd, bytes);
    if (result < 0) return result;
    this.#setOption(socketFd, SOL_SOCKET, SO_BUF_LOCK, 0);
    return 0;
  }

  unreadBytes(socketFd: number): number {
    assertFd(socketFd);
    return this.#c.mr_unread(socketFd);
  }

  setReceiveBuffer(socketFd: number, bytes: number): number {
    return this.#setOption(socketFd, SOL_SOCKET, SO_RCVBUF, bytes);
  }

  setNoDelay(socketFd: number, on: boolean): number {
    return this.#setOption(socketFd, IPPROTO_TCP, TCP_NODELAY, on ? 1 : 0);
  }

  setReno(socketFd: number): number {
    return this.#setOption(socketFd, IPPROTO_TCP, TCP_CONGESTION, RENO);
  }

  setBacklog(listenerFd: number, count: number): number {
    assertFd(listenerFd);
    assert(count >= 1, "bad backlog", count);
    return this.#c.mr_listen(listenerFd, count);
  }

  newReactorCalls(): ReactorCalls {
    return new ReactorCalls(this.#c);
  }

  dup(fd: number): number {
    assertFd(fd);
    return this.#c.mr_dup(fd);
  }

  close(fd: number): number {
    assertFd(fd);
    return this.#c.mr_close(fd);
  }

  tcpSocket(ip: Uint8Array): number {
    return this.#c.mr_tcp_socket(ip.length === 4 ? AF_INET : AF_INET6);
  }

  connectSocket(socketFd: number, ip: Uint8Array, port: number): number {
    assertFd(socketFd);
    assert(ip.length === 4 || ip.length === 16, "not an IP address", ip.length);
    const isV4 = ip.length === 4;
    // struct sockaddr_in or sockaddr_in6: the family in host order (little-endian), the port big-endian.
    const address = new Uint8Array(isV4 ? 16 : 28);
    address.set([isV4 ? AF_INET : AF_INET6, 0, port >> 8, port & 0xff]);
    address.set(ip, isV4 ? 4 : 8);
    return this.#c.mr_connect(socketFd, address, address.length);
  }

  copyOf(bytes: Uint8Array, start: number, end: number): Uint8Array {
    assert(start >= 0 && start <= end && end <= bytes.length, "bad range", start, end);
    return copyBytes(this.#c, bytes, start, end);
  }

  readonly crc32c = (bytes: Uint8Array, start: number, end: number, seed = 0): number => {
    assertRange(bytes, start, end - start);
    return this.#c.mr_crc32c(bytes, start, end, seed, this.#crcTables);
  };

  crc32cPieces(pieces: readonly Uint8Array[], seed = 0): number {
    let crc = seed;
    for (const piece of pieces) crc = this.crc32c(piece, 0, piece.length, crc);
    return crc;
  }

  scanBatch(pieces: readonly Uint8Array[], out: BatchScan, flags = SCAN_PRODUCE): number {
    const words = this.#scanOut;
    const list = pieces.length > PIECES_MAX ? [Buffer.concat(pieces)] : pieces;
    const count = this.#fillTable(list, 0);
    const reason = this.#c.mr_scan_batch(words, flags, this.#table, count, this.#crcTables);
    return takeScan(words, 0, out, reason, flags);
  }

  scanRun(bytes: Uint8Array, start: number, end: number, out: RunScan, flags = 0): number {
    assertRange(bytes, start, end - start);
    return this.#c.mr_scan_run(bytes, start, end, out.memory, out.capacity, flags, this.#crcTables);
  }

  walkRecords(walk: RecordWalk, bytes: Uint8Array, start: number, end: number): number {
    assertRange(bytes, start, end - start);
    return this.#c.mr_walk_records(walk.memory, bytes, start, end);
  }

  unpackAndWalk(walk: RecordWalk, bytes: Uint8Array, findBlocks: FindBlocks, bytesMax: number): number {
    const blocks = (this.#blocks ??= new PackedBlocks());
    blocks.clear();
    findBlocks(bytes, blocks);
    if (blocks.isBeyond) return UNPACKS_TO_MORE;
    const { address } = (this.#unpackRoom ??= newUnpackRoom());
    return this.#c.mr_unpack_and_walk(walk.memory, bytes, blocks.memory, blocks.count, bytesMax, address);
  }

  unpackBeside(job: UnpackJob): boolean {
    const threads = this.ioThreads();
    return threads !== null && (this.#unpackers ??= new UnpackThreads(threads)).take(job);
  }

  #setOption(socketFd: number, level: number, name: number, value: number): number {
    assertFd(socketFd);
    assert(Number.isInteger(value) && value >= 0, "bad socket option value", value);
    return this.#c.mr_set_option(socketFd, level, name, value);
  }

  /**
   * Puts address and size of up to PIECES_MAX non-empty pieces into the table and returns how many.
   * The addresses hold because nothing runs between here and the call (and the collector moves nothing).
   */
  #fillTable(pieces: readonly Uint8Array[], from: number): number {
    const end = Math.min(pieces.length, from + PIECES_MAX);
    let count = 0;
    for (let i = from; i < end; i++) {
      const piece = pieces[i]!;
      if (piece.length === 0) continue;
      this.#table[count * 2] = addressForCall(piece);
      this.#table[count * 2 + 1] = piece.length;
      count++;
    }
    return count;
  }

  #tableBytes(count: number): number {
    let bytes = 0;
    for (let i = 0; i < count; i++) bytes += this.#table[i * 2 + 1]!;
    return bytes;
  }
}

/** A map made by mmap. Its ArrayBuffer is foreign memory that the collector does not free. */
export class ShimMappedFile {
  readonly length: number;
  readonly #c: ShimSymbols;
  readonly #address: number;
  #bytes: Uint8Array<ArrayBuffer> | null;

  constructor(symbols: ShimSymbols, address: number, length: number) {
    this.#c = symbols;
    this.#address = address;
    this.length = length;
    this.#bytes = new Uint8Array(memoryAt(address, length));
  }

  get isMapped(): boolean {
    return this.#bytes !== null;
  }

  bytes(): Uint8Array {
    assert(this.#bytes !== null, "used after unmap");
    return this.#bytes;
  }

  load(at: number, length: number): boolean {
    assertRange(this.bytes(), at, length);
    return this.#c.mr_touch(this.#address + at, length) === 1;
  }

  unmap(): void {
    if (this.#bytes === null) return;
    // Detached first: every view of it, wherever it was handed, has length 0 from here on.
    this.#bytes.buffer.transfer(0);
    this.#bytes = null;
    const result = this.#c.mr_munmap(this.#address, this.length);
    assert(result === 0, "munmap refused", result);
  }
}

/** From the words that C wrote (OUT_* in batch_scan.c) to the caller's object. Returns `reason`. */
export function takeScan(words: Float64Array, at: number, out: BatchScan, reason: number, flags: number): number {
  clearScan(out, words[at]!);
  out.badRecord = words[at + 15]!;
  out.leaderEpoch = words[at + 1]!;
  out.attributes = words[at + 2]!;
  out.codec = out.attributes & CODEC_MASK;
  out.baseOffset = words[at + 3]!;
  out.lastOffsetDelta = words[at + 4]!;
  out.baseTimestamp = words[at + 5]!;
  out.maxTimestamp = words[at + 6]!;
  out.producerId = words[at + 7]!;
  out.producerEpoch = words[at + 8]!;
  out.baseSequence = words[at + 9]!;
  out.recordsCount = words[at + 10]!;
  if (reason !== SCAN_OK || out.codec !== 0 || (flags & SCAN_RECORDS) === 0) return reason;
  out.walked = true;
  out.walkedMaxTimestamp = words[at + 11]!;
  out.walkedMinTimestamp = words[at + 12]!;
  out.maxTimestampOffsetDelta = words[at + 13]!;
  out.firstNullKey = words[at + 14]!;
  out.hasNullKey = out.firstNullKey >= 0;
  return reason;
}

function newUnpackRoom(): Mapping {
  const memory = new ArrayBuffer(UNPACK_ROOM_BYTES);
  return { memory, address: addressOf(memory) };
}

function pagesOf(position: number, length: number): number {
  return Math.floor((position + length - 1) / PAGE_BYTES) - Math.floor(position / PAGE_BYTES) + 1;
}

function assertFd(fd: number): void {
  assert(fd >= 0, "bad descriptor", fd);
}

function assertCount(value: number): void {
  assert(value >= 0 && value <= Number.MAX_SAFE_INTEGER, "not a position or length", value);
}

function assertRange(bytes: Uint8Array, at: number, length: number): void {
  assert(at >= 0 && length >= 0, "negative range", at, length);
  assert(at + length <= bytes.length, "range beyond its bytes", at + length, bytes.length);
}
