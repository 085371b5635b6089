import type { Native } from "../../../native/native.ts";
import type { SocketSet } from "../../../native/socket_set.ts";
import { ReceiveMemory } from "./receive_memory.ts";

/** Of all arrays that are read into; as much again may lie beside them. */
export const BUSY_BYTES_MAX = 16 * 1024 * 1024;
/** A wait ends for every socket of the process, but not for a timer: that may come so much later. */
const WAIT_US_MAX = 500;
/** When the rest of the loop's turn took longer than this, others have worked, and may have planned more. */
const EMPTY_TURN_MS_MAX = 0.025;
/** A read earns a credit, a turn without one costs a credit, and without any the loop is not busy. */
const CREDITS_MAX = 64;
/** A large read saves more, and earns more. */
const BYTES_A_CREDIT = 8 * 1024;
/** So that connections which have become idle make room for others. */
const SPELL_MS_MAX = 5_000;
/** To take a socket and to give it back costs what so many reads save. */
const PAYING_READS = 16;

/** A connection that may be read past Bun. */
export interface BusySocket {
  readonly descriptor: number;
  /** As SocketHandler.neededBytes; undefined: it is not to be read now. */
  readonly neededBytes: number | undefined;
  /** Of one read here: it may have a better place for the rest. */
  readonly readBytesMax: number;
  /** While it is taken, Bun does not read it. */
  setTaken(isTaken: boolean): void;
  received(bytes: Uint8Array): void;
  cut(): void;
}

interface Taken {
  readonly socket: BusySocket;
  memory: ReceiveMemory;
  /** Of its last read. */
  count: number;
}

/**
 * BusySpell: a time in which connections are read here, in place of Bun. Ends and errors are left to Bun:
 * they show again at its next read.
 *
 * Invariants:
 *  B1  a socket is let go when its descriptor is closed, before anything else is read
 *  B2  the memory of a socket that was let go is never written again
 *  B3  what a turn reads is handed over in that turn, so Bun's reads cannot overtake it
 *
 * Owner: BusySockets. Errors: an exception of a handler cuts its connection, as it does in a `data` event.
 */
export class BusySpell {
  readonly #native: Pick<Native, "recv">;
  readonly #set: SocketSet;
  /** By descriptor. */
  readonly #taken = new Map<number, Taken>();
  readonly #endsAtMs = performance.now() + SPELL_MS_MAX;
  /** When the last turn ended, if it has neither read nor waited. */
  #idleSinceMs = -Infinity;
  /** Of the memories. */
  #bytes = 0;
  #credits = CREDITS_MAX;
  #takings = 0;
  reads = 0;

  constructor(native: Pick<Native, "recv">, set: SocketSet) {
    this.#native = native;
    this.#set = set;
  }

  get hasPaid(): boolean {
    return this.reads > PAYING_READS * this.#takings;
  }

  /** If there is room. `readBytes`: what its last read brought. */
  take(socket: BusySocket, readBytes: number): void {
    const size = ReceiveMemory.sizeFor(readBytes);
    if (this.#bytes + size > BUSY_BYTES_MAX || !this.#set.add(socket.descriptor)) return;
    this.#taken.set(socket.descriptor, { socket, memory: new ReceiveMemory(size), count: 0 });
    this.#bytes += size;
    this.#takings++;
    socket.setTaken(true);
  }

  letGo(socket: BusySocket): void {
    const taken = this.#taken.get(socket.descriptor);
    if (taken?.socket !== socket) return;
    this.#taken.delete(socket.descriptor);
    this.#set.delete(socket.descriptor);
    this.#bytes -= taken.memory.bytes.length;
    socket.setTaken(false);
  }

  /** Reads each socket that has bytes once. False: it is time to `end`. */
  takeTurn(): boolean {
    const nowMs = performance.now();
    const waits = nowMs - this.#idleSinceMs < EMPTY_TURN_MS_MAX;
    const count = this.#set.findReadable(waits ? WAIT_US_MAX : 0);
    this.#idleSinceMs = waits || count > 0 ? -Infinity : nowMs;
    // All system calls first: between requests they push the handlers out of the processor's caches.
    const filled: Taken[] = [];
    for (let at = 0; at < count; at++) {
      const taken = this.#taken.get(this.#set.readable[at]!);
      if (taken !== undefined && this.#read(taken)) filled.push(taken);
    }
    this.reads += filled.length;
    if (filled.length === 0) this.#credits--;
    for (const taken of filled) {
      this.#credits = Math.min(CREDITS_MAX, this.#credits + 1 + Math.floor(taken.count / BYTES_A_CREDIT));
      handOver(taken);
    }
    return this.#credits > 0 && nowMs < this.#endsAtMs;
  }

  end(): void {
    this.#set.close();
    for (const { socket } of this.#taken.values()) socket.setTaken(false);
  }

  /** False: it was let go instead. */
  #read(taken: Taken): boolean {
    const { descriptor, neededBytes, readBytesMax } = taken.socket;
    if (neededBytes !== undefined && this.#fit(taken, Math.max(neededBytes, taken.count))) {
      const { memory } = taken;
      const room = Math.min(memory.makeRoom(neededBytes), readBytesMax);
      taken.count = this.#native.recv(descriptor, memory.bytes, memory.at, room);
      if (taken.count > 0) return true;
    }
    this.letGo(taken.socket);
    return false;
  }

  /** False: its memory is too small for so much at one time, and there is no larger one. */
  #fit(taken: Taken, byteCount: number): boolean {
    const { length } = taken.memory.bytes;
    const size = 2 * byteCount > length ? ReceiveMemory.sizeFor(byteCount) : length;
    if (size === length) return true;
    if (this.#bytes + size - length > BUSY_BYTES_MAX) return false;
    this.#bytes += size - length;
    taken.memory = new ReceiveMemory(size);
    return true;
  }
}

function handOver({ count, memory, socket }: Taken): void {
  try {
    socket.received(memory.take(count));
  } catch {
    socket.cut();
  }
}
