/**
 * Variables and mounts of the images zookeeper, bitnami/zookeeper and confluentinc/cp-zookeeper. Their entry
 * points write zoo.cfg from these, so each is acceptable if the configuration already says the same.
 */
import { resolve } from "node:path";
import type { Variables } from "../../core/config/jvm_options.ts";
import { UsageError } from "../../core/model/errors.ts";
import type { ZooConfig } from "../../zookeeper/zoo_cfg.ts";
import { isInImage } from "./host_environment.ts";
import type { HostEnvironment } from "./host_environment.ts";

type Properties = ReadonlyMap<string, string>;

interface Requirement {
  /** Without the prefix ZOO_, ZOO_CFG_ or ZOOKEEPER_. */
  readonly variable: RegExp;
  readonly isMet: (zoo: ZooConfig, value: string, properties: Properties) => boolean;
  readonly edit: string;
}

const REQUIREMENTS: readonly Requirement[] = [
  {
    variable: /^SERVERS$/,
    // An entry has two ports, unlike one in a client's connect string.
    isMet: (zoo, value) => (value.match(/(?<!:):\d+:\d+/g)?.length ?? 0) <= Math.max(1, zoo.servers.size),
    edit: "write a line server.N=HOST:PORT:PORT for each server in zoo.cfg",
  },
  {
    variable: /^(MY|SERVER)_ID$/,
    isMet: (zoo, value) => zoo.servers.size === 0 || zoo.id === Number(value),
    edit: "write it to the file myid in dataDir",
  },
  {
    variable: /^DATA_?DIR$/,
    isMet: (zoo, value) => resolve(zoo.dataDir) === resolve(value),
    edit: "set dataDir to it",
  },
  {
    variable: /^DATA_?LOG_?DIR$/,
    isMet: (zoo, value) => resolve(zoo.logDir) === resolve(value),
    edit: "set dataLogDir to it",
  },
  {
    variable: /^(ENABLE_AUTH|SERVER_(USERS|PASSWORDS)|SASL_ENABLED|AUTH_PROVIDER_(SASL|\d+)|REQUIRE_CLIENT_AUTH.*)$/,
    isMet: (zoo, value) => zoo.passwords.size > 0 || value.endsWith("X509AuthenticationProvider"),
    edit: "list the users in a JAAS file, and set java.security.auth.login.config",
  },
  {
    variable: /^(SESSION_?REQUIRE.*|ENFORCE_AUTH_ENABLED)$/,
    isMet: (zoo) => zoo.requiresSasl,
    edit: "set sessionRequireClientSASLAuth=true",
  },
  {
    variable: /^(TLS_CLIENT_ENABLE|SECURE_?CLIENT_?PORT|CLIENT_PORT_?UNIFICATION)$/,
    isMet: (zoo) => zoo.ports.some(({ tls }) => tls !== null),
    edit: "set secureClientPort, ssl.keyStore.location and ssl.trustStore.location",
  },
  {
    variable: /^(TLS|SSL)_CLIENT_?AUTH$/,
    isMet: (zoo, value) =>
      value !== "need" || zoo.ports.every(({ tls }) => tls === null || tls.clientAuth === "required"),
    edit: "set ssl.clientAuth=need",
  },
  {
    variable: /^(TLS_QUORUM_ENABLE|SSL_?QUORUM|ENABLE_QUORUM_AUTH|QUORUM_AUTH_ENABLE_?SASL)$/,
    isMet: (zoo) => zoo.quorumTls !== null,
    edit: "set sslQuorum=true, ssl.quorum.keyStore.location and ssl.quorum.trustStore.location",
  },
  {
    variable: /^EXTRA$/,
    isMet: (_zoo, value, properties) =>
      value.split(/\s+/).every((entry) => {
        const [name, ...rest] = entry.replace(/^zookeeper\./, "").split("=");
        return properties.get(name!) === rest.join("=");
      }),
    edit: "move its entries to zoo.cfg",
  },
  {
    variable: /^(PEER_TYPE|GROUPS|WEIGHTS)$/,
    isMet: (_zoo, value) => value === "participant",
    edit: "every server has one vote, so remove it",
  },
];

const PREFIX = /^(ZOO_CFG|ZOO|ZOOKEEPER)_/;
/** Paths of an installation, and what Kubernetes sets for a service named zookeeper. */
const NOT_A_SETTING = /_(HOME|PREFIX|VERSION)$|^ZOO_LOG|_SERVICE_(HOST|PORT)|_PORT_\d+_TCP/;

/** Returns the names of the variables that are safe to leave unread. Throws UsageError, without values. */
export function checkZooVariables(variables: Variables, zoo: ZooConfig, properties: Properties): string[] {
  const problems: string[] = [];
  const unread: string[] = [];
  for (const [name, text = ""] of Object.entries(variables)) {
    const value = text.trim();
    if (!PREFIX.test(name) || NOT_A_SETTING.test(name) || /^(false|no|tcp:.*|)$/i.test(value)) continue;
    const bare = name
      .replace(PREFIX, "")
      .replace(/_FILE$/, "")
      .toUpperCase();
    const requirement = REQUIREMENTS.find(({ variable }) => variable.test(bare));
    // ZOO_SERVERS_FILE holds a path, from which the servers cannot be counted.
    const hidesServers = name.endsWith("SERVERS_FILE") && zoo.servers.size === 0;
    if (requirement === undefined) unread.push(name);
    else if (hidesServers || !requirement.isMet(zoo, value, properties)) {
      problems.push(`${name} is not read: ${requirement.edit}`);
    }
  }
  if (problems.length > 0) throw new UsageError(problems.join("; "));
  return unread;
}

const CONFIG_FILES = [
  "/conf/zoo.cfg",
  "/opt/bitnami/zookeeper/conf/zoo.cfg",
  "/etc/kafka/zookeeper.properties",
  "/etc/zookeeper/conf/zoo.cfg",
];
const VOLUMES: ReadonlyMap<string, readonly string[]> = new Map([
  ["dataDir", ["/data", "/bitnami/zookeeper/data", "/var/lib/zookeeper/data", "/var/lib/zookeeper"]],
  ["dataLogDir", ["/datalog", "/var/lib/zookeeper/log"]],
]);

/** Throws UsageError if a mounted zoo.cfg or data volume would be ignored. `given` excludes defaults. */
export function checkZooMounts(host: HostEnvironment, hasFile: boolean, given: Properties): void {
  if (!isInImage(host)) return;
  const file = hasFile ? undefined : CONFIG_FILES.find(host.exists);
  if (file !== undefined) throw new UsageError(`${file} is not read: run \`millrace zookeeper ${file}\``);
  for (const [name, dirs] of VOLUMES) {
    const found = dirs.find((dir) => host.exists(`${dir}/version-2`) || host.exists(`${dir}/millrace`));
    if (found !== undefined && !given.has(name)) {
      throw new UsageError(`${found} holds ZooKeeper data: set ${name}=${found}`);
    }
  }
}
