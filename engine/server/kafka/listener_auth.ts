import type { Clock } from "../../io/clock.ts";
import { Jwks } from "../../io/runtime/jwks.ts";
import type { Logger } from "../../io/logger.ts";
import type { Socket } from "../../io/net.ts";
import { SCRAM_HASHES, SCRAM_NUMBERS } from "../../io/crypto/scram_keys.ts";
import { tokenSettings } from "../security/delegation_tokens.ts";
import type { MetadataImage } from "../../cluster/metadata/image.ts";
import { preservedScramCredential, storedToken } from "../../cluster/metadata/preserved.ts";
import type { BrokerConfig } from "../../core/config/broker_config.ts";
import { plainUsers } from "../../core/config/listener_security.ts";
import type { ListenerSecurity, OfferedMechanism, TokenRules } from "../../core/config/listener_security.ts";
import { effectiveSecurity } from "../../core/config/stored_security.ts";
import { Authenticator } from "./authenticator.ts";
import type { AuthSettings, Mechanism, SaslRules } from "./authenticator.ts";
import { ListenerTls } from "../security/listener_tls.ts";
import { OauthExchange, UNSIGNED } from "../security/oauth_exchange.ts";
import type { Signers } from "../security/oauth_exchange.ts";
import { passwordTest } from "../security/refused_password.ts";
import { PlainUsers, ScramExchange } from "../security/sasl_exchange.ts";
import type { CredentialOf } from "../security/sasl_exchange.ts";
import { tokenCredentials } from "../security/token_credentials.ts";
import type { Dispatcher } from "./kafka_connection.ts";

export type AuthConfig = Pick<BrokerConfig, "effectiveText">;

export interface ListenerAuthOptions {
  readonly clock: Clock;
  /** Provides SCRAM credentials and delegation tokens. */
  readonly image: () => MetadataImage;
  readonly logger: Logger;
  /** Returns a new object after each dynamic config change. */
  readonly configNow: () => AuthConfig;
}

/**
 * ListenerAuth: the keys, users and rules of one listener that encrypts or authenticates. Settings that are
 * changed at run time hold for each handshake and login from then on.
 *
 * Owner: a KafkaServer. Errors: the constructor throws UsageError for unreadable keys.
 */
export class ListenerAuth implements AuthSettings {
  readonly listener: string;
  readonly tls: ListenerTls | null;
  readonly #started: ListenerSecurity;
  readonly #options: ListenerAuthOptions;
  #state: State;
  /** Reused while the token rules are unchanged, so the provider's cached keys survive other config changes. */
  #signers: { readonly rules: string; readonly signers: Signers } | null = null;

  /** `started` holds the static settings. Dynamic configs override them. */
  constructor(listener: string, started: ListenerSecurity, options: ListenerAuthOptions) {
    this.listener = listener;
    this.#started = started;
    this.#options = options;
    this.#state = this.#stateUnder(options.configNow());
    const rulesNow = () => this.security.tls!;
    this.tls = started.tls && new ListenerTls({ ...options, listener, started: started.tls, rulesNow });
  }

  get security(): ListenerSecurity {
    return this.#current.security;
  }

  get sasl(): SaslRules | null {
    return this.#current.sasl;
  }

  /** Returns null if the listener has no authentication, so that all clients are anonymous. */
  authenticator(router: Dispatcher, socket: Socket): Authenticator | null {
    return this.asks ? new Authenticator(router, this, socket) : null;
  }

  /** Whether the listener authenticates clients. */
  get asks(): boolean {
    return this.sasl !== null || (this.tls !== null && this.tls.clientAuth !== "none");
  }

  userOf(subject: string): string | null {
    return this.security.tls!.mapping(subject);
  }

  /** Refreshes the OAuth provider's keys and checks for certificate expiry, even when no client connects. */
  sweep(): void {
    if (this.sasl?.mechanisms.has("OAUTHBEARER") === true) this.#signers!.signers.refresh();
    this.tls?.sweep();
  }

  get #current(): State {
    const config = this.#options.configNow();
    if (config !== this.#state.config) this.#state = this.#stateUnder(config);
    return this.#state;
  }

  #stateUnder(config: AuthConfig): State {
    const security = effectiveSecurity(this.listener, this.#started, config);
    const sasl = security.sasl && {
      ...security.sasl,
      mechanisms: new Map(security.sasl.mechanisms.map((one) => [one.name, this.#mechanismOf(one)])),
    };
    return { config, security, sasl };
  }

  #mechanismOf({ jaas, name, sessionMsMax, tokens }: OfferedMechanism): Mechanism {
    const options = this.#options;
    if (tokens !== null) {
      const rules = JSON.stringify(tokens);
      if (rules !== this.#signers?.rules) this.#signers = { rules, signers: signersOf(tokens, options) };
      const { signers } = this.#signers;
      // The provider holds the credentials, so only the rules that accept its tokens can change here.
      const stamp = Buffer.from(rules);
      const begin = () => new OauthExchange(signers, tokens, options.clock);
      return { name, sessionMsMax, begin, stampOf: () => stamp };
    }
    if (name === "PLAIN") {
      const users = new PlainUsers(plainUsers(jaas!));
      return { name, sessionMsMax, begin: () => users.begin(), stampOf: (user) => users.stampOf(user) };
    }
    const credentialOf = scramCredentials(name, options);
    const stampOf = (user: string) => credentialOf(user, false)?.storedKey ?? null;
    return { name, sessionMsMax, begin: () => new ScramExchange(name, credentialOf), stampOf };
  }
}

interface State {
  readonly config: AuthConfig;
  readonly security: ListenerSecurity;
  readonly sasl: SaslRules | null;
}

function signersOf(rules: TokenRules, { clock, logger }: ListenerAuthOptions): Signers {
  const { audiences, keysRefreshMs: refreshMs, keysTls: tls, keysUrl } = rules;
  if (keysUrl === null) {
    logger.warn("unsigned tokens are accepted: anyone can impersonate a user; use this only in tests");
    return UNSIGNED;
  }
  if (audiences.length === 0 && rules.allowsUnverifiedAudience !== true) {
    const expected = "sasl.oauthbearer.expected.audience";
    const allow = "sasl.oauthbearer.allow.unverified.audience";
    const advice = `set ${expected}; Apache Kafka 4.4 does not start without it or ${allow}=true`;
    logger.warn(`tokens issued for other services may be accepted: ${advice}`);
  }
  return new Jwks({ url: new URL(keysUrl), refreshMs, tls, clock, onProblem: (text) => logger.warn(text) });
}

function scramCredentials(mechanism: string, { configNow, image }: ListenerAuthOptions): CredentialOf {
  const settings = tokenSettings(configNow());
  const ofToken = settings === null ? () => null : tokenCredentials(SCRAM_HASHES.get(mechanism)!, settings);
  const refused = configNow().effectiveText("sasl.scram.refused.password");
  const isRefused = refused ? passwordTest(SCRAM_HASHES.get(mechanism)!, refused) : null;
  return (name, isToken) => {
    if (!isToken) {
      const stored = preservedScramCredential(image(), SCRAM_NUMBERS.get(mechanism)!, name);
      return stored !== null && isRefused?.(stored) === true ? null : stored;
    }
    const token = storedToken(image(), name);
    return token === null ? null : ofToken(token);
  };
}
