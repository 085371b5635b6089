/**
 * A node that serves ZooKeeper's protocol. Its data directory is that of a controller, with the znodes in a
 * second quorum. In an ensemble, the controller's listener carries the requests of both.
 */
import { connectPeer, securityTowardsControllers } from "../cluster/client/peer_security.ts";
import { formatDirectory } from "../cluster/metadata/format.ts";
import { makeDirectories } from "../cluster/store/held_directories.ts";
import { hasMetadataFiles } from "../cluster/store/lost_metadata.ts";
import { parseBrokerConfig } from "../core/config/broker_config.ts";
import type { BrokerConfig } from "../core/config/broker_config.ts";
import { formatHostAndPort } from "../core/config/listener.ts";
import type { HostAndPort } from "../core/config/member_config.ts";
import { UsageError } from "../core/model/errors.ts";
import type { LeaderEpoch, Offset } from "../core/model/offsets.ts";
import type { Disk } from "../io/disk.ts";
import type { Logger } from "../io/logger.ts";
import type { Platform } from "../io/platform.ts";
import { META_PROPERTIES_FILE } from "../storage/directory/meta_properties.ts";
import { ZNODE_LOG_DIRECTORY } from "../storage/log/directory_names.ts";
import { ENSEMBLE_ID, writeTree } from "../zookeeper/stored_znodes.ts";
import { readVersion2 } from "../zookeeper/version2.ts";
import type { ZooConfig } from "../zookeeper/zoo_cfg.ts";
import { holdForController, openController } from "./cluster_roles.ts";
import type { NodeOptions } from "./node.ts";
import { ZnodeService, znodeQuorum } from "./znode_service.ts";

export interface ZooKeeperNode {
  /** In the order of the configuration's ports. */
  readonly addresses: readonly HostAndPort[];
  readonly dir: string;
  readonly service: ZnodeService;
  /** Rejects when the node cannot go on; its owner then calls `stop`. */
  readonly failed: Promise<never>;
  /** Resolves to false if the disk did not take all that a clean stop writes. */
  stop(): Promise<boolean>;
}

const LISTENER = "CONTROLLER";
const ANSWER_MS_MAX = 2_000;

/** Throws DataDirectoryError or UsageError, and leaves nothing open then. */
export async function startZooKeeper(
  platform: Platform,
  zoo: ZooConfig,
  logger: Logger,
): Promise<ZooKeeperNode> {
  const dir = `${zoo.logDir}/millrace`;
  const disk = platform.diskOf(dir);
  makeDirectories(disk, dir);
  if (!disk.exists(`${dir}/${META_PROPERTIES_FILE}`) && !disk.exists(`${dir}/${ZNODE_LOG_DIRECTORY}`)) {
    formatDirectory({ ...platform, disk, dir, nodeId: zoo.id, clusterId: ENSEMBLE_ID });
  }
  const options: NodeOptions = { config: controllerConfig(zoo), dirs: [dir], logger: problemsOnly(logger) };
  const directory = holdForController(platform, options);
  const stops: (() => Promise<boolean | void>)[] = [];
  const stop = async (): Promise<boolean> => {
    let isWhole = true;
    for (const step of stops) isWhole = (await step()) !== false && isWhole;
    return directory.close(isWhole);
  };
  try {
    const { held } = directory;
    importOnce(platform, held.environment.disk, zoo, dir, logger);
    const { clock } = platform;
    const dialer = platform.dialerOf("controller");
    const peer = { clientId: `znodes-${zoo.id}`, clock, dialer, answerMsMax: ANSWER_MS_MAX };
    const security = securityTowardsControllers(options.config);
    const service = new ZnodeService(platform, zoo, {
      ...held,
      logger,
      dir,
      clusterId: `${ENSEMBLE_ID}-znodes`,
      nodeId: zoo.id,
      cleanStop: held.wasCleanlyClosed,
      voters: serversOf(zoo),
      listenerName: LISTENER,
      connect: (address) => connectPeer({ ...address, ...peer }, security),
    });
    stops.push(() => service.stop());
    const secondQuorum = znodeQuorum(() => service);
    const controller =
      zoo.servers.size === 0 ? null : openController(platform, { ...options, secondQuorum }, held);
    if (controller !== null) stops.push(() => controller.stop());
    controller?.start();
    const addresses = service.start();
    directory.useThreads();
    let stopped: Promise<boolean> | null = null;
    const failed = Promise.race([service.voter.failed, ...(controller === null ? [] : [controller.failed])]);
    failed.catch(() => {}); // it is logged, whether or not somebody waits
    return { addresses, dir, service, failed, stop: () => (stopped ??= stop()) };
  } catch (error) {
    if (stops.length === 0) directory.abandon();
    else await stop();
    throw error;
  }
}

function serversOf({ id, servers }: ZooConfig): ReadonlyMap<number, HostAndPort> {
  // A server alone does not listen there.
  return servers.size > 0 ? servers : new Map([[id, { host: "127.0.0.1", port: 2888 }]]);
}

function controllerConfig(zoo: ZooConfig): BrokerConfig {
  const servers = serversOf(zoo);
  const own = servers.get(zoo.id)!;
  const { config, problems } = parseBrokerConfig(
    new Map(
      Object.entries({
        "process.roles": "controller",
        "node.id": String(zoo.id),
        "controller.listener.names": LISTENER,
        listeners: `${LISTENER}://${formatHostAndPort(zoo.listensEverywhere ? "" : own.host, own.port)}`,
        "controller.quorum.voters": Array.from(
          servers,
          ([id, { host, port }]) => `${id}@${formatHostAndPort(host, port)}`,
        ).join(),
      }),
    ),
  );
  if (config === null) throw new UsageError(`the lines server.N cannot be used: ${problems.join("; ")}`);
  return config;
}

/** ZooKeeper's data becomes the first snapshot. Its own files stay as they are. */
function importOnce({ clock }: Platform, disk: Disk, zoo: ZooConfig, dir: string, logger: Logger): void {
  const folder = `${dir}/${ZNODE_LOG_DIRECTORY}`;
  if (hasMetadataFiles(disk, folder)) return;
  const imported = readVersion2(disk, zoo.dataDir, zoo.logDir);
  if (imported === null) return;
  const { tree, zxid } = imported;
  makeDirectories(disk, folder);
  writeTree(disk, folder, tree, { endOffset: zxid as Offset, epoch: 1 as LeaderEpoch }, clock.wallMs());
  logger.info("imported ZooKeeper's data, without its sessions", {
    from: `${zoo.dataDir}/version-2`,
    znodes: tree.size,
  });
}

/** The metadata quorum of an ensemble is idle, and its elections concern nobody. */
function problemsOnly(logger: Logger): Logger {
  const debug: Logger["debug"] = (...line) => logger.debug(...line);
  return {
    debug,
    info: debug,
    warn: (...line) => logger.warn(...line),
    error: (...line) => logger.error(...line),
  };
}
