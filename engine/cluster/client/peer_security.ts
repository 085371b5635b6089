import { KafkaError, UsageError } from "../../core/model/errors.ts";
import { formatHostAndPort, protocolOf } from "../../core/config/listener.ts";
import { controllerListener, interBrokerListener } from "../../core/config/member_config.ts";
import type { ConfigTexts } from "../../core/config/member_config.ts";
import { Client } from "./client.ts";
import type { ClientOptions } from "./client.ts";
import { readClientSecurity } from "./client_security.ts";
import type { ClientSecurity, IdentityOf } from "./client_security.ts";
import { ConnectionClosed, ConnectionLost, HostUnknown, LookupTimedOut, WrongNode } from "./connection_lost.ts";

/** The two kinds of nodes that a node connects to. */
export type PeerKind = "brokers" | "controllers";

/**
 * The security for connections to other brokers. It uses the key and the `sasl.jaas.config` of this node's inter-broker
 * listener. Throws UsageError.
 */
export function securityTowardsBrokers(config: ConfigTexts): ClientSecurity {
  return securityTowards("brokers", config);
}

/** The same for the controllers. */
export function securityTowardsControllers(config: ConfigTexts): ClientSecurity {
  return securityTowards("controllers", config);
}

export function listenerTowards(kind: PeerKind, config: ConfigTexts): string {
  return kind === "brokers" ? interBrokerListener(config) : controllerListener(config);
}

/** Throws UsageError. */
export function securityTowards(kind: PeerKind, config: ConfigTexts, identityOf?: IdentityOf): ClientSecurity {
  const listener = listenerTowards(kind, config);
  const mechanismSetting = `sasl.mechanism.${kind === "brokers" ? "inter.broker" : "controller"}.protocol`;
  const prefix = `listener.name.${listener.toLowerCase()}.`;
  const mechanism = config.effectiveText(mechanismSetting) ?? "GSSAPI";
  // As in Kafka, a controller listener that is missing from the map is PLAINTEXT.
  const protocol = protocolOf(listener, config.effectiveText("listener.security.protocol.map") ?? "");
  const own = new Map<string, string | null>([
    ["security.protocol", protocol ?? "PLAINTEXT"],
    ["sasl.mechanism", mechanism],
    ["sasl.jaas.config", config.effectiveText(`${prefix}${mechanism.toLowerCase()}.sasl.jaas.config`)],
  ]);
  try {
    return readClientSecurity(
      (name) => (own.has(name) ? own.get(name)! : (config.effectiveText(prefix + name) ?? config.effectiveText(name))),
      identityOf,
    );
  } catch (error) {
    if (!(error instanceof UsageError)) throw error;
    const text = error.message.replace(/^sasl\.mechanism=/, `${mechanismSetting}=`);
    throw new UsageError(`connections to other nodes on ${listener}: ${text}`, { cause: error });
  }
}

export interface PeerOptions extends Omit<ClientOptions, "expected"> {
  readonly clusterId: string;
  /** Absent: the caller asks whoever is at this address, and compares the cluster ID in its own request. */
  readonly nodeId?: number;
}

/** Rejects with ConnectionLost even if authentication fails, because the peer's settings may change. */
export async function connectPeer(options: PeerOptions, security: ClientSecurity): Promise<Client> {
  const { clusterId, nodeId } = options;
  const expected = nodeId === undefined ? undefined : { clusterId, nodeId };
  try {
    return await Client.connect({ ...options, ...security, expected });
  } catch (error) {
    const isRefused = error instanceof KafkaError || error instanceof UsageError || isRefusedByTls(error);
    const isExplained = error instanceof HostUnknown || error instanceof LookupTimedOut || error instanceof WrongNode;
    if (isExplained || !(isRefused || error instanceof ConnectionLost)) throw error;
    const address = formatHostAndPort(options.host, options.port);
    // In TLS 1.3, a server rejects a certificate only after the client has finished its handshake.
    if (error instanceof ConnectionClosed && security.dialer !== undefined) {
      const advice =
        "unless it is stopping, check that it trusts this node's certificate, and that this has not expired";
      throw new ConnectionLost(`${address} closed the TLS connection: ${advice}`, { cause: error });
    }
    const text = isRefused
      ? `cannot authenticate at ${address}: ${(error as Error).message}`
      : `no node responds at ${address}`;
    throw new ConnectionLost(text, { cause: error });
  }
}

export function isRefusedByTls(error: unknown): boolean {
  return ((error as Error).cause as Error | undefined)?.name === "TlsRefused";
}
