import { KafkaError, UsageError } from "../../core/model/errors.ts";
import { formatHostAndPort, protocolOf } from "../../core/config/listener.ts";
import { quorumPlace } from "../../core/config/member_config.ts";
import type { ConfigTexts } from "../../core/config/member_config.ts";
import { Client } from "./client.ts";
import type { ClientOptions } from "./client.ts";
import { readClientSecurity } from "./client_security.ts";
import type { ClientSecurity } from "./client_security.ts";
import { ConnectionClosed, ConnectionLost, HostUnknown, LookupTimedOut, WrongNode } from "./connection_lost.ts";

/**
 * The security for connections to other brokers. It uses the key and the `sasl.jaas.config` of this node's inter-broker
 * listener. Throws UsageError.
 */
export function securityTowardsBrokers(config: ConfigTexts): ClientSecurity {
  const { interBrokerListener } = quorumPlace(config);
  return securityTowards(config, interBrokerListener, "sasl.mechanism.inter.broker.protocol");
}

/** The same for the controllers. */
export function securityTowardsControllers(config: ConfigTexts): ClientSecurity {
  const name = (config.effectiveText("controller.listener.names") ?? "").split(",")[0]!.trim().toUpperCase();
  return securityTowards(config, name, "sasl.mechanism.controller.protocol");
}

/**
 * Returns a getter for the security under the current configuration. If dynamic values are invalid, the previous ones
 * stay in effect. Throws UsageError if the startup values are invalid.
 */
export function followSecurity(
  towards: (config: ConfigTexts) => ClientSecurity,
  started: ConfigTexts,
  configNow: () => ConfigTexts,
): () => ClientSecurity {
  let [config, security] = [started, towards(started)];
  return () => {
    const now = configNow();
    try {
      if (now !== config) [config, security] = [now, towards(now)];
    } catch (error) {
      if (!(error instanceof UsageError)) throw error; // the listener's log and /health name the cause
    }
    return security;
  };
}

function securityTowards(config: ConfigTexts, listener: string, mechanismSetting: string): ClientSecurity {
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
    return readClientSecurity((name) =>
      own.has(name) ? own.get(name)! : (config.effectiveText(prefix + name) ?? config.effectiveText(name)),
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
