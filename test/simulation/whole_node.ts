/** The node that `millrace serve` runs, under a supervisor that restarts it when it fails. */
import type { Uuid } from "../../engine/core/base/uuid.ts";
import { SimulatedClock } from "../support/simulated/time_simulated.ts";
import { formatDirectory } from "../../engine/cluster/metadata/log/format.ts";
import type { ControlRecord } from "../../engine/cluster/raft/log/raft_batch.ts";
import type { Tuning } from "../../engine/cluster/store/tuning.ts";
import type { BrokerConfig } from "../../engine/core/config/broker_config.ts";
import type { MetadataQuorum } from "../../engine/cluster/quorum/metadata_quorum.ts";
import type { SimulatedObjectClient } from "../support/simulated/objects_simulated.ts";
import { WatchedClock } from "./watched_clock.ts";
import { endOfTick } from "../../engine/io/async/turn.ts";
import type { NodeRole } from "../../engine/io/platform.ts";
import type { ControllerNode } from "../../engine/node/controller_node.ts";
import { startNode } from "../../engine/node/start_node.ts";
import { formatMetaProperties } from "../../engine/storage/directory/meta_properties.ts";
import { numberedId } from "../support/images.ts";
import { DATA_DIR, NOW } from "../support/log_harness.ts";
import { CLUSTER_ID, SECOND_DIR } from "./cluster.ts";
import { bootstrapWith } from "./feature_levels.ts";
import { Machine } from "./machine.ts";
import type { Life, MachineOptions } from "./machine.ts";
import type { World } from "./world.ts";

/** The broker and the controller of one process have separate addresses, so their links can fail independently. */
export interface NodeIdentity {
  readonly id: number;
  readonly brokerHost: string | null;
  readonly controllerHost: string | null;
}

export interface WholeNodeOptions extends MachineOptions {
  readonly identity: NodeIdentity;
  readonly config: BrokerConfig;
  readonly tuning?: Tuning;
  readonly metadataVersion?: number | undefined;
  readonly hasSecondDirectory?: boolean;
  /** Called after the controller has read its directory, and before it contacts any peer. */
  readonly opened: (node: WholeNode, quorum: MetadataQuorum) => void;
  /** Called when the process exits with an error. */
  readonly gaveUp: (node: WholeNode, error: Error) => void;
}

const RESTART_MS = 1_000;
const HAND_OVER_MS_MAX = 5_000;

export class WholeNode extends Machine {
  readonly identity: NodeIdentity;
  directoryId!: Uuid;
  /** The object store that the next start uses. */
  bucket = this.world.bucket;
  /** Overrides the initial config from the next start on. */
  config: BrokerConfig | null = null;
  /** Set while a controller runs on this node. */
  controller: ControllerNode | null = null;
  readonly #options: WholeNodeOptions;
  /** Simulates SIGTERM. Set while the node is in service. */
  #signal: (() => void) | null = null;
  #ended = Promise.withResolvers<void>();

  constructor(world: World, options: WholeNodeOptions) {
    const { brokerHost, controllerHost, id } = options.identity;
    super(
      world,
      id,
      [brokerHost, controllerHost].filter((host) => host !== null),
      options,
    );
    this.identity = options.identity;
    this.#options = options;
  }

  get quorum(): MetadataQuorum | null {
    return this.controller?.quorum ?? null;
  }

  override get isRunning(): boolean {
    return this.#signal !== null;
  }

  /** Formats a new disk. `controls` holds the initial voters of a dynamic quorum. */
  format(directoryId: Uuid, controls: readonly ControlRecord[] = []): void {
    const disk = (this.disk = this.newDisk());
    this.directoryId = directoryId;
    disk.makeDirectory(DATA_DIR);
    const parts = { disk, clock: new SimulatedClock(this.world.time, NOW), random: this.world.random("format") };
    formatDirectory({ ...parts, controls, directoryId, dir: DATA_DIR, nodeId: this.id, clusterId: CLUSTER_ID });
    if (this.#options.metadataVersion !== undefined) bootstrapWith(disk, this.#options.metadataVersion);
    disk.settle();
    if (this.#options.hasSecondDirectory !== true || this.identity.brokerHost === null) return;
    this.secondDisk = this.newDisk();
    const meta = { clusterId: CLUSTER_ID, nodeId: this.id, directoryId: numberedId(this.id + 60) };
    this.secondDisk.install(`${SECOND_DIR}/meta.properties`, formatMetaProperties(meta, 0));
  }

  /** Returns what puts the node's volume back as it is now. */
  takeSnapshot(): () => void {
    const snapshot = { directoryId: this.directoryId, disk: this.disk.kill() };
    return () => this.copyDiskOf(snapshot, "snapshot");
  }

  copyDiskOf(
    { directoryId, disk: original }: Pick<WholeNode, "directoryId" | "disk">,
    kind: "files" | "snapshot",
  ): void {
    const from = original.kill();
    const to = (this.disk = this.newDisk());
    const copy = (dir: string): void => {
      to.makeDirectory(dir);
      for (const { isDirectory, name } of from.listEntries(dir)) {
        if (isDirectory) copy(`${dir}/${name}`);
        else to.install(`${dir}/${name}`, from.readAll(`${dir}/${name}`)!);
      }
    };
    copy(DATA_DIR);
    to.settle();
    to.copies = from.copies + Number(kind === "files");
    to.mounts = from.mounts + 1;
    this.directoryId = directoryId;
  }

  start(): Promise<void> {
    if (this.isUp) return Promise.resolve(); // the supervisor was quicker
    const life = this.begin();
    const ready = Promise.withResolvers<void>();
    const untilSignal = () =>
      new Promise<void>((resolve) => {
        if (life.isAlive()) this.#signal = resolve;
        ready.resolve();
      });
    const served = this.#serve(life, untilSignal);
    served.then(
      () => life.isAlive() && this.kill(),
      (error: Error) => life.isAlive() && this.#giveUp(error),
    );
    return ready.promise;
  }

  stop(): Promise<void> {
    this.#signal!();
    return this.#ended.promise;
  }

  protected override gone(): void {
    super.gone();
    this.controller = this.#signal = null;
    this.#ended.resolve();
    this.#ended = Promise.withResolvers();
  }

  #giveUp(error: Error): void {
    this.#options.gaveUp(this, error);
    this.kill();
    this.world.time.after(RESTART_MS, () => void this.start());
  }

  async #serve(life: Life, untilSignal: () => Promise<void>): Promise<void> {
    const { at, isAlive, parts } = life;
    const { brokerHost, controllerHost } = this.identity;
    const netOf = (role: NodeRole) => at((role === "broker" ? brokerHost : controllerHost)!);
    const { disk, secondDisk } = this;
    const diskOf = (dir: string) => (dir === SECOND_DIR ? secondDisk! : disk);
    const objects = this.bucket.clientOf(this.name, parts.clock);
    const clock = new WatchedClock(parts.clock);
    const node = await startNode(
      { ...parts, clock, hostName: this.name, diskOf, netOf, dialerOf: netOf, objects },
      {
        config: this.config ?? this.#options.config,
        dirs: secondDisk === null ? [DATA_DIR] : [DATA_DIR, SECOND_DIR],
        logger: parts.logger,
        tuning: this.#options.tuning,
        events: {
          controllerOpened: (controller) => {
            if (!isAlive()) return;
            this.controller = controller;
            this.#options.opened(this, controller.quorum);
          },
          storeOpened: (store) => {
            if (!isAlive()) throw new Error("this process is dead");
            this.store = store;
            this.watch.opened(store, disk);
          },
          storeClosing: (store) => isAlive() && this.watch.closing(store),
        },
      },
    );
    if (!isAlive()) return node.member?.stop();
    this.member = node.member;
    this.broker = node.broker;
    try {
      const end = await Promise.race([node.ready.then(untilSignal), node.ended]);
      if (end !== undefined) throw end.kind === "excluded" ? end.error : new Error(`the node has ended: ${end.kind}`);
    } finally {
      await node.stop(HAND_OVER_MS_MAX);
    }
    await endOfTick(parts.clock);
    if (isAlive()) this.#checkNothingRemains(clock, objects);
  }

  /** A task can only continue when a timer, a socket, the disk or the object store wakes it, so none may be pending. */
  #checkNothingRemains(clock: WatchedClock, objects: SimulatedObjectClient): void {
    const remains = [
      ...clock.pending(),
      ...this.hosts.flatMap((host) => this.world.network.openSocketsOf(host)),
      ...this.pendingDiskCalls(),
      ...objects.pendingCalls(),
    ];
    if (remains.length > 0) throw new Error(`${this.name} has stopped, but these remain:\n${remains.join("\n")}`);
  }
}
