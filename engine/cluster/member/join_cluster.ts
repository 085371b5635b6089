import type { Uuid } from "../../core/base/uuid.ts";
import type { Client, Traffic } from "../client/client.ts";
import { ConnectionLost } from "../client/connection_lost.ts";
import { FollowedSecurity } from "../client/followed_security.ts";
import { connectPeer } from "../client/peer_security.ts";
import { Lifetime } from "../../io/async/lifetime.ts";
import { ignore } from "../../io/async/wait.ts";
import type { DiskLookup } from "../../io/disk.ts";
import { keepProcessAlive } from "../../io/keep_alive.ts";
import { META_PROPERTIES_FILE, parseMetaProperties } from "../../storage/directory/meta_properties.ts";
import type { BrokerImage, EndpointImage, MetadataImage } from "../metadata/image.ts";
import { registeredFeatures } from "../metadata/plans/machines.ts";
import { cordonReport } from "../controller/plan_directories.ts";
import type { BrokerConfig } from "../../core/config/broker_config.ts";
import { DataDirectoryError } from "../../core/model/errors.ts";
import type { Problem, Problems } from "../../core/model/problem.ts";
import { formatHostAndPort, isLoopback } from "../../core/config/listener.ts";
import { controllerListener, memberNumber, quorumPlace } from "../../core/config/member_config.ts";
import { scans } from "../../io/scans.ts";
import type { Dialer } from "../../io/tcp_stream.ts";
import type { MetadataSource } from "../quorum/metadata_source.ts";
import { QuorumLeader } from "../quorum/quorum_leader.ts";
import { QuorumObserver } from "../quorum/quorum_observer.ts";
import { rebuildImage } from "../quorum/rebuild_image.ts";
import type { ServerAddress } from "../raft/peers.ts";
import { ClusterMember } from "./cluster_member.ts";
import type { MemberSettings } from "./cluster_member.ts";
import { DirectoryAssignments } from "../store/directory_assignments.ts";
import type { ReplicaPlace } from "../store/directory_assignments.ts";
import { EpochRepair } from "./epoch_repair.ts";
import { FollowedMetadata } from "../store/followed_metadata.ts";
import { RemoteController } from "../store/remote_controller.ts";
import type { BrokerDirectories } from "../store/several_directories.ts";
import { withDynamicConfigs } from "../metadata/configs/broker_configs.ts";
import type { Store } from "../store/store.ts";
import { openMember } from "../store/store_opening.ts";
import type { Joined, Joining, StoreOptions } from "../store/store_parts.ts";
import { metadataLogSettings, registeredEndpoints } from "../store/store_settings.ts";
import { memoryBudget } from "../../io/memory_budget.ts";

export interface JoinOptions extends StoreOptions {
  readonly dialer: Dialer;
  /** The host name to advertise for listeners without a host. */
  readonly hostName: string;
  /** Rejects to cancel the join. */
  readonly cancelled: Promise<never>;
  /** Gets the source of the problems that the join meets, before there is a store to report them. */
  readonly startProblems?: Problems | undefined;
  /** Absent: the controllers are other processes, and the metadata is fetched from them. */
  readonly ownSource?: (joining: Joining, clusterId: string, leader: QuorumLeader) => MetadataSource;
}

/** A clustered broker's store and membership. */
export interface MemberStore {
  readonly store: Store;
  readonly member: ClusterMember;
  /** Rejects when the metadata can no longer be followed, so the broker's leaderships may be stale. */
  readonly failed: Promise<never>;
}

/** How long a start waits for the controller to learn of a replaced disk. */
const ASSIGN_MS_MAX = 2_000;

/**
 * Opens a broker's data directory and registers with the configured controllers. Resolves when the local metadata
 * includes the registration; the broker is in service after `member.ready()`. Rejects with a DataDirectoryError or
 * KafkaError whose one-line message says what to do.
 */
export async function joinCluster(options: JoinOptions): Promise<MemberStore> {
  const { config, dir, disk } = options;
  const clusterId = clusterIdOf(disk, dir, config);
  const connection = new ClusterConnection(options, clusterId);
  options.startProblems?.add(() => connection.problems());
  const mayEnd = keepProcessAlive(); // even while no controller responds
  try {
    const store = await openMember({ ...options, clusterId }, (joining) => connection.join(joining));
    store.problems.add(() => connection.problems());
    return { store, member: connection.member!, failed: connection.failed };
  } catch (error) {
    await connection.abandon();
    throw error;
  } finally {
    mayEnd();
  }
}

/** Never creates the directory: if a disk is not mounted, starting empty in its place would lose all data. */
export function clusterIdOf(disk: DiskLookup, dir: string, config: BrokerConfig): string {
  const bytes = disk.readAll(`${dir}/${META_PROPERTIES_FILE}`);
  const meta = bytes === null ? null : parseMetaProperties(bytes);
  if (meta?.ok === true && meta.value.clusterId !== null) return meta.value.clusterId;
  const replace = `add --join HOST:PORT --replace ${config.nodeId} to this command`;
  const advice =
    bytes !== null
      ? `restore a backup, or move this directory away and ${replace}`
      : `run \`millrace format --cluster-id ID\` with the same --config, and the id of the cluster` +
        `; after a lost disk ${replace}`;
  const why = bytes === null ? "is not formatted" : `has a damaged ${META_PROPERTIES_FILE}`;
  throw new DataDirectoryError("FOREIGN", `${dir} ${why} for node ${config.nodeId} of a cluster: ${advice}`);
}

/** Owns a broker's connections to the controllers. */
class ClusterConnection {
  member: ClusterMember | null = null;
  readonly #options: JoinOptions;
  readonly #clusterId: string;
  readonly #towardsControllers: FollowedSecurity;
  readonly #towardsBrokers: FollowedSecurity;
  readonly #leader = new QuorumLeader();
  /** Ends every connection of this broker to another node. */
  readonly #lifetime: Lifetime;
  #source: MetadataSource | null = null;
  #controller: RemoteController | null = null;
  #assignments: DirectoryAssignments | null = null;
  #repair: EpochRepair | null = null;
  readonly #replaced = Promise.withResolvers<never>();

  constructor(options: JoinOptions, clusterId: string) {
    this.#options = options;
    this.#clusterId = clusterId;
    this.#lifetime = new Lifetime(options.clock);
    this.#replaced.promise.catch(ignore); // `failed` may not have been read yet
    const { config } = options;
    const configNow = () => (this.#source === null ? config : withDynamicConfigs(config, this.#source.image));
    this.#towardsControllers = new FollowedSecurity("controllers", options, configNow);
    this.#towardsBrokers = new FollowedSecurity("brokers", options, configNow);
  }

  get failed(): Promise<never> {
    return Promise.race([this.#source!.failed, this.#replaced.promise]);
  }

  problems(): Problem[] {
    // A controller in this process reports on its own log.
    const ofLog = this.#source instanceof QuorumObserver ? this.#source.problems() : [];
    return [...ofLog, ...this.#towardsControllers.problems(), ...this.#towardsBrokers.problems()];
  }

  /** openMember unlocks the directory if this rejects, so all writers must have stopped by then. */
  async join(joining: Joining): Promise<Joined> {
    try {
      return await this.#join(joining);
    } catch (error) {
      await this.abandon();
      throw error;
    }
  }

  async #join(joining: Joining): Promise<Joined> {
    const { cancelled, clock, config, hostName, logger, ownSource, random } = this.#options;
    const endpoints = registeredEndpoints(config, hostName);
    this.#warnOfLoopback(endpoints);
    const own = ownSource?.(joining, this.#clusterId, this.#leader);
    const source = (this.#source = own ?? this.#observe(joining));
    this.#repair = new EpochRepair({ clock, logger, source, rebuild: (offset) => this.#rebuild(offset) });
    const controller = (this.#controller = this.#reach(joining.directories, source));
    const member = (this.member = new ClusterMember({
      nodeId: config.nodeId,
      clusterId: this.#clusterId,
      endpoints,
      features: registeredFeatures(config),
      rack: config.text("broker.rack"),
      clock,
      random,
      logger,
      controller,
      settings: { ...memberSettings(config), ...this.#options.tuning?.fetcher },
      followMetadata: () => this.#follow(source, controller, joining.directories),
      connect: (brokerId, traffic) => this.#connectBroker(source.image, brokerId, traffic),
    }));
    member.onSickness(() => source.consider(member));
    source.start();
    const joined = await Promise.race([member.join(joining), source.failed, cancelled]);
    const replicaMoved = (topicId: Uuid) => this.#assignments?.recheck(source.image, [topicId]);
    return { ...joined, controller, replicaMoved };
  }

  /** By default a broker listens only on loopback. */
  #warnOfLoopback(endpoints: readonly EndpointImage[]): void {
    const { interBrokerListener, servers } = quorumPlace(this.#options.config);
    const own = endpoints.find(({ name }) => name === interBrokerListener);
    if (own === undefined || !isLoopback(own.host) || servers.every(({ host }) => isLoopback(host))) return;
    const text = "other machines cannot reach this broker: name it in listeners and advertised.listeners";
    this.#options.logger.warn(text, { address: formatHostAndPort(own.host, own.port) });
  }

  /** Cleans up after a failed join. */
  async abandon(): Promise<void> {
    this.member?.stop();
    this.#controller?.stop();
    const source = this.#source;
    this.#source = null;
    try {
      await source?.close();
    } finally {
      this.#lifetime.stop();
    }
  }

  #observe({ directory, directoryId, environment }: Joining): QuorumObserver {
    const { clock, config, dir, logger } = this.#options;
    return new QuorumObserver({
      ...quorumPlace(config),
      environment,
      logger,
      clock,
      dir,
      directoryId,
      runEnd: directory.runEnd,
      settings: metadataLogSettings(config, this.#options.tuning),
      leader: this.#leader,
      listenerName: controllerListener(config),
      clusterId: this.#clusterId,
      nodeId: config.nodeId,
      observer: {
        fetchBytesMax: memberNumber(config, "controller.quorum.fetch.max.bytes"),
        snapshotBytesMax: memberNumber(config, "controller.quorum.fetch.snapshot.max.bytes"),
        retryMs: memberNumber(config, "controller.quorum.retry.backoff.ms"),
      },
      connect: (address) => {
        const responseMsMax = memberNumber(config, "controller.quorum.request.timeout.ms");
        return this.#connect(address, `raft-client-${config.nodeId}`, responseMsMax);
      },
    });
  }

  #reach(directories: BrokerDirectories, source: MetadataSource): RemoteController {
    const { clock, config, logger } = this.#options;
    const responseMsMax = memberNumber(config, "controller.socket.timeout.ms");
    return new RemoteController({
      clock,
      logger,
      nodeId: config.nodeId,
      leader: this.#leader,
      connect: (address) => this.#connect(address, String(config.nodeId), responseMsMax),
      settings: {
        registrationMsMax: memberNumber(config, "initial.broker.registration.timeout.ms"),
        responseMsMax,
        heartbeatMs: memberNumber(config, "broker.heartbeat.interval.ms"),
        sessionMs: memberNumber(config, "broker.session.timeout.ms"),
      },
      until: (isWanted) => source.until(isWanted),
      kraftVersion: () => source.kraftVersion,
      offlineDirectories: directories.failedIds,
      cordonedDirectories: () => cordonReport(source.image, config.nodeId),
      onStale: (proposals) => this.#repair!.suspect(proposals),
    });
  }

  async #rebuild(offset: number): Promise<MetadataImage> {
    const { config } = this.#options;
    const native = scans();
    const { address, epoch: leaderEpoch, whyUnknown } = this.#leader;
    if (address === null) throw new ConnectionLost(whyUnknown);
    const responseMsMax = memberNumber(config, "controller.socket.timeout.ms");
    const client = await this.#connect(address, String(config.nodeId), responseMsMax);
    const { crc32c } = native;
    try {
      return await rebuildImage({ client, leaderEpoch, crc32c, clusterId: this.#clusterId }, offset);
    } finally {
      client.close();
    }
  }

  /** Resolves when the image knows of this broker's registration. */
  async #follow(
    source: MetadataSource,
    controller: RemoteController,
    { placeOf }: BrokerDirectories,
  ): Promise<FollowedMetadata> {
    await source.until(({ position }) => position.offset >= controller.brokerEpoch);
    const {
      clock,
      config: { isTiering, nodeId },
    } = this.#options;
    const assign = (id: Uuid, replicas: readonly ReplicaPlace[]) => controller.assignDirectory(id, replicas);
    const directories = new DirectoryAssignments({ nodeId, placeOf, clock, assign, isTiering });
    this.#assignments = directories;
    const close = async () => {
      directories.stop();
      this.#repair!.stop();
      controller.stop();
      return source.close().finally(() => this.#lifetime.stop());
    };
    const files = {
      get sizeBytes() {
        return source.sizeBytes;
      },
      close,
    };
    const metadata = new FollowedMetadata(source.image, files);
    let isReplaced = false;
    source.onCommit((image, delta) => {
      // The metadata now makes the other process a leader under this node's ID.
      isReplaced ||= this.member!.isReplacedIn(image);
      if (isReplaced) return this.#replaced.reject(replacedError(image.brokers.get(nodeId)));
      metadata.take(image, delta);
      directories.follow(image, delta);
    });
    directories.begin(source.image);
    // Kafka's controller elects at the unfencing, but not at an assignment that follows it.
    await directories.told(ASSIGN_MS_MAX);
    return metadata;
  }

  #connectBroker(image: MetadataImage, brokerId: number, traffic?: Traffic): Promise<Client> {
    const { config } = this.#options;
    const { interBrokerListener } = quorumPlace(config);
    const endpoint = image.brokers.get(brokerId)?.endpoints.find(({ name }) => name === interBrokerListener);
    if (endpoint === undefined) {
      const text = `broker ${brokerId} has no listener ${interBrokerListener}`;
      return Promise.reject(new ConnectionLost(text));
    }
    const responseMsMax = memberNumber(config, "replica.socket.timeout.ms");
    const address = { host: endpoint.host, port: endpoint.port, nodeId: brokerId };
    return this.#connect(address, `broker-${config.nodeId}`, responseMsMax, this.#towardsBrokers, traffic);
  }

  #connect(
    address: ServerAddress,
    clientId: string,
    responseMsMax: number,
    security = this.#towardsControllers,
    traffic?: Traffic,
  ): Promise<Client> {
    const { clock, dialer } = this.#options;
    const clusterId = this.#clusterId;
    const lifetime = this.#lifetime;
    return connectPeer(
      { ...address, clusterId, clientId, clock, dialer, answerMsMax: responseMsMax, lifetime, traffic },
      security.current,
    );
  }
}

function replacedError(other: BrokerImage | undefined): DataDirectoryError {
  const places = (other?.endpoints ?? []).map(({ host, port }) => formatHostAndPort(host, port)).join(", ");
  const advice = "if that is a copy, stop it, and start this node again";
  return new DataDirectoryError(
    "FOREIGN",
    `the broker at ${places} took this node's ID while it was silent: ${advice}`,
  );
}

function memberSettings(config: BrokerConfig): MemberSettings {
  return {
    heartbeatMs: memberNumber(config, "broker.heartbeat.interval.ms"),
    sessionMs: memberNumber(config, "broker.session.timeout.ms"),
    lagMsMax: memberNumber(config, "replica.lag.time.max.ms"),
    waitMsMax: memberNumber(config, "replica.fetch.wait.max.ms"),
    minBytes: memberNumber(config, "replica.fetch.min.bytes"),
    responseBytesMax: memberNumber(config, "replica.fetch.response.max.bytes"),
    partitionBytesMax: memberNumber(config, "replica.fetch.max.bytes"),
    backoffMs: memberNumber(config, "replica.fetch.backoff.ms"),
    streamWindowBytes: streamWindowBytes(config),
  };
}

/** A stream never waits for more records, so only fetches can honour replica.fetch.min.bytes. */
function streamWindowBytes(config: BrokerConfig): number | null {
  if (!config.flag("replica.stream.enable") || memberNumber(config, "replica.fetch.min.bytes") > 1) return null;
  return Math.min(memberNumber(config, "replica.fetch.response.max.bytes"), memoryBudget(config).responseBytes);
}
