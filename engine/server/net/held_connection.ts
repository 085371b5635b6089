import type { Clock } from "../../io/clock.ts";
import type { Socket, SocketHandler } from "../../io/net.ts";

/** A connection too many: nobody listens to it, and later it is closed. That slows its client down. */
export class HeldConnection implements SocketHandler {
  readonly #socket: Socket;
  readonly #onGone: () => void;
  readonly #cancel: () => void;
  #isClosed = false;

  constructor(socket: Socket, clock: Clock, heldMs: number, onGone: () => void) {
    this.#socket = socket;
    this.#onGone = onGone;
    if (socket.identity === null) socket.pause(); // no TLS handshake for it
    this.#cancel = clock.after(heldMs, () => this.close());
  }

  close(): void {
    this.#socket.close();
    this.onClose();
  }

  onData(): void {}

  onWritable(): void {}

  onEnd(): void {
    this.close();
  }

  onClose(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#cancel();
    this.#onGone();
  }
}
