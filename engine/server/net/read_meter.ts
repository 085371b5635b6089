import type { FrameSplitter } from "../../core/wire/frame_splitter.ts";
import type { Applicant, Grant, PoolKey, RequestMemory } from "./request_memory.ts";
import type { Socket } from "../../io/net.ts";

/** A waiting request with more bytes than this fills its receive buffers well enough to keep them. */
const COPIED_BYTES_MAX = 128 * 1024;

export interface MeteredConnection extends Applicant {
  /** The total received on this connection. */
  readonly receivedBytes: number;
  /** Received and not yet answered. */
  readonly heldBytes: number;
  /** Bytes of dispatched requests that have no response and are not appended to a log. */
  readonly dispatchedBytes: number;
  /** `head` is the start of a request. */
  poolOf(head: Uint8Array): PoolKey;
}

/** ReadMeter: how much one connection may read while its server is short of request memory. */
export class ReadMeter {
  /** The splitter has copies of the stream up to here. */
  copiedUpTo = 0;
  readonly #memory: RequestMemory;
  readonly #connection: MeteredConnection;
  readonly #splitter: FrameSplitter;
  readonly #socket: Socket;
  #readLimit = Infinity;
  #socketBytes = Infinity;
  #grant: Grant | null = null;
  /** Stream positions: the end of the granted request, and the bytes received at the last check. */
  #grantEnd = 0;
  #seenBytes = 0;

  constructor(memory: RequestMemory, connection: MeteredConnection, splitter: FrameSplitter, socket: Socket) {
    this.#socket = socket;
    this.#memory = memory;
    this.#connection = connection;
    this.#splitter = splitter;
  }

  /** Whether this connection waits for others to release memory. */
  get isWaiting(): boolean {
    return this.#grant?.state === "waiting";
  }

  get isOn(): boolean {
    return this.#readLimit < Infinity;
  }

  /** Returns whether the connection may read. `isResting`: it has paused for its own reasons. */
  limit(isResting: boolean): boolean {
    const { bufferedBytes, receivedBytes } = this.#connection;
    const allowance = isResting ? 0 : this.#allowance();
    if (isResting && bufferedBytes < this.#memory.windowBytes) this.release();
    if (!isResting && allowance === 0) this.#copyPartial();
    // What the broker does not read would otherwise pile up in the kernel, megabytes for each connection.
    if (allowance === 0) this.#clampSocket(this.#memory.socketBytes);
    this.#readUntil(receivedBytes + allowance);
    return allowance > 0;
  }

  lift(): void {
    this.release();
    this.#clampSocket(Infinity);
    this.#readUntil(Infinity);
  }

  release(): void {
    if (this.#grant === null) return;
    this.#grant = null;
    this.#memory.release(this.#connection);
  }

  #readUntil(position: number): void {
    if (position !== this.#readLimit) this.#socket.readUntil?.(position);
    this.#readLimit = position;
  }

  #clampSocket(bytes: number): void {
    if (bytes !== this.#socketBytes) this.#socket.clampWindow?.(bytes);
    this.#socketBytes = bytes;
  }

  /** The start of a waiting request would otherwise keep a whole receive buffer from being reused. */
  #copyPartial(): void {
    const { receivedBytes } = this.#connection;
    if (this.#socket.isLending !== true || this.copiedUpTo === receivedBytes) return;
    if (this.#splitter.heldBytes > COPIED_BYTES_MAX) return;
    this.#splitter.detach();
    this.copiedUpTo = receivedBytes;
    this.#socket.giveBack?.();
  }

  /** Bytes that may be read now. Every complete request must have been dispatched. */
  #allowance(): number {
    const { bufferedBytes, dispatchedBytes, heldBytes, receivedBytes } = this.#connection;
    const hasNewBytes = receivedBytes > this.#seenBytes;
    this.#seenBytes = receivedBytes;
    const state = this.#grant?.state;
    if (state !== undefined && receivedBytes < this.#grantEnd) {
      // A silent client applies again when its next byte arrives.
      if (state === "lapsed") return hasNewBytes ? this.#apply() : 1;
      return state === "held" ? this.#grantEnd - receivedBytes : 0;
    }
    if (dispatchedBytes === 0) this.release();
    if (this.#memory.isOverShare(heldBytes - this.#splitter.heldBytes)) return 0;
    const { windowBytes } = this.#memory;
    if (bufferedBytes < windowBytes) return windowBytes - bufferedBytes;
    return dispatchedBytes > 0 ? 0 : this.#apply();
  }

  #apply(): number {
    const connection = this.#connection;
    const { head, missingBytes } = this.#splitter;
    this.#grantEnd = connection.receivedBytes + missingBytes;
    this.#grant = this.#memory.apply(connection, connection.poolOf(head), missingBytes);
    return this.#grant.state === "held" ? missingBytes : 0;
  }
}
