import { Broker } from "../../server/kafka/broker.ts";
import type { Logger } from "../../io/logger.ts";
import type { Net } from "../../io/net.ts";
import type { BrokerConfig } from "../../core/config/broker_config.ts";
import { UsageError } from "../../core/model/errors.ts";
import { formatHostAndPort } from "../../core/config/listener.ts";
import type { HostAndPort } from "../../core/config/member_config.ts";
import type { Flags } from "../../tools/shell/command.ts";
import { isFree, namedHost, nodeListener } from "../../node/member_state.ts";

/** The value of --replace for a further broker whose machine has lost its first broker, too. */
export const WHOLE_MACHINE = "machine";

/** Only a supervisor gives this flag, to its further brokers. */
export const FIRST_NODE_FLAG = "first-node-id";

/** A further broker's directory is empty, although the cluster knows that broker. Its disk may yet be mounted. */
export class DataGone extends UsageError {}

/** The inputs of `serve` that are needed to determine the node's cluster membership. */
export interface NodeStart {
  readonly flags: Flags;
  readonly config: BrokerConfig;
  readonly logger: Logger;
  readonly net: Net;
}

/** Returns null for a broker-only node. */
export function controllerPortFlag(flags: Flags): number | null | undefined {
  return flags.text("controller-port") === "none" ? null : flags.port("controller-port");
}

/** Returns the configured address, falling back to `otherwise` for parts that are unset or wildcards. */
export function ownAddress({ config, flags }: NodeStart, otherwise: Partial<HostAndPort>): HostAndPort {
  const listener = nodeListener(config);
  const isPortConfigured = config.isSet("listeners");
  // --port alone sets the listeners, too, with the default host.
  const isHostConfigured =
    flags.has("host") || config.isSet("advertised.listeners") || (isPortConfigured && !flags.has("port"));
  const host = isHostConfigured ? (namedHost(config) ?? otherwise.host) : (otherwise.host ?? listener.host);
  const port = isPortConfigured ? listener.port || otherwise.port : (otherwise.port ?? listener.port);
  if (port === undefined) throw new UsageError("--port 0: in a cluster others must know the port");
  if (host === undefined) {
    throw new UsageError(`--host ${listener.host}: give the address by which other nodes reach this machine`);
  }
  return { host, port };
}

/** Runs before any write or request, so that a port conflict has no side effects. Throws UsageError. */
export function checkPorts(net: Net, { listeners }: BrokerConfig): void {
  Broker.checkAddresses(net, listeners);
  const taken = listeners.controllers.find((listener) => !isFree(net, listener));
  if (taken === undefined) return;
  const advice = "stop what listens there, or choose another port for the controller";
  throw new UsageError(`${formatHostAndPort(taken.host, taken.port)} is in use: ${advice}`);
}
