import { define } from "./broker_config_definition.ts";
import type { BrokerConfigDefinition } from "./broker_config_definition.ts";
import { atLeast, oneOf } from "./config_definition.ts";

/**
 * TLS and authentication configs. `listener_security.ts` reads them for secured listeners, and
 * `cluster/client/peer_security.ts` for connections to other nodes. Each can be set per listener, as
 * listener.name.NAME.CONFIG, and SASL configs also per mechanism, as listener.name.NAME.MECHANISM.CONFIG.
 */
const definitions = (): readonly BrokerConfigDefinition[] => [
  define(
    "connection.failed.authentication.delay.ms",
    "int",
    "100",
    "How long a connection stays open after its authentication failed.",
    { check: atLeast(0) },
  ),
  define(
    "connections.max.reauth.ms",
    "long",
    "0",
    "How long a session lasts before the client must reauthenticate; 0 for no limit.",
  ),
  define(
    "delegation.token.expiry.check.interval.ms",
    "long",
    "3600000",
    "How often to check for expired delegation tokens.",
    { check: atLeast(1) },
  ),
  define(
    "delegation.token.expiry.time.ms",
    "long",
    "86400000",
    "How long a delegation token stays valid without renewal.",
    { check: atLeast(1) },
  ),
  define(
    "delegation.token.max.lifetime.ms",
    "long",
    "604800000",
    "The maximum lifetime of a delegation token, including renewals.",
    { check: atLeast(1) },
  ),
  define(
    "delegation.token.secret.key",
    "password",
    null,
    "The key that signs delegation tokens. Tokens are disabled if it is not set.",
  ),
  define(
    "principal.builder.class",
    "class",
    "org.apache.kafka.common.security.authenticator.DefaultKafkaPrincipalBuilder",
    "The Java class that builds a connection's principal.",
    { update: "per-broker" },
  ),
  define("sasl.enabled.mechanisms", "list", "GSSAPI", "SASL mechanisms that are offered.", { update: "per-broker" }),
  define("sasl.jaas.config", "password", null, "The SASL login module and its options, in JAAS syntax.", {
    update: "per-broker",
  }),
  define(
    "sasl.mechanism.controller.protocol",
    "string",
    "GSSAPI",
    "The SASL mechanism for connections to controllers.",
  ),
  define(
    "sasl.mechanism.inter.broker.protocol",
    "string",
    "GSSAPI",
    "The SASL mechanism for connections between brokers.",
    { update: "per-broker" },
  ),
  define(
    "sasl.oauthbearer.allow.unverified.audience",
    "boolean",
    "false",
    "Accept tokens for any audience if sasl.oauthbearer.expected.audience is not set.",
  ),
  define(
    "sasl.oauthbearer.allow.unverified.issuer",
    "boolean",
    "false",
    "Accept tokens of any issuer if sasl.oauthbearer.expected.issuer is not set.",
  ),
  define("sasl.oauthbearer.clock.skew.seconds", "int", "30", "How far the clock of an identity provider may be off."),
  define(
    "sasl.oauthbearer.expected.audience",
    "list",
    "",
    "The accepted audiences; a token must contain at least one.",
  ),
  define("sasl.oauthbearer.expected.issuer", "string", null, "The issuer that a token must name."),
  define(
    "sasl.oauthbearer.jwks.endpoint.refresh.ms",
    "long",
    "3600000",
    "How often the keys of an identity provider are fetched.",
  ),
  define(
    "sasl.oauthbearer.jwks.endpoint.url",
    "string",
    null,
    "The URL of the identity provider's signing keys (JWKS).",
  ),
  define(
    "sasl.oauthbearer.jwt.validator.class",
    "class",
    "org.apache.kafka.common.security.oauthbearer.DefaultJwtValidator",
    "The Java class that checks tokens.",
  ),
  define("sasl.oauthbearer.scope.claim.name", "string", "scope", "The claim that holds a token's scope."),
  define("sasl.oauthbearer.sub.claim.name", "string", "sub", "The claim that holds a token's subject."),
  define(
    "sasl.scram.refused.password",
    "password",
    null,
    "Millrace only: a SCRAM user whose stored password is this one cannot log in.",
  ),
  define("sasl.server.callback.handler.class", "class", null, "The Java class of the SASL server callback handler."),
  define("sasl.server.max.receive.size", "int", "524288", "The largest request before authentication is complete."),
  define("ssl.cipher.suites", "list", "", "Cipher suites that TLS may use.", { update: "per-broker" }),
  define("ssl.client.auth", "string", "none", "Whether clients present a certificate: required, requested or none.", {
    check: oneOf("required", "requested", "none"),
    update: "per-broker",
  }),
  define("ssl.enabled.protocols", "list", "TLSv1.2,TLSv1.3", "TLS versions that may be used.", {
    update: "per-broker",
  }),
  define(
    "ssl.endpoint.identification.algorithm",
    "string",
    "https",
    "How a server's host name is verified against its certificate; empty disables the check.",
    { update: "per-broker" },
  ),
  define("ssl.engine.factory.class", "class", null, "The Java class that makes TLS engines.", { update: "per-broker" }),
  define("ssl.key.password", "password", null, "The password of the private key.", { update: "per-broker" }),
  define("ssl.keystore.certificate.chain", "password", null, "The certificate and its chain, as PEM text.", {
    update: "per-broker",
  }),
  define("ssl.keystore.key", "password", null, "The private key, as PEM text.", { update: "per-broker" }),
  define("ssl.keystore.location", "string", null, "The key store file.", { update: "per-broker" }),
  define("ssl.keystore.password", "password", null, "The password of the key store.", { update: "per-broker" }),
  define("ssl.keystore.type", "string", "JKS", "The format of the key store.", { update: "per-broker" }),
  define(
    "ssl.principal.mapping.rules",
    "string",
    "DEFAULT",
    "Rules that map a certificate's distinguished name to a user name.",
  ),
  define("ssl.provider", "string", null, "The Java provider of TLS.", { update: "per-broker" }),
  define("ssl.truststore.certificates", "password", null, "Certificates that are trusted, as PEM text.", {
    update: "per-broker",
  }),
  define("ssl.truststore.location", "string", null, "The trust store file.", { update: "per-broker" }),
  define("ssl.truststore.password", "password", null, "The password of the trust store.", { update: "per-broker" }),
  define("ssl.truststore.type", "string", "JKS", "The format of the trust store.", { update: "per-broker" }),
];

let made: readonly BrokerConfigDefinition[] | null = null;
let names: ReadonlySet<string> | null = null;

export function securityConfigs(): readonly BrokerConfigDefinition[] {
  return (made ??= definitions());
}

/** Also matches the per-listener forms. */
export function isSecurityConfig(name: string): boolean {
  names ??= new Set(securityConfigs().map((definition) => definition.name));
  return names.has(listenerSettingOf(name) ?? name);
}

const LISTENER_SETTING = /^listener\.name\.[^.]+\.(?:(?:gssapi|oauthbearer|plain|scram-sha-256|scram-sha-512)\.)?(.+)$/;

/** Strips the listener and mechanism prefix: listener.name.x.ssl.key gives ssl.key. Returns null without a prefix. */
export function listenerSettingOf(name: string): string | null {
  return LISTENER_SETTING.exec(name)?.[1] ?? null;
}
