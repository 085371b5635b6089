import type { QuorumTable } from "../cluster/raft/voters/quorum_table.ts";
import { topicsWithoutMetadata } from "../cluster/store/lost_metadata.ts";
import type { Uuid } from "../core/base/uuid.ts";
import type { RequestMeter } from "../server/kafka/call.ts";
import type { Client } from "../cluster/client/client.ts";
import type { ClientSecurity } from "../cluster/client/client_security.ts";
import { ConnectionLost } from "../cluster/client/connection_lost.ts";
import { FollowedSecurity } from "../cluster/client/followed_security.ts";
import { connectPeer } from "../cluster/client/peer_security.ts";
import type { Clock } from "../io/clock.ts";
import type { Logger } from "../io/logger.ts";
import type { Net } from "../io/net.ts";
import type { Random } from "../io/random.ts";
import type { LogEnvironment } from "../storage/segment/log_environment.ts";
import { firstRecords } from "../cluster/metadata/log/format.ts";
import { KNOWN_FEATURES } from "../cluster/metadata/known_features.ts";
import type { BrokerConfig } from "../core/config/broker_config.ts";
import { memberNumber, quorumPlace } from "../core/config/member_config.ts";
import type { HostAndPort } from "../core/config/member_config.ts";
import type { MetadataQuorum } from "../cluster/quorum/metadata_quorum.ts";
import { QuorumVoter } from "../cluster/quorum/quorum_voter.ts";
import { checkVersion } from "../cluster/store/store_start.ts";
import { metadataLogSettings, registeredEndpoints } from "../cluster/store/store_settings.ts";
import type { Tuning } from "../cluster/store/tuning.ts";
import { slicesOf } from "../cluster/metadata/slices.ts";
import { ControllerMetadata } from "../cluster/member/controller_metadata.ts";
import { controllerApis } from "../server/kafka/controller_apis.ts";
import { controllerEndpoints } from "../cluster/member/controller_endpoints.ts";
import { withDynamicConfigs } from "../cluster/metadata/configs/broker_configs.ts";
import type { Problem } from "../core/model/problem.ts";
import { ControllerListener } from "../server/kafka/controller_listener.ts";
import type * as AutoRebalancing from "../cluster/member/auto_rebalancer.ts";
import { BrokerHolders } from "../cluster/member/broker_holders.ts";
import { ControllerRole } from "../cluster/member/controller_role.ts";
import { DeathWatch } from "../cluster/member/death_watch.ts";
import { InternalCopies } from "../cluster/member/internal_copies.ts";
import { quorumApis } from "../server/kafka/quorum_apis.ts";
import { SameCluster } from "../cluster/member/same_cluster.ts";
import { SelfRegistration } from "../cluster/member/self_registration.ts";
import { VoteGiver, metadataVoting } from "../cluster/member/vote_giver.ts";
import type { DirectoryPlace } from "../cluster/store/several_directories.ts";
import { Lifetime } from "../io/async/lifetime.ts";
import type { Dialer } from "../io/tcp_stream.ts";
import { RewoundMark } from "../cluster/metadata/rewound.ts";
import type { RunEnd } from "../storage/log/run_end.ts";

const IDLE_INTERVAL = "metadata.max.idle.interval.ms";

export interface ControllerNodeOptions {
  readonly environment: LogEnvironment;
  /** The data directory that has the metadata log, and is held by this process. */
  readonly dir: string;
  readonly runEnd: RunEnd;
  readonly clusterId: string;
  readonly directoryId: Uuid;
  readonly config: BrokerConfig;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  readonly net: Net;
  readonly dialer: Dialer;
  readonly requestMeter?: RequestMeter;
  /** The host name to advertise for a listener without a host. */
  readonly hostName?: string;
  readonly hasOtherQuorums?: boolean;
  readonly tuning?: Tuning | undefined;
}

/**
 * ControllerNode: one controller's quorum voter, its listener and, while it leads, the active Controller.
 *
 *   brokers, tools -> ControllerListener -> ControllerRole -> Controller -> the metadata log
 *                                       `-> MetadataQuorum: votes, and the log for those who follow it
 *
 * Owner: the process, with or without a broker. Errors: the constructor throws DataDirectoryError; `start` throws
 * UsageError if it cannot bind an address.
 */
export class ControllerNode {
  readonly quorum: MetadataQuorum;
  /** Additional quorums that the controller listener serves. */
  readonly otherQuorums: QuorumTable = new Map();
  readonly role: ControllerRole;
  /** Connects to another controller with this node's credentials. */
  readonly connect: ConnectController;
  readonly #options: ControllerNodeOptions;
  /** Ends every connection and probe of this controller. */
  readonly #lifetime: Lifetime;
  readonly #listener: ControllerListener;
  readonly #registration: SelfRegistration;
  readonly #sameCluster: SameCluster;
  /** The background tasks that put new nodes to use. */
  readonly #growth: { start(): void; stop(): void }[];

  constructor(options: ControllerNodeOptions) {
    const { clusterId, config, dir, environment } = options;
    this.#options = options;
    const lifetime = (this.#lifetime = new Lifetime(options.clock));
    let configNow = () => config; // until the metadata log is open
    const security = new FollowedSecurity("controllers", options, () => configNow());
    const connect = (this.connect = (address) => connectController(options, lifetime, security.current, address));
    const quorum = (this.quorum = openQuorum(options, connect, () => role.forked()));
    configNow = () => withDynamicConfigs(config, quorum.image);
    const ownBrokerId = config.listeners.listeners.length > 0 ? config.nodeId : null;
    const role: ControllerRole = (this.role = new ControllerRole({
      ...options,
      ownBrokerId,
      slices: slicesOf(options.tuning),
      rewound: new RewoundMark(environment.disk, dir),
      isClone: () => quorum.holder.isClone,
      missesObserver: (brokerId) => quorum.missesObserver(brokerId),
      isVoter: (nodeId) => quorum.controllers.has(nodeId),
      begun: () => watch.lookAtAll(),
      settings: {
        sessionMs: memberNumber(config, "broker.session.timeout.ms"),
        balanceMs:
          config.effectiveText("auto.leader.rebalance.enable") === "false"
            ? null
            : memberNumber(config, "leader.imbalance.check.interval.seconds") * 1_000,
        uncleanMs: memberNumber(config, "unclean.leader.election.interval.ms"),
        // No-op records are opt-in, so that an idle cluster does not wake every disk twice a second.
        idleMs: config.isSet(IDLE_INTERVAL) ? memberNumber(config, IDLE_INTERVAL) : 0,
        sickness: sicknessPolicy(config),
      },
      firstRecords: () => firstRecords(environment.disk, dir),
    }));
    const probing = {
      ...options,
      lifetime,
      ownBrokerId,
      role,
      preferredListener: quorumPlace(config).interBrokerListener,
    };
    const watch = new DeathWatch({ ...probing, image: () => quorum.image });
    const holders = new BrokerHolders({
      ...probing,
      watch,
      ownEndpoints: registeredEndpoints(config, options.hostName),
      heartbeatMs: memberNumber(config, "broker.heartbeat.interval.ms"),
    });
    // The watch declares dead only brokers that `follow` has reached, so omitting this disables it.
    if (config.flag("fast.failover.enable")) quorum.onImage((image) => watch.follow(image));
    quorum.onLeadership(role);
    this.#sameCluster = new SameCluster({ ...options, others: otherControllers(options, quorum), connect });
    this.#growth = !config.flag("controller.quorum.auto.grow.enable")
      ? []
      : [
          new VoteGiver({ ...options, nodeId: config.nodeId, quorum, rules: metadataVoting(quorum, role) }),
          new InternalCopies({ ...options, role, image: () => quorum.image }),
        ];
    if (config.flag("auto.replica.rebalance.enable")) {
      const { AutoRebalancer } = require("../cluster/member/auto_rebalancer.ts") as typeof AutoRebalancing;
      this.#growth.push(new AutoRebalancer({ ...options, role, image: () => quorum.image }));
    }
    this.#registration = new SelfRegistration({
      ...options,
      quorum,
      role,
      self: {
        id: config.nodeId,
        incarnationId: options.random.uuid(),
        zkMigrationReady: false,
        endpoints: controllerEndpoints(config, options.hostName),
        features: KNOWN_FEATURES,
      },
      registered: () => role.registered(),
      connectLeader: () => this.connectLeader(),
    });
    const { nodeId } = config;
    this.#listener = new ControllerListener({
      ...options,
      role,
      store: new ControllerMetadata({ clusterId, nodeId }, role, quorum, { dir, disk: environment.disk }),
      apis: [
        ...quorumApis(quorum, role, options.hasOtherQuorums === true ? this.otherQuorums : null),
        ...controllerApis({
          role,
          watch,
          holders,
          clusterId,
          controllers: () => Array.from(quorum.controllers, ([id, address]) => ({ id, ...address })),
          leaderId: () => quorum.leaderId,
        }),
      ],
    });
  }

  /** Rejects when this node cannot serve as a controller of its cluster. */
  get failed(): Promise<never> {
    return Promise.race([this.quorum.failed, this.#sameCluster.failed]);
  }

  get clusterId(): string {
    return this.#options.clusterId;
  }

  /** The directory with the metadata log. */
  get directory(): DirectoryPlace {
    return { dir: this.#options.dir, disk: this.#options.environment.disk };
  }

  get environment(): LogEnvironment {
    return this.#options.environment;
  }

  /** The security settings of the listeners that authenticate or encrypt. */
  get listenerAuth(): ControllerListener["listenerAuth"] {
    return this.#listener.listenerAuth;
  }

  problems(): Iterable<Problem> {
    return [...this.#listener.problems(), ...this.quorum.problems()];
  }

  /** Rejects with ConnectionLost. */
  async connectLeader(): Promise<Client> {
    const address = this.quorum.leaderAddress;
    if (address === null) throw new ConnectionLost("there is no active controller");
    return this.connect(address);
  }

  /** Listens before it returns, and takes part in the quorum from then on. */
  start(): void {
    const { config } = this.#options;
    for (const listener of config.listeners.controllers) this.#listener.listen(listener);
    this.quorum.start();
    this.#registration.start();
    this.#sameCluster.start();
    for (const each of this.#growth) each.start();
  }

  /** Resolves to false when not all metadata could be written. */
  async stop(): Promise<boolean> {
    this.#registration.stop();
    this.#sameCluster.stop();
    for (const each of this.#growth) each.stop();
    const [isWhole] = await Promise.all([this.quorum.close(), this.#listener.stop()]);
    this.#lifetime.stop();
    return isWhole;
  }
}

function sicknessPolicy(config: BrokerConfig): "ignore" | "avoid" | "fence" {
  if (!config.flag("sick.broker.avoidance.enable")) return "ignore";
  return config.flag("fast.failover.enable") ? "fence" : "avoid";
}

/** The other voters, or the bootstrap controllers if no voters are known yet. */
function otherControllers({ config, hostName }: ControllerNodeOptions, { controllers }: MetadataQuorum) {
  if (controllers.size > 0) return [...controllers].flatMap(([id, at]) => (id === config.nodeId ? [] : at));
  const [own] = controllerEndpoints(config, hostName);
  return quorumPlace(config).servers.filter(({ host, port }) => host !== own!.host || port !== own!.port);
}

function openQuorum(options: ControllerNodeOptions, connect: ConnectController, forked: () => void): MetadataQuorum {
  const { config, dir } = options;
  const { servers, voters } = quorumPlace(config);
  const [own] = controllerEndpoints(config, options.hostName);
  const quorum = new QuorumVoter({
    ...options,
    settings: metadataLogSettings(config, options.tuning),
    nodeId: config.nodeId,
    voters,
    servers,
    address: { host: own!.host, port: own!.port },
    joinsAlone: config.effectiveText("controller.quorum.auto.join.enable")?.toLowerCase() === "true",
    // A new metadata log would know none of the topics in this directory.
    mayFound: topicsWithoutMetadata(options.environment.disk, dir).length === 0,
    waitsForSilence: !config.flag("fast.failover.enable"),
    listenerName: config.listeners.controllers[0]!.name,
    quorum: {
      electionMs: memberNumber(config, "controller.quorum.election.timeout.ms"),
      backoffMsMax: memberNumber(config, "controller.quorum.election.backoff.max.ms"),
      fetchMs: memberNumber(config, "controller.quorum.fetch.timeout.ms"),
      retryMs: memberNumber(config, "controller.quorum.retry.backoff.ms"),
      fetchBytesMax: memberNumber(config, "controller.quorum.fetch.max.bytes"),
      snapshotBytesMax: memberNumber(config, "controller.quorum.fetch.snapshot.max.bytes"),
    },
    connect,
    forked,
  });
  checkVersion(dir, quorum.image);
  return quorum;
}

type ConnectController = (address: HostAndPort) => Promise<Client>;

function connectController(
  { clock, clusterId, config, dialer }: ControllerNodeOptions,
  lifetime: Lifetime,
  security: ClientSecurity,
  address: HostAndPort,
): Promise<Client> {
  const responseMsMax = memberNumber(config, "controller.quorum.request.timeout.ms");
  const clientId = `raft-client-${config.nodeId}`;
  return connectPeer(
    { ...address, clusterId, clientId, clock, dialer, answerMsMax: responseMsMax, lifetime },
    security,
  );
}
