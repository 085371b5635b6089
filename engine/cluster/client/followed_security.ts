import type { ConfigTexts } from "../../core/config/member_config.ts";
import { peerDemandsOf, unfitCertificateText } from "../../core/config/peer_certificate.ts";
import type { PeerDemands } from "../../core/config/peer_certificate.ts";
import type { TlsSettings } from "../../core/config/tls_settings.ts";
import { UsageError } from "../../core/model/errors.ts";
import type { Problem } from "../../core/model/problem.ts";
import type { Logger } from "../../io/logger.ts";
import { openTlsIdentity } from "../../io/runtime/tls.ts";
import type { TlsIdentity } from "../../io/runtime/tls.ts";
import type { ClientSecurity } from "./client_security.ts";
import { listenerTowards, securityTowards } from "./peer_security.ts";
import type { PeerKind } from "./peer_security.ts";

/**
 * FollowedSecurity: the security of a node's connections to other nodes, under its current configuration. If dynamic
 * values are invalid, the previous ones stay in effect. It keeps one TLS identity through all changes, because that
 * holds the old certificate while a new one is refused.
 *
 * Owner: whoever connects. Errors: the constructor throws UsageError if the startup values are invalid.
 */
export class FollowedSecurity {
  readonly #kind: PeerKind;
  readonly #listener: string;
  readonly #logger: Logger;
  readonly #configNow: () => ConfigTexts;
  #config: ConfigTexts;
  #identity: TlsIdentity | null = null;
  #security: ClientSecurity;

  constructor(
    kind: PeerKind,
    { config, logger }: { readonly config: ConfigTexts; readonly logger: Logger },
    configNow: () => ConfigTexts,
  ) {
    this.#kind = kind;
    this.#listener = listenerTowards(kind, config);
    this.#logger = logger;
    this.#configNow = configNow;
    this.#config = config;
    this.#security = this.#read();
  }

  get current(): ClientSecurity {
    this.#follow();
    return this.#security;
  }

  problems(): Problem[] {
    if (this.#identity === null) return [];
    this.#follow();
    const reason = this.#refusalText();
    return reason === null ? [] : [{ kind: "certificate_unfit_for_peers", reason }];
  }

  #follow(): void {
    const now = this.#configNow();
    if (now === this.#config) return;
    this.#config = now;
    try {
      this.#security = this.#read();
    } catch (error) {
      if (!(error instanceof UsageError)) throw error; // the listener's log and /health name the cause
    }
  }

  #read(): ClientSecurity {
    return securityTowards(this.#kind, this.#config, (settings) => this.#identityWith(settings));
  }

  #identityWith(settings: TlsSettings): TlsIdentity {
    if (this.#identity !== null) {
      this.#identity.use(settings);
      return this.#identity;
    }
    this.#identity = openTlsIdentity(settings, { peerDemands: () => this.#demands });
    this.#identity.onChanged = () => {
      const text = this.#refusalText();
      if (text !== null) this.#logger.warn(text);
    };
    return this.#identity;
  }

  get #demands(): PeerDemands | null {
    return peerDemandsOf(this.#config, this.#listener);
  }

  /** Null also if this node has the listener, which then reports the same. */
  #refusalText(): string | null {
    const { refusal } = this.#identity!;
    return refusal === null || this.#demands?.isServer === true ? null : unfitCertificateText(this.#listener, refusal);
  }
}
