/** A key store or trust store, given as a file or as inline PEM text. */
export interface TlsStore {
  readonly location: string | null;
  readonly password: string | null;
  /** PEM texts: a private key with its chain, or certificates that are trusted. */
  readonly pem: readonly string[];
}

export type TlsVersion = "TLSv1.2" | "TLSv1.3";

/** Kafka's `ssl.*` settings, for a listener or a client. */
export interface TlsSettings {
  readonly keystore: TlsStore | null;
  readonly keyPassword: string | null;
  /** Null selects the default CAs. */
  readonly truststore: TlsStore | null;
  readonly versions: readonly TlsVersion[];
  /** OpenSSL cipher names. An empty list selects the defaults. */
  readonly ciphers: readonly string[];
}

/** The value of a setting, or null. */
export type SettingText = (name: string) => string | null;

const VERSIONS: readonly TlsVersion[] = ["TLSv1.2", "TLSv1.3"];
const STORE_TYPES = /^(JKS|PKCS12|PEM)$/i;

/** The TLS 1.2 suites. BoringSSL offers either all TLS 1.3 suites or none. */
const CIPHERS: ReadonlyMap<string, string> = new Map([
  ["TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256", "ECDHE-ECDSA-AES128-GCM-SHA256"],
  ["TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384", "ECDHE-ECDSA-AES256-GCM-SHA384"],
  ["TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256", "ECDHE-ECDSA-CHACHA20-POLY1305"],
  ["TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256", "ECDHE-RSA-AES128-GCM-SHA256"],
  ["TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384", "ECDHE-RSA-AES256-GCM-SHA384"],
  ["TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256", "ECDHE-RSA-CHACHA20-POLY1305"],
]);
const TLS13_SUITES = ["TLS_AES_128_GCM_SHA256", "TLS_AES_256_GCM_SHA384", "TLS_CHACHA20_POLY1305_SHA256"];

/** Settings that name a Java class, or something else that only Java has. */
const JAVA_ONLY = ["ssl.engine.factory.class", "ssl.provider"];

/** Appends each error to `problems`, in which case the result must not be used. */
export function readTlsSettings(textOf: SettingText, problems: string[]): TlsSettings {
  for (const name of JAVA_ONLY) {
    if (hasText(textOf(name))) problems.push(`${name}: Java classes cannot be loaded; leave it out`);
  }
  const keystore = storeOf(textOf, "ssl.keystore", ["key", "certificate.chain"], problems);
  const truststore = storeOf(textOf, "ssl.truststore", ["certificates"], problems);
  const suites = listOf(textOf("ssl.cipher.suites"));
  const ciphers = suites.flatMap((name) => CIPHERS.get(name) ?? []);
  const named = listOf(textOf("ssl.enabled.protocols"));
  const hasSuite = (version: TlsVersion) =>
    suites.length === 0 ||
    (version === "TLSv1.2" ? ciphers.length > 0 : suites.some((name) => TLS13_SUITES.includes(name)));
  const versions = VERSIONS.filter((one) => (named.length === 0 || named.includes(one)) && hasSuite(one));
  if (!VERSIONS.some(hasSuite)) {
    const available = [...TLS13_SUITES, ...CIPHERS.keys()].join(", ");
    problems.push(`ssl.cipher.suites: ${suites.join(", ")} is not available; there are ${available}`);
  } else if (versions.length === 0) {
    problems.push(`ssl.enabled.protocols: there are ${VERSIONS.join(" and ")}, with ciphers for them`);
  }
  return { keystore, keyPassword: textOf("ssl.key.password"), truststore, versions, ciphers };
}

/** Yields a warning wherever the effective settings differ from `ssl.cipher.suites` or `ssl.enabled.protocols`. */
export function* tlsDeviations(textOf: SettingText, { versions }: TlsSettings): Generator<string> {
  const suites = listOf(textOf("ssl.cipher.suites"));
  const unknown = suites.filter((name) => !CIPHERS.has(name) && !TLS13_SUITES.includes(name));
  if (unknown.length > 0) yield `ssl.cipher.suites: not available, and skipped: ${unknown.join(", ")}`;
  const unlisted = TLS13_SUITES.filter((name) => !suites.includes(name));
  if (suites.length > 0 && unlisted.length > 0 && versions.includes("TLSv1.3")) {
    const advice = "to exclude them, list TLS 1.2 suites only";
    yield `ssl.cipher.suites cannot restrict TLS 1.3, which also allows ${unlisted.join(", ")}: ${advice}`;
  }
  const old = listOf(textOf("ssl.enabled.protocols")).filter((one) => !VERSIONS.includes(one as TlsVersion));
  if (old.length > 0) yield `ssl.enabled.protocols: not available, and skipped: ${old.join(", ")}`;
}

function storeOf(
  textOf: SettingText,
  prefix: string,
  pemNames: readonly string[],
  problems: string[],
): TlsStore | null {
  const type = textOf(`${prefix}.type`) ?? "JKS";
  if (!STORE_TYPES.test(type)) problems.push(`${prefix}.type=${type}: there are PEM, PKCS12 and JKS`);
  const location = textOf(`${prefix}.location`);
  const given = pemNames.map((name) => textOf(`${prefix}.${name}`));
  const pem = given.filter(hasText);
  if (pem.length === 0) {
    return hasText(location) ? { location, password: textOf(`${prefix}.password`), pem } : null;
  }
  const names = pemNames.map((name) => `${prefix}.${name}`).join(" and ");
  if (type.toUpperCase() !== "PEM") problems.push(`${names}: PEM text needs ${prefix}.type=PEM`);
  else if (hasText(location)) problems.push(`${names}: set either this or ${prefix}.location`);
  else if (pem.length < pemNames.length) problems.push(`${names}: set both`);
  return { location: null, password: null, pem };
}

function hasText(text: string | null): text is string {
  return text !== null && text.trim() !== "";
}

function listOf(text: string | null): string[] {
  return (text ?? "")
    .split(",")
    .map((part) => part.trim())
    .filter((part) => part !== "");
}
