import type { ConfigValue } from "./config_definition.ts";
import { parseConfigValue } from "./config_definition.ts";
import { findBrokerConfig } from "./broker_config_table.ts";
import type { ListenerSettings } from "./listener.ts";
import { EVERY_ADDRESS, PORT_MAX, formatListener } from "./listener.ts";

/** Configs that apply only to multi-node clusters. Names, defaults and meanings follow Kafka. */
export const MEMBER_CONFIGS = [
  "auto.leader.rebalance.enable",
  "broker.heartbeat.interval.ms",
  "broker.session.timeout.ms",
  "controller.quorum.auto.join.enable",
  "controller.quorum.bootstrap.servers",
  "controller.quorum.election.backoff.max.ms",
  "controller.quorum.election.timeout.ms",
  "controller.quorum.fetch.max.bytes",
  "controller.quorum.fetch.snapshot.max.bytes",
  "controller.quorum.fetch.timeout.ms",
  "controller.quorum.request.timeout.ms",
  "controller.quorum.retry.backoff.ms",
  "controller.socket.timeout.ms",
  "initial.broker.registration.timeout.ms",
  "inter.broker.listener.name",
  "leader.imbalance.check.interval.seconds",
  "metadata.max.idle.interval.ms",
  "replica.fetch.backoff.ms",
  "replica.fetch.max.bytes",
  "replica.fetch.min.bytes",
  "replica.fetch.response.max.bytes",
  "replica.fetch.wait.max.ms",
  "replica.lag.time.max.ms",
  "replica.selector.class",
  "replica.socket.timeout.ms",
  "security.inter.broker.protocol",
  "unclean.leader.election.interval.ms",
] as const;
export type MemberConfigName = (typeof MEMBER_CONFIGS)[number];

const NAMES: ReadonlySet<string> = new Set(MEMBER_CONFIGS);

export function isMemberConfig(name: string): boolean {
  return NAMES.has(name);
}

/** Kafka's only built-in selector for follower fetching: it directs a consumer to a replica in the same rack. */
export const RACK_AWARE_SELECTOR = "org.apache.kafka.common.replica.RackAwareReplicaSelector";

/** The part of the broker configuration that this module reads. */
export interface ConfigTexts {
  readonly nodeId: number;
  readonly listeners: ListenerSettings;
  /** The names of all explicitly set configs. */
  readonly setNames: ReadonlySet<string>;
  effectiveText(name: string): string | null;
}

export interface HostAndPort {
  readonly host: string;
  readonly port: number;
}

/** How a broker finds its cluster, and how others find it. */
export interface QuorumEndpoints {
  /** The controllers to contact, in order. */
  readonly servers: readonly HostAndPort[];
  /** The voters of a static quorum, by node ID. */
  readonly voters: ReadonlyMap<number, HostAndPort>;
  readonly interBrokerListener: string;
}

/** "alone" is a single node; "both" is a combined broker and controller in a cluster. */
export type ClusterRole = "alone" | "broker" | "controller" | "both";

export function clusterRole(config: Pick<ConfigTexts, "effectiveText">): ClusterRole {
  const roles = listOf(config.effectiveText("process.roles"));
  const isBroker = roles.includes("broker");
  const isController = roles.includes("controller");
  if (isBroker !== isController) return isBroker ? "broker" : "controller";
  const namesSeveral = (name: string) => listOf(config.effectiveText(name)).length > 1;
  if (namesSeveral("controller.quorum.voters")) return "both";
  // Without a controller listener the node cannot have peers, so a typical startup skips the remaining lookups.
  if (listOf(config.effectiveText("controller.listener.names")).length === 0) return "alone";
  const isOpen = config.effectiveText("controller.listener.enable")?.trim().toLowerCase() === "true";
  return isOpen || namesSeveral("controller.quorum.bootstrap.servers") ? "both" : "alone";
}

/** Whether the node runs as a cluster member rather than as a single node. */
export function isMember(config: Pick<ConfigTexts, "effectiveText">): boolean {
  return clusterRole(config) !== "alone";
}

/** Returns the effective value, or null if there is none. The config must have passed `memberProblems`. */
export function memberNumber(config: Pick<ConfigTexts, "effectiveText">, name: MemberConfigName): number {
  return valueOf(config, name) as number;
}

function valueOf(config: Pick<ConfigTexts, "effectiveText">, name: string): ConfigValue | null {
  const text = config.effectiveText(name);
  const parsed = text === null ? null : parseConfigValue(findBrokerConfig(name)!, text);
  return parsed?.ok === true ? parsed.value : null;
}

export function quorumPlace(config: Pick<ConfigTexts, "effectiveText">): QuorumEndpoints {
  const voters = new Map<number, HostAndPort>();
  for (const text of listOf(config.effectiveText("controller.quorum.voters"))) {
    const id = text.slice(0, text.indexOf("@"));
    const address = parseAddress(text.slice(text.indexOf("@") + 1));
    if (address !== null) voters.set(Number(id), address);
  }
  const bootstrap = listOf(config.effectiveText("controller.quorum.bootstrap.servers")).map(parseAddress);
  const servers = [...bootstrap.filter((address) => address !== null), ...voters.values()];
  return { servers, voters, interBrokerListener: interBrokerListener(config) };
}

/** Whether other nodes connect to this listener. */
export function isPeerListener(config: Pick<ConfigTexts, "effectiveText">, name: string): boolean {
  const controllers = listOf(config.effectiveText("controller.listener.names")).map((each) => each.toUpperCase());
  return isMember(config) && (name === interBrokerListener(config) || controllers.includes(name));
}

/** The listener on which this node reaches the controllers. */
export function controllerListener(config: Pick<ConfigTexts, "effectiveText">): string {
  return listOf(config.effectiveText("controller.listener.names"))[0]?.toUpperCase() ?? "";
}

export function interBrokerListener(config: Pick<ConfigTexts, "effectiveText">): string {
  const name = config.effectiveText("inter.broker.listener.name");
  return (name ?? config.effectiveText("security.inter.broker.protocol") ?? "PLAINTEXT").toUpperCase();
}

/** The names of the offending configs and a one-line error message. */
type MemberProblem = readonly [names: string[], text: string];

/** Validates the configuration of a cluster member. */
export function* memberProblems(config: ConfigTexts): Generator<MemberProblem> {
  const role = clusterRole(config);
  if (!config.setNames.has("node.id") && !config.setNames.has("broker.id")) {
    const text = "set node.id, which no other node of the cluster may have";
    yield [["node.id"], `process.roles=${config.effectiveText("process.roles")}: ${text}`];
  }
  yield* quorumProblems(config, role);
  const selector = config.effectiveText("replica.selector.class");
  if (selector !== null && selector !== RACK_AWARE_SELECTOR) {
    const text = `only ${RACK_AWARE_SELECTOR} is available: set it, or leave this config out`;
    yield [["replica.selector.class"], `replica.selector.class=${selector}: ${text}`];
  }
  yield* controllerListenerProblems(config, role);
  if (role !== "controller") yield* ownListenerProblems(config);
}

/** Validates the controller addresses, and that the voter list agrees with this node's role. */
function* quorumProblems(config: ConfigTexts, role: ClusterRole): Generator<MemberProblem> {
  const voters = "controller.quorum.voters";
  const bootstrap = "controller.quorum.bootstrap.servers";
  const voterTexts = listOf(config.effectiveText(voters));
  const serverTexts = listOf(config.effectiveText(bootstrap));
  const ids = new Set<number>();
  for (const text of voterTexts) {
    const match = /^(\d+)@(.+)$/.exec(text);
    if (match === null || parseAddress(match[2]!) === null) {
      yield [[voters], `${voters}=${text}: write it as ID@HOST:PORT`];
      continue;
    }
    const id = Number(match[1]);
    if (ids.has(id)) {
      yield [[voters], `${voters}: ${id} is there twice; each controller has a node.id of its own`];
    }
    ids.add(id);
    if (role === "broker" && id === config.nodeId) {
      yield [[voters], `${voters}=${text}: a controller has the id of this node; choose another node.id`];
    }
  }
  for (const text of serverTexts) {
    if (parseAddress(text) === null) yield [[bootstrap], `${bootstrap}=${text}: write it as HOST:PORT`];
  }
  if (role === "broker" && voterTexts.length + serverTexts.length === 0) {
    yield [[bootstrap], `process.roles=broker: name the controllers in ${bootstrap}, as HOST:PORT,HOST:PORT`];
  }
  if (role !== "broker" && voterTexts.length === 0) {
    if (serverTexts.length > 0) return; // The node will join an existing quorum.
    const text = `name all controllers in ${voters}, as ID@HOST:PORT,ID@HOST:PORT`;
    yield [[voters], `process.roles=controller: ${text}; or, to join them, some in ${bootstrap}`];
  } else if (role !== "broker" && !ids.has(config.nodeId)) {
    const advice = `add ${config.nodeId}@HOST:PORT to it on all nodes, or set process.roles=broker`;
    const text = `this node, ${config.nodeId}, is not there: ${advice}`;
    yield [[voters], `${voters}=${voterTexts.join(",")}: ${text}`];
  }
}

function* controllerListenerProblems(config: ConfigTexts, role: ClusterRole): Generator<MemberProblem> {
  const key = "controller.listener.names";
  const [name] = listOf(config.effectiveText(key));
  if (name === undefined) {
    const text = "to the name of the listener that the controllers have, as in CONTROLLER";
    yield [[key], `process.roles=${config.effectiveText("process.roles")}: set ${key} ${text}`];
    return;
  }
  const own = config.listeners.controllers;
  if (role === "broker" && own.length > 0) {
    const text = "belongs to the controllers, and this node is not a controller: leave it out";
    yield [["listeners"], `listeners: ${name} ${text}`];
  }
  if (role !== "broker" && own.length === 0) {
    const text = `other nodes reach this controller by ${name}: add it, as in ${name}://HOST:9093`;
    yield [["listeners"], `listeners: ${text}`];
  }
  if (role !== "broker" && own.some(({ port }) => port === 0)) {
    const text = "has port 0; give it the one that controller.quorum.voters names";
    yield [["listeners"], `listeners: ${name} ${text}`];
  }
}

function* ownListenerProblems(config: ConfigTexts): Generator<MemberProblem> {
  const { listeners } = config.listeners;
  const name = interBrokerListener(config);
  const names = ["inter.broker.listener.name", "security.inter.broker.protocol"];
  if (names.every((each) => config.setNames.has(each))) {
    yield [names, `${names.join(" and ")}: set only one of them`];
  }
  if (!listeners.some((listener) => listener.name === name)) {
    const text = `${name} is not among the listeners, and other brokers would not find this one`;
    yield [names, `inter.broker.listener.name: ${text}`];
  }
  for (const listener of listeners) {
    if (listener.port === 0) {
      const text = "has port 0; in a cluster others must know the port";
      yield [["listeners"], `listeners: ${listener.name} ${text}`];
    }
    if (EVERY_ADDRESS.has(listener.host) && !config.listeners.advertised.has(listener.name)) {
      const text = "is every address of this machine: name in advertised.listeners the one that others reach";
      yield [["listeners", "advertised.listeners"], `listeners: ${formatListener(listener)} ${text}`];
    }
  }
}

function listOf(text: string | null): string[] {
  return (text ?? "")
    .split(",")
    .map((part) => part.trim())
    .filter((part) => part !== "");
}

/** Parses HOST:PORT, with brackets around an IPv6 address. */
export function parseAddress(text: string): HostAndPort | null {
  const match = /^(?:\[([^\]]+)\]|([^:[\]@]+)):(\d{1,5})$/.exec(text.trim());
  const port = Number(match?.[3] ?? 0);
  return match === null || port < 1 || port > PORT_MAX ? null : { host: match[1] ?? match[2]!, port };
}
