import { ADMINISTRATORS_APIS } from "./controller_apis.ts";
import type { Administered } from "./administered_store.ts";
import { Admission } from "../net/admission.ts";
import type { Visitor } from "../net/admission.ts";
import { SWEEP_MS, TOTAL_REQUEST_BYTES_MAX } from "../net/broker_limits.ts";
import { accessTo } from "./access_to.ts";
import type { Access, Call, Caller, RequestMeter, ServedApi, Services } from "./call.ts";
import { Connection } from "../net/connection.ts";
import type { ConnectionHost } from "../net/connection.ts";
import type { ConnectionLimits } from "../net/connection_limits.ts";
import { ListenerGate } from "./listener_gate.ts";
import { MutationQuotas } from "./quotas/mutation_quotas.ts";
import { Router } from "./router.ts";
import { sweepTokens } from "./token_sweep.ts";
import type { Cancel, Clock } from "../../io/clock.ts";
import type { Logger } from "../../io/logger.ts";
import { NetError, SYSTEM_BUFFERS } from "../../io/net.ts";
import type { Listener, Net, Socket } from "../../io/net.ts";
import type { Random } from "../../io/random.ts";
import { UsageError } from "../../core/model/errors.ts";
import { formatHostAndPort, isLoopback, mayServeIpv6 } from "../../core/config/listener.ts";
import type { Listener as ListenerConfig } from "../../core/config/listener.ts";
import type { MonotonicMs } from "../../core/model/offsets.ts";
import type { Frame } from "../../core/wire/frame_splitter.ts";
import type { WireError } from "../../core/wire/wire_error.ts";
import { Writer } from "../../core/wire/writer.ts";
import { envelopeApi } from "./envelope.ts";
import type { ControllerRole } from "../../cluster/member/controller_role.ts";

export interface ControllerListenerOptions {
  readonly net: Net;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  readonly store: Administered;
  readonly role: ControllerRole;
  /** What the quorum and the controller answer, beside administrators' requests. */
  readonly apis: readonly ServedApi[];
  readonly requestMeter?: RequestMeter;
}

/**
 * ControllerListener: where brokers, other controllers and tools reach this controller.
 *
 * Owner: the controller's process, from `listen` to `stop`. Errors: UsageError, by the constructor for keys
 * that cannot be read, by `listen` for an address that cannot be had. What goes wrong later ends a
 * connection.
 */
export class ControllerListener implements ConnectionHost {
  readonly services: Services;
  readonly writer = new Writer();
  readonly frameBytesMax: number;
  /** By listener: those that authenticate or encrypt. */
  readonly gates: ReadonlyMap<string, ListenerGate>;
  sweptAt: MonotonicMs;
  readonly #options: ControllerListenerOptions;
  readonly #router: Router;
  readonly #listeners: Listener[] = [];
  readonly #admission: Admission;
  readonly #connections = new Map<Connection, Visitor>();
  readonly #starved = new Set<Connection>();
  readonly #cancelSweep: Cancel;
  #heldBytes = 0;
  #allClosed: (() => void) | null = null;

  constructor(options: ControllerListenerOptions) {
    const { apis, clock, role, store } = options;
    this.#options = options;
    const { controllers, security } = store.config.listeners;
    const gate = { clock, logger: options.logger, image: () => store.image, configNow: () => store.config };
    const secured = controllers.filter(({ name }) => security.has(name));
    this.gates = new Map(secured.map(({ name }) =>
      [name, new ListenerGate(name, security.get(name)!, gate)]));
    const limits = limitsOf(store);
    this.#admission = new Admission({
      ...options,
      config: () => limits,
      listeners: controllers.map(({ name }) => name),
      serve: (socket, visitor) => this.#serve(socket, visitor),
      closeIdlest() {}, // max.connections is never lowered here
    });
    this.frameBytesMax = store.config.number("socket.request.max.bytes");
    this.sweptAt = clock.monotonicMs();
    const ofQuorum = apis.filter(({ api }) => OF_QUORUM.has(api.name));
    const access = accessTo(store, "controller", [...ADMINISTRATORS_APIS, ...apis], options.logger);
    const forwarded = servicesFor(options, withLater(ADMINISTRATORS_APIS, ofQuorum), access);
    const all = withLater(ADMINISTRATORS_APIS, [...apis, envelopeApi(role, forwarded)]);
    this.services = servicesFor(options, all, access);
    this.#router = new Router(this.services);
    const sweeps = [clock.every(SWEEP_MS, () => this.#sweep()), sweepTokens(store, clock)];
    this.#cancelSweep = () => sweeps.forEach((cancel) => cancel());
  }

  /** Returns the port that was taken. */
  listen({ host, name, port }: ListenerConfig): number {
    const { logger, net, store } = this.#options;
    try {
      const accept = (socket: Socket) => this.#admission.arrive(socket, name);
      const gate = this.gates.get(name);
      const withIpv6 = mayServeIpv6({ host, name, port }, store.config.listeners);
      const options = { host, port, withIpv6, buffers: SYSTEM_BUFFERS, accept };
      const listener = net.listen(gate?.tls == null ? options : { ...options, tls: gate.tls });
      this.#listeners.push(listener);
      if (host === "0.0.0.0" && listener.isDualStack === true) {
        logger.info("0.0.0.0 serves IPv6 too, as in Kafka", { listener: name });
      }
      const isOtherSecured = store.config.listeners.security.size > 0;
      if (isOtherSecured && gate?.asks !== true && !isLoopback(host)) {
        const text = "the controller listener has no authentication: anybody who reaches it can connect";
        logger.warn(text, { listener: name, address: formatHostAndPort(host, listener.port) });
      }
      return listener.port;
    } catch (error) {
      if (!(error instanceof NetError)) throw error;
      const address = formatHostAndPort(host, port);
      const text = error.code === "EADDRINUSE"
        ? `${address} is in use: stop what listens there, or choose another port for ${name} in listeners`
        : `cannot listen on ${address} for ${name} (${error.code}): choose another address in listeners`;
      throw new UsageError(text, { cause: error });
    }
  }

  /** Answers what is in flight, and closes every connection. */
  async stop(): Promise<void> {
    for (const listener of this.#listeners) listener.stop();
    this.#admission.stop();
    const allClosed = new Promise<void>((resolve) => {
      this.#allClosed = resolve;
    });
    for (const connection of [...this.#connections.keys()]) connection.end();
    if (this.#connections.size > 0) {
      const cancel = this.#options.clock.after(STOP_ANSWERS_MS_MAX, () => {
        for (const connection of [...this.#connections.keys()]) connection.close();
      });
      await allClosed;
      cancel();
    }
    this.#cancelSweep();
  }

  #serve(socket: Socket, visitor: Visitor): Connection {
    const endpoint = { host: socket.localAddress, port: socket.localPort, listenerName: visitor.listener };
    const guard = this.gates.get(visitor.listener)?.guard(this, socket) ?? null;
    const connection = new Connection(guard ?? this, socket, endpoint);
    guard?.watch(connection);
    this.#connections.set(connection, visitor);
    return connection;
  }

  isPipelined(apiKey: number): boolean {
    return this.#router.isPipelined(apiKey);
  }

  dispatch(caller: Caller, frame: Frame): Call | null {
    return this.#router.dispatch(caller, frame);
  }

  get isOverBudget(): boolean {
    return this.#heldBytes > TOTAL_REQUEST_BYTES_MAX;
  }

  holdBytes(delta: number): void {
    this.#heldBytes += delta;
    if (delta >= 0 || this.#starved.size === 0 || this.isOverBudget) return;
    const starved = [...this.#starved];
    this.#starved.clear();
    this.#options.clock.atEndOfTick(() => {
      for (const connection of starved) connection.resume();
    });
  }

  waitForBudget(connection: Connection): void {
    this.#starved.add(connection);
  }

  closed(connection: Connection): void {
    const visitor = this.#connections.get(connection);
    this.#connections.delete(connection);
    this.#starved.delete(connection);
    if (visitor !== undefined) this.#admission.left(visitor);
    if (this.#connections.size === 0) this.#allClosed?.();
  }

  refused(peer: string, error: WireError): void {
    this.#options.logger.warn(`closing a connection: ${error.message}`, { peer, reason: error.code });
  }

  #sweep(): void {
    this.sweptAt = this.#options.clock.monotonicMs();
    const idleMsMax = this.#options.store.config.number("connections.max.idle.ms");
    for (const connection of [...this.#connections.keys()]) connection.sweep(this.sweptAt, idleMsMax);
    this.#admission.sweep();
    for (const gate of this.gates.values()) gate.sweep();
  }
}

/**
 * The limits of the properties, and those set at run time for a controller listener by name. A general limit
 * set at run time is for brokers: if it kept the voters apart, no quorum would be left to take it back.
 */
function limitsOf(store: Administered): ConnectionLimits {
  const fixed = store.config.withDynamic(new Map(), new Map());
  return {
    number: (name) => fixed.number(name),
    text: (name) => fixed.text(name),
    effectiveText: (name) => fixed.effectiveText(name),
    listenerNumber: (listener, name) => store.config.listenerNumber(listener, name),
  };
}

/** What the quorum answers, and brokers pass on. */
const OF_QUORUM: ReadonlySet<string> =
  new Set(["AddRaftVoter", "ApiVersions", "DescribeQuorum", "RemoveRaftVoter", "UpdateFeatures"]);

/** The later ones take the place of those before. */
function withLater(apis: readonly ServedApi[], later: readonly ServedApi[]): ServedApi[] {
  return [...new Map([...apis, ...later].map((served) => [served.api.key, served])).values()];
}

/** Whoever is not answered by then asks another controller. */
const STOP_ANSWERS_MS_MAX = 1_000;

/** Of a store without partitions, groups or transactions: no handler of these APIs asks for more. */
type ControllersServices = Pick<
  Services,
  "access" | "quotas" | "requestMeter" | "clock" | "random" | "logger" | "apis" | "sweptAt"
> & {
  readonly store: Administered;
  readonly deletedTopics: Pick<Services["deletedTopics"], "add">;
};

function servicesFor(
  options: ControllerListenerOptions,
  apis: readonly ServedApi[],
  access: Access | null,
): Services {
  const { clock, logger, random, store } = options;
  const services: ControllersServices = {
    clock, random, logger, store, apis, access,
    quotas: new MutationQuotas({ clock, config: () => store.config }, () => store.image),
    requestMeter: options.requestMeter ?? null,
    deletedTopics: { add: () => {} }, // brokers make topics anew, not controllers
    get sweptAt() {
      return clock.monotonicMs();
    },
  };
  return services as unknown as Services;
}
