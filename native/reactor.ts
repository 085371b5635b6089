/** The JavaScript side of reactor.c, which says who owns what. Numbers and offsets are those of reactor.h. */
import { addressOfView, memoryAt } from "./builtins.ts";
import { Doorbell } from "./runtime.ts";
import { NativeError } from "./errno.ts";
import { clampReceiveWindow } from "./receive_window.ts";
import { Shard } from "./shard.ts";
import type { ShimSymbols } from "./symbols.ts";
import { NativeTls } from "./tls.ts";

export const SLAB_BYTES = 256 * 1024;

/** After a YIELDING job, a thread yields its CPU to clients that wait for small responses. */
export const JobKind = { SMALL: 0, LARGE: 1, YIELDING: 2 } as const;
export type JobKind = (typeof JobKind)[keyof typeof JobKind];

const SLOT_BYTES = 128;
const SLOTS_A_MAPPING = 512;
const ID = 0;
const FD = 1;
const IS_LISTENER = 2;
const SEND_STATE = 3;
const JOB_KIND = 4;
const JOB_SENT = 5;
const BLOCKED_AT = 12;
/** The first tick after the machine has started. */
const LONG_AGO = 1;
const TARGET_LEFT = 22;
const READ_MAX = 23;
const READ_UNTIL = 25;
const JOB_ADDRESS = 3;
const TARGET_ADDRESS = 10;
const SEND_RUNNING = 1;
const SEND_WATCHED = 2;

const ADDRESS_BYTES = 32;
const AF_INET = 2;

/** The state of one socket that is shared with the shards. */
export class Slot {
  readonly id: number;
  readonly address: number;
  readonly #c: ShimSymbols;
  readonly #words: Int32Array;
  readonly #doubles: Float64Array;

  constructor(c: ShimSymbols, id: number, mapping: Mapping, at: number) {
    this.id = id;
    this.address = mapping.address + at;
    this.#c = c;
    this.#words = new Int32Array(mapping.memory, at, SLOT_BYTES / 4);
    this.#doubles = new Float64Array(mapping.memory, at, SLOT_BYTES / 8);
  }

  reset(fd: number, isListener: boolean): void {
    this.#words.fill(0);
    this.#words[ID] = this.id;
    this.#words[FD] = fd;
    this.#words[IS_LISTENER] = Number(isListener);
  }

  /** Limits the socket to one read of at most `bytesMax` per turn. Call before Command.READ. */
  limitReads(bytesMax: number): void {
    this.#words[READ_MAX] = bytesMax;
  }

  /** The shard stops at this position of the stream, less than 2 GiB ahead, until the next Command.READ. */
  readUntil(position: number): void {
    this.#words[READ_UNTIL] = position === Infinity ? 0 : position | 0 || 1;
  }

  /** Directs input to `target`. No thread may be reading. The caller keeps it alive until the shard releases it. */
  setTarget(target: Uint8Array): void {
    this.#doubles[TARGET_ADDRESS] = addressOfView(target);
    this.#words[TARGET_LEFT] = target.length;
  }

  /** The room left in the target. It may be stale while a thread reads. */
  get targetLeft(): number {
    return this.#words[TARGET_LEFT]!;
  }

  /** Before Command.SEND. The shard reports the end of a job only if it is watched. */
  setJob(address: number, kind: JobKind, isWatched: boolean, isStale: boolean): void {
    this.#doubles[JOB_ADDRESS] = address;
    this.#words[JOB_KIND] = kind;
    this.#words[JOB_SENT] = 0;
    this.#words[BLOCKED_AT] = isStale ? LONG_AGO : 0;
    this.#words[SEND_STATE] = isWatched ? SEND_WATCHED : SEND_RUNNING;
  }

  /** For a job that is not watched. True: it still runs, and is watched now. */
  watchJob(): boolean {
    return this.#c.mr_slot_watch(this.address) === 1;
  }

  get jobSentBytes(): number {
    return this.#words[JOB_SENT]!;
  }
}

export interface Mapping {
  readonly address: number;
  readonly memory: ArrayBuffer;
}

export interface Endpoint {
  /** 4 or 16 bytes. */
  readonly ip: Uint8Array;
  readonly port: number;
}

export interface Accepted {
  readonly fd: number;
  readonly remote: Endpoint;
  readonly local: Endpoint;
}

/** The native parts of one reactor. Errors: NativeError where memory or descriptors run out, unless noted. */
export class ReactorCalls {
  readonly #c: ShimSymbols;
  readonly #freeSlots: Slot[] = [];
  readonly #addresses = new Uint8Array(2 * ADDRESS_BYTES);
  #slotCount = 0;
  #slotMapping: Mapping | null = null;
  #tls: NativeTls | null | undefined;

  constructor(c: ShimSymbols) {
    this.#c = c;
  }

  /** Null: the system has no OpenSSL 3, or this build no threads. */
  get tls(): NativeTls | null {
    if (this.#tls === undefined) this.#tls = NativeTls.load(this.#c);
    return this.#tls;
  }

  /** Opens the loop's shard or, if `loop` is given, a shard with its own thread. */
  openShard(loop?: Shard): Shard {
    const address = checked("epoll", this.#c.mr_shard_open(loop?.address ?? 0));
    return new Shard(this.#c, address, loop !== undefined);
  }

  /** `ring` is called from the event loop while the loop's shard has something to do. */
  openDoorbell(loop: Shard, ring: () => void): Doorbell {
    return new Doorbell(this.#c, this.#c.mr_shard_descriptor(loop.address), ring);
  }

  /** Ids are small and dense. */
  takeSlot(fd: number, isListener: boolean): Slot {
    let slot = this.#freeSlots.pop();
    if (slot === undefined) {
      const at = (this.#slotCount % SLOTS_A_MAPPING) * SLOT_BYTES;
      if (at === 0) this.#slotMapping = this.map(SLOTS_A_MAPPING * SLOT_BYTES);
      slot = new Slot(this.#c, this.#slotCount++, this.#slotMapping!, at);
    }
    slot.reset(fd, isListener);
    return slot;
  }

  freeSlot(slot: Slot): void {
    this.#freeSlots.push(slot);
  }

  /** The memory is never unmapped, so neither a thread nor a stale view can corrupt an unrelated allocation. */
  map(size: number): Mapping {
    const address = checked("mmap", this.#c.mr_map_memory(size));
    return { address, memory: memoryAt(address, size) };
  }

  /** Releases the physical pages, which then read as zeros. */
  discard(address: number, size: number): void {
    this.#c.mr_discard_memory(address, size);
  }

  /** -errno: there is no connection. The addresses are valid until the next call. */
  accept(listenerFd: number): Accepted | number {
    const fd = this.#c.mr_accept(listenerFd, this.#addresses);
    return fd < 0 ? fd : { fd, remote: this.#endpointAt(0), local: this.#endpointAt(ADDRESS_BYTES) };
  }

  clampReceiveWindow(fd: number, bytes: number): void {
    clampReceiveWindow(this.#c, fd, bytes);
  }

  /** Closing the socket will send a reset. */
  resetOnClose(fd: number): void {
    this.#c.mr_reset_on_close(fd);
  }

  /** Reads a struct sockaddr_in or sockaddr_in6. */
  #endpointAt(at: number): Endpoint {
    const bytes = this.#addresses.subarray(at);
    const ip = bytes[0] === AF_INET ? bytes.subarray(4, 8) : bytes.subarray(8, 24);
    return { ip, port: (bytes[2]! << 8) | bytes[3]! };
  }
}

function checked(call: string, result: number): number {
  if (result < 0) throw new NativeError(call, result);
  return result;
}
