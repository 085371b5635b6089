/** `serve --join HOST:PORT`: a new node discovers the cluster through one of its brokers. */
import { hostname } from "node:os";
import type { Uuid } from "../../core/base/uuid.ts";
import { ConnectionLost } from "../../cluster/client/connection_lost.ts";
import { refuseError } from "../../cluster/client/coordinators.ts";
import { securityTowardsBrokers, securityTowardsControllers } from "../../cluster/client/peer_security.ts";
import { SystemRandom } from "../../io/random.ts";
import { newDirectoryId } from "../../cluster/metadata/log/format.ts";
import { registeredFeatures } from "../../cluster/metadata/plans/machines.ts";
import type { BrokerConfig } from "../../core/config/broker_config.ts";
import { ErrorCode } from "../../core/model/error_code.ts";
import { KafkaError, UsageError } from "../../core/model/errors.ts";
import { formatHostAndPort, isLoopback, parseListener } from "../../core/config/listener.ts";
import { FIRST_SLOT } from "../../core/config/machine_config.ts";
import { memberNumber } from "../../core/config/member_config.ts";
import type { HostAndPort } from "../../core/config/member_config.ts";
import { controllerEndpoints } from "../../cluster/member/controller_endpoints.ts";
import { registeredEndpoints } from "../../cluster/store/store_settings.ts";
import { brokerRegistrationRequest, brokerRegistrationResponse } from "../../core/wire/api/62_broker_registration.ts";
import { hasFixedVoters } from "../../cluster/client/described_quorum.ts";
import { isSameData } from "../../core/base/same_data.ts";
import { systemDisk } from "../../io/system/disk_system.ts";
import { JoinTarget } from "../../node/join_target.ts";
import type { FoundCluster } from "../../node/join_target.ts";
import { checkControllerLogin, configWith } from "../../node/member_settings.ts";
import { directoriesOf, knownCluster, metaOf, ensureFormatted } from "../../tools/shell/node_directory.ts";
import { DataGone, FIRST_NODE_FLAG, WHOLE_MACHINE, checkPorts, controllerPortFlag, ownAddress } from "./node_start.ts";
import type { NodeStart } from "./node_start.ts";
import { besideOthers, hostTowards, returningAddress } from "./own_host.ts";
import { checkReplaceable, replaceVoter } from "./replace_node.ts";
import {
  OPENED,
  advertisedAddress,
  bootstrapProperty,
  freeControllerPort,
  listeningHost,
  memberStateProperties,
} from "../../node/member_state.ts";
import type { Properties, MemberState } from "../../node/member_state.ts";
import { readMemberState, writeMemberState } from "../../node/member_state_file.ts";

/** The timeout is short because a returning node can start without a response. */
const REJOIN_TIMEOUT_MS = 2_000;

/** Joins a node whose properties have no cluster settings. */
export async function joinByFlags(start: NodeStart, at: HostAndPort): Promise<Properties> {
  const { config, logger } = start;
  const dirs = directoriesOf(config);
  const meta = metaOf(dirs[0]);
  const remembered = meta === null ? null : readMemberState(systemDisk({ readOnly: true }), dirs[0]);
  const address =
    remembered === null
      ? ownAddress(start, { host: await hostTowards(start, at) })
      : await returningAddress(start, remembered.address, [at]);
  if (isLoopback(address.host) && !isLoopback(at.host) && !isLoopback(await hostTowards(start, at))) {
    throw new UsageError(`--host ${address.host}: give the address by which other nodes reach this machine`);
  }
  const wanted = controllerPortFlag(start.flags);
  const controllerPort = wanted === undefined ? (remembered?.controllerPort ?? null) : wanted;
  const firstNodeId = start.flags.number(FIRST_NODE_FLAG);
  const draft = { address, controllerPort, servers: [at], ...(firstNodeId !== undefined && { firstNodeId }) };
  const member = configWith(config, memberStateProperties(config, config.nodeId, draft));
  checkPorts(start.net, member);
  const target = new JoinTarget(at, securityTowardsBrokers(member));
  const { nodeId, memberState } =
    meta === null
      ? await target.patiently(joinTimeoutMs(config), logger, () => joinAsNewNode(start, target, draft))
      : { nodeId: meta.nodeId!, memberState: await rejoin(start, target, draft, remembered) };
  if (!isSameData(memberState, remembered)) writeMemberState(systemDisk({ readOnly: false }), dirs[0], memberState);
  ensureFormatted(dirs, { clusterId: null, nodeId });
  return memberStateProperties(config, nodeId, memberState);
}

/** Joins a node whose properties describe its cluster. It may only need to be formatted and made a voter. */
export async function joinByProperties(start: NodeStart, at: HostAndPort): Promise<Properties> {
  const { flags, logger } = start;
  const config = configWith(start.config, OPENED);
  const { nodeId } = config;
  const replaced = flags.number("replace");
  if (replaced !== undefined && replaced !== nodeId) {
    throw new UsageError(`--replace ${replaced}: these are the properties of node ${nodeId}`);
  }
  checkPorts(start.net, config);
  const dirs = directoriesOf(config);
  const target = new JoinTarget(at, securityTowardsBrokers(config));
  const isNew = metaOf(dirs[0]) === null;
  const found = isNew
    ? await target.patiently(joinTimeoutMs(config), logger, () => target.describe())
    : await describeForRejoin(target, dirs[0]);
  const isFixed = config.list("controller.quorum.voters").length > 0;
  if (found !== null && isNew) {
    if (replaced === undefined) checkUnused(found, nodeId);
    else await checkReplaceable(target, found, nodeId, config.listeners.listeners.length > 0);
    if (replaced === undefined && isFixed && config.listeners.controllers.length > 0) {
      throw new UsageError(`--join: node ${nodeId} is not a voter there: leave out controller.quorum.voters`);
    }
    ensureFormatted(dirs, { clusterId: found.clusterId, nodeId });
  }
  const listeners = controllerEndpoints(config, hostname());
  if (replaced !== undefined && listeners.length > 0) {
    void replaceVoter(target, { nodeId, directoryId: metaOf(dirs[0])!.directoryId!, listeners }, logger);
  }
  const servers = found?.controllers ?? [];
  return isFixed || servers.length === 0 ? OPENED : new Map([...OPENED, bootstrapProperty(servers)]);
}

function joinTimeoutMs(config: BrokerConfig): number {
  return memberNumber(config, "initial.broker.registration.timeout.ms");
}

/** Chooses the id and membership settings of a new node, and formats its directories. */
async function joinAsNewNode(start: NodeStart, target: JoinTarget, first: MemberState) {
  const { config, flags, net } = start;
  const found = await target.describe();
  const draft = { ...first, address: await besideOthers(start, first.address, found.brokers) };
  const advertised = advertisedAddress(config, draft.address);
  const replaced = isFurther(config) ? predecessorOf(start, found, advertised) : flags.number("replace");
  const nodeId = replaced ?? newId(config, found, advertised);
  if (replaced !== undefined) await checkReplaceable(target, found, replaced);
  await target.open(found, draft.address.port);
  const host = listeningHost(config, draft.address);
  // Stopped nodes on this machine will need their ports when they restart.
  const spared = [...found.brokers, ...found.controllers]
    .filter((each) => replaced === undefined && each.host === draft.address.host)
    .map(({ port }) => port);
  const controllerPort =
    !flags.has("controller-port") && takesControllers(found)
      ? freeControllerPort(net, { host, port: draft.address.port }, spared)
      : draft.controllerPort;
  const memberState = { ...draft, controllerPort, servers: found.controllers };
  const directoryId = newDirectoryId(new SystemRandom());
  const member = configWith(config, memberStateProperties(config, nodeId, memberState));
  checkControllerLogin(member);
  if (replaced === undefined) await reserveId(found, member, directoryId);
  ensureFormatted(directoriesOf(config), { clusterId: found.clusterId, nodeId, directoryId });
  return { nodeId, memberState };
}

/** False if the cluster has a static quorum of several voters, or dedicated controllers. */
function takesControllers(found: FoundCluster): boolean {
  const { brokers, leaderId, voters } = found;
  return (voters.length === 1 || !hasFixedVoters(found)) && brokers.some((each) => each.brokerId === leaderId);
}

function idsOf({ brokers, voters }: FoundCluster): number[] {
  return [...brokers.map(({ brokerId }) => brokerId), ...voters.map(({ id }) => id)];
}

/** Whether this is one of the brokers that --brokers adds to a machine's first. */
function isFurther(config: BrokerConfig): boolean {
  return config.number("machine.slot") > FIRST_SLOT;
}

function brokerAt({ brokers }: FoundCluster, own: HostAndPort): number | undefined {
  return brokers.find(({ host, port }) => host === own.host && port === own.port)?.brokerId;
}

/** A further broker replaces the node that had its address, if --replace names that node or the whole machine. */
function predecessorOf({ flags }: NodeStart, found: FoundCluster, own: HostAndPort): number | undefined {
  const before = brokerAt(found, own);
  return flags.text("replace") === WHOLE_MACHINE || flags.number("replace") === before ? before : undefined;
}

function newId(config: BrokerConfig, found: FoundCluster, own: HostAndPort): number {
  const before = brokerAt(found, own);
  if (before !== undefined) {
    const text = `${formatHostAndPort(own.host, own.port)} is node ${before}, whose data is gone`;
    if (!isFurther(config)) throw new UsageError(`${text}: see --dir; if its disk is lost, add --replace ${before}`);
    const advice = `mount its disk at ${directoriesOf(config)[0]}; only if that is lost, add --replace ${before}`;
    throw new DataGone(`${text}: ${advice}`);
  }
  // Nobody chose a further broker's ID, so it may take another.
  const isOpen = !config.isSet("node.id") || (isFurther(config) && idsOf(found).includes(config.nodeId));
  if (isOpen) return Math.max(...idsOf(found), ...found.observers.map(({ id }) => id)) + 1;
  checkUnused(found, config.nodeId);
  return config.nodeId;
}

function checkUnused(found: FoundCluster, nodeId: number): void {
  if (!idsOf(found).includes(nodeId)) return;
  const advice = `choose another node.id; or, if its disk is lost, add --replace ${nodeId}`;
  throw new UsageError(`the cluster has a node ${nodeId} already: ${advice}`);
}

/**
 * Nodes that join concurrently choose the same id. The controller registers only one of them, and the others retry
 * before they write the id to their directories.
 */
async function reserveId(found: FoundCluster, member: BrokerConfig, directoryId: Uuid): Promise<void> {
  const leader = parseListener(found.voters.find(({ id }) => id === found.leaderId)?.endpoints[0] ?? "");
  if (leader === null) throw new ConnectionLost("there is no active controller");
  const { errorCode } = await new JoinTarget(leader, securityTowardsControllers(member)).ask((client) =>
    client.call(
      { request: brokerRegistrationRequest, response: brokerRegistrationResponse },
      {
        brokerId: member.nodeId,
        clusterId: found.clusterId,
        incarnationId: new SystemRandom().uuid(),
        listeners: registeredEndpoints(member),
        features: registeredFeatures(member),
        rack: member.text("broker.rack"),
        logDirs: [directoryId],
      },
    ),
  );
  if (errorCode === ErrorCode.DUPLICATE_BROKER_REGISTRATION || errorCode === ErrorCode.NOT_CONTROLLER) {
    throw new ConnectionLost(`the id ${member.nodeId} is not available now`);
  }
  refuseError(errorCode, `node ${member.nodeId}`);
}

async function rejoin(start: NodeStart, target: JoinTarget, draft: MemberState, before: MemberState | null) {
  const [dir] = directoriesOf(start.config);
  const nodeId = metaOf(dir)!.nodeId!;
  const replaced = start.flags.number("replace") ?? nodeId;
  if (replaced !== nodeId) throw new UsageError(`--replace ${replaced}: ${dir} is node ${nodeId}: see --dir`);
  const found = await describeForRejoin(target, dir);
  if (found?.leaderId === nodeId) {
    throw new UsageError(`${dir} is of node ${nodeId}, which runs: name a new directory with --dir`);
  }
  // The first node stays the voter that its properties name, until it sees that another node leads.
  if (before?.servers.length === 0 && (found?.leaderId ?? -1) < 0) return { ...draft, servers: [] };
  const known = knownCluster(dir, nodeId).controllers;
  const servers = [found?.controllers ?? [], known, before?.servers ?? []].find((some) => some.length > 0);
  if (servers === undefined) throw new UsageError(`--join ${target.name}: no node there knows a controller`);
  return { ...draft, servers: servers.map(({ host, port }) => ({ host, port })) };
}

/** Describes the cluster for a formatted directory. Returns null if the target or its controllers are unavailable. */
async function describeForRejoin(target: JoinTarget, dir: string): Promise<FoundCluster | null> {
  const found = await target.describe(REJOIN_TIMEOUT_MS).catch((error: unknown) => {
    if (error instanceof ConnectionLost || error instanceof KafkaError) return null;
    throw error;
  });
  const { clusterId } = metaOf(dir)!;
  if (found === null || found.clusterId === clusterId) return found;
  const text = `${dir} is of the cluster ${clusterId}, and that of ${target.name} is ${found.clusterId}`;
  const lost =
    "If that node has lost its disk, stop it, start this one, and bring it back " +
    "on an empty directory with --join HOST:PORT --replace ID";
  throw new UsageError(`${text}: name a new directory with --dir to join that cluster. ${lost}`);
}
