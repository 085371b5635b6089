import type { Socket, SocketHandler } from "../../io/net.ts";

/** What is asked of whoever lets connections in. */
export interface WaitingRoom {
  /** Bytes held, by all who wait: false when no more should come from this one, who holds `ownBytes`. */
  hold(bytes: number, ownBytes: number): boolean;
  /** May admit or close the connection by its first bytes. False: ask again when there are more. */
  identify(waiting: WaitingConnection, start: Uint8Array): boolean;
  gone(waiting: WaitingConnection): void;
}

/**
 * WaitingConnection: a client that has connected, and for whom there is no place yet. What it sends is kept
 * for the connection that it becomes; from then on everything is handed on. It is listened to, because a
 * paused socket does not tell that its peer has given up.
 */
export class WaitingConnection implements SocketHandler {
  readonly socket: Socket;
  readonly listener: string;
  readonly sinceMs: number;
  readonly #room: WaitingRoom;
  #inner: SocketHandler | null = null;
  #chunks: Uint8Array[] = [];
  #heldBytes = 0;
  #isPaused = false;
  #isIdentified = false;

  constructor(room: WaitingRoom, socket: Socket, listener: string, sinceMs: number) {
    this.#room = room;
    this.socket = socket;
    this.listener = listener;
    this.sinceMs = sinceMs;
  }

  /** A TLS handshake waits, too: it is the work that limits are to spare. Its own deadline still holds. */
  delayHandshake(): void {
    this.#isPaused = this.socket.identity === null;
    if (this.#isPaused) this.socket.pause();
  }

  /** Its turn has come. */
  enter(inner: SocketHandler): void {
    this.#isIdentified = true;
    // What comes while it is resumed is still kept, behind the rest.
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
    const hasRoom = this.#room.hold(bytes.length, this.#heldBytes);
    if (!this.#isIdentified) this.#isIdentified = this.#room.identify(this, Buffer.concat(this.#chunks));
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

  /** Who gives up ends its side; nobody else does before the first answer. */
  onEnd(): void {
    if (this.#inner === null) this.socket.close();
    else this.#inner.onEnd();
  }

  onClose(): void {
    if (this.#inner !== null) return this.#inner.onClose();
    this.#release();
    this.#room.gone(this);
  }

  #release(): void {
    this.#room.hold(-this.#heldBytes, 0);
    this.#heldBytes = 0;
    this.#chunks = [];
  }
}
