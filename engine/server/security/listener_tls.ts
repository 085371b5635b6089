import type { Clock } from "../../io/clock.ts";
import type { Logger } from "../../io/logger.ts";
import type { TlsListening } from "../../io/net.ts";
import { openTlsIdentity } from "../../io/runtime/tls.ts";
import type { TlsIdentity } from "../../io/runtime/tls.ts";
import type { ListenerTls as TlsRules } from "../../core/config/listener_security.ts";
import { peerDemandsOf, unfitCertificateText } from "../../core/config/peer_certificate.ts";
import type { PeerDemands } from "../../core/config/peer_certificate.ts";
import type { Problem } from "../../core/model/problem.ts";
import type { ConfigTexts } from "../../core/config/member_config.ts";
import { PeerAcceptance } from "./peer_acceptance.ts";

const DAY_MS = 86_400_000;
const EXPIRY_NOTICE_MS = 14 * DAY_MS;
const REVIEW_MS = 60_000;

export interface ListenerTlsOptions {
  readonly listener: string;
  readonly clock: Clock;
  readonly logger: Logger;
  /** The startup rules. Their stores are the fallback if dynamically configured ones fail to load. */
  readonly started: TlsRules;
  /** Returns a new object after each config change. */
  readonly rulesNow: () => TlsRules;
  /** Tells whether other nodes connect to this listener, and at which host. Absent: none does. */
  readonly configNow?: () => Pick<ConfigTexts, "effectiveText">;
  /** For a listener that has no `configNow`. */
  readonly peerDemands?: PeerDemands | undefined;
}

/**
 * Holds one listener's current key, trusted certificates and TLS rules, and reports problems with them.
 *
 * Owner: a ListenerGate. Errors: the constructor throws UsageError if there is no key store that works.
 */
export class ListenerTls implements TlsListening {
  readonly #options: ListenerTlsOptions;
  readonly #identity: TlsIdentity;
  readonly #peers: PeerAcceptance;
  #peerWarning: string | null = null;
  #rules: TlsRules;
  #reviewedAt = -Infinity;
  #logged: { readonly reason: string; readonly atMs: number } | null = null;

  constructor(options: ListenerTlsOptions) {
    const { configNow, listener, logger, rulesNow, started } = options;
    this.#options = options;
    const { clientAuth, settings } = (this.#rules = rulesNow());
    const checksPeers = clientAuth !== "none";
    const peerDemands = (): PeerDemands | null =>
      configNow === undefined ? (options.peerDemands ?? null) : peerDemandsOf(configNow(), listener);
    this.#identity = openTlsIdentity(settings, { checksPeers, peerDemands, fallback: started.settings });
    this.#identity.onChanged = (problem) => {
      const { refusal } = this.#identity;
      if (refusal !== null) logger.warn(unfitCertificateText(listener, refusal));
      if (problem !== null) logger.warn(`the changed certificate is not used: ${problem}`, { listener });
      else if (refusal === null) logger.info("new connections use the changed certificate", { listener });
      this.#reviewForPeers();
    };
    this.#peers = new PeerAcceptance(listener);
    this.#reviewForPeers();
    const { problem } = this.#identity;
    if (problem !== null) logger.warn(`a store set at run time is not used: ${problem}`, { listener });
    this.sweep();
  }

  get identity(): TlsIdentity {
    this.#follow();
    return this.#identity;
  }

  get clientAuth(): TlsRules["clientAuth"] {
    return this.#follow().clientAuth;
  }

  readonly onRefused = (peer: string, reason: string): void => {
    const { listener, logger } = this.#options;
    logger.warn(`a TLS handshake failed: ${reason}`, { listener, peer });
  };

  /** Picks the host to advertise if none is configured: the first that passes the client's hostname verification. */
  hostFor(serverName: string | null, address: string, listenerHost: string): string {
    const candidates = [serverName ?? "", address, listenerHost];
    return candidates.find((host) => this.#identity.isValidFor(host)) ?? address;
  }

  *problems(): Generator<Problem, void, undefined> {
    const { problem, refusal } = this.identity;
    const { listener } = this.#options;
    if (problem !== null) yield { kind: "config_not_in_force", reason: `listener ${listener}: ${problem}` };
    const unfit = refusal === null ? this.#peerWarning : unfitCertificateText(listener, refusal);
    if (unfit !== null) yield { kind: "certificate_unfit_for_peers", reason: unfit };
    const expiry = this.#expiryProblem();
    if (expiry !== null) yield expiry;
  }

  sweep(): void {
    const nowMs = this.#options.clock.monotonicMs();
    if (nowMs - this.#reviewedAt < REVIEW_MS) return;
    this.#reviewedAt = nowMs;
    this.#logExpiry();
  }

  #reviewForPeers(): void {
    const { configNow, logger } = this.#options;
    if (configNow === undefined) return;
    this.#peerWarning = this.#peers.review(this.#identity, configNow());
    if (this.#peerWarning !== null) logger.warn(this.#peerWarning);
  }

  /** Logs once a day while the certificate is expired or about to expire. */
  #logExpiry(): void {
    const problem = this.#expiryProblem();
    if (problem === null) return;
    const { clock, logger } = this.#options;
    const { kind, reason } = problem;
    const atMs = clock.monotonicMs();
    if (reason === this.#logged?.reason && atMs - this.#logged.atMs < DAY_MS) return;
    this.#logged = { reason, atMs };
    if (kind === "certificate_expired") logger.error(reason);
    else logger.warn(reason);
  }

  #expiryProblem(): Problem | null {
    const { expiresAtMs, subject } = this.identity.expiry!;
    const leftMs = expiresAtMs - this.#options.clock.wallMs();
    if (!(leftMs < EXPIRY_NOTICE_MS)) return null;
    const certificate = `the certificate ${subject} of listener ${this.#options.listener}`;
    const time = new Date(expiresAtMs).toISOString();
    const advice = "replace the key store, which needs no restart";
    return leftMs < 0
      ? { kind: "certificate_expired", reason: `${certificate} expired at ${time}: ${advice}` }
      : { kind: "certificate_expires_soon", reason: `${certificate} expires at ${time}: ${advice}` };
  }

  #follow(): TlsRules {
    const rules = this.#options.rulesNow();
    if (rules === this.#rules) return rules;
    this.#rules = rules;
    this.#identity.use(rules.settings, rules.clientAuth !== "none");
    return rules;
  }
}
