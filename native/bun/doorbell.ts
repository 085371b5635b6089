import type { Socket, UnixSocketOptions } from "bun";
import { NativeError } from "../errno.ts";
import type { ShimSymbols } from "../symbols.ts";

const TOKEN = new Uint8Array(1);

/**
 * Doorbell: calls JavaScript from Bun's event loop whenever an epoll set is readable.
 *
 * Bun can wait only for sockets, and calls back only with bytes that it has read. Linux ties an epoll
 * registration to the open file, and a read to the descriptor's number. So Bun is given a duplicate of the
 * set, and once it has registered that, the number is pointed at a socket that always holds one byte:
 *
 *   the set is readable -> Bun wakes -> reads the byte -> `ring`; the byte is put back
 *
 * Owner: one reactor, which closes this before the set. Errors: the constructor throws NativeError.
 */
export class Doorbell {
  readonly #c: ShimSymbols;
  readonly #set: number;
  /** The descriptor number that Bun owns. */
  readonly #number: number;
  readonly #ends = new Int32Array(2);
  #socket: Socket | null = null;
  #isHeld = true;
  #isClosed = false;

  constructor(c: ShimSymbols, set: number, ring: () => void) {
    this.#c = c;
    this.#set = set;
    const paired = c.mr_socket_pair(this.#ends);
    if (paired < 0) throw new NativeError("socketpair", paired);
    const near = this.#ends[0]!;
    const far = this.#ends[1]!;
    const fd = (this.#number = c.mr_dup(set));
    if (fd < 0) {
      for (const end of this.#ends) c.mr_close(end);
      throw new NativeError("dup", fd);
    }
    c.mr_send(far, TOKEN, 0, 1);
    const socket = {
      open: (opened: Socket) => {
        if (this.#isClosed) return opened.terminate();
        this.#socket = opened;
        if (!this.#isHeld) opened.unref();
        c.mr_dup_onto(near, fd);
      },
      data: () => {
        c.mr_send(far, TOKEN, 0, 1);
        ring();
      },
      // Bun would swallow what `ring` throws.
      error: (_: Socket, error: Error) =>
        queueMicrotask(() => {
          throw error;
        }),
    };
    // Bun accepts an open descriptor, although its type declarations allow only a path.
    void Bun.connect({ fd, socket } as unknown as UnixSocketOptions);
  }

  /** Whether it keeps the process alive. */
  hold(isHeld: boolean): void {
    if (isHeld === this.#isHeld) return;
    this.#isHeld = isHeld;
    if (isHeld) this.#socket?.ref();
    else this.#socket?.unref();
  }

  close(): void {
    this.#isClosed = true;
    // Bun must be able to remove what it has registered.
    if (this.#socket !== null) this.#c.mr_dup_onto(this.#set, this.#number);
    this.#socket?.terminate();
    for (const end of this.#ends) this.#c.mr_close(end);
  }
}
