import type { MappedFile } from "../../../native/mapped_file.ts";
import type { DirectWrite } from "../../../native/io_threads.ts";
import { assert } from "../../../engine/core/base/assert.ts";
import { DiskFault } from "../../../engine/core/model/errors.ts";
import { FILE_CLOSED, SHORT_WRITE, WriteFault } from "../../../engine/io/disk.ts";
import type { DiskFile, Reservation, Soon } from "../../../engine/io/disk.ts";
import { SYNC_STAGE } from "../../../engine/io/disk_fault.ts";
import type { DiskPointKind, PointOutcome } from "./disk_simulated_point.ts";
import { SimulatedInode } from "./disk_simulated_tree.ts";
import type { SimulatedNode } from "./disk_simulated_tree.ts";
import { finishPages } from "../../../native/page_work.ts";
import { scans } from "../../../engine/io/scans.ts";
import { commitOf, transferOf } from "../../../engine/io/volume/volume.ts";
import type { VolumeWork } from "../../../engine/io/volume/volume.ts";

export type ThreadCall = "write" | "name" | "size" | "stat";

/** What a file needs of the disk it is on. */
export interface SimulatedHost {
  borrowed: number;
  coldReads: number;
  /** The number of the latest change to any file. */
  readonly lastChange: number;
  nextChange(): number;
  nowMs(): number;
  exists(path: string): boolean;
  find(path: string): SimulatedNode | null;
  createFile(path: string): SimulatedInode;
  rename(from: string, to: string): void;
  remove(path: string): boolean;
  guard(stage: string, path: string): void;
  fail(stage: string, path: string, code: string): never;
  /** Latches a grave fault, and returns it. */
  latch(fault: DiskFault): DiskFault;
  checkDescriptor(stage: string, path: string): void;
  checkRead(path: string, position: number, length: number): void;
  /** How many of `bytes` more the file system can hold. */
  room(bytes: number): number;
  /** Counts a point and says what happens there; a "cut" is up to the caller to make, with `cut`. */
  passPoint(kind: DiskPointKind, path: string): PointOutcome;
  cut(): never;
  /** Passes a sync point and makes the changes up to `upTo` durable. */
  syncInode(inode: SimulatedInode, path: string, upTo: number): void;
  whenSyncMayEnd(work: VolumeWork): Promise<void>;
  readonly whileReadingCold: (() => Promise<void>) | null;
  /** On a limited volume, transfers one step at a time until `nextStep` has none. */
  inWriteBackTurn(nextStep: () => VolumeWork | null): Promise<void>;
  soon<Result>(kind: ThreadCall, call: () => Result): Soon<Result>;
}

/** A file of SimulatedDisk. See DiskFile. */
export class SimulatedFile implements DiskFile {
  readonly #disk: SimulatedHost;
  #path: string;
  /** Set while a descriptor would be held: borrowed, or a promise pending. */
  #pinned: SimulatedInode | null = null;
  #pins = 0;
  /** Written since the last sync began. */
  #dirtyBytes = 0;
  #wasOpened = false;
  #isClosed = false;
  #isRemoved = false;
  readonly #maps = new Set<SimulatedMap>();

  constructor(disk: SimulatedHost, path: string) {
    this.#disk = disk;
    this.#path = path;
  }

  get path(): string {
    return this.#path;
  }

  create(ifThere: "refuse" | "keep" = "refuse"): void {
    this.#disk.guard("create", this.#path);
    this.#open("create");
    if (this.#disk.exists(this.#path)) {
      if (ifThere === "refuse") this.#disk.fail("create", this.#path, "EEXIST");
      return;
    }
    this.#disk.createFile(this.#path);
  }

  size(): number {
    return this.#inode().size;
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
    if (!mayWait && !this.isResident()) return -1;
    this.#checkOpen("read");
    const inode = this.#inode();
    assert(targetAt + length <= target.length, "read beyond its target", targetAt, length);
    this.#disk.checkRead(this.#path, position, length);
    if (inode.isCold) this.#disk.coldReads++;
    const bytes = inode.bytes(position, position + length);
    target.set(bytes, targetAt);
    return bytes.length;
  }

  write(pieces: readonly Uint8Array[], position: number): void {
    this.#disk.guard("write", this.#path);
    const inode = this.#inode();
    const bytes = joined(pieces);
    const outcome = this.#disk.passPoint("write", this.#path);
    if (outcome === "lost") return;
    const growth = Math.max(0, position + bytes.length - inode.size);
    const missing = growth - this.#disk.room(growth);
    let count = bytes.length - missing;
    let code: string | null = missing > 0 ? "ENOSPC" : null;
    if (outcome === "EIO" || outcome === "ENOSPC" || outcome === "short") {
      count = Math.min(count, Math.floor(bytes.length / 2));
      code = outcome === "short" ? SHORT_WRITE : outcome;
    }
    inode.write(bytes.subarray(0, count), position, this.#disk.nextChange());
    this.#dirtyBytes += count;
    inode.modifiedMs = this.#disk.nowMs();
    if (outcome === "cut") this.#disk.cut();
    if (code !== null) throw this.#disk.latch(new WriteFault(this.#path, code, count));
  }

  /** It only takes the volume's time, which the next fsync then does not. */
  async writeBack(bytesMin: number): Promise<void> {
    await this.#disk.inWriteBackTurn(() => {
      const bytes = Math.min(this.#dirtyBytes, 4 * bytesMin);
      if (bytes < bytesMin) return null;
      this.#dirtyBytes -= bytes;
      return transferOf(bytes);
    });
  }

  async writeDurably({ pages, position, work, zeroBytes }: DirectWrite): Promise<void> {
    if (work !== undefined) finishPages(pages, work, scans().crc32c);
    // On a thread, so that a later block may land first.
    const writing = this.#disk.soon("write", () => this.write([pages, new Uint8Array(zeroBytes)], position));
    if (writing instanceof Promise) await writing;
    await this.#sync(transferOf(this.#dirtyBytes));
  }

  allocate(position: number, length: number): void {
    this.#disk.guard("allocate", this.#path);
    const inode = this.#inode();
    const end = position + length;
    const growth = Math.max(0, end - inode.size);
    if (this.#disk.room(growth) < growth) this.#disk.fail("allocate", this.#path, "ENOSPC");
    this.#change("allocate", () => {
      if (end > inode.size) inode.resize(end, this.#disk.nextChange());
    });
  }

  /** Room is counted by the length of files here: what is reserved behind an end takes none. */
  reserve(end: number, _length: number): Reservation {
    this.#disk.guard("allocate", this.#path);
    assert(end === this.#inode().size, "reserved elsewhere than behind the end", end);
    return "made";
  }

  async release(end: number): Promise<void> {
    this.#disk.guard("truncate", this.#path);
    assert(end === this.#inode().size, "a file that is written to is trimmed", end);
  }

  truncate(size: number): void {
    this.#assertUnmapped();
    this.#disk.guard("truncate", this.#path);
    const inode = this.#inode();
    this.#change("truncate", () => inode.resize(size, this.#disk.nextChange()));
  }

  sync(): Promise<void> {
    return this.#sync(commitOf([this.#dirtyBytes]));
  }

  async #sync(work: VolumeWork): Promise<void> {
    this.#dirtyBytes = 0;
    this.#disk.guard(SYNC_STAGE, this.#path);
    if (this.#isRemoved && this.#pinned === null) return;
    this.#checkOpen(SYNC_STAGE);
    const inode = this.#pin();
    const upTo = this.#disk.lastChange;
    try {
      await this.#disk.whenSyncMayEnd(work);
      this.#disk.syncInode(inode, this.#path, upTo);
    } finally {
      this.#unpin();
    }
  }

  syncNow(): void {
    this.#disk.guard(SYNC_STAGE, this.#path);
    this.#disk.syncInode(this.#inode(), this.#path, this.#disk.lastChange);
  }

  evict(start: number, end: number): void {
    this.#inode().evict(start, end);
  }

  dropCache(_position: number, _length: number): void {
    this.#inode().isCold = true;
  }

  hasEvicted(): boolean {
    return !this.isResident();
  }

  /** No other process reads a simulated disk. */
  mayBeReloaded(): boolean {
    return false;
  }

  watchOpens(): void {}

  get isWatched(): boolean {
    return true;
  }

  isResident(): boolean {
    this.#checkOpen("read");
    return !this.#inode().isCold;
  }

  async warm(position: number, length: number): Promise<void> {
    this.#checkOpen("read");
    const inode = this.#pin();
    try {
      await (inode.isCold ? this.#disk.whileReadingCold?.() : undefined);
      this.#disk.checkRead(this.#path, position, length);
      inode.isCold = false;
    } finally {
      this.#unpin();
    }
  }

  async readLater(position: number, length: number, use: (bytes: Uint8Array) => void): Promise<void> {
    this.#checkOpen("read");
    const inode = this.#pin();
    try {
      await this.warm(position, length);
      use(inode.bytes(position, position + length));
    } finally {
      this.#unpin();
    }
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  borrow(): number {
    this.#checkOpen("read");
    const inode = this.#pin();
    this.#disk.borrowed++;
    return FAKE_DESCRIPTORS_FROM + inode.number;
  }

  giveBack(): void {
    this.#disk.borrowed--;
    this.#unpin();
  }

  map(length: number): MappedFile {
    const inode = this.#inode();
    if (length > inode.size) this.#disk.fail("map", this.#path, "EINVAL");
    for (const map of this.#maps) if (!map.isMapped) this.#maps.delete(map);
    const map = new SimulatedMap(inode.bytes(0, length), () => {
      if (inode.isCold) this.#disk.coldReads++;
    });
    this.#maps.add(map);
    return map;
  }

  renameTo(path: string): void {
    this.#assertUnmapped();
    this.#disk.rename(this.#path, path);
    this.#path = path;
  }

  moved(path: string): void {
    this.#path = path;
  }

  remove(): void {
    this.#assertUnmapped();
    this.#disk.remove(this.#path);
    this.#isRemoved = true;
    this.close();
  }

  async removeLater(): Promise<void> {
    this.remove();
  }

  closeIdle(): void {}

  close(): void {
    this.#isClosed = true;
  }

  createSoon(ifThere?: "refuse" | "keep"): Soon<void> {
    return this.#disk.soon("name", () => this.create(ifThere));
  }

  writeSoon(pieces: readonly Uint8Array[], position: number): Soon<void> {
    return this.#whileOpen("write", () => this.write(pieces, position));
  }

  allocateSoon(position: number, length: number): Soon<void> {
    return this.#whileOpen("size", () => this.allocate(position, length));
  }

  reserveSoon(end: number, length: number): Soon<Reservation> {
    return this.#whileOpen("size", () => this.reserve(end, length));
  }

  truncateSoon(size: number): Soon<void> {
    return this.#whileOpen("size", () => this.truncate(size));
  }

  renameToSoon(path: string): Soon<void> {
    return this.#disk.soon("name", () => {
      this.#disk.rename(this.#path, path);
      this.#path = path;
    });
  }

  removeSoon(): Soon<void> {
    return this.#disk.soon("name", () => this.remove());
  }

  /** A thread keeps the descriptor, whoever closes the file meanwhile. */
  #whileOpen<Result>(kind: ThreadCall, call: () => Result): Soon<Result> {
    const result = this.#disk.soon(kind, call);
    if (!(result instanceof Promise)) return result;
    try {
      this.#pin();
    } catch {
      return result; // the call meets the same fault
    }
    return result.finally(() => this.#unpin());
  }

  #checkOpen(stage: string): void {
    if (this.#isClosed && this.#pinned === null) throw new DiskFault(stage, this.#path, FILE_CLOSED);
  }

  #open(stage: string): void {
    this.#disk.checkDescriptor(stage, this.#path);
    this.#wasOpened = true;
  }

  #inode(): SimulatedInode {
    if (this.#pinned !== null) return this.#pinned;
    assert(!this.#isClosed, "file used after close", this.#path);
    if (!this.#wasOpened) this.#open("open");
    const node = this.#disk.find(this.#path);
    if (node === null) this.#disk.fail("open", this.#path, "ENOENT");
    if (!(node instanceof SimulatedInode)) this.#disk.fail("open", this.#path, "EISDIR");
    return node;
  }

  #pin(): SimulatedInode {
    const inode = this.#inode();
    this.#pinned = inode;
    this.#pins++;
    return inode;
  }

  #unpin(): void {
    assert(this.#pins > 0, "unpinned more often than pinned", this.#path);
    if (--this.#pins === 0) this.#pinned = null;
  }

  #change(kind: DiskPointKind, apply: () => void): void {
    const outcome = this.#disk.passPoint(kind, this.#path);
    if (outcome === "EIO" || outcome === "ENOSPC") this.#disk.fail(kind, this.#path, outcome);
    if (outcome !== "lost") apply();
    if (outcome === "cut") this.#disk.cut();
  }

  #assertUnmapped(): void {
    for (const map of this.#maps) assert(!map.isMapped, "file changed under a map", this.#path);
  }
}

/** No descriptor of a real process is this large: using one by mistake answers EBADF. */
const FAKE_DESCRIPTORS_FROM = 1 << 30;

const UNMAPPED = new Uint8Array(0);

class SimulatedMap implements MappedFile {
  readonly length: number;
  readonly #onLoad: () => void;
  #bytes: Uint8Array | null;

  constructor(bytes: Uint8Array, onLoad: () => void) {
    this.#onLoad = onLoad;
    this.#bytes = bytes;
    this.length = bytes.length;
  }

  get isMapped(): boolean {
    return this.#bytes !== null;
  }

  bytes(): Uint8Array {
    assert(this.#bytes !== null, "map used after unmap");
    return this.#bytes ?? UNMAPPED;
  }

  load(): boolean {
    this.#onLoad();
    return true;
  }

  unmap(): void {
    this.#bytes = null;
  }
}

function joined(pieces: readonly Uint8Array[]): Uint8Array {
  if (pieces.length === 1) return pieces[0]!;
  let total = 0;
  for (const piece of pieces) total += piece.length;
  const bytes = new Uint8Array(total);
  let at = 0;
  for (const piece of pieces) {
    bytes.set(piece, at);
    at += piece.length;
  }
  return bytes;
}
