import type { GroupCoordinator } from "../coordinators/group/group_coordinator.ts";
import type { Cancel, Clock } from "../../io/clock.ts";
import { GatheringLogger } from "../../io/gathering_logger.ts";
import type { Logger } from "../../io/logger.ts";
import { NetError, SYSTEM_BUFFERS } from "../../io/net.ts";
import type { Net } from "../../io/net.ts";
import type { Random } from "../../io/random.ts";
import { tryTls } from "../../io/runtime/tls.ts";
import type { Codecs } from "../../core/model/compression.ts";
import type { MetadataImage } from "../../cluster/metadata/image.ts";
import { UsageError, describeError } from "../../core/model/errors.ts";
import { formatHostAndPort, isLoopback } from "../../core/config/listener.ts";
import type { Listener as ListenerConfig, ListenerSettings } from "../../core/config/listener.ts";
import type { MonotonicMs } from "../../core/model/offsets.ts";
import type { Shares } from "../coordinators/share/shares.ts";
import type { Store } from "../../cluster/store/store.ts";
import type { TransactionCoordinator } from "../coordinators/transaction/transaction_coordinator.ts";
import { OWN_SERVED_APIS, SERVED_APIS } from "./apis.ts";
import { ensureTopicFor } from "./automatic_topics.ts";
import { FETCH_GATHER_BYTES_MAX, PROBLEMS_TOLD_MAX, STOP_ANSWERS_MS_MAX } from "../net/broker_limits.ts";
import { accessTo } from "./access_to.ts";
import type { Access, Call, Quotas, ServedApi, Services } from "./call.ts";
import { Coordinators } from "./coordinators.ts";
import type { Health } from "../net/health.ts";
import { RequestTimes } from "./request_times.ts";
import { erasureIds } from "../../cluster/metadata/configs/topic_configs.ts";
import type { DatabaseService } from "./database_service.ts";
import { DeletedTopics } from "./deleted_topics.ts";
import { FetchSessionCache } from "./fetch_session.ts";
import type { KafkaConnection } from "./kafka_connection.ts";
import { KafkaServer } from "./kafka_server.ts";
import type { BoundListener } from "./kafka_server.ts";
import type { ListenerAuth } from "./listener_auth.ts";
import type * as ClientQuotasFile from "./quotas/client_quotas.ts";
import type { ClientQuotas } from "./quotas/client_quotas.ts";
import type { RegistryService } from "./registry_service.ts";
import { isRegistryTopic } from "../../cluster/metadata/registry_topic.ts";
import { SCHEMAS_TOPIC } from "../../core/model/topic_name.ts";
import { Router } from "./router.ts";
import { ReplicationThrottle } from "./replication_throttle.ts";
import { ColdCopies } from "./cold_copies.ts";
import { sweepTokens } from "./token_sweep.ts";
import { FirstBatches } from "./first_batches.ts";
import { ProduceQueues } from "./produce_queues.ts";
import { peersOf, standingOf } from "./peer_connections.ts";
import { firstTargetOf } from "../../core/wire/produce_request.ts";
import type { PoolKey } from "../net/request_memory.ts";
import type { ServerMemory } from "../net/server.ts";
import { warnOfLargeBudget } from "../../io/memory_budget.ts";

/** Producers wait for a stalled disk for so many of its timeouts: by default, half of their own timeout. */
const STALL_TIMEOUTS_WAITED = 3;

export interface BrokerOptions {
  readonly net: Net;
  readonly clock: Clock;
  readonly random: Random;
  readonly codecs: Codecs;
  readonly logger: Logger;
  /** Absent: those of the store's config, which another broker of this process may have taken. */
  readonly listeners?: ListenerSettings;
  /** Who handles requests; absent: SERVED_APIS. */
  readonly apis?: readonly ServedApi[];
  /** Absent: this broker has no schema registry. */
  readonly makeRegistry?: (broker: Broker) => RegistryService;
  /** Called for the first request that needs it. */
  readonly makeDatabase: (broker: Broker) => DatabaseService<Call>;
}

/** One address that the broker serves. */
export interface BrokerAddress {
  readonly listener: string;
  readonly host: string;
  /** The bound port, also if port 0 was requested. */
  readonly port: number;
}

/**
 * Broker: a Store, served to Kafka clients.
 *
 *   server -> connection -> router -> handler -> store, partitions
 *
 * Invariant: the broker never closes the store: whoever opened it does, after `stop`.
 *
 * Owner: the node (node/start_node.ts). Errors: `start` throws UsageError for an address
 * that cannot be had; afterwards what goes wrong ends a connection, never the broker.
 */
export class Broker implements Services {
  readonly store: Store;
  readonly clock: Clock;
  /** Follows the cluster's time. Credentials go by `clock`, so that another node's clock cannot lock clients out. */
  readonly recordClock: Clock;
  readonly random: Random;
  readonly codecs: Codecs;
  readonly logger: GatheringLogger;
  readonly sessions: FetchSessionCache;
  readonly replicationThrottle: ReplicationThrottle;
  readonly coldCopies: ColdCopies;
  readonly writes: ProduceQueues;
  readonly firstBatches: FirstBatches = new FirstBatches((count) => {
    this.store.environment.stateMemory.dropped.retry_notes += count;
  });
  readonly deletedTopics: DeletedTopics<Call>;
  readonly apis: readonly ServedApi[];
  readonly ownApis = OWN_SERVED_APIS;
  readonly scratch = new Uint8Array(FETCH_GATHER_BYTES_MAX);
  readonly access: Access | null;
  parkedPartitions = 0;
  quotas: Quotas | null = null;
  openToOthers: Services["openToOthers"];
  requestMeter: RequestTimes | null = null;

  readonly #coordinators: Coordinators;
  readonly #server: KafkaServer;
  readonly #addresses: BrokerAddress[] = [];
  /** Those of addresses, too; null as long as nothing is stored that could be one. */
  #allQuotas: ClientQuotas | null = null;
  readonly #stopWatching: Cancel;
  readonly #makeRegistry: BrokerOptions["makeRegistry"];
  #registry: RegistryService | null = null;
  readonly #makeDatabase: BrokerOptions["makeDatabase"];
  #database: DatabaseService<Call> | null = null;
  #stopped: Promise<void> | null = null;

  private constructor(store: Store, options: BrokerOptions, settings: ListenerSettings) {
    this.store = store;
    this.apis = options.apis ?? SERVED_APIS;
    this.clock = options.clock;
    this.recordClock = store.peers === null ? options.clock : store.clock;
    this.random = options.random;
    this.codecs = options.codecs;
    this.#makeRegistry = options.makeRegistry;
    this.#makeDatabase = options.makeDatabase;
    this.logger = GatheringLogger.over(options.logger, this.clock);
    const { clock, logger } = this;
    const { config } = store;
    const slots = config.number("max.incremental.fetch.session.cache.slots");
    this.sessions = new FetchSessionCache(slots, this.clock, this.random, store.environment.stateMemory);
    this.replicationThrottle = new ReplicationThrottle(store, this.clock);
    this.coldCopies = new ColdCopies(store, this.clock);
    this.#coordinators = Coordinators.of({ ...options, clock: this.recordClock, logger: this.logger, store });
    this.access = accessTo(store, "broker", SERVED_APIS, this.logger);
    this.deletedTopics = new DeletedTopics(this.clock, (name, call) => this.#createTopic(name, call));
    const stallMs = STALL_TIMEOUTS_WAITED * config.number("log.flush.stall.timeout.ms");
    this.#server = new KafkaServer({
      ...options,
      logger,
      store,
      settings,
      opened: settings.listeners,
      config: () => store.config,
      router: new Router<Services>(this, [...this.apis, ...OWN_SERVED_APIS]),
      heldMs: (address) => this.#allQuotas?.connectionWaitMs(address) ?? 0,
      peers: peersOf(store),
      standingOf: (connection) => standingOf(connection, this.access, store.config),
      onSweep: (nowMs) => {
        for (const queue of this.writes.all) queue.sweep(nowMs, stallMs);
        logger.sweep();
      },
    });
    this.writes = new ProduceQueues(this.memory.budget.requestBytes, store.directories.length);
    this.#followQuotas(store.image);
    void this.access?.authorizer.catchUp(clock);
    const watches = [
      store.onImage((image) => this.#followQuotas(image)),
      // Produce and Fetch cannot wait for the authorizer, so it must not begin only when they ask.
      store.onImage(() => void this.access?.authorizer.catchUp(clock)),
      store.onImage(() => this.#serveErasures()),
      store.problems.add(() => this.#server.problems()),
      sweepTokens(store, clock),
    ];
    this.#stopWatching = () => watches.forEach((cancel) => cancel());
  }

  /** Listens on every configured address before it returns. Throws UsageError. */
  static start(store: Store, options: BrokerOptions): Broker {
    const settings = options.listeners ?? store.config.listeners;
    const broker = new Broker(store, options, settings);
    try {
      for (const listener of settings.listeners) broker.#listen(listener);
    } catch (error) {
      broker.#stopWatching();
      void broker.#server.stop(0); // it has no connection yet, and so is done when it returns
      throw error;
    }
    for (const { disk } of store.directories) disk.useThreads(() => broker.#setNumber("num.io.threads"));
    warnOfLargeBudget(broker.memory.budget, broker.logger);
    broker.#coordinators.start();
    broker.#serveErasures();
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
  get listenerAuth(): ReadonlyMap<string, ListenerAuth> {
    return this.#server.listenerAuth;
  }

  get connectionCount(): number {
    return this.#server.connectionCount;
  }

  /** Clients that have connected and have to wait for a place. */
  get waitingCount(): number {
    return this.#server.waitingCount;
  }

  /** Bytes of requests without a response. */
  get heldBytes(): number {
    return this.memory.requestMemory.pendingRequestBytes;
  }

  get memory(): ServerMemory {
    return this.#server;
  }

  poolOf(head: Uint8Array): PoolKey {
    const target = firstTargetOf(head);
    if (target === null) return null;
    const { index, name, topicId } = target;
    const { partitions } = this.store;
    const partition = name === "" ? partitions.findById(topicId, index) : partitions.find(name, index);
    return partition?.log.disk ?? null;
  }

  /** For a health check, with what is wrong: failing for a failed or stalled disk, and during a stop. */
  health(): Health {
    const fault = this.store.directories.find(({ disk }) => disk.fault !== null)?.disk.fault ?? null;
    const isStalled = this.store.directoryFigures().some((directory) => directory.isStalled);
    const { count, problems } = this.store.problems.list(PROBLEMS_TOLD_MAX);
    return {
      ok: fault === null && !isStalled && this.#stopped === null,
      details: {
        clusterId: this.store.clusterId,
        nodeId: this.store.nodeId,
        topics: this.store.image.topicCount,
        connections: this.#server.connectionCount,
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

  connections(): Iterable<KafkaConnection> {
    return this.#server.connections;
  }

  get sweptAt(): MonotonicMs {
    return this.#server.sweptAt;
  }

  get isStopping(): boolean {
    return this.#stopped !== null;
  }

  /** Takes no more, answers what is parked or in flight, then closes every connection. */
  stop(): Promise<void> {
    this.#stopped ??= this.#stop();
    return this.#stopped;
  }

  async #stop(): Promise<void> {
    this.#coordinators.stop();
    this.#registry?.stop();
    this.deletedTopics.stop();
    this.#database?.stop();
    await this.#server.stop(STOP_ANSWERS_MS_MAX);
    await this.#database?.close();
    for (const queue of this.writes.all) queue.stop();
    this.#stopWatching();
    this.sessions.close();
    this.logger.end();
  }

  /** Erased records have to leave the disk, and streams to expire, without any client. */
  #serveErasures(): void {
    if (this.#stopped === null && erasureIds(this.store.image).size > 0) void this.database;
  }

  #setNumber(name: "num.io.threads" | "num.network.threads"): number | null {
    const { config } = this.store;
    return config.isSetAnywhere(name) ? config.number(name) : null;
  }

  #listen(wanted: ListenerConfig): void {
    const { config } = this.store;
    let bound: BoundListener;
    try {
      bound = this.#server.open(wanted, {
        buffers: {
          sendBytes: config.number("socket.send.buffer.bytes"),
          receiveBytes: config.number("socket.receive.buffer.bytes"),
          isSendGrowing: !config.isSet("socket.send.buffer.bytes"),
        },
        networkThreads: () => this.#setNumber("num.network.threads"),
        backlog: config.number("socket.listen.backlog.size"),
      });
    } catch (error) {
      if (error instanceof NetError) throw new UsageError(explain(error, wanted), { cause: error });
      throw error;
    }
    this.#addresses.push({ listener: wanted.name, host: wanted.host, port: bound.port });
    if (isLoopback(wanted.host) || bound.requiresAuthentication) return;
    this.logger.warn(
      "listening beyond this machine without authentication: anyone who reaches the port can do anything; " +
        "`millrace secure` sets up TLS and authentication",
      { address: bound.address },
    );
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

  get groups(): GroupCoordinator {
    return this.#coordinators.groups;
  }

  get transactions(): TransactionCoordinator {
    return this.#coordinators.transactions;
  }

  get shares(): Shares {
    return this.#coordinators.shares;
  }

  get database(): DatabaseService<Call> {
    return (this.#database ??= this.#makeDatabase(this));
  }

  /** A broker without a registry port loads the registry too, when it must serve another's requests or validate ids. */
  get registry(): RegistryService | null {
    if (this.#registry !== null || this.#stopped !== null) return this.#registry;
    return isRegistryTopic(this.store.image, SCHEMAS_TOPIC) ? this.openRegistry() : null;
  }

  openRegistry(): RegistryService | null {
    return (this.#registry ??= this.#makeRegistry?.(this) ?? null);
  }
}

function explain(error: NetError, wanted: Pick<ListenerConfig, "host" | "port">): string {
  const address = formatHostAndPort(wanted.host, wanted.port);
  switch (error.code) {
    case "EADDRINUSE":
      return `${address} is in use: stop what listens there, or choose another port with --port`;
    case "EADDRNOTAVAIL":
      return `${wanted.host} is not an address of this machine: choose another with --host`;
    case "EACCES":
      return `not allowed to listen on ${address}: ports below 1024 need privileges`;
    default:
      return isNumeric(wanted.host)
        ? `cannot listen on ${address} (${error.code})`
        : `cannot listen on ${address}: ${wanted.host} does not resolve to this machine`;
  }
}

/** An address, not a name. */
function isNumeric(host: string): boolean {
  return host.includes(":") || /^[\d.]*$/.test(host);
}
