/** Reads the address, login and certificates of a schema registry, with the property names of Confluent's clients. */
import { parseJaas } from "../../../core/config/jaas.ts";
import { readTlsSettings } from "../../../core/config/tls_settings.ts";
import type { TlsSettings } from "../../../core/config/tls_settings.ts";
import { UsageError } from "../../../core/model/errors.ts";
import { PEM_FILES, translateLibrdkafka } from "../librdkafka_properties.ts";

type Properties = ReadonlyMap<string, string>;

export interface RegistrySettings {
  /** Base URLs without a login or a trailing slash. The client moves on to the next when one fails. */
  readonly urls: readonly string[];
  /** The value of the Authorization header. */
  readonly authorization: string | null;
  readonly tls: TlsSettings;
}

/** Returns the text of the PEM file that the property `name` points to. */
export type PemReader = (name: string, path: string) => string;

const PREFIX = "schema.registry.";

/** `named` overrides `schema.registry.url`. Throws UsageError, which quotes no URL because it may hold a password. */
export function registrySettings(named: string | undefined, given: Properties, readPem: PemReader): RegistrySettings {
  const list = named ?? given.get(`${PREFIX}url`)?.trim() ?? "";
  if (list === "") throw new UsageError(`give the registry's URL, or set ${PREFIX}url in the properties file`);
  const urls = list.split(/,\s*(?=https?:\/\/)/i).map(urlOf);
  return {
    urls: urls.map(({ origin, pathname }) => origin + pathname.replace(/\/+$/, "")),
    authorization: authorizationOf(urls[0], given),
    tls: tlsOf(urls.some(({ protocol }) => protocol === "https:") ? given : new Map(), readPem),
  };
}

function urlOf(text: string): URL {
  const url = URL.parse(text.trim());
  if (url !== null && /^https?:$/.test(url.protocol) && url.search === "" && url.hash === "") return url;
  throw new UsageError("give a URL such as http://localhost:8081, with any special characters of a login as %XX");
}

function authorizationOf({ password, username }: URL, given: Properties): string | null {
  const textOf = (name: string): string => (given.get(PREFIX + name) ?? given.get(name) ?? "").trim();
  const basic = (login: string): string => `Basic ${Buffer.from(login).toString("base64")}`;
  if (username !== "" || password !== "") return basic(unescaped(`${username}:${password}`));
  if (!["", "STATIC_TOKEN"].includes(textOf("bearer.auth.credentials.source"))) {
    throw new UsageError("bearer.auth.credentials.source: only STATIC_TOKEN is supported");
  }
  const token = textOf("bearer.auth.token");
  if (!/^[!-~]*$/.test(token)) throw new UsageError("bearer.auth.token must be ASCII, without spaces");
  if (token !== "") return `Bearer ${token}`;
  const source = textOf("basic.auth.credentials.source");
  if (source === "SASL_INHERIT") return basic(saslLogin(given));
  if (!["", "URL", "USER_INFO"].includes(source)) {
    throw new UsageError("basic.auth.credentials.source: give USER_INFO, SASL_INHERIT or URL");
  }
  const login = textOf("basic.auth.user.info");
  if (login === "" && source !== "USER_INFO") return null;
  if (!login.includes(":")) throw new UsageError("write basic.auth.user.info=USER:PASSWORD");
  return basic(login);
}

function unescaped(login: string): string {
  try {
    return decodeURIComponent(login);
  } catch {
    throw new UsageError("write a % in the URL's login as %25");
  }
}

function saslLogin(given: Properties): string {
  const entry = parseJaas(translateLibrdkafka(given).settings.get("sasl.jaas.config") ?? "");
  const [user, password] = ["username", "password"].map((name) =>
    typeof entry === "string" ? undefined : entry.options.get(name),
  );
  if (user !== undefined && password !== undefined) return `${user}:${password}`;
  throw new UsageError("basic.auth.credentials.source=SASL_INHERIT needs a SASL user name and password");
}

/** Without CAs of its own, the registry is trusted like the brokers, whose certificate the built-in one uses. */
function tlsOf(given: Properties, readPem: PemReader): TlsSettings {
  const isTrust = ([name]: readonly [string, string]): boolean => /^ssl\.(truststore|ca)\./.test(name);
  const own = [...given]
    .filter(([name]) => name.startsWith(`${PREFIX}ssl.`))
    .map(([name, value]) => [name.slice(PREFIX.length), value] as const);
  const { settings, sources } = translateLibrdkafka(
    new Map(own.some(isTrust) ? own : [...[...given].filter(isTrust), ...own]),
  );
  if (settings.get("ssl.endpoint.identification.algorithm")?.trim() === "") {
    throw new UsageError(`${PREFIX}ssl.endpoint.identification.algorithm: the host name is always verified`);
  }
  const problems: string[] = [];
  const tls = readTlsSettings((name) => {
    const source = sources.get(name) ?? name;
    const value = settings.get(name) ?? null;
    return value !== null && PEM_FILES.includes(source) ? readPem(source, value) : value;
  }, problems);
  if (problems.length > 0) throw new UsageError(problems.join("; "));
  return tls;
}
