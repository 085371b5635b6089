import type { ConfigTexts } from "../../core/config/member_config.ts";
import { peerDemandsOf } from "../../core/config/peer_certificate.ts";
import type { TlsIdentity } from "../../io/runtime/tls.ts";

/**
 * PeerAcceptance: predicts whether other nodes accept the certificate that a listener has in use, as if they had this
 * node's settings. It covers the changes that are never refused: of the truststore, and from an expired certificate.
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
    const demands = peerDemandsOf(config, listener);
    if (demands === null) return null;
    const { host } = demands;
    const hasHost = host === null || identity.isValidFor(host);
    const { trustsItself } = identity;
    this.#hadHost ||= hasHost;
    this.#wasTrusted ||= trustsItself;
    const warning = `other nodes may reject the certificate of listener ${listener}, because`;
    if (this.#hadHost && !hasHost) return `${warning} it is not valid for ${host}: install one that is`;
    if (trustsItself || !this.#wasTrusted) return null;
    return `${warning} this node's truststore does not accept it: add its CA to every truststore, or replace it`;
  }
}
