/**
 * When a broker closes a connection, the peer should see EOF, as with Kafka. A reset discards unread responses, and
 * many clients log it as an error. The kernel sends one if input goes unread, so a close lingers:
 *
 *   close -> nothing more is sent, input is dropped -> the peer closes, or a time or byte limit is hit -> gone
 *
 * The handler sees the connection as closed after the first step.
 */
export const LEAVING_MS_MAX = 2_000;
export const LEAVING_BYTES_MAX = 16 * 1024 * 1024;

/** The TLS handshake timeout. */
export const HANDSHAKE_MS_MAX = 15_000;

/** Limits the number of lingering connections, because each holds a descriptor. */
export class LeavingCount {
  #left: number;

  constructor(max: number) {
    this.#left = max;
  }

  /** Returns false at the limit. The caller then resets the connection. */
  begin(): boolean {
    if (this.#left <= 0) return false;
    this.#left--;
    return true;
  }

  end(): void {
    this.#left++;
  }
}
