import type { Native } from "../../../native/native.ts";

/** What consumers ask of a partition at once: 1 MiB, and a little, as batches come whole. */
export const ROOM_BYTES = 1088 * 1024;

/**
 * So many connections have room at a time. The room of a reader that has stopped stays taken: this many times
 * the system's largest buffer (tcp_wmem) is what they can hold.
 */
export const ROOMS_MAX = 16;

/** A connection that may have room: its socket, and the buffer that it has else. */
export interface RoomUser {
  readonly descriptor: number;
  readonly sendBytes: number;
}

/**
 * SendRoom: which connections may have a whole large answer in the system's buffer. One call then sends it,
 * and nobody has to come back for the rest. But what a reader has not taken stays in memory: so not all do.
 *
 *   users   | longest unused | ... | used last |      each: a socket with a buffer of ROOM_BYTES or more
 *
 * A room passes to another connection once all that was sent there has been read.
 *
 * Owner: the reactor. Errors: none; who gets no room sends as before.
 */
export class SendRoom {
  readonly #native: Native;
  readonly #users = new Set<RoomUser>();

  constructor(native: Native) {
    this.#native = native;
  }

  /** Whether this connection has room now. */
  take(user: RoomUser): boolean {
    if (this.#users.delete(user)) {
      this.#users.add(user);
      return true;
    }
    if (this.#users.size >= ROOMS_MAX && !this.#freeOldest()) return false;
    if (this.#native.growSendBuffer(user.descriptor, ROOM_BYTES) < 0) return false;
    this.#users.add(user);
    return true;
  }

  /** The descriptor closes. */
  leave(user: RoomUser): void {
    this.#users.delete(user);
  }

  #freeOldest(): boolean {
    const [oldest] = this.#users;
    if (oldest === undefined) return false;
    this.#users.delete(oldest);
    if (this.#native.unreadBytes(oldest.descriptor) !== 0) {
      this.#users.add(oldest); // the next one to ask looks at another
      return false;
    }
    this.#native.setSendBuffer(oldest.descriptor, oldest.sendBytes);
    return true;
  }
}
