import type { Clock } from "../../io/clock.ts";
import type { Socket, SocketHandler } from "../../io/net.ts";

/** An over-quota connection. The server ignores its data and closes it after a delay, to slow the client. */
export class HeldConnection implements SocketHandler {
  readonly #socket: Socket;
  readonly #onGone: () => void;
  readonly #cancel: () => void;
  #isClosed = false;

  constructor(socket: Socket, clock: Clock, heldMs: number, onGone: () => void) {
    this.#socket = socket;
    this.#onGone = onGone;
    if (socket.identity === null) socket.pause(); // skips the TLS handshake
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
