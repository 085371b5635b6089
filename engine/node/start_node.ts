import { makeDirectories } from "../cluster/store/held_directories.ts";
import type { Store } from "../cluster/store/store.ts";
import { openAlone } from "../cluster/store/store_opening.ts";
import { clusterRole } from "../core/config/member_config.ts";
import { UsageError } from "../core/model/errors.ts";
import type * as Databases from "../database/server/database_server.ts";
import type { Platform } from "../io/platform.ts";
import type * as Registries from "../registry/registry.ts";
import { Broker } from "../server/kafka/broker.ts";
import { furtherSlots } from "../storage/directory/machine_directory.ts";
import type * as ClusterRoles from "./cluster_roles.ts";
import type { Membership } from "./cluster_roles.ts";
import type * as Growths from "./growth.ts";
import type * as HostedRegistry from "./hosted_registry.ts";
import type * as HostedZnodes from "./hosted_znodes.ts";
import type { Node, NodeEnd, NodeOptions, ZooKeeperOptions } from "./node.ts";
import { storeOptionsOf } from "./store_options.ts";
import type * as ZooKeeperNode from "./zookeeper_node.ts";

/**
 * Starts a node in the roles that its configuration gives it. The command line, the library, the test kit and
 * the simulation all start and stop nodes here.
 *
 *   start   data directories -> [controller] -> [registration] -> store -> listeners -> [services], [unfenced]
 *   stop    [znodes] -> [leaderships handed over] -> [no more heartbeats] -> listeners -> store, [controller]
 *
 * Resolves when the node listens. Rejects with DataDirectoryError, KafkaError or UsageError, with one line
 * that says what to do, and leaves nothing open then.
 */
export async function startNode(platform: Platform, options: NodeOptions | ZooKeeperOptions): Promise<Node> {
  if ("zookeeper" in options) {
    return (require("./zookeeper_node.ts") as typeof ZooKeeperNode).startZooKeeper(platform, options);
  }
  refuseUnsupervised(platform, options);
  if (options.znodes === undefined) return startWithRegistry(platform, options);
  if (clusterRole(options.config) === "broker") {
    throw new UsageError("--zookeeper-port: the znodes live on controllers, and this node is only a broker");
  }
  const { withZnodes } = require("./hosted_znodes.ts") as typeof HostedZnodes;
  return withZnodes(platform, options, options.znodes, await startWithRegistry(platform, options));
}

/** A machine's first broker must not serve its part of the data while nobody starts the others. */
function refuseUnsupervised(platform: Platform, { config, dirs: [dir], mayGrow }: NodeOptions): void {
  if (mayGrow === true) return; // `millrace serve` has planned the machine
  const advice = "only `millrace serve --brokers` runs several brokers";
  if (config.text("machine.brokers") !== "1" || config.isSet("machine.slot")) {
    throw new UsageError(`${advice}: leave out machine.brokers and machine.slot`);
  }
  if (furtherSlots(platform.diskOf(dir), dir).length > 0) throw new UsageError(`${dir} has several brokers: ${advice}`);
}

async function startWithRegistry(platform: Platform, options: NodeOptions): Promise<Node> {
  if (options.registry === undefined) return startKafkaRoles(platform, options);
  if (options.openStore === undefined && clusterRole(options.config) === "controller") {
    throw new UsageError("--registry-port: brokers serve the schema registry, and this node is only a controller");
  }
  const { withRegistry } = require("./hosted_registry.ts") as typeof HostedRegistry;
  return withRegistry(platform, options, options.registry, await startKafkaRoles(platform, options));
}

function makeRegistry({ codecs, logger, recordClock: clock, store }: Broker): Registries.Registry {
  return new (require("../registry/registry.ts") as typeof Registries).Registry({ clock, codecs, logger, store });
}

export function makeDatabase(broker: Broker): Databases.DatabaseServer {
  return new (require("../database/server/database_server.ts") as typeof Databases).DatabaseServer(broker);
}

async function startKafkaRoles(platform: Platform, options: NodeOptions): Promise<Node> {
  const role = options.openStore === undefined ? clusterRole(options.config) : "alone";
  if (role === "controller") return clusterRoles().startController(platform, options);
  const membership = role === "alone" ? null : await clusterRoles().join(platform, options);
  const store = membership?.store ?? (await (options.openStore?.() ?? openOwnStore(platform, options)));
  try {
    options.events?.storeOpened?.(store);
    const { clock, codecs, random } = platform;
    const net = platform.netOf("broker");
    const broker = Broker.start(store, { ...options, clock, codecs, random, net, makeRegistry, makeDatabase });
    const mayGrow = membership === null && options.mayGrow === true;
    return brokerNode(broker, membership, mayGrow ? expectOthers(platform, options, broker) : null, options);
  } catch (error) {
    membership?.member.stop();
    await store.close();
    throw error;
  }
}

function openOwnStore(platform: Platform, options: NodeOptions): Promise<Store> {
  const parts = storeOptionsOf(platform, options);
  makeDirectories(parts.disk, parts.dir);
  return openAlone({ ...parts, dir: parts.disk.realPath(parts.dir) });
}

interface Expecting {
  readonly ended: Promise<NodeEnd>;
  stop(): void;
}

/** Loads the growth module lazily, because most nodes never get peers. */
function expectOthers(platform: Platform, options: NodeOptions, broker: Broker): Expecting {
  const { promise: ended, resolve } = Promise.withResolvers<NodeEnd>();
  let growth: Growths.Growth | undefined;
  const load = () =>
    (growth ??= new (require("./growth.ts") as typeof Growths).Growth(
      { ...options, net: platform.netOf("controller") },
      broker,
      (config) => resolve({ kind: "growing", config }),
    ));
  broker.openToOthers = (wish) => load().open(wish);
  if (options.config.listeners.controllers.length > 0) load().watchControllerPort();
  return { ended, stop: () => growth?.stop() };
}

function brokerNode(
  broker: Broker,
  membership: Membership | null,
  growth: Expecting | null,
  { events }: NodeOptions,
): Node {
  const { store } = broker;
  let stopped: Promise<boolean> | null = null;
  const stop = async (handOverMsMax: number): Promise<boolean> => {
    growth?.stop();
    if (membership !== null && handOverMsMax > 0) await membership.handOver(handOverMsMax);
    membership?.member.stop();
    await broker.stop();
    events?.storeClosing?.(store);
    await store.close();
    return !store.hasCloseFailed;
  };
  return {
    clusterId: store.clusterId,
    nodeId: store.nodeId,
    broker,
    controller: membership?.controller ?? null,
    znodes: null,
    member: membership?.member ?? null,
    ready: membership?.enterService() ?? Promise.resolve(),
    ended: (membership ?? growth)?.ended ?? new Promise(() => {}),
    stop: (handOverMsMax = 0) => (stopped ??= stop(handOverMsMax)),
  };
}

/** Loads the cluster modules lazily, so that a single node starts without them. */
function clusterRoles(): typeof ClusterRoles {
  return require("./cluster_roles.ts") as typeof ClusterRoles;
}
