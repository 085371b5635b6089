/** Derives a cluster member's properties from those of a single node. */
import { NetError, SYSTEM_BUFFERS, isAnyHost } from "../io/net.ts";
import type { Net } from "../io/net.ts";
import type { BrokerConfig } from "../core/config/broker_config.ts";
import { isSecurityConfig } from "../core/config/broker_config_security.ts";
import { UsageError } from "../core/model/errors.ts";
import { PORT_MAX, formatHostAndPort, formatListener, isLoopback } from "../core/config/listener.ts";
import type { Listener } from "../core/config/listener.ts";
import { quorumPlace } from "../core/config/member_config.ts";
import type { HostAndPort } from "../core/config/member_config.ts";

/** The membership state that a node persists across restarts in a cluster that grows by `--join`. */
export interface MemberState {
  /** Where other brokers reach it. */
  readonly address: HostAndPort;
  /** Null: it is a broker only. */
  readonly controllerPort: number | null;
  /** The bootstrap controllers; empty for the cluster's first node. */
  readonly servers: readonly HostAndPort[];
  /** Of a broker that `--brokers` has added: the node ID of its machine's first broker. */
  readonly firstNodeId?: number;
}

export type Properties = ReadonlyMap<string, string>;

/** Makes a node open the controller's listener that its own properties describe. */
export const OPENED: Properties = new Map([["controller.listener.enable", "true"]]);

const CONTROLLER = "CONTROLLER";
const PORTS_TRIED = 100;

/** The listener that other nodes connect to. */
export function nodeListener(config: BrokerConfig): Listener {
  const { listeners } = config.listeners;
  const isChosen = config.isSet("inter.broker.listener.name") || config.isSet("security.inter.broker.protocol");
  const chosen = isChosen ? quorumPlace(config).interBrokerListener : null;
  return listeners.find(({ name }) => name === chosen) ?? listeners[0]!;
}

/** The advertised host, or null if the properties give only a wildcard address. */
export function namedHost(config: BrokerConfig): string | null {
  const listener = nodeListener(config);
  const { host } = config.listeners.advertised.get(listener.name) ?? listener;
  return isAnyHost(host) ? null : host;
}

/** The address that the node registers. Behind a port mapping, its port is not that of `address`. */
export function advertisedAddress(config: BrokerConfig, address: HostAndPort): HostAndPort {
  const { host, port } = config.listeners.advertised.get(nodeListener(config).name) ?? address;
  return { host: isAnyHost(host) ? address.host : host, port: port || address.port };
}

/** Replaces the default loopback host with the address that other nodes use. */
export function listeningHost(config: BrokerConfig, address: HostAndPort): string {
  const { host, name } = nodeListener(config);
  return isLoopback(host) && !config.listeners.advertised.has(name) ? address.host : host;
}

export function memberStateProperties(config: BrokerConfig, nodeId: number, memberState: MemberState): Properties {
  const { address, controllerPort, servers } = memberState;
  const before = nodeListener(config);
  const own = { ...before, port: address.port, host: listeningHost(config, address) };
  const listeners = config.listeners.listeners.map((each) => (each === before ? own : each));
  const advertised = listeners.flatMap(
    (each) =>
      config.listeners.advertised.get(each.name) ?? (isAnyHost(each.host) ? { ...each, host: address.host } : []),
  );
  const [described] = config.listeners.controllers;
  const { host, name } = described ?? { host: own.host, name: CONTROLLER };
  if (controllerPort !== null) {
    listeners.push({ name, host, port: controllerPort });
    advertised.push({ name, host: address.host, port: controllerPort });
  }
  const properties = new Map([
    ...OPENED,
    ...(described === undefined ? controllerSecurity(config, own.name) : []),
    ["controller.quorum.auto.grow.enable", "true"],
    ["process.roles", controllerPort === null ? "broker" : "broker,controller"],
    ["node.id", String(nodeId)],
    ["controller.listener.names", name],
    ["listeners", listeners.map(formatListener).join(",")],
    servers.length === 0
      ? ["controller.quorum.voters", `${nodeId}@${formatHostAndPort(address.host, controllerPort!)}`]
      : bootstrapProperty(servers),
  ]);
  if (advertised.length > 0) properties.set("advertised.listeners", advertised.map(formatListener).join(","));
  if (!config.isSet("security.inter.broker.protocol")) properties.set("inter.broker.listener.name", own.name);
  return properties;
}

export function bootstrapProperty(servers: readonly HostAndPort[]): [name: string, value: string] {
  const texts = new Set(servers.map(({ host, port }) => formatHostAndPort(host, port)));
  return ["controller.quorum.bootstrap.servers", [...texts].join(",")];
}

/** Copies the security settings of the listener `like` to the controller listener. */
function* controllerSecurity(config: BrokerConfig, like: string): Generator<[string, string]> {
  const protocol = config.listeners.security.get(like)?.protocol;
  if (protocol === undefined) return;
  const map = "listener.security.protocol.map";
  const others = config
    .effectiveText(map)!
    .split(",")
    .filter((each) => !/^\s*CONTROLLER:/i.test(each));
  yield [map, [...others, `${CONTROLLER}:${protocol}`].join(",")];
  yield ["sasl.mechanism.controller.protocol", config.effectiveText("sasl.mechanism.inter.broker.protocol")!];
  const prefix = `listener.name.${like.toLowerCase()}.`;
  for (const name of config.setNames) {
    if (!name.startsWith(prefix) || !isSecurityConfig(name)) continue;
    yield [`listener.name.controller.${name.slice(prefix.length)}`, config.effectiveText(name)!];
  }
}

/** The first free port above the client port. */
export function freeControllerPort(net: Net, { host, port }: HostAndPort, spared: readonly number[]): number {
  for (let next = port + 1; next <= Math.min(PORT_MAX, port + PORTS_TRIED); next++) {
    if (!spared.includes(next) && isFree(net, { host, port: next })) return next;
  }
  throw new UsageError(`no port above ${port} is free for the controller: name one with --controller-port`);
}

export function isFree(net: Net, { host, port }: HostAndPort): boolean {
  try {
    net.listen({ host, port, buffers: SYSTEM_BUFFERS, accept: () => null }).stop();
    return true;
  } catch (error) {
    if (!(error instanceof NetError)) throw error;
    return false;
  }
}
