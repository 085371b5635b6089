import { parseJaas } from "./jaas.ts";
import type { JaasEntry } from "./jaas.ts";
import type { JwtRules } from "../model/jwt.ts";
import { parsePrincipalRules } from "./principal_rules.ts";
import type { NameMapping } from "./principal_rules.ts";
import { readTlsSettings } from "./tls_settings.ts";
import type { SettingText, TlsSettings } from "./tls_settings.ts";

/** Indexed by the protocol's numeric ID in Kafka's records. */
export const SECURITY_PROTOCOLS = ["PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"] as const;
export type SecurityProtocol = (typeof SECURITY_PROTOCOLS)[number];

/** A listener's encryption and authentication settings. `tls` and `sasl` are both null for PLAINTEXT. */
export interface ListenerSecurity {
  readonly protocol: SecurityProtocol;
  readonly tls: ListenerTls | null;
  readonly sasl: ListenerSasl | null;
}

export interface ListenerTls {
  readonly settings: TlsSettings;
  readonly clientAuth: "none" | "requested" | "required";
  /** Maps certificate subjects to user names. */
  readonly mapping: NameMapping;
}

export interface ListenerSasl {
  readonly mechanisms: readonly OfferedMechanism[];
  /** Delays the response to a failed authentication, to slow down password guessing. */
  readonly failureDelayMs: number;
  /** The maximum request size for an unauthenticated client. */
  readonly requestBytesMax: number;
}

export interface OfferedMechanism {
  readonly name: (typeof OFFERED)[number];
  readonly jaas: JaasEntry | null;
  /** Non-null if and only if the mechanism is OAUTHBEARER. */
  readonly tokens: TokenRules | null;
  /** The lifetime of an authenticated session; 0 means as long as the connection. */
  readonly sessionMsMax: number;
}

/** The token validation rules and the location of the signing keys. */
export interface TokenRules extends JwtRules {
  /** Null: tokens are not signed. */
  readonly keysUrl: string | null;
  readonly keysRefreshMs: number;
  /** TLS settings for the identity provider, from the `ssl.*` options of the JAAS entry. */
  readonly keysTls: TlsSettings;
}

/** The password-based mechanisms. */
export const MECHANISMS = ["PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512"] as const;
export type MechanismName = (typeof MECHANISMS)[number];
const OAUTHBEARER = "OAUTHBEARER";
const OFFERED = [...MECHANISMS, OAUTHBEARER] as const;

const PLAIN_MODULE = "org.apache.kafka.common.security.plain.PlainLoginModule";
const SCRAM_MODULE = "org.apache.kafka.common.security.scram.ScramLoginModule";
const PRINCIPAL_BUILDER = "org.apache.kafka.common.security.authenticator.DefaultKafkaPrincipalBuilder";

export function isEncrypted(protocol: SecurityProtocol): boolean {
  return protocol === "SSL" || protocol === "SASL_SSL";
}

export function usesSasl(protocol: SecurityProtocol): boolean {
  return protocol === "SASL_PLAINTEXT" || protocol === "SASL_SSL";
}

/**
 * Reads the `ssl.*` and `sasl.*` settings of a listener; `listener.name.NAME.*` overrides the broker-wide values.
 * Appends each error to `problems`, in which case the result must not be used.
 */
export function readListenerSecurity(
  name: string,
  protocol: SecurityProtocol,
  textOf: SettingText,
  problems: string[],
): ListenerSecurity {
  const prefix = `listener.name.${name.toLowerCase()}.`;
  const own = (setting: string) => textOf(prefix + setting) ?? textOf(setting);
  const found: string[] = [];
  const builder = own("principal.builder.class");
  if (protocol !== "PLAINTEXT" && builder !== null && builder !== PRINCIPAL_BUILDER) {
    found.push("principal.builder.class: Java classes cannot be loaded; leave it out");
  }
  const security = {
    protocol,
    tls: isEncrypted(protocol) ? readTls(protocol, prefix, textOf, found) : null,
    sasl: usesSasl(protocol) ? readSasl(prefix, textOf, found) : null,
  };
  problems.push(...found.map((problem) => `listeners: ${name} asks for ${protocol}: ${problem}`));
  return security;
}

function readTls(protocol: SecurityProtocol, prefix: string, textOf: SettingText, problems: string[]): ListenerTls {
  const own = (setting: string) => textOf(prefix + setting) ?? textOf(setting);
  const settings = readTlsSettings(own, problems);
  if (settings.keystore === null) {
    const text = "a file with its key and certificate, and ssl.keystore.type=PEM";
    problems.push(`set ssl.keystore.location to ${text}`);
  }
  const clientAuth = clientAuthOf(protocol, prefix, textOf);
  if (clientAuth !== "none" && settings.truststore === null) {
    const text = "name the authorities of your clients in ssl.truststore.location";
    problems.push(`ssl.client.auth=${clientAuth}: ${text}`);
  }
  const mapping = parsePrincipalRules(own("ssl.principal.mapping.rules") ?? "DEFAULT");
  if (typeof mapping !== "string") return { settings, clientAuth, mapping };
  problems.push(`ssl.principal.mapping.rules: ${mapping}`);
  return { settings, clientAuth, mapping: () => null };
}

/** A SASL_SSL listener requests client certificates only if its per-listener setting says so. */
export function clientAuthOf(protocol: string, prefix: string, textOf: SettingText): ListenerTls["clientAuth"] {
  const brokerWide = protocol === "SSL" ? textOf("ssl.client.auth") : null;
  return (textOf(`${prefix}ssl.client.auth`) ?? brokerWide ?? "none") as ListenerTls["clientAuth"];
}

function readSasl(prefix: string, textOf: SettingText, problems: string[]): ListenerSasl {
  const own = (setting: string) => textOf(prefix + setting) ?? textOf(setting);
  const names = listOf(own("sasl.enabled.mechanisms"));
  const mechanisms: OfferedMechanism[] = [];
  for (const name of new Set(names)) {
    if (isMechanism(name)) mechanisms.push(readMechanism(name, prefix, textOf, problems));
    else if (name === OAUTHBEARER) mechanisms.push(readTokens(prefix, textOf, problems));
    else problems.push(`sasl.enabled.mechanisms: there is no ${name}; set some of ${OFFERED.join(", ")}`);
  }
  if (names.length === 0) problems.push(`sasl.enabled.mechanisms: set some of ${OFFERED.join(", ")}`);
  return {
    mechanisms,
    failureDelayMs: Number(textOf("connection.failed.authentication.delay.ms") ?? 0),
    requestBytesMax: Number(own("sasl.server.max.receive.size")!),
  };
}

function isMechanism(name: string): name is MechanismName {
  return (MECHANISMS as readonly string[]).includes(name);
}

function readMechanism(name: MechanismName, prefix: string, textOf: SettingText, problems: string[]): OfferedMechanism {
  const mechanismPrefix = `${prefix}${name.toLowerCase()}.`;
  const own = (setting: string) => textOf(mechanismPrefix + setting) ?? textOf(prefix + setting) ?? textOf(setting);
  const key = `${mechanismPrefix}sasl.jaas.config`;
  if (own("sasl.server.callback.handler.class") !== null) {
    problems.push("sasl.server.callback.handler.class: Java classes cannot be loaded; leave it out");
  }
  const sessionMsMax = Number(own("connections.max.reauth.ms") ?? 0);
  const text = textOf(key);
  const jaas = text === null ? null : parseJaas(text);
  if (typeof jaas === "string") problems.push(`${key}: ${jaas}`);
  else {
    const isPlain = name === "PLAIN";
    const module = isPlain ? PLAIN_MODULE : SCRAM_MODULE;
    const isUser = (option: string) => option.startsWith(USER_OPTION);
    if (jaas !== null && jaas.module !== module) {
      problems.push(`${key}: the login module of ${name} is ${module}`);
    } else if (isPlain && ![...(jaas?.options.keys() ?? [])].some(isUser)) {
      problems.push(`${key}: it defines no user: ${module} required user_NAME="PASSWORD";`);
    }
  }
  return { name, jaas: typeof jaas === "string" ? null : jaas, tokens: null, sessionMsMax };
}

const TOKEN_HANDLER = "org.apache.kafka.common.security.oauthbearer.OAuthBearerValidatorCallbackHandler";
const TOKEN_HANDLERS: ReadonlySet<string | null> = new Set([
  TOKEN_HANDLER,
  "org.apache.kafka.common.security.oauthbearer.secured.OAuthBearerValidatorCallbackHandler",
]);
const UNSIGNED_HANDLER =
  "org.apache.kafka.common.security.oauthbearer.internals.unsecured." + "OAuthBearerUnsecuredValidatorCallbackHandler";
const VALIDATORS = /^org\.apache\.kafka\.common\.security\.oauthbearer\.(Default|Broker)JwtValidator$/;

/** Kafka accepts unsigned tokens by default. Millrace does so only if the unsecured handler is set explicitly. */
function readTokens(prefix: string, textOf: SettingText, problems: string[]): OfferedMechanism {
  const mechanismPrefix = `${prefix}oauthbearer.`;
  const own = (setting: string) => textOf(mechanismPrefix + setting) ?? textOf(prefix + setting) ?? textOf(setting);
  const handler = "sasl.server.callback.handler.class";
  const isSigned = own(handler) !== UNSIGNED_HANDLER;
  if (isSigned && !TOKEN_HANDLERS.has(own(handler))) {
    problems.push(`${mechanismPrefix}${handler}: set it to ${TOKEN_HANDLER}: only signed tokens are taken`);
  }
  if (!VALIDATORS.test(own("sasl.oauthbearer.jwt.validator.class")!)) {
    problems.push("sasl.oauthbearer.jwt.validator.class: Java classes cannot be loaded; leave it out");
  }
  const keysUrl = isSigned ? (own("sasl.oauthbearer.jwks.endpoint.url") ?? "") : null;
  if (keysUrl !== null && (!/^(https?|file):\/\/./.test(keysUrl) || !URL.canParse(keysUrl))) {
    const text = "set it to where the keys of your identity provider are: https://..., or file:///...";
    problems.push(`sasl.oauthbearer.jwks.endpoint.url: ${text}`);
  }
  const jaasKey = `${mechanismPrefix}sasl.jaas.config`;
  const jaasText = textOf(jaasKey);
  const jaas = jaasText === null ? null : parseJaas(jaasText);
  if (typeof jaas === "string" && jaasText!.includes("ssl.")) problems.push(`${jaasKey}: ${jaas}`);
  const optionOf = (name: string) => (typeof jaas === "string" ? null : (jaas?.options.get(name) ?? null));
  const tokens = {
    keysUrl,
    keysTls: readTlsSettings(optionOf, problems),
    keysRefreshMs: Number(own("sasl.oauthbearer.jwks.endpoint.refresh.ms")),
    issuer: own("sasl.oauthbearer.expected.issuer")?.trim() || null,
    audiences: listOf(own("sasl.oauthbearer.expected.audience")),
    allowsUnverifiedAudience: isTrue(own("sasl.oauthbearer.allow.unverified.audience")),
    subjectClaim: own("sasl.oauthbearer.sub.claim.name")!,
    scopeClaim: own("sasl.oauthbearer.scope.claim.name")!,
    clockSkewMs: Number(own("sasl.oauthbearer.clock.skew.seconds")) * 1000,
  };
  // A provider may sign the tokens of all its tenants with the same keys.
  if (isSigned && tokens.issuer === null && !isTrue(own("sasl.oauthbearer.allow.unverified.issuer"))) {
    const other = "to accept every issuer, set sasl.oauthbearer.allow.unverified.issuer=true";
    problems.push(`sasl.oauthbearer.expected.issuer: set it to the iss claim of your tokens; ${other}`);
  }
  const sessionMsMax = Number(own("connections.max.reauth.ms") ?? 0);
  return { name: OAUTHBEARER, jaas: null, tokens, sessionMsMax };
}

function isTrue(text: string | null): boolean {
  return text?.trim().toLowerCase() === "true";
}

function listOf(text: string | null): string[] {
  return (text ?? "")
    .split(",")
    .map((part) => part.trim())
    .filter((part) => part !== "");
}

const USER_OPTION = "user_";

/** Users and passwords of a PLAIN listener. */
export function plainUsers({ options }: JaasEntry): Map<string, string> {
  const users = [...options].filter(([option]) => option.startsWith(USER_OPTION));
  return new Map(users.map(([option, password]) => [option.slice(USER_OPTION.length), password]));
}
