/** Several brokers in one world, and a controller whose metadata log commits at once. */
import { Client } from "../../engine/cluster/client/client.ts";
import { Controller } from "../../engine/cluster/controller/controller.ts";
import { SimulatedDisk } from "../../engine/io/simulated/disk_simulated.ts";
import { SILENT_LOGGER } from "../../engine/io/logger.ts";
import { SimulatedClock } from "../../engine/io/simulated/time_simulated.ts";
import { createLogEnvironment } from "../../engine/storage/segment/log_environment.ts";
import { formatMetaProperties } from "../../engine/storage/directory/meta_properties.ts";
import { minIsrRecords } from "../../engine/cluster/metadata/eligible_leaders.ts";
import type { MetadataImage } from "../../engine/cluster/metadata/image.ts";
import type { ImageDelta } from "../../engine/cluster/metadata/image_delta.ts";
import { featureLevelRecord } from "../../engine/cluster/metadata/image_records.ts";
import { MetadataLog } from "../../engine/cluster/metadata/metadata_log.ts";
import { parseBrokerConfig } from "../../engine/core/config/broker_config.ts";
import type { BrokerConfig } from "../../engine/core/config/broker_config.ts";
import { ErrorCode } from "../../engine/core/model/error_code.ts";
import { KafkaError } from "../../engine/core/model/errors.ts";
import { Broker } from "../../engine/server/kafka/broker.ts";
import { ClusterMember } from "../../engine/cluster/member/cluster_member.ts";
import type { ControllerLink, MemberSettings } from "../../engine/cluster/member/cluster_member.ts";
import { withDynamicConfigs } from "../../engine/cluster/store/served_topics.ts";
import { openMember } from "../../engine/cluster/store/store_opening.ts";
import { numberedId } from "../support/images.ts";
import { NOW } from "../support/log_harness.ts";
import { METADATA_SETTINGS } from "../support/store_harness.ts";
import { Machine } from "./machine.ts";
import type { Cluster, MachineOptions, Way } from "./machine.ts";
import { PlanningMetadata } from "./planning_metadata.ts";
import type { SendPlan } from "./planning_metadata.ts";
import { PORT, SimulatedCodecs, World } from "./world.ts";

export const CONTROLLER = "controller";
const CONTROLLER_ID = 100;
export const CLUSTER_ID = "c2ltdWxhdGVkLWNsdXN0ZQ";
const DATA_DIR = "/data";
const CALL_MS_MAX = 700;
/** Between two tries of a network that is cut. */
const LATE_MS = 100;
/** For a broker that asks another one. */
const ANSWER_MS_MAX = 5_000;

const FEATURES = {
  "metadata.version": 30, "group.version": 1, "transaction.version": 2, "eligible.leader.replicas.version": 1, "share.version": 1,
};

/** Short ones: a story of minutes is one of seconds then. */
export const MEMBER_SETTINGS: MemberSettings = {
  heartbeatMs: 400, lagMsMax: 2_000, waitMsMax: 1_000, minBytes: 1, answerBytesMax: 1 << 20, partitionBytesMax: 1 << 18, backoffMs: 200,
};
export const SESSION_MS = 1_500;

type Commit = readonly [image: MetadataImage, delta: ImageDelta];

export interface ClusterOptions extends MachineOptions {
  readonly brokers: number;
  /** Of every broker. */
  readonly properties?: Readonly<Record<string, string>>;
  /** Of an older cluster, which has no other feature; absent: today's levels. */
  readonly metadataVersion?: number | undefined;
  /** Every broker has a second data directory, on a disk of its own. */
  readonly hasSecondDirectory?: boolean;
}

export class SimulatedCluster implements Cluster {
  readonly world: World;
  readonly nodes: ClusterNode[];
  readonly controller: Controller;
  readonly #metadata: MetadataLog;
  readonly #followers = new Set<(commit: Commit) => void>();
  /** Called for each commit of the metadata, when it is committed. */
  onCommit: (image: MetadataImage, delta: ImageDelta) => void = () => {};

  constructor(world: World, options: ClusterOptions) {
    this.world = world;
    const clock = new SimulatedClock(world.time, NOW);
    const disk = new SimulatedDisk();
    disk.makeDirectory(DATA_DIR);
    const logger = options.logger?.(CONTROLLER) ?? SILENT_LOGGER;
    const random = world.random(CONTROLLER);
    const environment = createLogEnvironment({ disk, clock, random, codecs: new SimulatedCodecs() });
    this.#metadata = MetadataLog.open({
      environment, logger, dir: DATA_DIR, nodeId: CONTROLLER_ID, cleanStop: false, check: () => {}, settings: METADATA_SETTINGS,
    });
    this.#metadata.onCommit((image, delta) => {
      this.onCommit(image, delta);
      for (const follow of this.#followers) follow([image, delta]);
    });
    this.#metadata.lead();
    const config = configFrom(options.properties ?? {});
    const levels = options.metadataVersion === undefined ? FEATURES : { "metadata.version": options.metadataVersion };
    const features = Object.entries(levels).map(([name, level]) => featureLevelRecord(name, level));
    world.wait(this.#metadata.append(features));
    world.wait(this.#metadata.append(minIsrRecords(this.#metadata.latest, config)));
    this.controller = new Controller({
      metadata: this.#metadata, clusterId: CLUSTER_ID, clock, random, logger,
      configOf: (image) => withDynamicConfigs(config, image),
      settings: { sessionMs: SESSION_MS, balanceMs: 3_000, uncleanMs: 10_000 },
    });
    this.controller.start();
    this.nodes = Array.from({ length: options.brokers }, (_, index) => new ClusterNode(this, index + 1, options));
  }

  get image(): MetadataImage {
    return this.#metadata.image;
  }

  get machines(): readonly Machine[] {
    return this.nodes;
  }

  ways(from: string, to: string): readonly Way[] {
    return [[from, to]];
  }

  startAll(): void {
    const started = this.nodes.map((node) => node.start());
    this.world.wait(Promise.all(started));
  }

  /** A question to the controller and its answer, each on its way for a while, or lost. */
  ask<Answer>(from: string, question: () => Promise<Answer>, isAlive: () => boolean): Promise<Answer> {
    const { promise, reject, resolve } = Promise.withResolvers<Answer>();
    const { network, time } = this.world;
    const giveUp = time.after(CALL_MS_MAX, () => {
      reject(new KafkaError(ErrorCode.REQUEST_TIMED_OUT, "the controller does not respond"));
    });
    const answer = (settle: () => void): void => {
      time.after(network.latencyMs(), () => {
        if (network.isCut(CONTROLLER, from)) return; // and lost
        giveUp();
        settle();
      });
    };
    const arrive = (): void => {
      // Sent is sent: it gets there once the network is mended, be it given up by then.
      if (network.isCut(from, CONTROLLER)) return isAlive() ? void time.after(LATE_MS, arrive) : undefined;
      question().then((value) => answer(() => resolve(value)), (error: Error) => answer(() => reject(error)));
    };
    time.after(network.latencyMs(), arrive);
    return promise;
  }

  /** Every commit gets there, in order, however long it takes. */
  async follow(
    name: string,
    ask: SendPlan,
    isAlive: () => boolean,
  ): Promise<PlanningMetadata> {
    const { network, time } = this.world;
    while (network.isCut(name, CONTROLLER)) await new Promise<void>((resolve) => time.after(LATE_MS, resolve));
    const followed = new PlanningMetadata(this.image, ask);
    const queue: Commit[] = [];
    let isUnderWay = false;
    const next = (): void => {
      isUnderWay = queue.length > 0;
      if (!isUnderWay) return;
      time.after(network.latencyMs(), () => {
        if (!isAlive()) return;
        if (network.isCut(CONTROLLER, name)) return void time.after(LATE_MS, next);
        followed.take(...queue.shift()!);
        next();
      });
    };
    const take = (commit: Commit): void => {
      if (!isAlive()) return void this.#followers.delete(take);
      queue.push(commit);
      if (!isUnderWay) next();
    };
    this.#followers.add(take);
    return followed;
  }
}

export class ClusterNode extends Machine {
  readonly #cluster: SimulatedCluster;
  readonly #config: BrokerConfig;

  constructor(cluster: SimulatedCluster, id: number, options: ClusterOptions) {
    super(cluster.world, id, [`n${id}`], options);
    this.#cluster = cluster;
    const listeners = `PLAINTEXT://${this.name}:${PORT}`;
    this.#config = configFrom({ listeners, "advertised.listeners": listeners, "node.id": String(id), ...options.properties });
    if (options.hasSecondDirectory === true) {
      this.secondDisk = this.newDisk();
      format(this.disk, DATA_DIR, id, id + 50);
      format(this.secondDisk, SECOND_DIR, id, id + 60);
    }
  }

  async start(): Promise<void> {
    const cluster = this.#cluster;
    const { name } = this;
    const { at, isAlive, parts } = this.begin();
    const net = at(name);
    const { controller } = cluster;
    const ask = <Answer>(question: () => Promise<Answer>) =>
      (isAlive() ? cluster.ask(name, question, isAlive) : new Promise<Answer>(() => {}));
    const link: ControllerLink = {
      registerBroker: (registration) => ask(() => controller.registerBroker(registration)),
      heartbeat: (heartbeat) => ask(() => controller.heartbeat(heartbeat)),
      alterPartitions: (...asked) => ask(() => controller.alterPartitions(...asked)),
    };
    const member = new ClusterMember({
      ...parts, nodeId: this.id, clusterId: CLUSTER_ID, rack: null, controller: link, settings: MEMBER_SETTINGS,
      endpoints: [{ name: "PLAINTEXT", host: name, port: PORT, securityProtocol: 0 }],
      features: Object.entries(FEATURES).map(([feature, level]) =>
        ({ name: feature, minSupportedVersion: feature === "metadata.version" ? 7 : 0, maxSupportedVersion: level })),
      followMetadata: () => cluster.follow(name, (plan) => ask(() => controller.change(plan)), isAlive),
      connect: (brokerId) => Client.connect({
        host: `n${brokerId}`, port: PORT, clientId: `broker-${this.id}`, clock: parts.clock, dialer: net, answerMsMax: ANSWER_MS_MAX,
      }),
    });
    this.member = member;
    const { disk } = this;
    const others = this.secondDisk === null ? [] : [{ dir: SECOND_DIR, disk: this.secondDisk }];
    const options = { ...parts, dir: DATA_DIR, config: this.#config, disk, others, clusterId: CLUSTER_ID };
    const store = await openMember(options, (joining) => member.join(joining));
    if (!isAlive()) return; // killed meanwhile
    this.store = store;
    this.watch.opened(store);
    this.broker = Broker.start(store, { ...parts, net });
    await member.ready();
  }

  async stop(): Promise<void> {
    await this.member!.leave();
    await this.broker!.stop();
    this.watch.closing(this.store!);
    await this.store!.close();
    this.gone();
  }
}

export const SECOND_DIR = "/second";

function format(disk: SimulatedDisk, dir: string, nodeId: number, directory: number): void {
  const meta = { clusterId: CLUSTER_ID, nodeId, directoryId: numberedId(directory) };
  disk.install(`${dir}/meta.properties`, formatMetaProperties(meta, 0));
}

export function configFrom(properties: Readonly<Record<string, string>>): BrokerConfig {
  const { config, problems } = parseBrokerConfig(new Map(Object.entries(properties)));
  if (config === null) throw new Error(problems.join("\n"));
  return config;
}
