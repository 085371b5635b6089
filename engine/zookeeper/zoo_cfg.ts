/** Parses ZooKeeper's configuration file, which may also contain Java system properties. */
import { isLoopback } from "../core/config/listener.ts";
import type { HostAndPort } from "../core/config/member_config.ts";
import type { ClientPort, ZooSettings } from "./server/zoo_server.ts";
import { readLoginRules } from "./zoo_logins.ts";
import { ZooProperties } from "./zoo_properties.ts";
import type { Findings, ReadText } from "./zoo_properties.ts";
import { SERVER_NAME, readId, readServers } from "./zoo_servers.ts";
import type { ServerLine } from "./zoo_servers.ts";
import { readQuorumTls, readTls } from "./zoo_tls.ts";
import type { QuorumTls } from "./zoo_tls.ts";

export type { QuorumTls };

/** The settings common to `millrace zookeeper` and `serve`. */
export interface ZooService extends ZooSettings, Findings {
  readonly tickMs: number;
  readonly reapMs: number;
  /** How long a server may go without hearing from the leader before it drops its clients. */
  readonly syncLimitMs: number;
}

export interface ZooConfig extends ZooService {
  readonly dataDir: string;
  /** Where the log is kept: `dataLogDir`, or else `dataDir`. */
  readonly logDir: string;
  readonly id: number;
  /** Peer addresses by server id. Empty for a standalone server. */
  readonly servers: ReadonlyMap<number, HostAndPort>;
  readonly listensEverywhere: boolean;
  /** TLS between the servers; null: plaintext. */
  readonly quorumTls: QuorumTls | null;
  /** `db.autocreate`: whether a server without data may vote with an empty tree. */
  readonly autocreates: boolean;
  /** `snapshot.trust.empty`: whether ZooKeeper's transaction logs are complete without a snapshot. */
  readonly trustsEmptySnapshot: boolean;
  /** The address of ZooKeeper's Prometheus provider; null: it is not configured. */
  readonly metrics: HostAndPort | null;
}

const REQUEST_BYTES_MAX = 4 * 1024 * 1024;

/** Throws a UsageError that lists all problems. */
export function readZooConfig(properties: ReadonlyMap<string, string>, readText: ReadText): ZooConfig {
  const file = new ZooProperties(properties, readText);
  const dataDir = file.text("dataDir") ?? file.refuse("dataDir is missing: name the directory for the data", "");
  const lines = readServers(file);
  const id = readId(file, dataDir, lines);
  const logDir = file.text("dataLogDir") ?? dataDir;
  const service = readService(file, lines.get(id));
  const listensEverywhere = file.flag("quorumListenOnAllIPs");
  const isExposed = listensEverywhere || lines.values().some(({ peer }) => !isLoopback(peer.host));
  if (lines.size > 1 && isExposed) requireQuorumChoice(file, service);
  const hasMetrics = file.text("metricsProvider.className")?.endsWith("PrometheusMetricsProvider") === true;
  return {
    ...service,
    dataDir,
    logDir,
    id,
    servers: new Map(lines.size > 1 ? Array.from(lines, ([each, { peer }]) => [each, peer]) : []),
    listensEverywhere,
    quorumTls: readQuorumTls(file),
    autocreates: file.flag("db.autocreate", true),
    trustsEmptySnapshot: file.flag("snapshot.trust.empty"),
    metrics: hasMetrics ? metricsAddress(file) : null,
    shown: [...service.shown, ...Object.entries({ dataDir, dataLogDir: logDir, serverId: id })],
    ...file.finish(),
  };
}

/** Without TLS the peer port gives anybody the whole tree and takes writes, whatever clients must prove. */
function requireQuorumChoice(file: ZooProperties, { passwords, ports }: Pick<ZooService, "passwords" | "ports">): void {
  const securesClients = passwords.size > 0 || ports.some(({ tls }) => tls !== null);
  if (!securesClients || file.text("sslQuorum") !== null) return;
  file.problems.push(
    "clients use SASL or TLS, but anybody could read and write the znodes through the peer port: " +
      "set sslQuorum=true on all servers, or sslQuorum=false if only they can reach that port",
  );
}

/** Reads the configuration for `serve`, which supplies the data directory and cluster. Throws UsageError. */
export function readHostedConfig(properties: ReadonlyMap<string, string>, readText: ReadText): ZooService {
  const file = new ZooProperties(properties, readText);
  for (const name of [...file.names(OF_OWN_NODE), ...file.names(SERVER_NAME)]) {
    file.refuse(`${name} has no meaning inside \`serve\`: remove it, or run \`millrace zookeeper\``, null);
  }
  return { ...readService(file, undefined), ...file.finish() };
}

const OF_OWN_NODE = /^(dataDir|dataLogDir|dynamicConfigFile|quorumListenOnAllIPs|metricsProvider\..*)$/;

function metricsAddress(file: ZooProperties): HostAndPort {
  const host = file.text("metricsProvider.httpHost") ?? "0.0.0.0";
  return { host, port: file.number("metricsProvider.httpPort", 0, 65_535) ?? 7000 };
}

function readService(file: ZooProperties, own: ServerLine | undefined): Omit<ZooService, keyof Findings> {
  const tickMs = file.number("tickTime", 1) ?? 3_000;
  const ports = clientPorts(file, own);
  const timeoutMsMin = file.number("minSessionTimeout", 1) ?? 2 * tickMs;
  const timeoutMsMax = file.number("maxSessionTimeout", timeoutMsMin) ?? Math.max(timeoutMsMin, 20 * tickMs);
  const connectionsOfAddressMax = file.number("maxClientCnxns", 0) ?? 0;
  return {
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
    ...readLoginRules(file),
    shown: Object.entries({
      clientPort: ports.find(({ tls }) => tls === null)?.port ?? -1,
      secureClientPort: ports.find(({ tls }) => tls !== null)?.port ?? -1,
      tickTime: tickMs,
      maxClientCnxns: connectionsOfAddressMax,
      minSessionTimeout: timeoutMsMin,
      maxSessionTimeout: timeoutMsMax,
    }),
  };
}

function clientPorts(file: ZooProperties, own: ServerLine | undefined): ClientPort[] {
  const port = file.number("clientPort", 0, 65_535) ?? own?.clientPort;
  const host = file.text("clientPortAddress") ?? own?.clientHost ?? "";
  const securePort = file.number("secureClientPort", 0, 65_535);
  const secureHost = file.text("secureClientPortAddress") ?? "";
  const tls = readTls(file, "ssl", securePort === null ? null : "secureClientPort");
  if (securePort !== null && tls.settings.truststore === null && tls.clientAuth !== "none") {
    file.refuse("secureClientPort needs ssl.trustStore.location, or ssl.clientAuth=none", null);
  }
  if (securePort === null && tls.settings.keystore !== null) {
    file.warnings.push("ssl.keyStore.location has no effect: set secureClientPort to serve TLS");
  }
  if (port === undefined && securePort === null) file.refuse("clientPort is missing", null);
  return [
    ...(port === undefined ? [] : [{ host, port, tls: null }]),
    ...(securePort === null ? [] : [{ host: secureHost, port: securePort, tls }]),
  ];
}
