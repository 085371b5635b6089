/** ZooKeeper's configuration file. Java's system properties may stand in it, too. */
import { parseJaas } from "../core/config/jaas.ts";
import type { ListenerTls } from "../core/config/listener_security.ts";
import type { HostAndPort } from "../core/config/member_config.ts";
import { readTlsSettings } from "../core/config/tls_settings.ts";
import { UsageError } from "../core/model/errors.ts";
import type { ClientPort, ZooSettings } from "./server/zoo_server.ts";

/** What holds wherever the znodes are served. */
export interface ZooService extends ZooSettings {
  readonly tickMs: number;
  readonly reapMs: number;
  /** How long a server may go without hearing from the leader before it drops its clients. */
  readonly syncLimitMs: number;
  /** Names in the file that are accepted and change nothing, and those that nobody knows. */
  readonly withoutEffect: readonly string[];
  readonly unknown: readonly string[];
}

export interface ZooConfig extends ZooService {
  readonly dataDir: string;
  /** Where the log is kept: `dataLogDir`, or else `dataDir`. */
  readonly logDir: string;
  readonly id: number;
  /** Their addresses for each other. Empty: this server is alone. */
  readonly servers: ReadonlyMap<number, HostAndPort>;
  readonly listensEverywhere: boolean;
  /** TLS between the servers; null: plaintext. */
  readonly quorumTls: QuorumTls | null;
  /** `db.autocreate`: whether a server without data may vote with an empty tree. */
  readonly autocreates: boolean;
  /** `snapshot.trust.empty`: whether ZooKeeper's transaction logs are complete without a snapshot. */
  readonly trustsEmptySnapshot: boolean;
  /** Of ZooKeeper's Prometheus provider; null: it is not configured. */
  readonly metrics: HostAndPort | null;
}

export type QuorumTls = ListenerTls & { readonly verifiesHostname: boolean };

/** The text of a file, or null. */
export type ReadText = (path: string) => string | null;

/** They tune what Millrace does not have, or does by itself. */
const WITHOUT_EFFECT = new RegExp(
  `^(${[
    "initLimit",
    "connectToLearnerMasterLimit",
    "electionAlg",
    "electionPortBindRetry",
    "cnxTimeout",
    "admin\\..*",
    "audit\\..*",
    "autopurge\\..*",
    "metricsProvider\\..*",
    "snapCount",
    "snapSizeLimitInKb",
    "preAllocSize",
    "forceSync",
    "syncEnabled",
    "standaloneEnabled",
    "leaderServes",
    "globalOutstandingLimit",
    "serverCnxnFactory",
    "authProvider\\..*",
    "jaasLoginRenew",
    "requireClientAuthScheme",
    "tcpKeepAlive",
    "localSessionsEnabled",
    "localSessionsUpgradingEnabled",
    "snapshot\\.trust\\.empty",
    "readonlymode\\.enabled",
    "clientPortListenBacklog",
    "ssl\\.(protocol|hostnameVerification|quorum\\..*)",
    "kerberos\\..*",
  ].join("|")})$`,
);

/** To go on without them would be less safe, or behave otherwise, than the file says. */
const UNSUPPORTED = new RegExp(
  `^(${[
    "sslQuorum",
    "quorum\\.auth\\.enableSasl",
    "enforce\\.auth\\.enabled",
    "enforceQuota",
    "skipACL",
    "reconfigEnabled",
    "dynamicConfigFile",
    "(client\\.)?portUnification",
    "observerMasterPort",
    "oraclePath",
    "(group|weight)\\.\\d+",
    "ssl\\.(quorum\\.)?(crl|ocsp)",
  ].join("|")})$`,
);

/** `host:peerPort:electionPort[:role][;[clientHost:]clientPort]` */
const SERVER = /^(\[[^\]]+\]|[^:|]+):(\d+)(?::\d+)?(?::(participant|observer))?(?:;(?:(.+):)?(\d+))?$/i;
const REQUEST_BYTES_MAX = 4 * 1024 * 1024;

/** Throws UsageError with all that is wrong. */
export function readZooConfig(properties: ReadonlyMap<string, string>, readText: ReadText): ZooConfig {
  const file = new Settings(properties);
  const dataDir =
    file.text("dataDir") ?? file.refuse("dataDir is missing: name the directory for the data", "");
  const lines = file.servers();
  const id = lines.size > 1 ? readId(file, dataDir, lines, readText) : ([...lines.keys()][0] ?? 1);
  const logDir = file.text("dataLogDir") ?? dataDir;
  const service = readService(file, lines.get(id), readText);
  const hasMetrics = file.text("metricsProvider.className")?.endsWith("PrometheusMetricsProvider") === true;
  return {
    ...service,
    dataDir,
    logDir,
    id,
    servers: new Map(lines.size > 1 ? Array.from(lines, ([each, { peer }]) => [each, peer]) : []),
    listensEverywhere: file.flag("quorumListenOnAllIPs"),
    quorumTls: readQuorumTls(file),
    autocreates: file.flag("db.autocreate", true),
    trustsEmptySnapshot: file.flag("snapshot.trust.empty"),
    metrics: hasMetrics ? metricsAddress(file) : null,
    shown: [...service.shown, ...Object.entries({ dataDir, dataLogDir: logDir, serverId: id })],
    ...file.finish(),
  };
}

/** The same inside `serve`, whose data directory and cluster hold. Throws UsageError. */
export function readHostedConfig(properties: ReadonlyMap<string, string>, readText: ReadText): ZooService {
  const file = new Settings(properties);
  for (const name of [...properties.keys()].filter((each) => OF_OWN_NODE.test(each))) {
    file.refuse(`${name} has no meaning inside \`serve\`: remove it, or run \`millrace zookeeper\``, null);
  }
  return { ...readService(file, undefined, readText), ...file.finish() };
}

const OF_OWN_NODE = /^(dataDir|dataLogDir|server\.\d+|quorumListenOnAllIPs|metricsProvider\..*)$/;

function metricsAddress(file: Settings): HostAndPort {
  const host = file.text("metricsProvider.httpHost") ?? "0.0.0.0";
  return { host, port: file.number("metricsProvider.httpPort", 0, 65_535) ?? 7000 };
}

function readService(
  file: Settings,
  own: ServerLine | undefined,
  readText: ReadText,
): Omit<ZooService, "withoutEffect" | "unknown"> {
  const tickMs = file.number("tickTime", 1) ?? 3_000;
  const ports = clientPorts(file, own);
  const timeoutMsMin = file.number("minSessionTimeout", 1) ?? 2 * tickMs;
  const timeoutMsMax = file.number("maxSessionTimeout", timeoutMsMin) ?? Math.max(timeoutMsMin, 20 * tickMs);
  const connectionsOfAddressMax = file.number("maxClientCnxns", 0) ?? 0;
  const superuser = (scheme: string, name: string) =>
    [file.text(name) ?? []].flat().map((id) => ({ scheme, id }));
  const config = {
    tickMs,
    ports,
    timeoutMsMin,
    timeoutMsMax,
    connectionsOfAddressMax,
    sweepMs: Math.max(1, Math.min(250, Math.floor(timeoutMsMin / 8))),
    reapMs: file.number("znode.container.checkIntervalMs", 1) ?? 60_000,
    syncLimitMs: (file.number("syncLimit", 0) || 5) * tickMs,
    allowsTtl: file.flag("extendedTypesEnabled"),
    requestBytesMax: file.number("jute.maxbuffer", 1024, REQUEST_BYTES_MAX) ?? 0xfffff,
    connectionsMax: file.number("maxCnxns", 0) ?? 0,
    commands: (file.text("4lw.commands.whitelist") ?? "").split(",").map((word) => word.trim()),
    passwords: readPasswords(file, readText),
    requiresSasl: file.flag("sessionRequireClientSASLAuth"),
    superusers: [
      ...superuser("digest", "DigestAuthenticationProvider.superDigest"),
      ...superuser("x509", "X509AuthenticationProvider.superUser"),
      ...superuser("sasl", "superUser"),
    ],
    shown: Object.entries({
      clientPort: ports.find(({ tls }) => tls === null)?.port ?? -1,
      secureClientPort: ports.find(({ tls }) => tls !== null)?.port ?? -1,
      tickTime: tickMs,
      maxClientCnxns: connectionsOfAddressMax,
      minSessionTimeout: timeoutMsMin,
      maxSessionTimeout: timeoutMsMax,
    }),
  };
  if (config.requiresSasl && config.passwords.size === 0) {
    file.refuse("sessionRequireClientSASLAuth needs users: set java.security.auth.login.config", null);
  }
  return config;
}

interface ServerLine {
  readonly peer: HostAndPort;
  readonly clientHost: string | undefined;
  readonly clientPort: number | undefined;
}

function readId(
  file: Settings,
  dataDir: string,
  lines: ReadonlyMap<number, ServerLine>,
  readText: ReadText,
): number {
  const id = Number(readText(`${dataDir}/myid`)?.trim() || NaN);
  const ids = [...lines.keys()].join(", ");
  return lines.has(id)
    ? id
    : file.refuse(`${dataDir}/myid has to hold the id of this server: one of ${ids}`, 0);
}

function clientPorts(file: Settings, own: ServerLine | undefined): ClientPort[] {
  const port = file.number("clientPort", 0, 65_535) ?? own?.clientPort;
  const host = file.text("clientPortAddress") ?? own?.clientHost ?? "";
  const securePort = file.number("secureClientPort", 0, 65_535);
  const secureHost = file.text("secureClientPortAddress") ?? "";
  const tls = readTls(file, "ssl", securePort === null ? null : "secureClientPort");
  if (securePort !== null && tls.settings.truststore === null && tls.clientAuth !== "none") {
    file.refuse("secureClientPort needs ssl.trustStore.location, or ssl.clientAuth=none", null);
  }
  if (port === undefined && securePort === null) file.refuse("clientPort is missing", null);
  return [
    ...(port === undefined ? [] : [{ host, port, tls: null }]),
    ...(securePort === null ? [] : [{ host: secureHost, port: securePort, tls }]),
  ];
}

const CLIENT_AUTH: ReadonlyMap<string, ListenerTls["clientAuth"]> = new Map([
  ["need", "required"],
  ["want", "requested"],
  ["none", "none"],
]);

/** `neededBy`: the setting that turns this TLS on; null if it is off. */
function readTls(file: Settings, prefix: string, neededBy: string | null): ListenerTls {
  const zooName = (kafkaName: string): string =>
    kafkaName
      .replace("enabled.protocols", "enabledProtocols")
      .replace("cipher.suites", "ciphersuites")
      .replace(/(key|trust)store/, "$1Store")
      .replace(/^ssl/, prefix);
  const problems: string[] = [];
  const settings = readTlsSettings((name) => file.text(zooName(name)), problems);
  file.problems.push(...problems.map((problem) => problem.replaceAll(/\bssl\.[a-z.]+/g, zooName)));
  const clientAuth =
    CLIENT_AUTH.get(file.text(`${prefix}.clientAuth`)?.toLowerCase() ?? "need") ??
    file.refuse(`${prefix}.clientAuth: give need, want or none`, "none");
  if (neededBy !== null && settings.keystore === null) {
    file.refuse(`${neededBy} needs ${prefix}.keyStore.location`, null);
  }
  return { settings, clientAuth, mapping: (subject) => subject };
}

function readQuorumTls(file: Settings): QuorumTls | null {
  if (!file.flag("sslQuorum")) return null;
  const tls = readTls(file, "ssl.quorum", "sslQuorum");
  // Each server is also a client of the others, so it needs a trust store whatever clientAuth says.
  if (tls.settings.truststore === null) file.refuse("sslQuorum needs ssl.quorum.trustStore.location", null);
  return { ...tls, verifiesHostname: file.flag("ssl.quorum.hostnameVerification", true) };
}

/** The `user_NAME` options in the section `Server` of a JAAS file. */
function readPasswords(file: Settings, readText: ReadText): Map<string, string> {
  const path = file.text("java.security.auth.login.config");
  if (path === null) return new Map();
  const section = /(?<![\w.])Server\s*\{((?:"(?:[^"\\]|\\.)*"|[^}"])*)\}/.exec(readText(path) ?? "")?.[1];
  const entry = section === undefined ? "it cannot be read, or has no section Server" : parseJaas(section);
  if (typeof entry === "string") return file.refuse(`${path}: ${entry}`, new Map<string, string>());
  if (!entry.module.endsWith("DigestLoginModule"))
    file.refuse(`${path}: only DigestLoginModule is supported`, null);
  const users = [...entry.options].filter(([name]) => name.startsWith("user_"));
  return new Map(users.map(([name, password]) => [name.slice("user_".length), password]));
}

/** Remembers what was asked for, and what is wrong. */
class Settings {
  readonly problems: string[] = [];
  readonly #values: ReadonlyMap<string, string>;
  readonly #unread: Set<string>;

  constructor(properties: ReadonlyMap<string, string>) {
    this.#values = new Map(
      Array.from(properties, ([name, value]) => [name.replace(/^zookeeper\./, ""), value.trim()]),
    );
    this.#unread = new Set(this.#values.keys());
  }

  refuse<Substitute>(problem: string, substitute: Substitute): Substitute {
    this.problems.push(problem);
    return substitute;
  }

  text(name: string): string | null {
    this.#unread.delete(name);
    return this.#values.get(name) || null;
  }

  flag(name: string, fallback = false): boolean {
    const text = this.text(name)?.toLowerCase() ?? String(fallback);
    return text === "true" || (text !== "false" && this.refuse(`${name}=${text}: give true or false`, false));
  }

  /** As in ZooKeeper, -1 asks for the default. */
  number(name: string, min: number, max = 2 ** 31 - 1): number | null {
    const text = this.text(name);
    if (text === null || text === "-1") return null;
    const value = Number(text);
    if (Number.isInteger(value) && value >= min && value <= max) return value;
    return this.refuse(`${name}=${text}: give a whole number from ${min} to ${max}`, min);
  }

  servers(): Map<number, ServerLine> {
    const lines = new Map<number, ServerLine>();
    for (const name of [...this.#unread].filter((each) => /^server\.\d{1,9}$/.test(each))) {
      const [, host, port, role, clientHost, clientPort] = SERVER.exec(this.text(name) ?? "") ?? [];
      if (host === undefined) this.refuse(`${name}: write HOST:PORT:PORT`, null);
      else if (role?.toLowerCase() === "observer") this.refuse(`${name}: observers are not supported`, null);
      else {
        lines.set(Number(name.slice("server.".length)), {
          peer: { host: unbracketed(host), port: Number(port) },
          clientHost: clientHost && unbracketed(clientHost),
          clientPort: clientPort === undefined ? undefined : Number(clientPort),
        });
      }
    }
    if (this.text("peerType") === "observer") this.refuse("peerType: observers are not supported", null);
    return lines;
  }

  /** Throws UsageError. */
  finish(): Pick<ZooConfig, "withoutEffect" | "unknown"> {
    const unread = [...this.#unread];
    const isOn = (name: string) => !/^(false|no|)$/i.test(this.#values.get(name)!);
    for (const name of unread.filter((each) => UNSUPPORTED.test(each) && isOn(each))) {
      this.problems.push(`${name} is not supported: remove it`);
    }
    if (this.problems.length > 0) throw new UsageError(this.problems.join("; "));
    const isKnown = (name: string) => WITHOUT_EFFECT.test(name) || UNSUPPORTED.test(name);
    return {
      withoutEffect: unread.filter((name) => WITHOUT_EFFECT.test(name)),
      unknown: unread.filter((name) => !isKnown(name)),
    };
  }
}

function unbracketed(host: string): string {
  return host.replace(/^\[(.*)\]$/, "$1");
}
