import type { Socket, SocketHandler } from "../../io/net.ts";

/** The interface that admission control provides to queued connections. */
export interface AdmissionQueue {
  /** Adds to the total buffered bytes. Returns false if the caller, which holds `ownBytes`, must stop reading. */
  hold(bytes: number, ownBytes: number): boolean;
  /** May admit or close the connection by its first bytes. Returns false if it needs more. */
  identify(waiting: WaitingConnection, start: Uint8Array): boolean;
  gone(waiting: WaitingConnection): void;
}

/**
 * A connection queued for admission. It buffers incoming data, and delegates to the real handler once admitted. It
 * keeps reading because a paused socket does not report that its peer has disconnected.
 */
export class WaitingConnection implements SocketHandler {
  readonly socket: Socket;
  readonly listener: string;
  readonly sinceMs: number;
  readonly #queue: AdmissionQueue;
  #inner: SocketHandler | null = null;
  #chunks: Uint8Array[] = [];
  #heldBytes = 0;
  #isPaused = false;
  #isIdentified = false;

  constructor(queue: AdmissionQueue, socket: Socket, listener: string, sinceMs: number) {
    this.#queue = queue;
    this.socket = socket;
    this.listener = listener;
    this.sinceMs = sinceMs;
  }

  /** Defers the TLS handshake, the work that the limits exist to bound. The handshake timeout still applies. */
  delayHandshake(): void {
    this.#isPaused = this.socket.identity === null;
    if (this.#isPaused) this.socket.pause();
  }

  /** Hands the admitted connection and its buffered data to `inner`. */
  enter(inner: SocketHandler): void {
    this.#isIdentified = true;
    // Data delivered during `resume` is still buffered, which preserves its order.
    if (this.#isPaused) this.socket.resume();
    const chunks = this.#chunks;
    this.#release();
    this.#inner = inner;
    for (const chunk of chunks) inner.onData(chunk);
  }

  onData(bytes: Uint8Array): void {
    if (this.#inner !== null) return this.#inner.onData(bytes);
    this.#chunks.push(bytes);
    this.#heldBytes += bytes.length;
    const hasRoom = this.#queue.hold(bytes.length, this.#heldBytes);
    if (!this.#isIdentified) this.#isIdentified = this.#queue.identify(this, Buffer.concat(this.#chunks));
    if (hasRoom || this.#isPaused || this.#inner !== null) return;
    this.#isPaused = true;
    this.socket.pause();
  }

  get neededBytes(): number | undefined {
    return this.#inner?.neededBytes;
  }

  onWritable(): void {
    this.#inner?.onWritable();
  }

  onSendFailed(error: Error): void {
    this.#inner?.onSendFailed?.(error);
  }

  /** A client that half-closes before its first response has given up. */
  onEnd(): void {
    if (this.#inner === null) this.socket.close();
    else this.#inner.onEnd();
  }

  onClose(): void {
    if (this.#inner !== null) return this.#inner.onClose();
    this.#release();
    this.#queue.gone(this);
  }

  #release(): void {
    this.#queue.hold(-this.#heldBytes, 0);
    this.#heldBytes = 0;
    this.#chunks = [];
  }
}
