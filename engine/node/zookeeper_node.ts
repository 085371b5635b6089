/** The role of `millrace zookeeper` in startNode: the znodes, without a broker or a controller. */
import { connectPeer } from "../cluster/client/peer_security.ts";
import { formatDirectory } from "../cluster/metadata/log/format.ts";
import { makeDirectories } from "../cluster/store/held_directories.ts";
import { parseBrokerConfig } from "../core/config/broker_config.ts";
import type { PeerDemands } from "../core/config/peer_certificate.ts";
import { DataDirectoryError } from "../core/model/errors.ts";
import type { Disk } from "../io/disk.ts";
import { stateBytes } from "../io/memory_budget.ts";
import { StateMemory } from "../io/state_memory.ts";
import type { Platform } from "../io/platform.ts";
import { Lifetime } from "../io/async/lifetime.ts";
import { openTlsIdentity, tlsDialer } from "../io/runtime/tls.ts";
import { inspectDirectory } from "../storage/directory/directory_state.ts";
import { META_PROPERTIES_FILE } from "../storage/directory/meta_properties.ts";
import { ZNODE_LOG_DIRECTORY } from "../storage/log/directory_names.ts";
import { planData } from "../zookeeper/data_plan.ts";
import { findData, prepareData } from "../zookeeper/data_start.ts";
import { checkPort } from "../zookeeper/server/listening.ts";
import type { Port } from "../zookeeper/server/listening.ts";
import { PeerServer } from "../zookeeper/server/peer_server.ts";
import { ENSEMBLE_ID } from "../zookeeper/stored_znodes.ts";
import type { ZooConfig } from "../zookeeper/zoo_cfg.ts";
import { holdForController } from "./cluster_roles.ts";
import type { ControllerDirectory } from "./cluster_roles.ts";
import type { Node, ZooKeeperOptions } from "./node.ts";
import { ZnodeService } from "./znode_service.ts";
import type { ZnodePlace } from "./znode_service.ts";

const SILENCE_MS_MAX = 2_000;
/** The voter's address of a single server, which does not listen there. */
const NOT_LISTENING = { host: "127.0.0.1", port: 2888 };

export function zooKeeperDirectory({ logDir }: ZooConfig): string {
  return `${logDir}/millrace`;
}

/** Throws DataDirectoryError or UsageError, and leaves nothing open then. */
export async function startZooKeeper(platform: Platform, options: ZooKeeperOptions): Promise<Node> {
  const { logger, zookeeper: zoo } = options;
  const dir = zooKeeperDirectory(zoo);
  const peerPort = peerPortOf(zoo);
  const disk = platform.diskOf(dir);
  const net = platform.netOf("controller");
  const lifetime = new Lifetime(platform.clock);
  const connect = peerConnector(platform, zoo, lifetime);
  const found = findData(disk, zoo);
  // A port in use often means that ZooKeeper still writes the data that would be imported. The check listens for a
  // moment, which a script that waits for the port takes for the server, so other starts go without it.
  if (found.version2Zxid !== 0) {
    for (const port of peerPort === null ? zoo.ports : [...zoo.ports, peerPort]) checkPort(net, port);
  }
  const plan = planData(found, zoo);
  const directory = holdDirectory(platform, disk, options);
  const { held } = directory;
  const stops: (() => Promise<boolean | void>)[] = [];
  const stop = async (): Promise<boolean> => {
    let isWhole = true;
    for (const step of stops) isWhole = (await step()) !== false && isWhole;
    lifetime.stop();
    return directory.close(isWhole);
  };
  try {
    prepareData({ disk: held.environment.disk, clock: platform.clock, logger, zoo }, found, plan);
    // No other kind of state shares this process.
    const limits = { bytesOf: () => stateBytes(null), advice: "give the server more memory" };
    const place = {
      ...held,
      logger,
      dir,
      clusterId: `${ENSEMBLE_ID}-znodes`,
      nodeId: zoo.id,
      voters: peerPort === null ? new Map([[zoo.id, NOT_LISTENING]]) : zoo.servers,
      mayFound: plan !== "copy",
      listenerName: "CONTROLLER",
      connect,
    };
    const service = new ZnodeService(platform, zoo, place, new StateMemory(limits, platform.clock, logger));
    stops.push(() => service.stop());
    if (peerPort !== null) {
      const self = { clusterId: ENSEMBLE_ID, nodeId: zoo.id };
      const peers = new PeerServer({ net, logger, self, clock: platform.clock, quorum: service.voter });
      stops.push(() => peers.stop());
      peers.listen(peerPort);
    }
    const addresses = service.start();
    directory.useThreads();
    let stopped: Promise<boolean> | null = null;
    return {
      clusterId: ENSEMBLE_ID,
      nodeId: zoo.id,
      broker: null,
      controller: null,
      member: null,
      znodes: { service, addresses, fault: null },
      ready: Promise.resolve(),
      ended: service.voter.failed.catch((error: Error) => ({ kind: "excluded", error })),
      stop: () => (stopped ??= stop()),
    };
  } catch (error) {
    if (stops.length === 0) directory.abandon();
    else await stop();
    throw error;
  }
}

function peerPortOf(zoo: ZooConfig): Port | null {
  const own = zoo.servers.get(zoo.id);
  if (own === undefined) return null;
  const host = zoo.listensEverywhere ? "" : own.host;
  return { host, port: own.port, tls: zoo.quorumTls, peerDemands: peerDemandsIn(zoo) };
}

function peerDemandsIn({ id, quorumTls, servers }: ZooConfig): PeerDemands {
  const host = quorumTls?.verifiesHostname === true ? (servers.get(id)?.host ?? null) : null;
  return { host, isServer: true, isClient: quorumTls?.clientAuth !== "none" };
}

/** Throws UsageError for key stores that cannot be read. */
function peerConnector(platform: Platform, zoo: ZooConfig, lifetime: Lifetime): ZnodePlace["connect"] {
  const { id, quorumTls } = zoo;
  const peerDemands = (): PeerDemands => peerDemandsIn(zoo);
  const dialer =
    quorumTls === null
      ? platform.dialerOf("controller")
      : tlsDialer(openTlsIdentity(quorumTls.settings, { peerDemands }), quorumTls.verifiesHostname);
  const peer = { clientId: `znodes-${id}`, clock: platform.clock, dialer, lifetime, answerMsMax: SILENCE_MS_MAX };
  return (address) => connectPeer({ ...address, ...peer, clusterId: ENSEMBLE_ID }, {});
}

/** It is a data directory with default settings, so that `check`, `backup` and `restore` work on it. */
function holdDirectory(platform: Platform, disk: Disk, options: ZooKeeperOptions): ControllerDirectory {
  const { logger, zookeeper: zoo } = options;
  const dir = zooKeeperDirectory(zoo);
  makeDirectories(disk, dir);
  if (!disk.exists(`${dir}/${META_PROPERTIES_FILE}`) && !disk.exists(`${dir}/${ZNODE_LOG_DIRECTORY}`)) {
    formatDirectory({ ...platform, disk, dir, nodeId: zoo.id, clusterId: ENSEMBLE_ID });
  }
  const { meta } = inspectDirectory(disk, dir, { clusterId: ENSEMBLE_ID, nodeId: null });
  if (meta !== null && meta.nodeId !== zoo.id) {
    const advice = "correct myid and this server's line in zoo.cfg, or move that folder away if it is a clone";
    const problem = `${dir} belongs to server ${meta.nodeId}, and this is server ${zoo.id}`;
    throw new DataDirectoryError("FOREIGN", `${problem}: ${advice}`);
  }
  const { config } = parseBrokerConfig(new Map([["node.id", String(zoo.id)]]));
  return holdForController(platform, { config: config!, dirs: [dir], logger });
}
