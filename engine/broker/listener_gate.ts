import type { Clock } from "../io/clock.ts";
import { Jwks } from "../io/jwks.ts";
import type { Logger } from "../io/logger.ts";
import type { Socket, TlsListening } from "../io/net.ts";
import { TlsIdentity } from "../io/tls_context.ts";
import { SCRAM_HASHES, SCRAM_NUMBERS } from "../io/scram_keys.ts";
import { tokenSettings } from "../metadata/delegation_tokens.ts";
import type { MetadataImage } from "../metadata/image.ts";
import { preservedScramCredential, storedToken } from "../metadata/preserved.ts";
import type { BrokerConfig } from "../model/broker_config.ts";
import { plainUsers, readListenerSecurity } from "../model/listener_security.ts";
import type {
  ListenerSecurity,
  ListenerTls,
  OfferedMechanism,
  SecurityProtocol,
  TokenRules,
} from "../model/listener_security.ts";
import type { ConnectionHost } from "./connection.ts";
import { Guard } from "./guard.ts";
import type { Gate, Mechanism, SaslRules } from "./guard.ts";
import { OauthExchange, UNSIGNED } from "./oauth_exchange.ts";
import type { Signers } from "./oauth_exchange.ts";
import { PlainUsers, ScramExchange } from "./sasl_exchange.ts";
import type { CredentialOf } from "./sasl_exchange.ts";
import { tokenCredentials } from "./token_credentials.ts";

export type GateConfig = Pick<BrokerConfig, "effectiveText">;

export interface GateOptions {
  readonly clock: Clock;
  /** With the users of SCRAM, and delegation tokens. */
  readonly image: () => MetadataImage;
  readonly logger: Logger;
  /** Another object whenever a value was set while running. */
  readonly configNow: () => GateConfig;
}

/**
 * ListenerGate: what one listener has that encrypts, or asks clients who they are: keys, users, rules.
 *
 * Owner: the Broker. Errors: the constructor throws UsageError for keys that cannot be read.
 */
export class ListenerGate implements Gate {
  readonly listener: string;
  readonly tls: TlsListening | null;
  readonly sasl: SaslRules | null;
  readonly #security: ListenerSecurity;

  /** `started` is what the properties of the start say: values set since then win. */
  constructor(listener: string, started: ListenerSecurity, options: GateOptions) {
    const security = securityNow(listener, started.protocol, options.configNow()) ?? started;
    const { tls } = security;
    this.listener = listener;
    this.#security = security;
    this.tls = tls === null ? null : tlsListening(listener, { ...security, tls }, options);
    this.sasl = security.sasl === null ? null : {
      ...security.sasl,
      mechanisms: new Map(security.sasl.mechanisms.map((offered) =>
        [offered.name, mechanismOf(offered, options)])),
    };
  }

  /** Null: nobody is asked, and all are anonymous. */
  guard(broker: ConnectionHost, socket: Socket): Guard | null {
    return this.asks ? new Guard(broker, this, socket) : null;
  }

  /** Whether clients say who they are. */
  get asks(): boolean {
    return this.sasl !== null || (this.tls !== null && this.tls.clientAuth !== "none");
  }

  userOf(subject: string): string | null {
    return this.#security.tls!.mapping(subject);
  }
}

function tlsListening(
  listener: string,
  { protocol, tls }: ListenerSecurity & { readonly tls: ListenerTls },
  { configNow, logger }: GateOptions,
): TlsListening {
  const identity = new TlsIdentity(tls.settings, { checksPeers: tls.clientAuth !== "none" });
  let [config, settings] = [configNow(), tls.settings];
  identity.settingsNow = () => {
    if (configNow() === config) return settings;
    config = configNow();
    const now = securityNow(listener, protocol, config);
    const isOther = now?.tls != null && JSON.stringify(now.tls.settings) !== JSON.stringify(settings);
    if (isOther) settings = now.tls!.settings;
    return settings;
  };
  identity.onChanged = (problem) => {
    if (problem === null) logger.info("new connections get the certificate that has changed", { listener });
    else logger.warn(`the certificate that has changed is not used: ${problem}`, { listener });
  };
  const onRefused = (peer: string, reason: string) =>
    logger.warn(`a TLS handshake failed: ${reason}`, { listener, peer });
  return { clientAuth: tls.clientAuth, identity, onRefused };
}

/** Null: what was set while running does not go together. */
function securityNow(
  listener: string,
  protocol: SecurityProtocol,
  config: GateConfig,
): ListenerSecurity | null {
  const problems: string[] = [];
  const security = readListenerSecurity(listener, protocol, (name) => config.effectiveText(name), problems);
  return problems.length === 0 ? security : null;
}

function mechanismOf(offered: OfferedMechanism, options: GateOptions): Mechanism {
  const { jaas, name, sessionMsMax, tokens } = offered;
  if (tokens !== null) {
    const signers = signersOf(tokens, options.logger);
    return { sessionMsMax, begin: () => new OauthExchange(signers, tokens, options.clock) };
  }
  if (name === "PLAIN") {
    const users = new PlainUsers(plainUsers(jaas!));
    return { sessionMsMax, begin: () => users.begin() };
  }
  const credentialOf = scramCredentials(name, options);
  return { sessionMsMax, begin: () => new ScramExchange(name, credentialOf) };
}

function signersOf({ audiences, issuer, keysRefreshMs, keysUrl }: TokenRules, logger: Logger): Signers {
  if (keysUrl === null) {
    logger.warn("tokens without a signature are taken: anybody can log in as anybody; this is for tests");
    return UNSIGNED;
  }
  if (issuer === null || audiences.length === 0) {
    const settings = "sasl.oauthbearer.expected.issuer and sasl.oauthbearer.expected.audience";
    logger.warn(`every token of these keys is taken, for whatever it was made: set ${settings}`);
  }
  return new Jwks(new URL(keysUrl), keysRefreshMs, (text) => logger.warn(text));
}

function scramCredentials(mechanism: string, { configNow, image }: GateOptions): CredentialOf {
  const settings = tokenSettings(configNow());
  const ofToken = settings === null ? () => null : tokenCredentials(SCRAM_HASHES.get(mechanism)!, settings);
  return (name, isToken) => {
    if (!isToken) return preservedScramCredential(image(), SCRAM_NUMBERS.get(mechanism)!, name);
    const token = storedToken(image(), name);
    return token === null ? null : ofToken(token);
  };
}
