/** Derives the properties of a machine's further brokers from those of its first. */
import { controllerEndpoints } from "../../../cluster/member/controller_endpoints.ts";
import { registeredEndpoints } from "../../../cluster/store/store_settings.ts";
import type { BrokerConfig } from "../../../core/config/broker_config.ts";
import { PORT_MAX, formatListener } from "../../../core/config/listener.ts";
import type { Listener } from "../../../core/config/listener.ts";
import { FIRST_SLOT } from "../../../core/config/machine_config.ts";
import { controllerListener, interBrokerListener, isMember } from "../../../core/config/member_config.ts";
import type { HostAndPort } from "../../../core/config/member_config.ts";
import { UsageError } from "../../../core/model/errors.ts";
import { isAnyHost } from "../../../io/net.ts";
import { nodeListener } from "../../../node/member_state.ts";
import type { Properties } from "../../../node/member_state.ts";
import { slotDirectory } from "../../../storage/directory/machine_directory.ts";
import { DEFAULT_DIRECTORY } from "../../../storage/log/directory_names.ts";
import { DEFAULT_HOST } from "../../../tools/shell/listener_flags.ts";
import type { FirstPlace } from "./messages.ts";

/** Leaves the IDs that an operator numbers machines with to the machines that join later. */
const ID_STEP = 1_000;

/** A further broker is never a controller, and learns of the controllers from the first. */
const OF_THE_FIRST: readonly string[] = [
  "node.id",
  "broker.id",
  "process.roles",
  "controller.quorum.voters",
  "controller.quorum.bootstrap.servers",
  "controller.quorum.auto.join.enable",
  "controller.listener.enable",
  "controller.listener.names",
  "advertised.listeners",
  "log.dir",
];

export function placeOf(config: BrokerConfig, hostName: string): FirstPlace {
  const { advertised, controllers, listeners } = config.listeners;
  const isInCluster = isMember(config);
  return {
    listeners,
    controllers,
    controller: isInCluster ? (controllerEndpoints(config, hostName)[0] ?? null) : null,
    advertised: isInCluster ? registeredEndpoints(config, hostName) : [...advertised.values()],
    interBrokerListener: isInCluster ? interBrokerListener(config) : nodeListener(config).name,
    isMember: isInCluster,
    isGrowing: !isInCluster || config.flag("controller.quorum.auto.grow.enable"),
  };
}

/** Where the further brokers and the supervisor reach the first broker. Throws UsageError. */
export function firstAddress(config: BrokerConfig, place: FirstPlace): HostAndPort {
  const { host, name, port } = [...place.advertised, ...place.listeners].find(
    (each) => each.name === place.interBrokerListener,
  )!;
  if (!isAnyHost(host)) return { host, port };
  // The first broker then advertises the host that its certificate names.
  if (config.listeners.security.get(name)?.tls) return { host: DEFAULT_HOST, port };
  const advice = "give the address that clients use with --host, or in advertised.listeners";
  throw new UsageError(`--brokers: clients must be told where the brokers are: ${advice}`);
}

/** `properties` and `config` are the machine's. */
export function furtherProperties(
  properties: Properties,
  config: BrokerConfig,
  place: FirstPlace,
  slot: number,
): Properties {
  const own = new Map([...properties].filter(([name]) => !OF_THE_FIRST.includes(name)));
  const listeners = shifted(place.listeners, config, slot);
  if (isMember(config) || config.listeners.controllers.length > 0) {
    // Never opened: it tells --join the name, and so the security settings, of the controllers' listener.
    listeners.push({ name: controllerListener(config), host: DEFAULT_HOST, port: 0 });
    own.set("controller.listener.names", controllerListener(config));
  }
  own.set("listeners", listeners.map(formatListener).join());
  const advertised = shifted(place.advertised, config, slot);
  if (advertised.length > 0) own.set("advertised.listeners", advertised.map(formatListener).join());
  if (!config.isSet("security.inter.broker.protocol")) own.set("inter.broker.listener.name", place.interBrokerListener);
  if (config.isSet("node.id") || config.isSet("broker.id")) {
    own.set("node.id", String(config.nodeId + ID_STEP * (slot - FIRST_SLOT)));
  }
  const all = config.dataDirectories.length === 0 ? [DEFAULT_DIRECTORY] : config.dataDirectories;
  const logDirs = own.has("log.dirs") ? config.list("log.dirs") : all.slice(config.isMetadataApart ? 1 : 0);
  own.set("log.dirs", (logDirs.length > 0 ? logDirs : all).map((dir) => slotDirectory(dir, slot)).join());
  if (config.text("metadata.log.dir") !== null) own.set("metadata.log.dir", slotDirectory(all[0]!, slot));
  return own;
}

export function shifted(listeners: readonly Listener[], config: BrokerConfig, slot: number): Listener[] {
  const offset = config.number("machine.port.step") * (slot - FIRST_SLOT);
  return listeners.map(({ host, name, port }) => ({ name, host, port: port + offset }));
}

/** Throws UsageError unless each of the slots gets ports of its own. `others` are the service's further ports. */
export function checkSlotPorts(
  config: BrokerConfig,
  { advertised, controllers, listeners }: Pick<FirstPlace, "advertised" | "controllers" | "listeners">,
  slots: readonly number[],
  others: readonly number[],
): void {
  const taken = new Set([...controllers.map(({ port }) => port), ...others]);
  for (const slot of slots) {
    const portsOf = (some: readonly Listener[]): number[] => shifted(some, config, slot).map(({ port }) => port);
    const own = portsOf(listeners);
    const wrong =
      [...own, ...portsOf(advertised)].find((port) => port > PORT_MAX) ??
      own.find((port) => slot > FIRST_SLOT && taken.has(port));
    if (wrong !== undefined) {
      const why = wrong > PORT_MAX ? "which does not exist" : "which this service uses already";
      throw new UsageError(`broker ${slot} would get port ${wrong}, ${why}: set another machine.port.step`);
    }
    for (const port of own) taken.add(port);
  }
}
