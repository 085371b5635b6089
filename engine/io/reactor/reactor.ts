import type { Doorbell } from "../../../native/runtime.ts";
import { NativeError, errnoName } from "../../../native/errno.ts";
import type { Native } from "../../../native/native.ts";
import type { ReactorCalls, Slot } from "../../../native/reactor.ts";
import { Command, ShardEvent } from "../../../native/shard.ts";
import type { OnEvent, Shard } from "../../../native/shard.ts";
import { assert } from "../../core/base/assert.ts";
import { LoadGauge, processCpuMs } from "../placement.ts";
import type { IoMode } from "../placement.ts";
import { JobResources } from "./send_job.ts";
import { SendBuffers } from "./send_buffers.ts";
import { SlabPool } from "./slabs.ts";
import type { Slab } from "./slabs.ts";
import { FEWER_THREADS, noteRefusal } from "../../../native/refusals.ts";

/** Bounds what a shard can receive before the event loop processes it. At most SLABS_MAX in reactor.h. */
const SLABS_A_SHARD = 6;
/** Responses are sent in batches, but at most this many sockets wait for the end of the tick. */
const SENDERS_A_FLUSH = 32;
/** This many copied bytes also trigger a flush, while they are still in the CPU cache. */
const BYTES_A_FLUSH = 96 * 1024;
/** The delay before unused slabs and threads without sockets are released. */
const TIDY_MS = 1_000;

const COPIED_INSTEAD = "fetched records are copied instead, which takes more CPU time";

/** A socket or a listener. */
export interface Member {
  onData(slab: Slab, at: number, count: number): void;
  /** Any other event of its slot. */
  onEvent(kind: ShardEvent, value: number): void;
  /** Called once after `Reactor.flushSoon`, before commands are submitted. */
  flush(): void;
  /** Called after that, when the loop's shard has run the commands. */
  flushed(): void;
}

/** A shard, and what the loop knows about it. */
export interface Poller {
  readonly shard: Shard;
  readonly onEvent: OnEvent;
  readonly slabs: Set<Slab>;
  /** The slab that last received data, or null once it is full. */
  current: Slab | null;
  /** Large jobs that it runs. */
  largeJobs: number;
}

export interface ReactorOptions {
  readonly native: Native;
  readonly calls: ReactorCalls;
  readonly mode: IoMode;
  /** Descriptors of files that responses may hold beyond one for each socket. */
  readonly filesMax: number;
}

/**
 * Reactor: the shards of reactor.c and their members. The event loop has one, for all its listeners.
 *
 *   turn    the doorbell rings -> the loop's shard reads -> the events of all shards go to their members
 *   flush   after the JavaScript that follows: members hand over their jobs -> commands are submitted
 *
 * It holds descriptors and threads only while it has members. Errors: `join` throws NativeError.
 */
export class Reactor {
  readonly native: Native;
  readonly calls: ReactorCalls;
  readonly slabs: SlabPool;
  readonly jobs: JobResources;
  readonly sendBuffers: SendBuffers;
  /** The member that last received data, and its number of consecutive reads. */
  served: Member | null = null;
  servedInRow = 0;
  /** How many more bulk jobs yield the CPU, because a client got a small response and may soon send a request. */
  yieldingJobs = 0;
  /** The number of threads that serve sockets under load, as last set by a listener. */
  socketThreads = 0;
  /** Bytes that were copied into jobs since the doorbell last rang. */
  turnBytes = 0;
  #flushedBytes = 0;
  readonly #mode: IoMode;
  readonly #gauge = new LoadGauge(processCpuMs);
  /** Indexed by slot ID. */
  readonly #members: (Member | null)[] = [];
  /** Poller 0 belongs to the event loop, and the rest to threads. */
  readonly #pollers: Poller[] = [];
  #doorbell: Doorbell | null = null;
  #memberCount = 0;
  #socketCount = 0;
  #holds = 0;
  #nextThread = 0;
  #dirty: Member[] = [];
  #isFlushPlanned = false;
  #isFlushing = false;
  #tidyTimer: ReturnType<typeof setTimeout> | null = null;

  constructor({ calls, filesMax, mode, native }: ReactorOptions) {
    this.native = native;
    this.calls = calls;
    this.#mode = mode;
    this.slabs = new SlabPool(calls);
    this.jobs = new JobResources(filesMax);
    this.sendBuffers = new SendBuffers(native);
  }

  get loop(): Poller {
    return this.#pollers[0]!;
  }

  /** Whether sockets belong on threads now. */
  get isSpread(): boolean {
    return this.#mode === "threads" || this.#gauge.isBusy;
  }

  /** The reactor owns the descriptor once this returns. The new member keeps the process alive. */
  join(member: Member, fd: number, isListener: boolean): Slot {
    if (this.#doorbell === null) this.#open();
    const slot = this.calls.takeSlot(fd, isListener);
    this.#members[slot.id] = member;
    this.#memberCount++;
    if (!isListener) this.#socketCount++;
    this.#holds++;
    this.#doorbell!.hold(true);
    return slot;
  }

  /** Stops a member from keeping the process alive. Each member calls this once, before `leave`. */
  letGo(): void {
    assert(this.#holds > 0, "a reactor member calls letGo twice");
    this.#doorbell!.hold(--this.#holds > 0);
  }

  /** Frees the slot, which no shard may still be using. */
  leave(slot: Slot, isListener: boolean): void {
    assert(this.#memberCount > this.#holds, "a reactor member leaves before letGo", this.#memberCount, this.#holds);
    if (this.served === this.#members[slot.id]) this.served = null;
    this.#members[slot.id] = null;
    this.calls.freeSlot(slot);
    this.#memberCount--;
    if (!isListener && --this.#socketCount === 0 && this.#pollers.length > 1) this.#tidySoon();
  }

  /** Picks one of `count` threads round-robin, or the loop if there are none. */
  nextThread(count: number): Poller {
    return count === 0 ? this.loop : this.#thread(this.#nextThread++ % count);
  }

  /** Of `count` threads, one with the fewest large jobs; the loop if there is none. */
  idlestThread(count: number): Poller {
    let idlest = count === 0 ? this.loop : this.#thread(0);
    for (let index = 1; index < count && idlest.largeJobs > 0; index++) {
      const poller = this.#thread(index);
      if (poller.largeJobs < idlest.largeJobs) idlest = poller;
    }
    return idlest;
  }

  command(poller: Poller, kind: Command, slot: Slot, value = 0): void {
    poller.shard.command(kind, slot.address, value);
    this.#planFlush();
  }

  /** A member may call this at most once before its next `flush`. */
  flushSoon(member: Member): void {
    const waitingBytes = this.turnBytes - this.#flushedBytes;
    if (this.#dirty.length >= SENDERS_A_FLUSH || waitingBytes >= BYTES_A_FLUSH) this.#submit();
    this.#dirty.push(member);
    this.#planFlush();
  }

  #open(): void {
    const loop = this.#addPoller(this.calls.openShard());
    try {
      this.#doorbell = this.calls.openDoorbell(loop.shard, this.#turn);
    } catch (error) {
      this.#closePollers(0);
      throw error;
    }
  }

  /** If a thread cannot be started, falls back to the last existing thread or to the loop. */
  #thread(index: number): Poller {
    try {
      while (this.#pollers.length <= index + 1) this.#addPoller(this.calls.openShard(this.loop.shard));
    } catch (error) {
      if (!(error instanceof NativeError)) throw error;
      noteRefusal("a network thread", error.code, FEWER_THREADS);
    }
    return this.#pollers[index + 1] ?? this.#pollers.at(-1)!;
  }

  #addPoller(shard: Shard): Poller {
    const onEvent: OnEvent = (kind, slotId, slabId, at, value) => {
      if (kind === ShardEvent.SLAB_FULL) return this.#replaceSlab(poller, this.slabs.byId(slabId));
      if (kind === ShardEvent.COPYING) return noteRefusal("sendfile", errnoName(value), COPIED_INSTEAD);
      const member = this.#members[slotId]!;
      if (kind !== ShardEvent.DATA) return member.onEvent(kind, value);
      this.servedInRow = this.served === member ? this.servedInRow + 1 : 1;
      this.served = member;
      member.onData((poller.current = this.slabs.byId(slabId)), at, value);
    };
    const poller: Poller = { shard, onEvent, slabs: new Set(), current: null, largeJobs: 0 };
    if (this.#pollers.push(poller) === 2) process.on("exit", this.#haltThreads);
    while (poller.slabs.size < SLABS_A_SHARD) this.#giveSlab(poller);
    shard.submit();
    return poller;
  }

  #giveSlab(poller: Poller): void {
    const slab = this.slabs.take();
    poller.slabs.add(slab);
    poller.shard.command(Command.TAKE_SLAB, slab.address, slab.id);
  }

  #replaceSlab(poller: Poller, full: Slab): void {
    poller.current = null;
    poller.slabs.delete(full);
    this.slabs.filled(full);
    this.#giveSlab(poller);
    this.#planFlush();
    this.#tidySoon();
  }

  readonly #turn = (): void => {
    const { current, shard } = this.loop;
    this.turnBytes = this.#flushedBytes = 0;
    this.#gauge.look(performance.now());
    shard.poll(current !== null && !current.isInUse && !current.isKept);
    for (const poller of this.#pollers) poller.shard.collect(poller.onEvent);
    this.#closeIfUnused();
  };

  /** A flush caused by another flush waits for the next tick, so a fast reader cannot starve the event loop. */
  #planFlush(): void {
    if (this.#isFlushPlanned) return;
    this.#isFlushPlanned = true;
    if (this.#isFlushing) setImmediate(this.#flush);
    else process.nextTick(this.#flush);
  }

  readonly #flush = (): void => {
    if (this.#doorbell === null) return void (this.#isFlushPlanned = false);
    const isSubmitted = this.#submit();
    this.#isFlushPlanned = false;
    this.#isFlushing = true;
    try {
      if (!isSubmitted) this.#planFlush();
      this.loop.shard.collect(this.loop.onEvent);
    } finally {
      this.#isFlushing = false;
    }
    this.#closeIfUnused();
  };

  /** Calls no handler. False: a ring was full. */
  #submit(): boolean {
    const dirty = this.#dirty;
    if (dirty.length > 0) this.#dirty = [];
    for (const member of dirty) member.flush();
    let isSubmitted = true;
    // Threads get their commands first, so they run in parallel with the loop's shard.
    for (let index = this.#pollers.length - 1; index >= 0; index--) {
      if (!this.#pollers[index]!.shard.submit()) isSubmitted = false;
    }
    for (const member of dirty) member.flushed();
    this.#flushedBytes = this.turnBytes;
    return isSubmitted;
  }

  #tidySoon(): void {
    this.#tidyTimer ??= setTimeout(() => {
      this.#tidyTimer = null;
      if (this.#socketCount === 0) this.#closePollers(1);
      if (this.slabs.trim()) this.#tidySoon();
    }, TIDY_MS).unref();
  }

  #closeIfUnused(): void {
    if (this.#memberCount > 0) return;
    this.#doorbell?.close();
    this.#doorbell = null;
    this.#closePollers(0);
    // Deno's test runner reports a pending timer as a leak, even if it is unref'd.
    if (this.#tidyTimer !== null) clearTimeout(this.#tidyTimer);
    this.#tidyTimer = null;
    while (this.slabs.trim());
  }

  readonly #haltThreads = (): void => {
    for (const { shard } of this.#pollers.slice(1)) shard.halt();
  };

  /** Closes the threads first, because they signal the loop's eventfd. */
  #closePollers(from: 0 | 1): void {
    process.off("exit", this.#haltThreads);
    for (const { shard, slabs } of this.#pollers.splice(from).reverse()) {
      shard.close();
      for (const slab of slabs) this.slabs.filled(slab);
    }
  }
}
