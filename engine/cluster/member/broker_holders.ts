import { isSameData } from "../../core/base/same_data.ts";
import { ErrorCode } from "../../core/model/error_code.ts";
import { KafkaError } from "../../core/model/errors.ts";
import type { MonotonicMs } from "../../core/model/offsets.ts";
import type { Lifetime } from "../../io/async/lifetime.ts";
import { ignore } from "../../io/async/wait.ts";
import type { Clock } from "../../io/clock.ts";
import type { Dialer } from "../../io/tcp_stream.ts";
import { hasDirectoriesOf, hasOutlived } from "../controller/registration.ts";
import type { BrokerRegistration } from "../controller/registration.ts";
import type { BrokerImage, EndpointImage } from "../metadata/image.ts";
import type { ControllerRole } from "./controller_role.ts";
import type { DeathWatch } from "./death_watch.ts";

export interface BrokerHoldersOptions {
  readonly clock: Clock;
  readonly lifetime: Lifetime;
  readonly dialer: Dialer;
  readonly role: ControllerRole;
  readonly watch: DeathWatch;
  /** The broker in this process, and what it registers. */
  readonly ownBrokerId: number | null;
  readonly ownEndpoints: readonly EndpointImage[];
  /** inter.broker.listener.name */
  readonly preferredListener: string;
  /** broker.heartbeat.interval.ms */
  readonly heartbeatMs: number;
}

/** A broker's latest heartbeat, for as long as its connection is open. */
interface LastHeartbeat {
  readonly connection: object;
  readonly epoch: number;
  readonly atMs: MonotonicMs;
}

/** A machine that loses power closes no connection, so an open one counts only for this many heartbeat intervals. */
const SILENT_INTERVALS = 1.5;
/** How long a connection may take to open, and how long it must then stay open. */
const PROBE_MS = 250;

/**
 * BrokerHolders: decides which process holds a broker ID while the registered one still has a session. A restart must
 * not wait for that session to expire, and a copy of the same directories must not end it.
 *
 *   same directories, with proof that the registered process has ended   -> admitted
 *   same directories, and neither its heartbeats nor its listener exist  -> admitted
 *   anything else                                                        -> admitted if the DeathWatch finds it dead
 *
 * Owner: a controller, active or not. Errors: `register` rejects with KafkaError.
 */
export class BrokerHolders {
  readonly #options: BrokerHoldersOptions;
  readonly #heartbeats = new Map<number, LastHeartbeat>();

  constructor(options: BrokerHoldersOptions) {
    this.#options = options;
  }

  heard(brokerId: number, epoch: number, connection: object): void {
    if (epoch < (this.#heartbeats.get(brokerId)?.epoch ?? -1)) return;
    this.#heartbeats.set(brokerId, { connection, epoch, atMs: this.#options.clock.monotonicMs() });
  }

  closed(brokerId: number, connection: object): void {
    if (this.#heartbeats.get(brokerId)?.connection === connection) this.#heartbeats.delete(brokerId);
  }

  /** Resolves to the broker's epoch. */
  async register(registration: BrokerRegistration): Promise<number> {
    const { ownBrokerId, ownEndpoints, role } = this.#options;
    const controller = role.require();
    // A new controller keeps no session for its own broker, which may not have registered yet.
    if (registration.brokerId === ownBrokerId && !isSameData(registration.endpoints, ownEndpoints)) {
      throw new KafkaError(ErrorCode.DUPLICATE_BROKER_REGISTRATION, "that broker runs in the active controller");
    }
    try {
      return await controller.registerBroker(registration);
    } catch (error) {
      const isDouble = error instanceof KafkaError && error.errorCode === ErrorCode.DUPLICATE_BROKER_REGISTRATION;
      if (!isDouble || !(await this.#givesWay(registration))) throw error;
      return role.require().registerBroker(registration);
    }
  }

  async #givesWay(registration: BrokerRegistration): Promise<boolean> {
    const { clock, role, watch } = this.#options;
    const known = role.active?.registrationOf(registration.brokerId);
    if (known === undefined) return false;
    if (!hasDirectoriesOf(known, registration)) return watch.suspect(known.id);
    const sinceMs = clock.monotonicMs();
    const hasEnded = hasOutlived(known, registration) || !(await this.#responds(known));
    return hasEnded && role.active?.endSession(known.id, known.epoch, sinceMs) === true;
  }

  /** A broker listens only after it has registered, so the new process cannot be mistaken for the registered one. */
  async #responds({ endpoints, epoch, id }: BrokerImage): Promise<boolean> {
    const { clock, heartbeatMs, preferredListener } = this.#options;
    const last = this.#heartbeats.get(id);
    if (last?.epoch === epoch && clock.monotonicMs() - last.atMs < SILENT_INTERVALS * heartbeatMs) return true;
    const preferred = endpoints.filter(({ name }) => name === preferredListener);
    const probed = preferred.length > 0 ? preferred : endpoints;
    return (await Promise.all(probed.map((endpoint) => this.#isListening(endpoint)))).includes(true);
  }

  /** A container's port proxy accepts connections for a dead process too, but closes them at once. */
  async #isListening({ host, port }: EndpointImage): Promise<boolean> {
    const { dialer, lifetime } = this.#options;
    if (lifetime.isStopped) return true;
    const ended = Promise.withResolvers<boolean>();
    const connecting = dialer.connect(host, port, { onData() {}, onEnd: () => ended.resolve(false) }).catch(ignore);
    try {
      if ((await lifetime.within(PROBE_MS, connecting, ignore)) === undefined) return lifetime.isStopped;
      return await lifetime.within(PROBE_MS, ended.promise, () => true);
    } finally {
      void connecting.then((stream) => stream?.close());
    }
  }
}
