/**
 * When a broker closes a connection, the peer is to see the end of the stream, as from Kafka. A reset is
 * logged as an error by many clients, and discards responses that they have not read. The kernel sends one
 * when bytes arrive that nobody reads, so a closed connection leaves in two steps:
 *
 *   close -> nothing more is sent, input is dropped -> the peer closes, or time or bytes are up -> gone
 *
 * To its handler it is gone at the first.
 */
export const LEAVING_MS_MAX = 2_000;
export const LEAVING_BYTES_MAX = 16 * 1024 * 1024;

/** How long an unauthenticated client may take until its connection is encrypted. */
export const HANDSHAKE_MS_MAX = 15_000;

/** Connections that are leaving hold descriptors, so there is a limit to them. */
export class LeavingCount {
  #left: number;

  constructor(max: number) {
    this.#left = max;
  }

  /** False: too many are leaving already, so reset this one. */
  begin(): boolean {
    if (this.#left <= 0) return false;
    this.#left--;
    return true;
  }

  end(): void {
    this.#left++;
  }
}
