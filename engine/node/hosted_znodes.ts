/** ZooKeeper's protocol inside a node of a Kafka cluster: `serve --zookeeper-port`. */
import { controllerEndpoints } from "../cluster/member/controller_endpoints.ts";
import { VoteGiver } from "../cluster/member/vote_giver.ts";
import { newDirectoryId } from "../cluster/metadata/log/format.ts";
import { ConfigResourceType } from "../cluster/metadata/image.ts";
import type { MetadataImage } from "../cluster/metadata/image.ts";
import type { Plan } from "../cluster/metadata/plans/plan.ts";
import { configRecord } from "../cluster/metadata/configs/topic_configs.ts";
import { TREE_CONFIG, TREE_VOTERS_CONFIG, treeOf } from "../cluster/metadata/configs/znode_configs.ts";
import { makeDirectories } from "../cluster/store/held_directories.ts";
import { ConnectionLost } from "../cluster/client/connection_lost.ts";
import type { HostAndPort } from "../core/config/member_config.ts";
import { DataDirectoryError, DiskFault, KafkaError, UsageError } from "../core/model/errors.ts";
import { sleep } from "../io/async/wait.ts";
import type { Cancel } from "../io/clock.ts";
import type { Logger } from "../io/logger.ts";
import type { Platform } from "../io/platform.ts";
import { ZNODE_LOG_DIRECTORY } from "../storage/log/directory_names.ts";
import type { LogEnvironment } from "../storage/segment/log_environment.ts";
import { readReplica, writeReplica } from "../zookeeper/quorum/replica_file.ts";
import type { ZnodeReplica } from "../zookeeper/quorum/replica_file.ts";
import type { ZooService } from "../zookeeper/zoo_cfg.ts";
import type { Node, NodeOptions, ZnodeRole } from "./node.ts";
import { VoterPublisher } from "./voter_publisher.ts";
import { ZnodeService } from "./znode_service.ts";

const CHECK_MS = 100;
/** How long a removed node waits for the leader to drop it from the voter set. */
const LEAVING_MS_MAX = 10_000;
/** A problem is logged once it has lasted this long. */
const WARN_AFTER_MS = 15_000;

/** Adds the role to a node that has just started. Stops that node if it fails. */
export async function withZnodes(platform: Platform, options: NodeOptions, zoo: ZooService, node: Node): Promise<Node> {
  let znodes = null as HostedZnodes | null;
  let stopped: Promise<boolean> | null = null;
  const stop = async (handOverMsMax?: number): Promise<boolean> => {
    const isWhole = (await znodes?.stop()) ?? true;
    return (await node.stop(handOverMsMax)) && isWhole;
  };
  try {
    znodes = new HostedZnodes(platform, options, zoo, node);
    await znodes.start();
    return { ...node, znodes, stop: (handOverMsMax) => (stopped ??= stop(handOverMsMax)) };
  } catch (error) {
    await stop();
    throw error;
  }
}

/**
 * HostedZnodes: finds this node's place in the quorum of the znodes, and keeps that quorum's voters in step
 * with the cluster.
 *
 *   the active controller names the tree -> it is the only voter -> others follow -> three of them vote
 *
 * Invariant: a cluster has one tree. Its id is part of the quorum's cluster id, so two could never mix.
 *
 * Owner: the node, from `start` to `stop`. Errors: `start` rejects with DataDirectoryError or UsageError.
 */
class HostedZnodes implements ZnodeRole {
  service: ZnodeService | null = null;
  addresses: readonly HostAndPort[] = [];
  fault: Error | null = null;
  readonly #platform: Platform;
  readonly #options: NodeOptions;
  readonly #zoo: ZooService;
  readonly #node: Node;
  readonly #logger: Logger;
  readonly #environment: LogEnvironment;
  readonly #dir: string;
  readonly #folder: string;
  #replica: ZnodeReplica;
  #votes: VoteGiver | null = null;
  #publisher: VoterPublisher | null = null;
  #cancelChecks: Cancel = () => {};
  #checking: Promise<void> | null = null;
  #ended: Promise<boolean> | null = null;
  #problem = { text: "", sinceMs: 0 };

  constructor(platform: Platform, options: NodeOptions, zoo: ZooService, node: Node) {
    this.#platform = platform;
    this.#options = options;
    this.#zoo = zoo;
    this.#node = node;
    this.#logger = ofZnodes(options.logger);
    const { environment } = node.controller ?? node.broker!.store;
    this.#environment = environment;
    this.#dir = (node.controller?.directory ?? node.broker!.store).dir;
    this.#folder = `${this.#dir}/${ZNODE_LOG_DIRECTORY}`;
    const known = readReplica(environment.disk, this.#folder);
    if (node.controller === null && known === null && treeOf(this.#image) !== undefined) {
      throw new DataDirectoryError(
        "DAMAGED",
        `${this.#folder} has lost the znodes: restore it. For an empty tree, start without ` +
          "--zookeeper-port, and run `millrace configs --alter --entity-type brokers --entity-default " +
          `--delete-config ${TREE_CONFIG}\``,
      );
    }
    makeDirectories(environment.disk, this.#folder);
    this.#replica = known ?? { directoryId: newDirectoryId(platform.random), treeId: null, isFounder: false };
    if (known === null) writeReplica(environment.disk, this.#folder, this.#replica);
  }

  /** The port is open when it resolves, unless the cluster has no tree yet. */
  async start(): Promise<void> {
    if (this.#node.broker !== null) await this.#agreeOnTree();
    if (this.#replica.treeId !== null) this.#open();
    this.#cancelChecks = this.#platform.clock.every(CHECK_MS, () => {
      this.#checking ??= this.#check().finally(() => (this.#checking = null));
    });
  }

  /** Resolves to false if some data could not be written. */
  async stop(): Promise<boolean> {
    const { clock } = this.#platform;
    this.#cancelChecks();
    await this.#checking;
    const untilMs = clock.monotonicMs() + LEAVING_MS_MAX;
    while (this.#isNeededToLeave() && clock.monotonicMs() < untilMs) {
      await sleep(clock, CHECK_MS);
    }
    return this.#end();
  }

  get #image(): MetadataImage {
    return (this.#node.controller?.quorum ?? this.#node.broker!.store).image;
  }

  async #check(): Promise<void> {
    try {
      await this.#agreeOnTree();
      if (this.#replica.treeId !== null && this.service === null && this.#ended === null) this.#open();
      this.#publisher?.look();
      this.#warnIfLasting(this.#findProblem());
    } catch (error) {
      if (!(error instanceof DataDirectoryError || error instanceof DiskFault || error instanceof UsageError)) {
        throw error;
      }
      this.#fail(error);
    }
  }

  async #agreeOnTree(): Promise<void> {
    const { directoryId, treeId } = this.#replica;
    if (treeOf(this.#image) === undefined) await this.#nameTree(treeId ?? directoryId);
    const agreed = treeOf(this.#image);
    if (agreed === undefined || agreed === treeId) return;
    if (treeId !== null) {
      const text = `${this.#folder} has tree ${treeId}, but the cluster's ${TREE_CONFIG} is ${agreed}`;
      throw new DataDirectoryError("FOREIGN", `${text}: move that folder away, or correct the broker config`);
    }
    this.#replica = { directoryId, treeId: agreed, isFounder: agreed === directoryId };
    writeReplica(this.#environment.disk, this.#folder, this.#replica);
  }

  async #nameTree(id: string): Promise<void> {
    const { broker, controller } = this.#node;
    const named: Plan<never> = {
      records: [
        configRecord(ConfigResourceType.BROKER, "", TREE_CONFIG, id),
        configRecord(ConfigResourceType.BROKER, "", TREE_VOTERS_CONFIG, String(this.#node.nodeId)),
      ],
      results: [],
    };
    if (controller === null) return void (await broker!.store.change(() => named));
    try {
      await controller.role.active?.change(({ image }) =>
        treeOf(image) === undefined ? named : { records: [], results: [] },
      );
    } catch (error) {
      if (!(error instanceof KafkaError)) throw error; // another node is the active controller now
    }
  }

  #open(): void {
    const { clusterId, controller, nodeId } = this.#node;
    const { directoryId, isFounder, treeId } = this.#replica;
    const [own = NOT_LISTENING] =
      controller === null ? [] : controllerEndpoints(this.#options.config, this.#platform.hostName);
    const address = { host: own.host, port: own.port };
    const service = new ZnodeService(this.#platform, this.#zoo, {
      environment: this.#environment,
      logger: this.#logger,
      dir: this.#dir,
      clusterId: `${clusterId}-znodes-${treeId}`,
      nodeId,
      directoryId,
      runEnd: "unknown", // the clean-shutdown marker may be from a run without znodes
      address,
      voters: new Map(isFounder ? [[nodeId, address]] : []),
      moreServers: () => this.#otherControllers(),
      listenerName: own.name,
      connect: controller?.connect ?? (() => Promise.reject(new ConnectionLost("this node is alone"))),
    });
    this.service = service;
    controller?.otherQuorums.set(service.clusterId, service.voter);
    service.voter.failed.catch((error: Error) => this.#fail(error));
    this.addresses = service.start();
    if (controller === null) return;
    this.#giveVotes(service);
    this.#publisher = new VoterPublisher(this.#platform.clock, this.#logger, controller, service.voter);
  }

  #giveVotes({ clusterId, voter }: ZnodeService): void {
    const endpointsOf = (id: number) => this.#image.controllers.get(id)?.endpoints ?? [];
    this.#votes = new VoteGiver({
      clock: this.#platform.clock,
      logger: this.#logger,
      clusterId,
      nodeId: this.#node.nodeId,
      quorum: voter,
      rules: {
        isLeading: () => voter.isLeading,
        mayVote: ({ id }) => endpointsOf(id).length > 0 && !this.#hasLeft(id),
        hasLeft: (id) => this.#hasLeft(id),
        brokerOf: (id) => this.#image.brokers.get(id),
        endpointsOf,
      },
    });
    this.#votes.start();
  }

  #otherControllers(): HostAndPort[] {
    const registered = Array.from(this.#image.controllers, ([id, { endpoints }]) => [id, endpoints[0]] as const);
    const all = new Map<number, HostAndPort | undefined>([
      ...registered,
      ...(this.#node.controller?.quorum.controllers ?? []),
    ]);
    return [...all].flatMap(([id, address]) => (id === this.#node.nodeId ? [] : (address ?? [])));
  }

  /** Controller registrations are never removed, so they do not indicate membership. */
  #hasLeft(id: number): boolean {
    const voters = this.#node.controller?.quorum.voters ?? [];
    return voters.length > 0 && !voters.some((voter) => voter.id === id) && !this.#image.brokers.has(id);
  }

  /** Until this voter is removed, the others may need it for a majority. */
  #isNeededToLeave(): boolean {
    const { nodeId } = this.#node;
    const voter = this.service?.voter;
    if (voter === undefined || !this.#hasLeft(nodeId)) return false;
    return voter.isLeading || voter.voters.some(({ id }) => id === nodeId);
  }

  #findProblem(): string {
    const voter = this.service?.voter;
    if (this.#ended !== null) return "";
    if (voter === undefined) return "there is no tree yet: start every controller with --zookeeper-port";
    if (this.service!.server.mode === null) {
      return "they have no leader: start most of their voters, or see `millrace quorum rescue --znodes`";
    }
    const isFewer = voter.isLeading && voter.voters.length < 3 && this.#image.controllers.size >= 3;
    return isFewer ? "any voter that stops ends the service: start three nodes with --zookeeper-port" : "";
  }

  #warnIfLasting(text: string): void {
    const nowMs = this.#platform.clock.monotonicMs();
    if (text !== this.#problem.text) this.#problem = { text, sinceMs: nowMs };
    if (text === "" || nowMs - this.#problem.sinceMs < WARN_AFTER_MS) return;
    this.#problem.sinceMs = Infinity;
    this.#logger.warn(text);
  }

  #fail(error: Error): void {
    if (this.#ended !== null) return;
    this.fault = error;
    this.#cancelChecks();
    this.#logger.error("not served until this node is restarted", { reason: error.message });
    void this.#end();
  }

  #end(): Promise<boolean> {
    const { service } = this;
    this.#votes?.stop();
    // The service stays set until it has stopped, while a leader announces its resignation.
    return (this.#ended ??= (service?.stop() ?? Promise.resolve(true)).finally(() => (this.service = null)));
  }
}

/** The placeholder endpoint of a single node. */
const NOT_LISTENING = { name: "CONTROLLER", host: "127.0.0.1", port: 0 };

/** Adds a prefix, because both quorums log the same messages. */
function ofZnodes(logger: Logger): Logger {
  const marked =
    (level: keyof Logger): Logger["info"] =>
    (message, fields) =>
      logger[level](`znodes: ${message}`, fields);
  return { debug: marked("debug"), info: marked("info"), warn: marked("warn"), error: marked("error") };
}
