/** A cluster of brokers and controllers that all run production code and communicate over the simulated network. */
import type { MetadataImage } from "../../engine/cluster/metadata/image.ts";
import type { ImageDelta } from "../../engine/cluster/metadata/image_delta.ts";
import type { MetadataQuorum } from "../../engine/cluster/quorum/metadata_quorum.ts";
import { KRAFT_VERSIONS, voterControls } from "../../engine/cluster/raft/voters/voter_set.ts";
import { numberedId } from "../support/images.ts";
import { CONTROLLER, MEMBER_SETTINGS, SESSION_MS, configFrom } from "./cluster.ts";
import type { ClusterOptions } from "./cluster.ts";
import type { Way } from "./machine.ts";
import { QuorumInvariants } from "./quorum_invariants.ts";
import { WholeNode } from "./whole_node.ts";
import type { NodeIdentity, WholeNodeOptions } from "./whole_node.ts";
import { PORT, World } from "./world.ts";
import { SILENT_LOGGER } from "../../engine/io/logger.ts";

export interface WholeClusterOptions extends ClusterOptions, Pick<WholeNodeOptions, "gaveUp"> {
  readonly controllers: number;
  /** Controllers run on dedicated machines. Otherwise they run in the first brokers. */
  readonly isApart?: boolean;
  /** The one controller is not among `machines`, and its fsyncs take no time. */
  readonly sparesController?: boolean;
  /** The log defines the voter set (KIP-853), and removed voters rejoin automatically. */
  readonly hasChangeableVoters?: boolean;
  /** Otherwise they are short. */
  readonly hasDefaultTimeouts?: boolean;
  /** Called when a quorum invariant is violated. */
  readonly failed: (error: Error) => void;
}

const CONTROLLER_PORT = 9093;
const CLONE_SEEDS = 1_000_000_000;
const LISTENER = "CONTROLLER";
const FIRST_LONE_ID = 11;

const TIMES = {
  "broker.heartbeat.interval.ms": MEMBER_SETTINGS.heartbeatMs,
  "broker.session.timeout.ms": SESSION_MS,
  "replica.lag.time.max.ms": MEMBER_SETTINGS.lagMsMax,
  "replica.fetch.wait.max.ms": MEMBER_SETTINGS.waitMsMax,
  "replica.fetch.backoff.ms": MEMBER_SETTINGS.backoffMs,
  "replica.socket.timeout.ms": 5_000,
  "controller.socket.timeout.ms": 3_000,
  "controller.quorum.election.timeout.ms": 700,
  "controller.quorum.fetch.timeout.ms": 1_200,
  "controller.quorum.request.timeout.ms": 1_200,
  "controller.quorum.retry.backoff.ms": 100,
  "metadata.max.idle.interval.ms": 3_000,
  "leader.imbalance.check.interval.seconds": 3,
  "unclean.leader.election.interval.ms": 10_000,
};

export class WholeCluster {
  readonly world: World;
  readonly machines: readonly WholeNode[];
  readonly nodes: readonly WholeNode[];
  readonly controllers: readonly WholeNode[];
  readonly invariants: QuorumInvariants;
  readonly #options: WholeClusterOptions;
  readonly #all: readonly WholeNode[];
  readonly sparesController: boolean;
  image!: MetadataImage;
  /** Called at each metadata commit. */
  onCommit: (image: MetadataImage, delta: ImageDelta) => void = () => {};
  /** For a checker, which has to see every commit while the faults take turns at `onCommit`. */
  checkCommit: (before: MetadataImage, image: MetadataImage) => void = () => {};
  /** Called when a controller enters a new epoch or learns the epoch's leader. */
  onElection: (node: WholeNode, leaderId: number) => void = () => {};

  constructor(world: World, options: WholeClusterOptions) {
    this.world = world;
    this.#options = options;
    this.invariants = new QuorumInvariants(options.failed);
    const identities = identitiesOf(options);
    const voting = identities.filter(({ controllerHost }) => controllerHost !== null);
    this.sparesController = options.sparesController === true;
    const isSpared = (identity: NodeIdentity) => this.sparesController && identity.brokerHost === null;
    this.#all = identities.map(
      (identity) =>
        new WholeNode(world, {
          ...options,
          identity,
          ...(isSpared(identity) && { syncMsMax: 0 }),
          config: configFrom(propertiesOf(identity, voting, options)),
          opened: (node, quorum) => this.#watch(node, quorum),
        }),
    );
    this.machines = this.#all.filter(({ identity }) => !isSpared(identity));
    this.nodes = this.#all.slice(0, options.brokers);
    this.controllers = this.#all.filter(({ identity }) => voting.includes(identity));
    const voters = voting.map(({ controllerHost, id }) => ({
      key: { id, directoryId: firstDirectoryOf(id) },
      listeners: [{ name: LISTENER, host: controllerHost!, port: CONTROLLER_PORT }],
      versions: KRAFT_VERSIONS,
    }));
    const controls = options.hasChangeableVoters === true ? voterControls({ version: 1, voters }) : [];
    for (const node of this.#all)
      node.format(firstDirectoryOf(node.id), voting.includes(node.identity) ? controls : []);
  }

  /** Of the nodes that consider themselves the quorum leader, the one with the latest epoch. */
  get active(): WholeNode | undefined {
    const leading = this.controllers.filter(({ id, quorum }) => quorum?.leaderId === id);
    return leading.sort((one, other) => other.quorum!.epoch - one.quorum!.epoch)[0];
  }

  startAll(): void {
    this.world.wait(Promise.all(this.#all.map((node) => node.start())), 60_000);
  }

  /** The node's next start has these properties too. */
  reconfigure(node: WholeNode, more: Readonly<Record<string, string>>): void {
    node.config = configFrom({ ...this.propertiesOf(node.identity), ...more });
  }

  /** `identity` may have a node's ID and other addresses. */
  propertiesOf(identity: NodeIdentity): Record<string, string> {
    const voting = this.controllers.map((node) => (node.id === identity.id ? identity : node.identity));
    return propertiesOf(identity, voting, this.#options);
  }

  /** Copies of all disks as they are now, on another network and with the same bucket. A snapshot keeps the inodes. */
  clone(kind: "files" | "snapshot"): WholeCluster {
    const clone = new WholeCluster(new World(this.world.seed + CLONE_SEEDS, this.world.bucket), {
      ...this.#options,
      logger: () => SILENT_LOGGER,
    });
    for (const [at, node] of clone.#all.entries()) node.copyDiskOf(this.#all[at]!, kind);
    return clone;
  }

  /** Returns the links that carry traffic from `from` to `to`. One of the two may be CONTROLLER. */
  ways(from: string, to: string): readonly Way[] {
    if (from === CONTROLLER) return this.ways(to, from).map(([one, other]) => [other, one]);
    if (to !== CONTROLLER) return [[from, to]];
    const node = this.machines.find(({ name }) => name === from)!;
    const others = this.controllers.filter((each) => each !== node);
    return others.flatMap(({ identity }) => node.hosts.map((host): Way => [host, identity.controllerHost!]));
  }

  /** Returns "" once all nodes are running and have all metadata, and every controller is a voter. */
  whatIsMissing(): string {
    const { offset } = this.image.position;
    const { active } = this;
    if (active === undefined) return "nobody leads the quorum";
    if (active.quorum!.controllers.size < this.controllers.length) return "a controller has no vote";
    for (const { isRunning, name, quorum, store } of this.machines) {
      if (!isRunning) return `${name} is not in service`;
      const { position } = (quorum ?? store!).image;
      if (position.offset < offset) return `${name} has metadata up to ${position.offset} of ${offset}`;
    }
    return "";
  }

  #watch(node: WholeNode, quorum: MetadataQuorum): void {
    this.image ??= quorum.image;
    this.invariants.watch(node, quorum);
    quorum.onLeader((leaderId) => node.quorum === quorum && this.onElection(node, leaderId));
    quorum.onImage((image, delta) => {
      if (node.quorum !== quorum || image.position.offset <= this.image.position.offset) return;
      this.checkCommit(this.image, image);
      this.image = image;
      this.onCommit(image, delta);
    });
  }
}

function firstDirectoryOf(id: number) {
  return numberedId(900 + id);
}

function identitiesOf({
  brokers,
  controllers,
  isApart = false,
  sparesController = false,
}: WholeClusterOptions): NodeIdentity[] {
  const ids = (length: number, first: number) => Array.from({ length }, (_, at) => first + at);
  return [
    ...ids(brokers, 1).map((id) => ({
      id,
      brokerHost: `n${id}`,
      controllerHost: isApart || id > controllers ? null : `c${id}`,
    })),
    ...ids(isApart ? controllers : 0, FIRST_LONE_ID).map((id) => ({
      id,
      brokerHost: null,
      controllerHost: sparesController ? CONTROLLER : `c${id}`,
    })),
  ];
}

function propertiesOf(
  identity: NodeIdentity,
  voting: readonly NodeIdentity[],
  options: WholeClusterOptions,
): Record<string, string> {
  const addressOf = ({ controllerHost }: NodeIdentity) => `${controllerHost}:${CONTROLLER_PORT}`;
  const listeners = {
    ...(identity.brokerHost !== null && { broker: `PLAINTEXT://${identity.brokerHost}:${PORT}` }),
    ...(identity.controllerHost !== null && { controller: `${LISTENER}://${addressOf(identity)}` }),
  };
  return {
    ...Object.fromEntries(
      Object.entries(options.hasDefaultTimeouts === true ? {} : TIMES).map(([name, value]) => [name, String(value)]),
    ),
    "node.id": String(identity.id),
    "process.roles": Object.keys(listeners).join(),
    listeners: Object.values(listeners).join(),
    "controller.listener.enable": "true", // else a combined node that is alone runs without a quorum
    "controller.listener.names": LISTENER,
    ...(options.hasChangeableVoters === true
      ? {
          "controller.quorum.bootstrap.servers": voting.map(addressOf).join(),
          "controller.quorum.auto.join.enable": "true",
        }
      : { "controller.quorum.voters": voting.map((each) => `${each.id}@${addressOf(each)}`).join() }),
    ...(options.fetchingBrokers?.includes(identity.id) === true && { "replica.stream.enable": "false" }),
    ...options.properties,
    ...options.propertiesOf?.(identity.id),
  };
}
