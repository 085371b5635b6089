import type { GroupCoordinator } from "../coordinators/group/group_coordinator.ts";
import type { Cancel, Clock } from "../../io/clock.ts";
import { GatheringLogger } from "../../io/gathering_logger.ts";
import type { Logger } from "../../io/logger.ts";
import { NetError, SYSTEM_BUFFERS } from "../../io/net.ts";
import type { Listener, Net, Socket } from "../../io/net.ts";
import type { Random } from "../../io/random.ts";
import { tryTls } from "../../io/bun/tls_trial.ts";
import type { Codecs } from "../../core/model/compression.ts";
import type { MetadataImage } from "../../cluster/metadata/image.ts";
import { UsageError } from "../../core/model/errors.ts";
import { formatHostAndPort, isLoopback, mayServeIpv6 } from "../../core/config/listener.ts";
import type { Listener as ListenerConfig, ListenerSettings } from "../../core/config/listener.ts";
import type { MonotonicMs } from "../../core/model/offsets.ts";
import type { Problem } from "../../core/model/problem.ts";
import type { Shares } from "../coordinators/share/shares.ts";
import type { Store } from "../../cluster/store/store.ts";
import type { TransactionCoordinator } from "../coordinators/transaction/transaction_coordinator.ts";
import type { Frame } from "../../core/wire/frame_splitter.ts";
import type { WireError } from "../../core/wire/wire_error.ts";
import { Writer } from "../../core/wire/writer.ts";
import { Admission } from "../net/admission.ts";
import type { Visitor } from "../net/admission.ts";
import { SERVED_APIS } from "./apis.ts";
import { ensureTopicFor } from "./automatic_topics.ts";
import {
  FETCH_GATHER_BYTES_MAX,
  PROBLEMS_TOLD_MAX,
  REFUSALS_TOLD_MS,
  STOP_ANSWERS_MS_MAX,
  SWEEP_MS,
  TOTAL_ANSWER_BYTES_MAX,
  TOTAL_REQUEST_BYTES_MAX,
} from "../net/broker_limits.ts";
import { accessTo } from "./access_to.ts";
import type { Access, Call, Caller, Endpoint, Quotas, ServedApi, Services } from "./call.ts";
import { describeError } from "./call.ts";
import { Connection } from "../net/connection.ts";
import type { ConnectionHost } from "../net/connection.ts";
import { Coordinators } from "./coordinators.ts";
import type { Health } from "../net/health.ts";
import { RequestTimes } from "./request_times.ts";
import { DeletedTopics } from "./deleted_topics.ts";
import { FetchSessionCache } from "./fetch_session.ts";
import type * as ListenerGates from "./listener_gate.ts";
import type { GateOptions, ListenerGate } from "./listener_gate.ts";
import type * as ClientQuotasFile from "./quotas/client_quotas.ts";
import type { ClientQuotas } from "./quotas/client_quotas.ts";
import { Router } from "./router.ts";
import { ReplicationThrottle } from "./replication_throttle.ts";
import { Settlements } from "./settlements.ts";
import { sweepTokens } from "./token_sweep.ts";

export interface BrokerOptions {
  readonly net: Net;
  readonly clock: Clock;
  readonly random: Random;
  readonly codecs: Codecs;
  readonly logger: Logger;
  /** Absent: those of the store's config, which another broker of this process may have taken. */
  readonly listeners?: ListenerSettings;
  /** Bytes of requests held over all connections; absent: TOTAL_REQUEST_BYTES_MAX. */
  readonly requestBytesMax?: number;
  /** Who handles requests; absent: SERVED_APIS. */
  readonly apis?: readonly ServedApi[];
}

/** One address that the broker serves. */
export interface BrokerAddress {
  readonly listener: string;
  readonly host: string;
  /** The port taken, where port 0 was asked for. */
  readonly port: number;
}

const NEVER = -Infinity as MonotonicMs;

/**
 * Broker: a Store, served to Kafka clients.
 *
 *   listener -> connection -> router -> handler -> store, partitions
 *
 * Invariants:
 *  B1  the broker never closes the store: whoever opened it does, after `stop`
 *  B2  `heldBytes` is the sum over its connections; above the budget nobody is read from
 *
 * Owner: the command line, or the embedding program. Errors: `start` throws UsageError for an address
 * that cannot be had; afterwards what goes wrong ends a connection, never the broker.
 */
export class Broker implements ConnectionHost, Services {
  readonly store: Store;
  readonly clock: Clock;
  readonly random: Random;
  readonly codecs: Codecs;
  readonly logger: GatheringLogger;
  readonly sessions: FetchSessionCache;
  readonly replicationThrottle: ReplicationThrottle;
  readonly settlements = new Settlements();
  readonly deletedTopics: DeletedTopics<Call>;
  readonly apis: readonly ServedApi[];
  readonly scratch = new Uint8Array(FETCH_GATHER_BYTES_MAX);
  readonly access: Access | null;
  quotas: Quotas | null = null;
  openToOthers: Services["openToOthers"];
  requestMeter: RequestTimes | null = null;
  readonly writer = new Writer();
  readonly frameBytesMax: number;
  sweptAt: MonotonicMs;

  readonly #coordinators: Coordinators;
  readonly #net: Net;
  readonly #requestBytesMax: number;
  readonly #configured: ListenerSettings;
  readonly #router: Router;
  readonly #listeners: Listener[] = [];
  readonly #addresses: BrokerAddress[] = [];
  /** By listener: those that ask who comes, or that encrypt. */
  readonly #gates: ReadonlyMap<string, ListenerGate>;
  readonly #connections = new Map<Connection, Visitor>();
  readonly #starved = new Set<Connection>();
  readonly #admission: Admission;
  /** Those of addresses, too; null as long as nothing is stored that could be one. */
  #allQuotas: ClientQuotas | null = null;
  /** Bad requests by kind: when one was told last, and how many were not since. */
  readonly #refusals = new Map<string, { toldAt: MonotonicMs; untold: number }>();
  readonly #cancelSweep: Cancel;
  #heldBytes = 0;
  #stopped: Promise<void> | null = null;
  #allClosed: (() => void) | null = null;

  private constructor(store: Store, options: BrokerOptions) {
    this.store = store;
    this.apis = options.apis ?? SERVED_APIS;
    this.clock = options.clock;
    this.random = options.random;
    this.codecs = options.codecs;
    this.logger = GatheringLogger.over(options.logger, this.clock);
    this.#net = options.net;
    this.#requestBytesMax = options.requestBytesMax ?? TOTAL_REQUEST_BYTES_MAX;
    const { config } = store;
    this.#configured = options.listeners ?? config.listeners;
    const { clock, logger } = this;
    const gate = { clock, logger, image: () => store.image, configNow: () => store.config };
    this.#gates = gatesOf(this.#configured.security, gate);
    const slots = config.number("max.incremental.fetch.session.cache.slots");
    this.sessions = new FetchSessionCache(slots, this.clock, this.random);
    this.replicationThrottle = new ReplicationThrottle(store, this.clock);
    this.frameBytesMax = config.number("socket.request.max.bytes");
    this.sweptAt = this.clock.monotonicMs();
    this.#coordinators = Coordinators.of({ ...options, logger: this.logger, store });
    this.access = accessTo(store, "broker", SERVED_APIS, this.logger);
    this.#router = new Router(this);
    this.deletedTopics = new DeletedTopics(this.clock, (name, call) => this.#createTopic(name, call));
    this.#admission = new Admission({
      ...options,
      logger: this.logger,
      config: () => store.config,
      listeners: this.#configured.listeners.map(({ name }) => name),
      serve: (socket, visitor) => this.#serve(socket, visitor),
      closeIdlest: (count, spared) => this.#closeIdlest(count, spared),
      heldMs: (address) => this.#allQuotas?.connectionWaitMs(address) ?? 0,
    });
    this.#followQuotas(store.image);
    const stopFollowing = store.onImage((image) => this.#followQuotas(image));
    const cancelSweep = this.clock.every(SWEEP_MS, () => this.#sweep());
    const forgetProblems = store.problems.add(() => this.#problems());
    const cancelTokenSweep = sweepTokens(store, clock);
    this.#cancelSweep = () => {
      cancelTokenSweep();
      cancelSweep();
      stopFollowing();
      forgetProblems();
    };
  }

  /** Listens on every configured address before it returns. Throws UsageError. */
  static start(store: Store, options: BrokerOptions): Broker {
    const broker = new Broker(store, options);
    try {
      for (const listener of broker.#configured.listeners) broker.#listen(listener);
    } catch (error) {
      broker.#cancelSweep();
      for (const listener of broker.#listeners) listener.stop();
      throw error;
    }
    broker.#coordinators.start();
    return broker;
  }

  /**
   * Throws the UsageError that `start` would throw for an address that cannot be had now, or for keys that
   * cannot be read: to be asked before a data directory is made for a broker that cannot be reached. A
   * directory that `hasData` may name other key stores than the properties do.
   */
  static checkAddresses(net: Net, { listeners, security }: ListenerSettings, hasData = false): void {
    for (const { tls } of hasData ? [] : security.values()) {
      const problem = tls === null ? null : tryTls(tls.settings);
      if (problem !== null) throw new UsageError(problem);
    }
    for (const { host, port } of listeners) {
      try {
        net.listen({ host, port, buffers: SYSTEM_BUFFERS, accept: () => null }).stop();
      } catch (error) {
        if (error instanceof NetError) throw new UsageError(explain(error, { host, port }), { cause: error });
        throw error;
      }
    }
  }

  get addresses(): readonly BrokerAddress[] {
    return this.#addresses;
  }

  /** By listener: those that authenticate or encrypt. */
  get gates(): ReadonlyMap<string, ListenerGate> {
    return this.#gates;
  }

  get connectionCount(): number {
    return this.#connections.size;
  }

  /** Clients that have connected and have to wait for a place. */
  get waitingCount(): number {
    return this.#admission.waitingCount;
  }

  /** Request bytes in memory (B2). */
  get heldBytes(): number {
    return this.#heldBytes;
  }

  /** For a health check, with what is wrong: failing for a failed or stalled disk, and during a stop. */
  health(): Health {
    const { fault } = this.store.disk;
    const isStalled = this.store.directoryFigures().some((directory) => directory.isStalled);
    const { count, problems } = this.store.problems.list(PROBLEMS_TOLD_MAX);
    return {
      ok: fault === null && !isStalled && this.#stopped === null,
      details: {
        clusterId: this.store.clusterId,
        nodeId: this.store.nodeId,
        topics: this.store.image.topicCount,
        connections: this.#connections.size,
        diskFault: fault === null ? null : fault.message,
        stopping: this.#stopped !== null,
        problemCount: count,
        problems,
      },
    };
  }

  /** From now on requests are counted and timed. */
  measureRequests(): RequestTimes {
    return this.requestMeter ??= new RequestTimes(this.clock);
  }

  connections(): Iterable<Connection> {
    return this.#connections.keys();
  }

  /** Takes no more, answers what is parked or in flight, then closes every connection. */
  stop(): Promise<void> {
    this.#stopped ??= this.#stop();
    return this.#stopped;
  }

  async #stop(): Promise<void> {
    for (const listener of this.#listeners) listener.stop();
    this.#coordinators.stop();
    const allClosed = new Promise<void>((resolve) => {
      this.#allClosed = resolve;
    });
    this.#admission.stop();
    this.deletedTopics.stop();
    for (const connection of [...this.#connections.keys()]) connection.end();
    if (this.#connections.size > 0) {
      const cancel = this.clock.after(STOP_ANSWERS_MS_MAX, () => {
        for (const connection of [...this.#connections.keys()]) connection.close();
      });
      await allClosed;
      cancel();
    }
    this.#cancelSweep();
    this.sessions.close();
    this.logger.end();
  }

  #listen(wanted: ListenerConfig): void {
    const { config } = this.store;
    const gate = this.#gates.get(wanted.name);
    let listener: Listener;
    try {
      listener = this.#net.listen({
        host: wanted.host,
        port: wanted.port,
        withIpv6: mayServeIpv6(wanted, this.#configured),
        buffers: {
          sendBytes: config.number("socket.send.buffer.bytes"),
          receiveBytes: config.number("socket.receive.buffer.bytes"),
          isSendGrowing: !config.isSet("socket.send.buffer.bytes"),
        },
        backlog: config.number("socket.listen.backlog.size"),
        ...(gate?.tls != null && { tls: gate.tls }),
        accept: (socket) => this.#admission.arrive(socket, wanted.name),
      });
    } catch (error) {
      if (error instanceof NetError) throw new UsageError(explain(error, wanted), { cause: error });
      throw error;
    }
    this.#listeners.push(listener);
    this.#addresses.push({ listener: wanted.name, host: wanted.host, port: listener.port });
    if (wanted.host === "0.0.0.0" && listener.isDualStack === true) {
      this.logger.info("0.0.0.0 serves IPv6 too, as in Kafka", { listener: wanted.name });
    }
    if (isLoopback(wanted.host) || gate?.asks === true) return;
    this.logger.warn(
      "listening beyond this machine without authentication: anybody who reaches the port can do anything; " +
        "`millrace secure` makes settings that keep strangers out",
      { address: formatHostAndPort(wanted.host, listener.port) },
    );
  }

  #serve(socket: Socket, visitor: Visitor): Connection {
    const guard = this.#gates.get(visitor.listener)?.guard(this, socket) ?? null;
    const connection = new Connection(guard ?? this, socket, this.#endpoint(socket, visitor.listener));
    guard?.watch(connection);
    this.#connections.set(connection, visitor);
    return connection;
  }

  *#problems(): Generator<Problem, void, undefined> {
    yield* this.#admission.problems();
    for (const { tls } of this.#gates.values()) yield* tls?.problems() ?? [];
  }

  #followQuotas(image: MetadataImage): void {
    if (this.#allQuotas === null) {
      if (image.parts.preserved.size === 0) return;
      const { ClientQuotas: All } = require("./quotas/client_quotas.ts") as typeof ClientQuotasFile;
      this.#allQuotas = new All({ clock: this.clock, config: () => this.store.config });
    }
    this.quotas = this.#allQuotas.follow(image) ? this.#allQuotas : null;
  }

  /** Nobody waits for it: who wants the topic asks again. */
  #createTopic(topic: string, call: Call): void {
    ensureTopicFor(call, topic).catch((error: unknown) => {
      this.logger.error(`a topic was not created: ${describeError(error)}`, { topic });
    });
  }

  #closeIdlest(count: number, spared: string | null): void {
    [...this.#connections]
      .filter(([, { listener }]) => listener !== spared)
      .map(([connection]) => connection)
      .sort((one, other) => one.activeAt - other.activeAt)
      .slice(0, count)
      .forEach((connection) => connection.abort("max.connections is exceeded, and it was idle for longest"));
  }

  /** Where clients are told to find this node: as configured, else where this one found it. */
  #endpoint(socket: Socket, listenerName: string): Endpoint {
    const advertised = this.#configured.advertised.get(listenerName);
    if (advertised !== undefined) {
      const port = advertised.port === 0 ? socket.localPort : advertised.port;
      return { host: advertised.host, port, listenerName };
    }
    const tls = this.#gates.get(listenerName)?.tls ?? null;
    if (tls === null) return { host: socket.localAddress, port: socket.localPort, listenerName };
    const named = this.#configured.listeners.find(({ name }) => name === listenerName)!.host;
    let host: string | undefined;
    return {
      // The name that the client asks for is known only after the handshake.
      get host() {
        return (host ??= tls.hostFor(socket.identity?.serverName ?? null, socket.localAddress, named));
      },
      port: socket.localPort,
      listenerName,
    };
  }

  // --- ConnectionHost ------------------------------------------------------------------------------

  get services(): Services {
    return this;
  }

  get groups(): GroupCoordinator {
    return this.#coordinators.groups;
  }

  get transactions(): TransactionCoordinator {
    return this.#coordinators.transactions;
  }

  get shares(): Shares {
    return this.#coordinators.shares;
  }

  isPipelined(apiKey: number): boolean {
    return this.#router.isPipelined(apiKey);
  }

  dispatch(caller: Caller, frame: Frame): Call | null {
    return this.#router.dispatch(caller, frame);
  }

  get isOverBudget(): boolean {
    return this.#heldBytes > this.#requestBytesMax;
  }

  holdBytes(delta: number): void {
    this.#heldBytes += delta;
    if (delta < 0 && this.#starved.size > 0 && !this.isOverBudget) this.#feed();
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
    const refusal = this.#refusals.get(error.code) ?? { toldAt: NEVER, untold: 0 };
    this.#refusals.set(error.code, refusal);
    if (this.sweptAt - refusal.toldAt < REFUSALS_TOLD_MS) {
      refusal.untold++;
      return;
    }
    refusal.toldAt = this.sweptAt;
    this.logger.warn(`closing a connection: ${error.message}`, { peer, reason: error.code });
  }

  #tellRefusals(): void {
    for (const [reason, refusal] of this.#refusals) {
      if (refusal.untold === 0 || this.sweptAt - refusal.toldAt < REFUSALS_TOLD_MS) continue;
      this.logger.warn("more connections were closed for bad requests", { reason, count: refusal.untold });
      refusal.toldAt = this.sweptAt;
      refusal.untold = 0;
    }
  }

  #feed(): void {
    const starved = [...this.#starved];
    this.#starved.clear();
    this.clock.atEndOfTick(() => {
      for (const connection of starved) connection.resume();
    });
  }

  #sweep(): void {
    this.sweptAt = this.clock.monotonicMs();
    const idleMsMax = this.store.config.number("connections.max.idle.ms");
    for (const connection of [...this.#connections.keys()]) connection.sweep(this.sweptAt, idleMsMax);
    this.settlements.sweep(this.sweptAt);
    this.#relieve();
    this.#admission.sweep();
    for (const gate of this.#gates.values()) gate.sweep();
    this.logger.sweep();
    this.#tellRefusals();
  }

  /**
   * Where requests that have not arrived whole, or wait for something, fill most of the budget, nobody may
   * ever be read from again: who holds the most has to go. So it is with answers that nobody reads.
   */
  #relieve(): void {
    if (this.isOverBudget) {
      const what = "requests that do not end fill the memory for requests";
      this.#dropLargest(what, this.#requestBytesMax / 2, (connection) => connection.stuckBytes(this.sweptAt));
    }
    const what = "answers that nobody reads fill the memory for answers";
    this.#dropLargest(what, TOTAL_ANSWER_BYTES_MAX, (connection) => connection.unreadBytes(this.sweptAt));
  }

  #dropLargest(what: string, allBytesMax: number, bytesOf: (connection: Connection) => number): void {
    let holder: Connection | null = null;
    let most = 0;
    let allBytes = 0;
    for (const connection of this.#connections.keys()) {
      const bytes = bytesOf(connection);
      allBytes += bytes;
      if (bytes <= most) continue;
      most = bytes;
      holder = connection;
    }
    if (holder === null || allBytes < allBytesMax) return;
    this.logger.warn(`${what}: who holds the most is dropped`, { peer: holder.remoteAddress, bytes: most });
    holder.close();
  }
}

/** Most brokers have none, and start without what they are made of. */
function gatesOf(
  security: ListenerSettings["security"],
  options: GateOptions,
): ReadonlyMap<string, ListenerGate> {
  if (security.size === 0) return new Map();
  const { ListenerGate: Gate } = require("./listener_gate.ts") as typeof ListenerGates;
  return new Map(Array.from(security, ([name, settings]) =>
    [name, new Gate(name, settings, options)]));
}

function explain(error: NetError, wanted: Pick<ListenerConfig, "host" | "port">): string {
  const address = formatHostAndPort(wanted.host, wanted.port);
  switch (error.code) {
    case "EADDRINUSE":
      return `${address} is in use: stop what listens there, or choose another port with --port`;
    case "EADDRNOTAVAIL":
      return `${wanted.host} is no address of this machine: choose another with --host`;
    case "EACCES":
      return `not allowed to listen on ${address}: ports below 1024 need privileges`;
    default:
      return isNumeric(wanted.host)
        ? `cannot listen on ${address} (${error.code})`
        : `cannot listen on ${address}: ${wanted.host} is no name of this machine that can be resolved`;
  }
}

/** An address, not a name. */
function isNumeric(host: string): boolean {
  return host.includes(":") || /^[\d.]*$/.test(host);
}
