/** Determines a node's cluster membership from its flags, its properties and its data directory. */
import { existsSync } from "node:fs";
import { hostname } from "node:os";
import type { BrokerConfig } from "../../core/config/broker_config.ts";
import { DataDirectoryError, UsageError } from "../../core/model/errors.ts";
import { isLoopback } from "../../core/config/listener.ts";
import { isMember, parseAddress, quorumPlace } from "../../core/config/member_config.ts";
import { controllerEndpoints } from "../../cluster/member/controller_endpoints.ts";
import { isSameData } from "../../core/base/same_data.ts";
import { isAnyHost } from "../../io/net.ts";
import { systemDisk } from "../../io/system/disk_system.ts";
import { networkAddresses } from "../../io/system/network_addresses.ts";
import { checkControllerLogin, configWith } from "../../node/member_settings.ts";
import { META_PROPERTIES_FILE } from "../../storage/directory/meta_properties.ts";
import { joinByFlags, joinByProperties } from "./join_flag.ts";
import { directoriesOf, knownCluster, metaOf, ensureFormatted } from "../../tools/shell/node_directory.ts";
import { checkPorts, controllerPortFlag, ownAddress } from "./node_start.ts";
import type { NodeStart } from "./node_start.ts";
import { returningAddress } from "./own_host.ts";
import { OPENED, memberStateProperties } from "../../node/member_state.ts";
import type { Properties } from "../../node/member_state.ts";
import { readMemberState, writeMemberState } from "../../node/member_state_file.ts";
import { takeLock } from "../../storage/directory/directory_lock.ts";
import { furtherSlots } from "../../storage/directory/machine_directory.ts";
import { LOCK_FILE } from "../../storage/log/directory_names.ts";

const CLUSTER_CONFIGS = ["process.roles", "controller.quorum.voters", "controller.quorum.bootstrap.servers"];

/** Returns the extra properties that the node needs, or null if none. Formats the directory of a new node. */
export async function placeOf(start: NodeStart): Promise<Properties | null> {
  const [dir] = directoriesOf(start.config);
  const path = `${dir}/${LOCK_FILE}`;
  // The flags of a second process must not replace the stored membership of the node that runs here.
  const lock = existsSync(path) ? takeLock(systemDisk({ readOnly: false }), dir, path) : null;
  try {
    return await resolvePlace(start);
  } finally {
    lock?.release();
  }
}

async function resolvePlace(start: NodeStart): Promise<Properties | null> {
  const { config, flags } = start;
  const target = flags.text("join");
  const set = CLUSTER_CONFIGS.find((name) => config.isSet(name));
  if (set !== undefined && flags.has("controller-port")) {
    throw new UsageError(`${set} is set: leave out --controller-port`);
  }
  if (target === undefined) {
    if (flags.has("replace")) throw new UsageError("--replace needs --join HOST:PORT: a node that runs");
    if (isMember(config)) return null;
    await refuseSecondCluster(start);
    return (await storedMembershipProperties(start)) ?? (isOneOfSeveral(config) ? OPENED : null);
  }
  if (flags.switch("adopt")) throw new UsageError("--adopt is for a node that is alone: leave it out");
  const address = parseAddress(target);
  if (address === null) throw new UsageError(`--join ${target}: write it as HOST:PORT`);
  if (set === undefined) return joinByFlags(start, address);
  if (isMember(config) || config.listeners.controllers.length > 0) return joinByProperties(start, address);
  throw new UsageError(`${set} is set: leave out --join`);
}

/** Handles a node that has joined or been joined before, or that `--controller-port` prepares for joins. */
async function storedMembershipProperties(start: NodeStart): Promise<Properties | null> {
  const { config, flags, net } = start;
  const dirs = directoriesOf(config);
  const before = readMemberState(systemDisk({ readOnly: true }), dirs[0]);
  const wanted = controllerPortFlag(flags);
  if (before === null && wanted === undefined) return null;
  const nodeId = metaOf(dirs[0])?.nodeId ?? config.nodeId;
  const { controllers, hasOthers, isBlank } = knownCluster(dirs[0], nodeId);
  const servers = before?.servers ?? [];
  const isFirst = servers.length === 0;
  if (isFirst && wanted === null) throw new UsageError("--controller-port none goes with --join only");
  // No other node joined, or all have left. A lost metadata log proves neither, and a further broker that the cluster
  // has removed registers again as long as it has its directory.
  const isAlone = !hasOthers && !isBlank && furtherSlots(systemDisk({ readOnly: true }), dirs[0]).length === 0;
  if (isFirst && wanted === undefined && isAlone) return null;
  const controllerPort = wanted === undefined ? before!.controllerPort : wanted;
  const address =
    before === null
      ? ownAddress(start, {})
      : await returningAddress(start, before.address, [...controllers, ...servers]);
  const membership = { address, controllerPort, servers };
  const properties = memberStateProperties(
    config,
    nodeId,
    isFirst ? membership : { ...membership, servers: [...controllers, ...servers] },
  );
  const member = configWith(config, properties);
  checkPorts(net, member);
  checkControllerLogin(member);
  if (before === null) ensureFormatted(dirs, { clusterId: null, nodeId });
  if (!isSameData(membership, before)) writeMemberState(systemDisk({ readOnly: false }), dirs[0], membership);
  return properties;
}

/** Keeps an unformatted directory from bootstrapping a new cluster when the properties name another controller. */
async function refuseSecondCluster({ config, net }: NodeStart): Promise<void> {
  const {
    servers: [server],
    voters,
  } = quorumPlace(config);
  const [own] = config.listeners.controllers;
  const [dir] = directoriesOf(config);
  if (server === undefined || own === undefined || voters.size > 0) return;
  if (existsSync(`${dir}/${META_PROPERTIES_FILE}`)) return;
  const advertised = controllerEndpoints(config, hostname())[0]!;
  if (server.host === advertised.host && server.port === advertised.port) return;
  const addresses = isAnyHost(own.host) ? networkAddresses() : await net.resolve(own.host);
  const isOwn = (address: string): boolean => addresses.includes(address) || isThisHost(address, own.host);
  if (server.port === own.port && (await net.resolve(server.host)).some(isOwn)) return;
  throw new UsageError(
    `controller.quorum.bootstrap.servers names another node, and ${dir} is not formatted: add --join HOST:PORT ` +
      "with a broker's address, or run `millrace format --no-initial-controllers --cluster-id ID --config FILE`",
  );
}

/** Properties that name at most one controller also fit a single node, so the stored metadata decides. */
function isOneOfSeveral(config: BrokerConfig): boolean {
  const [own] = controllerEndpoints(config, hostname());
  const [dir] = directoriesOf(config);
  try {
    if (own === undefined || metaOf(dir) === null) return false;
    const { hasOthers, isBlank } = knownCluster(dir, config.nodeId);
    const namesAnother = quorumPlace(config).servers.some(
      ({ host, port }) => port !== own.port || (host !== own.host && !isThisHost(host, own.host)),
    );
    return hasOthers || (isBlank && namesAnother);
  } catch (error) {
    if (error instanceof DataDirectoryError) return false; // opening the store repairs or reports it
    throw error;
  }
}

/** Nodes on one machine may use the same port on different loopback addresses. */
function isThisHost(host: string, ownHost: string): boolean {
  return isLoopback(host) && (!isLoopback(ownHost) || [host, ownHost].includes("localhost"));
}
