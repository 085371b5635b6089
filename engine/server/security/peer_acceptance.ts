import { advertisedListener } from "../../core/config/listener.ts";
import { isPeerListener } from "../../core/config/member_config.ts";
import type { ConfigTexts } from "../../core/config/member_config.ts";
import type { TlsIdentity } from "../../io/runtime/tls.ts";

const HOST_CHECK = "ssl.endpoint.identification.algorithm";

/**
 * PeerAcceptance: predicts whether other nodes accept a listener's certificate, as if they had this node's settings.
 * Open connections would hide a bad rotation until a peer reconnects.
 *
 * The peers' settings may differ. So the result is only a warning, and a check counts only if it has passed before.
 */
export class PeerAcceptance {
  readonly #listener: string;
  #wasTrusted = false;
  #hadHost = false;

  constructor(listener: string) {
    this.#listener = listener;
  }

  /** Call it at startup and after each change of a store. Returns the warning, or null. */
  review(identity: TlsIdentity, config: Pick<ConfigTexts, "effectiveText">): string | null {
    const listener = this.#listener;
    if (!isPeerListener(config, listener)) return null;
    const prefix = `listener.name.${listener.toLowerCase()}.`;
    const checksHost = (config.effectiveText(prefix + HOST_CHECK) ?? config.effectiveText(HOST_CHECK))?.trim() !== "";
    const host = checksHost ? advertisedListener(config, listener)?.host : undefined;
    const hasHost = host === undefined || identity.isValidFor(host);
    const { trustsItself } = identity;
    this.#hadHost ||= hasHost;
    this.#wasTrusted ||= trustsItself;
    const warning = `other nodes may reject the certificate of listener ${listener}, because`;
    if (this.#hadHost && !hasHost) return `${warning} it is not valid for ${host}: install one that is`;
    if (trustsItself || !this.#wasTrusted) return null;
    return `${warning} this node's truststore does not accept it: add its CA to every truststore, or replace it`;
  }
}
