import { ignore } from "../async/wait.ts";
import type { Credentials } from "../../core/config/remote_settings.ts";
import type { Clock } from "../clock.ts";
import type { CredentialSource } from "./credential_sources.ts";
import { checkedCredentials } from "./s3_values.ts";

/** Instance roles have their next credentials five minutes before the old ones expire. */
const RENEW_AHEAD_MS = 300_000;
/** For credentials without an expiry, whose file may have changed. */
const REREAD_MS = 60_000;
const RETRY_MS = 10_000;
const LOOKUP_MS_MAX = 30_000;

/**
 * RenewingCredentials: caches a source's credentials and renews them before they expire, one lookup at a time. While
 * they are valid, no request waits for a lookup or fails because of one.
 *
 * Errors: Error, with a user-facing message.
 */
export class RenewingCredentials {
  readonly #source: CredentialSource;
  readonly #clock: Clock;
  #held: Credentials | null = null;
  #expiresAtMs = Infinity;
  /** On the monotonic clock. */
  #renewAtMs = 0;
  #lookup: Promise<Credentials> | null = null;
  #abort: (error: Error) => void = ignore;

  constructor(source: CredentialSource, clock: Clock) {
    this.#source = source;
    this.#clock = clock;
  }

  current(): Promise<Credentials> {
    if (this.#held === null || this.#clock.wallMs() >= this.#expiresAtMs) return this.renew();
    if (this.#clock.monotonicMs() >= this.#renewAtMs) this.renew().catch(ignore);
    return Promise.resolve(this.#held);
  }

  renew(): Promise<Credentials> {
    return (this.#lookup ??= this.#lookUp().finally(() => (this.#lookup = null)));
  }

  close(): void {
    this.#abort(new Error("the store is closed"));
  }

  async #lookUp(): Promise<Credentials> {
    const { promise: aborted, reject } = Promise.withResolvers<never>();
    this.#abort = reject;
    const late = (): void => reject(new Error(`their source gave no response in ${LOOKUP_MS_MAX} ms`));
    const cancel = this.#clock.after(LOOKUP_MS_MAX, late);
    let keepMs = RETRY_MS;
    try {
      const { expiration, sessionToken = null, ...keys } = await Promise.race([this.#source(), aborted]);
      this.#held = checkedCredentials({ ...keys, sessionToken });
      const leftMs = (expiration?.getTime() ?? NaN) - this.#clock.wallMs();
      // Credentials that arrive expired are still tried: AWS extends them in an outage, and our clock may be wrong.
      this.#expiresAtMs = leftMs > 0 ? expiration!.getTime() : Infinity;
      keepMs = leftMs > 0 ? Math.max(leftMs - RENEW_AHEAD_MS, leftMs / 2) : REREAD_MS;
      return this.#held;
    } finally {
      cancel();
      this.#renewAtMs = this.#clock.monotonicMs() + keepMs;
    }
  }
}
