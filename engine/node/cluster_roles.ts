/** The cluster roles of startNode: a broker joins its cluster, and a controller joins the quorum. */
import type { ClusterMember } from "../cluster/member/cluster_member.ts";
import { clusterIdOf, joinCluster } from "../cluster/member/join_cluster.ts";
import type { JoinOptions } from "../cluster/member/join_cluster.ts";
import { holdAll } from "../cluster/store/held_directories.ts";
import type { Store } from "../cluster/store/store.ts";
import { openIdentity } from "../cluster/store/store_start.ts";
import { clusterRole } from "../core/config/member_config.ts";
import { QUORUM_MISSING } from "../core/model/problem.ts";
import { within } from "../io/async/wait.ts";
import { ExpiryClock, stampingClock } from "../io/expiry_clock.ts";
import type { Platform } from "../io/platform.ts";
import { ControllerNode } from "./controller_node.ts";
import type { ControllerNodeOptions } from "./controller_node.ts";
import type { Node, NodeEnd, NodeOptions } from "./node.ts";
import { OwnSource } from "./own_source.ts";
import { storeOptionsOf } from "./store_options.ts";

/** A broker that its cluster has registered. */
export interface Membership {
  readonly store: Store;
  readonly member: ClusterMember;
  /** Null if this process has no controller role. */
  readonly controller: ControllerNode | null;
  readonly ended: Promise<NodeEnd>;
  /** Asks to be unfenced. Rejects if the node is excluded before. */
  enterService(): Promise<void>;
  /** Resolves when other brokers have taken over the leaderships, or on timeout. */
  handOver(waitMsMax: number): Promise<void>;
}

export async function join(platform: Platform, options: NodeOptions): Promise<Membership> {
  const { cancelled = new Promise<never>(() => {}), logger } = options;
  const expiry = new ExpiryClock(platform.clock, true);
  const clock = stampingClock(platform.clock, expiry);
  let controller = null as ControllerNode | null;
  options.startProblems?.add(() => controller?.problems() ?? []);
  const ownSource: JoinOptions["ownSource"] = (joining, clusterId, leader) => {
    const {
      directory: { runEnd },
      directoryId,
      environment,
    } = joining;
    controller = openController(platform, options, { clusterId, directoryId, environment, runEnd });
    return new OwnSource(controller, leader);
  };
  const { failed, member, store } = await joinCluster({
    ...storeOptionsOf(platform, options),
    clock,
    expiry,
    dialer: platform.dialerOf("broker"),
    hostName: platform.hostName,
    cancelled,
    startProblems: options.startProblems,
    ...(clusterRole(options.config) === "both" && { ownSource }),
  });
  store.problems.add(() => (member.isWithoutController ? [QUORUM_MISSING] : []));
  store.problems.add(() => controller?.problems() ?? []);
  store.problems.add(() => member.problems());
  store.onImage((image, { base }) => member.followBrokers(base, image));
  let isExcluded = false;
  const excluded = failed.catch((error: Error): NodeEnd => {
    isExcluded = true;
    return { kind: "excluded", error };
  });
  const isRemoved = () => !store.image.brokers.has(store.nodeId);
  const removed = new Promise<NodeEnd>((resolve) =>
    store.onImage(() => {
      const hasVote = controller?.quorum.controllers.has(store.nodeId) === true; // the quorum may need its vote
      if (isRemoved() && !hasVote) resolve({ kind: "removed" });
    }),
  );
  return {
    store,
    member,
    controller,
    ended: Promise.race([excluded, removed]),
    enterService() {
      const ready = Promise.race([member.ready(), failed]);
      ready.catch(() => {}); // `ended` also reports the failure
      return ready;
    },
    async handOver(waitMsMax) {
      if (isExcluded || isRemoved()) return;
      await within(clock, waitMsMax, member.leave(), () => {
        logger.warn("controlled shutdown timed out: the broker stops anyway");
      });
    },
  };
}

/** Starts a controller-only node. Throws DataDirectoryError or UsageError. */
export function startController(platform: Platform, options: NodeOptions): Node {
  const directory = holdForController(platform, options);
  try {
    const controller = openController(platform, options, directory.held);
    controller.start();
    directory.useThreads();
    let stopped: Promise<boolean> | null = null;
    return {
      clusterId: directory.held.clusterId,
      nodeId: options.config.nodeId,
      broker: null,
      controller,
      znodes: null,
      member: null,
      ready: Promise.resolve(),
      ended: controller.failed.catch((error: Error) => ({ kind: "excluded", error })),
      stop: () => (stopped ??= controller.stop().then((isWhole) => directory.close(isWhole))),
    };
  } catch (error) {
    directory.abandon();
    throw error;
  }
}

/** The identity and state of a data directory that this process has locked. */
export type Held = Pick<ControllerNodeOptions, "clusterId" | "directoryId" | "environment" | "runEnd">;

export interface ControllerDirectory {
  readonly held: Held;
  useThreads(): void;
  /** `isWhole` means that the logs were fully written. Resolves to whether the shutdown is clean. */
  close(isWhole: boolean): Promise<boolean>;
  abandon(): void;
}

/** The data directory of a node without a broker. Throws DataDirectoryError. */
export function holdForController(platform: Platform, options: NodeOptions): ControllerDirectory {
  const parts = storeOptionsOf(platform, options);
  const { config, dir, disk } = parts;
  const clusterId = clusterIdOf(disk, dir, config);
  const expected = { clusterId, nodeId: config.nodeId };
  const ioThreads = () => (config.isSetAnywhere("num.io.threads") ? config.number("num.io.threads") : null);
  const holding = { ...parts, hasPeers: true, expected, configNow: () => config };
  const { directory, environment, first } = holdAll(holding);
  try {
    const { directoryId } = openIdentity({ ...parts, directory: first, clusterId });
    return {
      held: { clusterId, directoryId, environment, runEnd: directory.runEnd },
      useThreads: () => disk.useThreads(ioThreads),
      async close(isWhole) {
        await directory.close(undefined, isWhole);
        return isWhole && !directory.hasCloseFailed;
      },
      abandon: () => directory.abandon(false),
    };
  } catch (error) {
    directory.abandon(false);
    throw error;
  }
}

function openController(platform: Platform, options: NodeOptions, held: Held): ControllerNode {
  const { clock, hostName, random } = platform;
  const {
    config,
    dirs: [dir],
    events,
    logger,
    requestMeter,
    znodes,
  } = options;
  const net = platform.netOf("controller");
  const dialer = platform.dialerOf("controller");
  const controller = new ControllerNode({
    ...held,
    clock,
    random,
    hostName,
    net,
    dialer,
    config,
    dir,
    logger,
    ...(requestMeter !== undefined && { requestMeter }),
    hasOtherQuorums: znodes !== undefined,
    tuning: options.tuning,
  });
  events?.controllerOpened?.(controller);
  return controller;
}
