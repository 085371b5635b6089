/** librdkafka's and kcat's client properties, translated to those of Kafka's Java client. */
import { UsageError } from "../../core/model/errors.ts";

type Properties = ReadonlyMap<string, string>;

export interface Translation {
  /** Keyed by Java property name. If the source is one of `PEM_FILES`, the value is still the path. */
  readonly settings: Properties;
  /** Maps each Java property name to the librdkafka property that supplied its value. */
  readonly sources: ReadonlyMap<string, string>;
  readonly warnings: readonly string[];
}

/** Each names a file whose text is the value of the Java property. */
export const PEM_FILES = ["ssl.ca.location", "ssl.key.location", "ssl.certificate.location"];

/** Properties for which it matters that librdkafka reads UTF-8 and has no escapes. */
export const LITERAL_PROPERTIES = ["sasl.username", "sasl.password", "sasl.oauthbearer.client.secret", ...PEM_FILES];

const JAVA_NAMES: Properties = new Map([
  ["metadata.broker.list", "bootstrap.servers"],
  ["sasl.mechanisms", "sasl.mechanism"],
  ["sasl.username", "sasl.jaas.config"],
  ["sasl.oauthbearer.client.id", "sasl.oauthbearer.client.credentials.client.id"],
  ["sasl.oauthbearer.client.secret", "sasl.oauthbearer.client.credentials.client.secret"],
  ["ssl.ca.location", "ssl.truststore.certificates"],
  ["ssl.ca.pem", "ssl.truststore.certificates"],
  ["ssl.key.location", "ssl.keystore.key"],
  ["ssl.key.pem", "ssl.keystore.key"],
  ["ssl.certificate.location", "ssl.keystore.certificate.chain"],
  ["ssl.certificate.pem", "ssl.keystore.certificate.chain"],
]);

/** If a file sets both names of a property, the Java name takes precedence. */
export function translateLibrdkafka(given: Properties): Translation {
  const settings = new Map(given);
  const sources = new Map<string, string>();
  const warnings: string[] = [];
  for (const [name, javaName] of JAVA_NAMES) {
    const value = javaValue(given, name);
    if (value === null) continue;
    const store = /^ssl\.(?:key|trust)store/.exec(javaName)?.[0];
    const rivals = store === undefined ? [javaName] : [javaName, `${store}.location`];
    const rival = rivals.find((other) => isSet(settings, other));
    if (rival !== undefined) {
      const isSame = settings.get(rival)!.trim() === value;
      if (!isSame) warnings.push(`${name} has no effect beside ${sources.get(rival) ?? rival}`);
      continue;
    }
    settings.set(javaName, value);
    sources.set(javaName, name);
    if (store !== undefined) settings.set(`${store}.type`, "PEM");
  }
  const hostCheck = "ssl.endpoint.identification.algorithm";
  if (given.get(hostCheck)?.trim().toLowerCase() === "none") settings.set(hostCheck, "");
  return { settings, sources, warnings };
}

/** Returns null if the property is unset or selects the default. */
function javaValue(given: Properties, name: string): string | null {
  const value = given.get(name)?.trim() ?? "";
  // "probe" is the system's CAs, which are the default.
  if (value === "" || (name === "ssl.ca.location" && value === "probe")) return null;
  if (name !== "sasl.username") return value;
  const password = given.get("sasl.password");
  const options = `username=${quoted(value)}${password === undefined ? "" : ` password=${quoted(password)}`}`;
  return `LoginModule required ${options};`;
}

function quoted(text: string): string {
  return `"${text.replace(/["\\]/g, "\\$&")}"`;
}

export function isSet(properties: Properties, name: string): boolean {
  return (properties.get(name) ?? "").trim() !== "";
}

interface Unsupported {
  readonly of: "TLS" | "OAUTHBEARER";
  readonly name: string;
  /** Values that match the built-in behaviour and are therefore accepted. */
  readonly harmless?: RegExp;
  readonly advice?: string;
}

const UNSUPPORTED: readonly Unsupported[] = [
  {
    of: "TLS",
    name: "enable.ssl.certificate.verification",
    harmless: /^(true|t|1)$/i,
    advice:
      "certificates are always verified. Leave it out, and name the broker's CA in ssl.ca.location; " +
      "ssl.endpoint.identification.algorithm=none accepts any host name",
  },
  { of: "TLS", name: "ssl.crl.location" },
  { of: "TLS", name: "ssl.curves.list" },
  { of: "TLS", name: "ssl.sigalgs.list" },
  { of: "TLS", name: "ssl.engine.location" },
  { of: "TLS", name: "ssl.providers", harmless: /^(default|legacy|[, ])+$/ },
  { of: "OAUTHBEARER", name: "https.ca.location", harmless: /^probe$/ },
  { of: "OAUTHBEARER", name: "https.ca.pem" },
  { of: "OAUTHBEARER", name: "enable.sasl.oauthbearer.unsecure.jwt", harmless: /^(false|f|0)$/i },
  { of: "OAUTHBEARER", name: "sasl.oauthbearer.config" },
  { of: "OAUTHBEARER", name: "sasl.oauthbearer.extensions" },
  { of: "OAUTHBEARER", name: "sasl.oauthbearer.grant.type", harmless: /^client_credentials$/ },
  { of: "OAUTHBEARER", name: "sasl.oauthbearer.metadata.authentication.type", harmless: /^none$/ },
];

/** Throws UsageError for a property of this feature that cannot be honoured. */
export function refuseUnsupported(given: Properties, feature: Unsupported["of"]): void {
  for (const { advice = "leave it out", harmless, name, of } of UNSUPPORTED) {
    if (of !== feature || !isSet(given, name) || harmless?.test(given.get(name)!.trim()) === true) continue;
    throw new UsageError(`${name} is not supported with this value: ${advice}`);
  }
}
