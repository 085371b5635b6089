import * as fs from "node:fs";
import { assert } from "../../core/base/assert.ts";
import { openDataFile } from "./open_data_file.ts";

/**
 * DescriptorPool: at most `limit` descriptors for any number of files.
 *
 *   oldest <-> ... <-> newest      slots that hold a descriptor, by last use; a pinned slot stays
 *
 * Invariants:
 *  1  a slot is in the list exactly when it holds a descriptor
 *  2  the list has at most `limit` slots, except while pinned ones stand in the way
 *  3  a pinned descriptor is never closed; a dropped slot closes at its last unpin
 *
 * A file with unsynced writes keeps its descriptor while any other can go: the kernel reports a failed
 * write-back through descriptors, and with the last one closed it may forget.
 *
 * Owner: the process has one pool for all of its disks. Errors: what node:fs throws.
 */
export class DescriptorPool {
  #limit: number;
  #count = 0;
  #pinned = 0;
  /** Descriptors outside the list: for the work of an OpenQueue, or being closed on another thread. */
  #reserved = 0;
  /** Head of the ring: `next` is the oldest, `previous` the newest. */
  readonly #ring = new DescriptorSlot("", false, new WriteNumbers());

  constructor(limit: number) {
    assert(limit >= 1, "a pool of no descriptors", limit);
    this.#limit = limit;
    this.#ring.next = this.#ring;
    this.#ring.previous = this.#ring;
  }

  get limit(): number {
    return this.#limit;
  }

  /** Descriptors open now. */
  get count(): number {
    return this.#count;
  }

  get pinned(): number {
    return this.#pinned;
  }

  /** The slot's descriptor, valid until anything else is asked of the pool. */
  use(slot: DescriptorSlot): number {
    if (slot.fd >= 0) {
      if (this.#ring.previous !== slot) {
        unlink(slot);
        this.#linkNewest(slot);
      }
      return slot.fd;
    }
    assert(!slot.dropped || slot.pins > 0, "file used after close", slot.path);
    this.freeOne();
    slot.fd = this.withRoom(() => openSlot(slot));
    this.#count++;
    this.#linkNewest(slot);
    return slot.fd;
  }

  /** Closes an idle descriptor if the pool is full. False: there is still no room for another. */
  freeOne(): boolean {
    if (this.#count + this.#reserved >= this.#limit) this.#evict(1);
    return this.#count + this.#reserved < this.#limit;
  }

  reserve(): void {
    this.#reserved++;
  }

  unreserve(): void {
    this.#reserved--;
  }

  /** Takes in a descriptor that was opened elsewhere. */
  adopt(slot: DescriptorSlot, fd: number, isWritable = true): void {
    assert(!slot.dropped || slot.pins > 0, "file used after close", slot.path);
    if (slot.fd >= 0) {
      fs.closeSync(fd); // one is enough, and this one may be borrowed
      return;
    }
    if (this.#count >= this.#limit) this.#evict(1);
    slot.fd = fd;
    slot.writable = isWritable;
    this.#count++;
    this.#linkNewest(slot);
  }

  /** The slot's descriptor, valid until the matching `unpin`. */
  pin(slot: DescriptorSlot): number {
    const fd = this.use(slot);
    this.hold(slot);
    return fd;
  }

  /** Pins the slot without opening it: whatever descriptor it has or gets stays until `unpin`. */
  hold(slot: DescriptorSlot): void {
    if (slot.pins++ === 0) this.#pinned++;
  }

  unpin(slot: DescriptorSlot): void {
    assert(slot.pins > 0, "unpinned more often than pinned", slot.path);
    if (--slot.pins > 0) return;
    this.#pinned--;
    if (slot.dropped) this.#close(slot);
    // The search gives up behind many pinned slots.
    else if (this.#count > this.#limit && this.#evict(1) === 0) this.#close(slot);
  }

  /** The slot's owner is done with it. */
  drop(slot: DescriptorSlot): void {
    slot.dropped = true;
    if (slot.pins === 0) this.#close(slot);
  }

  /** The slot will not be used for a long time. A read reopens it on the event loop, so a few stay open. */
  closeIfIdle(slot: DescriptorSlot): void {
    const isCrowded = this.#count > Math.min(IDLE_DESCRIPTORS_MAX, this.#limit / 2);
    if (isCrowded && slot.pins === 0 && slot.isSynced) this.#close(slot);
  }

  closeIdle(): void {
    this.#evict(this.#count);
  }

  /** Closes the descriptors that are not pinned, of the files whose path matches. */
  closeIdleAt(matches: (path: string) => boolean): void {
    this.#evictWhere(Infinity, (slot) => matches(slot.path));
  }

  /**
   * Runs `open`; when the process has no descriptor left, gives up half of the idle ones and tries
   * once more, with a lower limit from then on.
   */
  withRoom<Result>(open: () => Result): Result {
    try {
      return open();
    } catch (error) {
      this.#makeRoom(error);
      return open();
    }
  }

  async withRoomLater<Result>(open: () => Promise<Result>): Promise<Result> {
    try {
      return await open();
    } catch (error) {
      this.#makeRoom(error);
      return open();
    }
  }

  /** Throws `error` on, unless there is room now. */
  #makeRoom(error: unknown): void {
    const code = (error as { code?: unknown }).code;
    if (code !== "EMFILE" && code !== "ENFILE") throw error;
    let idle = 0;
    for (let slot = this.#ring.next; slot !== this.#ring; slot = slot.next) if (slot.pins === 0) idle++;
    if (idle === 0) throw error;
    this.#limit = Math.max(1, this.#count - Math.ceil(idle / 2));
    this.#evict(Math.ceil(idle / 2));
  }

  /** Closes up to `wanted` idle descriptors, oldest first; those with unsynced writes only after others. */
  #evict(wanted: number): number {
    const synced = this.#evictWhere(wanted, (slot) => slot.isSynced);
    return synced + this.#evictWhere(wanted - synced, () => true);
  }

  #evictWhere(wanted: number, may: (slot: DescriptorSlot) => boolean): number {
    let evicted = 0;
    let looked = 0;
    for (let slot = this.#ring.next; slot !== this.#ring && evicted < wanted; ) {
      const next: DescriptorSlot = slot.next;
      if (slot.pins === 0 && may(slot)) {
        this.#close(slot);
        evicted++;
      } else if (wanted === 1 && ++looked >= EVICTION_LOOKS_MAX) {
        break;
      } else if (wanted === 1 && slot.pins > 0) {
        // Otherwise the pinned slots of a hung disk would end every search.
        unlink(slot);
        this.#linkNewest(slot);
      }
      slot = next;
    }
    return evicted;
  }

  #close(slot: DescriptorSlot): void {
    if (slot.fd < 0) return;
    unlink(slot);
    this.#count--;
    const fd = slot.fd;
    slot.fd = -1;
    // The last descriptor of an unlinked file frees it, and one of a file that is written back may wait for
    // that: tens of milliseconds for a full segment.
    const mayTakeLong = slot.isUnlinked || (slot.dropped && !slot.isSynced);
    if (!mayTakeLong) return fs.closeSync(fd);
    this.reserve();
    slot.closing = new Promise((resolve) => {
      fs.close(fd, () => {
        this.unreserve();
        resolve();
      });
    });
  }

  #linkNewest(slot: DescriptorSlot): void {
    const newest = this.#ring.previous;
    newest.next = slot;
    slot.previous = newest;
    slot.next = this.#ring;
    this.#ring.previous = slot;
  }
}

/** The writes to all files of one disk are numbered, so that one number says what a sync has covered. */
export class WriteNumbers {
  last = 0;
  /** By a sync of the whole file system. */
  synced = 0;
}

/** One file's place in the pool. */
export class DescriptorSlot {
  path: string;
  /** Never open it for writing. */
  readonly readOnly: boolean;
  /** -1: none now. */
  fd = -1;
  /** Whether `fd` was opened for writing: a file may forbid it. */
  writable = false;
  pins = 0;
  dropped = false;
  isUnlinked = false;
  /** Resolves when another thread has closed the descriptor. */
  closing: Promise<void> | null = null;
  /** Numbers of its last write, and of the last that a sync of this file has covered. */
  lastWrite = 0;
  syncedWrite = 0;
  readonly #writes: WriteNumbers;
  next: DescriptorSlot = this;
  previous: DescriptorSlot = this;

  constructor(path: string, readOnly: boolean, writes: WriteNumbers) {
    this.path = path;
    this.readOnly = readOnly;
    this.#writes = writes;
  }

  get isSynced(): boolean {
    return this.lastWrite <= Math.max(this.syncedWrite, this.#writes.synced);
  }

  noteWrite(): void {
    this.lastWrite = ++this.#writes.last;
  }
}

/** How many slots that must stay are passed over in search of one that may go: bounds one open. */
const EVICTION_LOOKS_MAX = 64;

/** Up to so many open files, those of idle logs stay open. */
const IDLE_DESCRIPTORS_MAX = 10_000;

/** Descriptors kept for the runtime itself: its loop, threads, standard streams, node_modules. */
const RUNTIME_DESCRIPTORS = 64;

/** What a process gets where nobody says otherwise. */
const PROCESS_LIMIT_DEFAULT = 1024;

/** Files get half of the process's descriptors, sockets the other half. */
export function descriptorBudget(processLimit: number): number {
  return Math.max(8, Math.floor((processLimit - RUNTIME_DESCRIPTORS) / 2));
}

/** The soft limit of open files of this process. */
export function processDescriptorLimit(): number {
  try {
    const limits = fs.readFileSync("/proc/self/limits", "latin1");
    const soft = /^Max open files\s+(\d+)/m.exec(limits)?.[1];
    return soft === undefined ? PROCESS_LIMIT_DEFAULT : Number(soft);
  } catch {
    return PROCESS_LIMIT_DEFAULT; // no /proc: not Linux
  }
}

function openSlot(slot: DescriptorSlot): number {
  if (!slot.readOnly) {
    try {
      const fd = openDataFile(slot.path, fs.constants.O_RDWR);
      slot.writable = true;
      return fd;
    } catch (error) {
      const code = (error as { code?: unknown }).code;
      if (code !== "EACCES" && code !== "EROFS") throw error;
    }
  }
  slot.writable = false;
  return openDataFile(slot.path, fs.constants.O_RDONLY);
}

function unlink(slot: DescriptorSlot): void {
  slot.previous.next = slot.next;
  slot.next.previous = slot.previous;
  slot.next = slot;
  slot.previous = slot;
}
