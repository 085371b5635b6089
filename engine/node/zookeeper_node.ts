/**
 * A node that serves ZooKeeper's protocol. Its data directory is that of a controller, with the znodes in a
 * second quorum. In an ensemble, the controller's listener carries the requests of both.
 */
import { connectPeer, securityTowardsControllers } from "../cluster/client/peer_security.ts";
import { formatDirectory } from "../cluster/metadata/format.ts";
import { batchesOfSource, snapshotFileName } from "../cluster/metadata/snapshot.ts";
import { makeDirectories } from "../cluster/store/held_directories.ts";
import { parseBrokerConfig } from "../core/config/broker_config.ts";
import type { BrokerConfig } from "../core/config/broker_config.ts";
import { formatHostAndPort } from "../core/config/listener.ts";
import type { HostAndPort } from "../core/config/member_config.ts";
import { UsageError } from "../core/model/errors.ts";
import type { LeaderEpoch, Offset } from "../core/model/offsets.ts";
import { produceRequest, produceResponse } from "../core/wire/api/00_produce.ts";
import { findApi } from "../core/wire/apis.ts";
import type { Disk } from "../io/disk.ts";
import type { Logger } from "../io/logger.ts";
import type { Platform } from "../io/platform.ts";
import { scans } from "../io/scans.ts";
import { sharedApi } from "../server/kafka/call.ts";
import { META_PROPERTIES_FILE } from "../storage/directory/meta_properties.ts";
import { ZNODE_LOG_DIRECTORY } from "../storage/log/directory_names.ts";
import { snapshotRecords } from "../zookeeper/quorum/snapshot_records.ts";
import { ZnodeState } from "../zookeeper/quorum/znode_state.ts";
import { ZnodeVoter } from "../zookeeper/quorum/znode_voter.ts";
import { ZooServer } from "../zookeeper/server/zoo_server.ts";
import { readVersion2 } from "../zookeeper/version2.ts";
import type { ZooConfig } from "../zookeeper/zoo_cfg.ts";
import { holdForController, openController } from "./cluster_roles.ts";
import type { Held } from "./cluster_roles.ts";
import type { NodeOptions } from "./node.ts";

export interface ZooKeeperNode {
  /** In the order of the configuration's ports. */
  readonly addresses: readonly HostAndPort[];
  readonly dir: string;
  readonly state: ZnodeState;
  /** Rejects when the node cannot go on; its owner then calls `stop`. */
  readonly failed: Promise<never>;
  /** Resolves to false if the disk did not take all that a clean stop writes. */
  stop(): Promise<boolean>;
}

/** zoo.cfg names no cluster, so all ensembles have this id. */
const CLUSTER_ID = "ZooKeeperOnMillraceAAA";
const ZNODES_ID = `${CLUSTER_ID}-znodes`;
const LISTENER = "CONTROLLER";
const MIB = 1024 * 1024;

/** Small segments, because a start reads them whole. Only the newest snapshot is kept. */
const LOG_SETTINGS = {
  segmentBytes: 16 * MIB,
  segmentMs: 7 * 86_400_000,
  snapshotBytes: 16 * MIB,
  waitsForOwnSize: true,
  snapshotIntervalMs: 3_600_000,
  retentionBytes: 64 * MIB,
  retentionMs: -1,
};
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
    formatDirectory({ ...platform, disk, dir, nodeId: zoo.id, clusterId: CLUSTER_ID });
  }
  const options: NodeOptions = { config: controllerConfig(zoo), dirs: [dir], logger: problemsOnly(logger) };
  const directory = holdForController(platform, options);
  const stops: (() => Promise<boolean | void>)[] = [];
  const stop = async (): Promise<boolean> => {
    let isWhole = true;
    for (const step of stops.toReversed()) isWhole = (await step()) !== false && isWhole;
    return directory.close(isWhole);
  };
  try {
    importOnce(platform, directory.held.environment.disk, zoo, dir, logger);
    const state = new ZnodeState();
    const voter = openVoter(platform, { ...options, logger }, { zoo, state, held: directory.held });
    const produce = sharedApi(findApi(produceRequest.apiKey), produceRequest, produceResponse, (request) =>
      voter.produce(request),
    );
    const secondQuorum = { clusterId: ZNODES_ID, requests: voter.requests, apis: [produce] };
    const controller =
      zoo.servers.size === 0 ? null : openController(platform, options, { ...directory.held, secondQuorum });
    if (controller !== null) stops.push(() => controller.stop());
    const server = new ZooServer({
      ...platform,
      settings: zoo,
      net: platform.netOf("broker"),
      logger,
      state,
      voter,
    });
    stops.push(
      () => voter.close(),
      () => server.stop(),
    );
    const addresses = server.listen();
    controller?.start();
    voter.start();
    directory.useThreads();
    let stopped: Promise<boolean> | null = null;
    const failed = Promise.race([voter.failed, ...(controller === null ? [] : [controller.failed])]);
    failed.catch(() => {}); // it is logged, whether or not somebody waits
    return { addresses, dir, state, failed, stop: () => (stopped ??= stop()) };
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

function openVoter(
  { clock, dialerOf, random }: Platform,
  { config, dirs: [dir], logger }: NodeOptions,
  { held, state, zoo }: { readonly zoo: ZooConfig; readonly state: ZnodeState; readonly held: Held },
): ZnodeVoter {
  const peer = {
    clientId: `znodes-${zoo.id}`,
    clock,
    dialer: dialerOf("controller"),
    answerMsMax: ANSWER_MS_MAX,
  };
  const security = securityTowardsControllers(config);
  // Of a silent leader. Followers fetch at least twice a second.
  const fetchMs = Math.max(1_000, Math.min(2_000, zoo.tickMs));
  return new ZnodeVoter({
    ...held,
    clock,
    random,
    logger,
    dir,
    state,
    clusterId: ZNODES_ID,
    nodeId: zoo.id,
    cleanStop: held.wasCleanlyClosed,
    settings: LOG_SETTINGS,
    voters: serversOf(zoo),
    listenerName: LISTENER,
    quorum: {
      electionMs: 500,
      backoffMsMax: 500,
      fetchMs,
      retryMs: 20,
      fetchBytesMax: 4 * MIB,
      snapshotBytesMax: 4 * MIB,
    },
    sweepMs: zoo.sweepMs,
    reapMs: zoo.reapMs,
    connect: (address) => connectPeer({ ...address, ...peer }, security),
  });
}

/** ZooKeeper's data becomes the first snapshot. Its own files stay as they are. */
function importOnce({ clock }: Platform, disk: Disk, zoo: ZooConfig, dir: string, logger: Logger): void {
  const folder = `${dir}/${ZNODE_LOG_DIRECTORY}`;
  if (disk.exists(folder) && disk.list(folder).some((name) => /\.(log|checkpoint)$/.test(name))) return;
  const imported = readVersion2(disk, zoo.dataDir, zoo.logDir);
  if (imported === null) return;
  const { tree, zxid } = imported;
  const [epoch, nowMs] = [1 as LeaderEpoch, clock.wallMs()];
  const position = { offset: (zxid - 1) as Offset, epoch, timestamp: nowMs };
  const source = { position, controls: [], frames: () => snapshotRecords({ tree, sessions: new Map() }) };
  makeDirectories(disk, folder);
  const bytes = Buffer.concat([...batchesOfSource(source, nowMs, scans().crc32c)]);
  disk.replaceFile(`${folder}/${snapshotFileName({ endOffset: zxid as Offset, epoch })}`, bytes);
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
