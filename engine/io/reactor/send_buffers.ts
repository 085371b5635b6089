import type { Native } from "../../../native/native.ts";

/** Consumers fetch 1 MiB per partition. The margin allows for whole batches. */
export const SEND_BUFFER_BYTES = 1088 * 1024;

/**
 * The limit on enlarged send buffers. A stalled reader keeps its buffer, so such readers can pin this many times the
 * system's maximum buffer size (tcp_wmem).
 */
export const SEND_BUFFERS_MAX = 16;

/** A connection whose send buffer may be enlarged: its socket and its normal buffer size. */
export interface SendBufferUser {
  readonly descriptor: number;
  readonly sendBytes: number;
}

/**
 * SendBuffers: decides which connections get a send buffer that fits a whole large response, so one system call sends
 * it. Their number is limited, because unread data stays in kernel memory.
 *
 *   users   | longest unused | ... | used last |      each: a socket with a buffer of SEND_BUFFER_BYTES or more
 *
 * A grant passes to another connection only after all data sent under it has been read.
 *
 * Owner: the reactor. Errors: none; other connections keep their normal buffers.
 */
export class SendBuffers {
  readonly #native: Native;
  readonly #users = new Set<SendBufferUser>();

  constructor(native: Native) {
    this.#native = native;
  }

  /** Tries to enlarge the connection's send buffer. Returns whether it is now enlarged. */
  take(user: SendBufferUser): boolean {
    if (this.#users.delete(user)) {
      this.#users.add(user);
      return true;
    }
    if (this.#users.size >= SEND_BUFFERS_MAX && !this.#freeOldest()) return false;
    if (this.#native.growSendBuffer(user.descriptor, SEND_BUFFER_BYTES) < 0) return false;
    this.#users.add(user);
    return true;
  }

  /** Called when the descriptor is about to be closed. */
  leave(user: SendBufferUser): void {
    this.#users.delete(user);
  }

  #freeOldest(): boolean {
    const [oldest] = this.#users;
    if (oldest === undefined) return false;
    this.#users.delete(oldest);
    if (this.#native.unreadBytes(oldest.descriptor) !== 0) {
      this.#users.add(oldest); // the next call tries another connection
      return false;
    }
    this.#native.setSendBuffer(oldest.descriptor, oldest.sendBytes);
    return true;
  }
}
