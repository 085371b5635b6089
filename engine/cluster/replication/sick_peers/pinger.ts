import { probe } from "../../../core/base/probes.ts";
import type { Lifetime } from "../../../io/async/lifetime.ts";
import type { Cancel, Clock } from "../../../io/clock.ts";
import type { Client } from "../../client/client.ts";
import { ping } from "../../client/ping.ts";
import { isPeerError } from "../../raft/peers.ts";

export interface PingerOptions {
  readonly clock: Clock;
  readonly lifetime: Lifetime;
  /** Rejects with ConnectionLost. */
  readonly connect: () => Promise<Client>;
  readonly onSilent: () => void;
}

/** A peer is silent when nothing has come from it for this long, and a ping has had its time. */
const SILENCE_MS = 1_000;
const PING_MS_MIN = 350;
/** A connection that is still to be made, with TLS and SASL, takes this many round trips to a first response. */
export const SETUP_ROUND_TRIPS = 8;
/** A ping that takes longer is repeated on a new connection. */
const PING_MS_MAX = 3_000;
/** Halfway around the world. */
const ROUND_TRIP_MS_UNKNOWN = 250;
/** The pause between measurements grows by this much with each one that is kept. */
const MEASURE_MS = 1_000;
const ROUND_TRIPS_KEPT = 64;
/** A deadline that fires later than this has found this node paused, with the response perhaps unread. */
const PAUSE_MS = 50;
/** A timer checks that this node runs while a ping is this late. */
const AWAKE_MS = 120;

/**
 * Pinger: measures the distance to one broker, and tells a silent one from one that is only quiet or slow. It pings
 * only when it is asked to.
 *
 *   responsive -- doubt --> in doubt -- deadline --> silent -- any response --> responsive
 *
 * Owner: SickPeers, which calls `hangUp` in the end. Errors: none.
 */
export class Pinger {
  readonly #options: PingerOptions;
  #state: "responsive" | "in doubt" | "silent" = "responsive";
  #client: Client | null = null;
  #isPinging = false;
  #failure: string | null = null;
  #pingedMs = -Infinity;
  #roundTrips: number[] = [];
  #roundTripMs = ROUND_TRIP_MS_UNKNOWN;
  #cancelDeadline: Cancel = () => {};

  constructor(options: PingerOptions) {
    this.#options = options;
  }

  get isResponsive(): boolean {
    return this.#state === "responsive";
  }

  get isSilent(): boolean {
    return this.#state === "silent";
  }

  /** Why the last ping failed; null if the peer has responded since. */
  get failure(): string | null {
    return this.#failure;
  }

  /** The shortest recent one, which leaves out queueing. */
  get roundTripMs(): number {
    return this.#roundTripMs;
  }

  /** Keeps `roundTripMs` current, and a connection open for `delayMs`. */
  measure(): void {
    const pauseMs = (this.#client?.isLost === false ? 1 + this.#roundTrips.length : 1) * MEASURE_MS;
    if (this.#options.clock.monotonicMs() - this.#pingedMs >= pauseMs) void this.#ping();
  }

  /** Nothing has come from the peer for `quietMs`. */
  doubt(quietMs: number): void {
    if (this.#state === "responsive") {
      this.#state = "in doubt";
      this.#setDeadline(Math.max(SILENCE_MS - quietMs, PING_MS_MIN + SETUP_ROUND_TRIPS * this.#roundTripMs));
    }
    void this.#ping();
  }

  /**
   * How much longer than the round trip one ping takes; null without a response. If this node was paused meanwhile, the
   * result is no more than a busy peer could cause.
   */
  async delayMs(): Promise<number | null> {
    const { clock, lifetime } = this.#options;
    const client = this.#client;
    if (client === null) return null;
    const awakeMs = clock.monotonicMs() + this.#roundTripMs + AWAKE_MS;
    let wasAwake = false;
    const cancel = lifetime.after(
      awakeMs - clock.monotonicMs(),
      () => (wasAwake = clock.monotonicMs() - awakeMs <= PAUSE_MS),
    );
    try {
      const delayMs = (await this.#exchange(client)) - this.#roundTripMs;
      return wasAwake ? delayMs : Math.min(delayMs, AWAKE_MS);
    } catch (error) {
      if (!isPeerError(error)) throw error;
      return null;
    } finally {
      cancel();
    }
  }

  /** The peer has responded, here or on another connection. */
  heard(): void {
    this.#cancelDeadline();
    this.#state = "responsive";
    this.#failure = null;
  }

  /** Ends the connection and any doubt. */
  hangUp(): void {
    this.heard();
    this.#client?.close();
    this.#client = null;
  }

  #setDeadline(ms: number): void {
    const { clock, lifetime, onSilent } = this.#options;
    const dueMs = clock.monotonicMs() + ms;
    this.#cancelDeadline = lifetime.after(ms, () => {
      if (clock.monotonicMs() - dueMs > PAUSE_MS) return this.#setDeadline(PING_MS_MIN);
      probe("a peer is silent");
      this.#state = "silent";
      onSilent();
    });
  }

  async #ping(): Promise<void> {
    if (this.#isPinging) return;
    this.#isPinging = true;
    this.#pingedMs = this.#options.clock.monotonicMs();
    try {
      if (this.#client?.isLost !== false) this.#client = await this.#options.connect();
      const client = this.#client;
      if (this.#options.lifetime.isStopped) return client.close();
      await this.#exchange(client);
      // A process that gets the CPU only now and then is running at this moment, so this one measures the network.
      await this.#exchange(client);
    } catch (error) {
      if (!isPeerError(error)) throw error;
      this.#failure = error.message;
    } finally {
      this.#isPinging = false;
    }
  }

  async #exchange(client: Client): Promise<number> {
    const { clock, lifetime } = this.#options;
    const sentMs = clock.monotonicMs();
    const cancel = lifetime.after(PING_MS_MAX, () => client.close());
    await ping(client).finally(cancel);
    const tookMs = clock.monotonicMs() - sentMs;
    this.#roundTrips = [...this.#roundTrips, tookMs].slice(-ROUND_TRIPS_KEPT);
    this.#roundTripMs = Math.min(...this.#roundTrips);
    this.heard();
    return tookMs;
  }
}
