import { advertisedListener, parseListener, protocolOf } from "./listener.ts";
import { clientAuthOf } from "./listener_security.ts";
import { isPeerListener, quorumPlace } from "./member_config.ts";
import type { ConfigTexts } from "./member_config.ts";
import type { TlsSettings } from "./tls_settings.ts";

/** What other nodes check in this node's certificate, besides its CA and its dates. */
export interface PeerDemands {
  /** The name or address that it must be valid for. Null: unknown, or not verified. */
  readonly host: string | null;
  /** Whether they connect to this node. */
  readonly isServer: boolean;
  /** Whether they ask for it when this node connects to them. */
  readonly isClient: boolean;
}

/** A change of the stores of a listener that other nodes use. */
export interface PeerChange {
  readonly listener: string;
  readonly before: TlsSettings;
  readonly demands: PeerDemands;
}

const HOST_CHECK = "ssl.endpoint.identification.algorithm";

/** Assumes that the other nodes have this node's settings. Null: they do not use this listener. */
export function peerDemandsOf(config: Pick<ConfigTexts, "effectiveText">, listener: string): PeerDemands | null {
  if (!isPeerListener(config, listener)) return null;
  const textOf = (name: string): string | null => config.effectiveText(name);
  const prefix = `listener.name.${listener.toLowerCase()}.`;
  const { interBrokerListener, voters } = quorumPlace(config);
  const asVoter = listener === interBrokerListener ? undefined : voters.get(Number(textOf("node.id")));
  const checksHost = (textOf(prefix + HOST_CHECK) ?? textOf(HOST_CHECK))?.trim() !== "";
  const protocol = protocolOf(listener, textOf("listener.security.protocol.map") ?? "") ?? "PLAINTEXT";
  return {
    host: checksHost ? ((asVoter ?? advertisedListener(config, listener))?.host ?? null) : null,
    isServer: (textOf("listeners") ?? "").split(",").some((text) => parseListener(text)?.name === listener),
    isClient: clientAuthOf(protocol, prefix, textOf) !== "none",
  };
}

export function unfitCertificateText(listener: string, fault: string): string {
  return `other nodes would reject the new certificate of listener ${listener}, so the old one stays in use: ${fault}`;
}
