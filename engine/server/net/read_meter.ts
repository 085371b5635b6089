import type { FrameSplitter } from "../../core/wire/frame_splitter.ts";
import type { Applicant, Grant, LaneKey, RequestMemory } from "./request_memory.ts";

export interface MeteredConnection extends Applicant {
  /** Of the whole stream. */
  readonly receivedBytes: number;
  /** Received and not yet answered. */
  readonly heldBytes: number;
  /** Of dispatched requests that have no response and are in no log. */
  readonly dispatchedBytes: number;
  /** `head` is the start of a request. */
  laneOf(head: Uint8Array): LaneKey;
}

/** ReadMeter: how much one connection may read while its server is short of request memory. */
export class ReadMeter {
  readonly #memory: RequestMemory;
  readonly #connection: MeteredConnection;
  readonly #splitter: FrameSplitter;
  #grant: Grant | null = null;
  /** Positions in the stream: where the request of the grant ends, and what had arrived at the last look. */
  #grantEnd = 0;
  #seenBytes = 0;

  constructor(memory: RequestMemory, connection: MeteredConnection, splitter: FrameSplitter) {
    this.#memory = memory;
    this.#connection = connection;
    this.#splitter = splitter;
  }

  /** For other connections. */
  get isWaiting(): boolean {
    return this.#grant?.state === "waiting";
  }

  /** Bytes that may be read now. Every complete request must have been dispatched. */
  allowance(): number {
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

  /** For a connection that has paused for its own reasons: it keeps a grant only for what it buffers. */
  rest(): void {
    if (this.#connection.bufferedBytes < this.#memory.windowBytes) this.release();
  }

  release(): void {
    if (this.#grant === null) return;
    this.#grant = null;
    this.#memory.release(this.#connection);
  }

  #apply(): number {
    const connection = this.#connection;
    const { head, missingBytes } = this.#splitter;
    this.#grantEnd = connection.receivedBytes + missingBytes;
    this.#grant = this.#memory.apply(connection, connection.laneOf(head), missingBytes);
    return this.#grant.state === "held" ? missingBytes : 0;
  }
}
