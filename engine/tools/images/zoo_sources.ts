/** Combines the places that a ZooKeeper server's settings come from. */
import { basename, dirname } from "node:path";
import { KAFKA_JVM_VARIABLES } from "../../core/config/jvm_options.ts";
import { UsageError } from "../../core/model/errors.ts";
import { readZooConfig } from "../../zookeeper/zoo_cfg.ts";
import type { ZooConfig } from "../../zookeeper/zoo_cfg.ts";
import { withoutPrefix } from "../../zookeeper/zoo_properties.ts";
import { lostServerLines } from "../../zookeeper/zoo_servers.ts";
import { readPropertiesFile } from "../shell/properties_file.ts";
import { systemEnvironment } from "./host_environment.ts";
import type { HostEnvironment } from "./host_environment.ts";
import { checkZooMounts, checkZooVariables } from "./zoo_images.ts";
import { ZOO_JVM_VARIABLES, zooJvmSettings } from "./zoo_jvm_settings.ts";
import { ZOO_DEFAULTS } from "./zoo_settings.ts";

type Properties = ReadonlyMap<string, string>;

const WITHOUT_FILE: Properties = new Map([
  ["dataDir", "zookeeper-data"],
  ["clientPort", "2181"],
  ["clientPortAddress", "127.0.0.1"],
  ...ZOO_DEFAULTS,
]);

/** `overrides` win over the file at `path`, which wins over JVM options. Throws UsageError. */
export function loadZooConfig(
  path: string | undefined,
  overrides: Properties,
  host: HostEnvironment = systemEnvironment(),
): ZooConfig {
  const given = withoutPrefix([...propertiesIn(path), ...overrides]);
  checkZooMounts(host, path !== undefined, given);
  // Kafka's and Confluent's packages start ZooKeeper through Kafka's scripts.
  const variables = [...KAFKA_JVM_VARIABLES, ...ZOO_JVM_VARIABLES];
  const jvm = [...zooJvmSettings(path, variables, host)].filter(([name]) => !given.has(name));
  const properties = new Map([...(path === undefined ? WITHOUT_FILE : []), ...given]);
  for (const [name, { value }] of jvm) properties.set(name, value);
  let zoo: ZooConfig;
  try {
    zoo = readZooConfig(properties, host.readText);
  } catch (cause) {
    if (!(cause instanceof UsageError)) throw cause;
    const named = jvm.filter(([name]) => cause.message.includes(name));
    const origins = named.map(([name, { origin }]) => ` (${name} is set by ${origin})`);
    throw new UsageError(cause.message + origins.join(""), { cause });
  }
  if (path !== undefined) checkServersAreRead(path, properties, host);
  const unread = checkZooVariables(host.variables, zoo, properties);
  if (unread.length === 0) return zoo;
  const warning = `variables are not read, so put their settings in zoo.cfg: ${unread.join(", ")}`;
  return { ...zoo, warnings: [...zoo.warnings, warning] };
}

/** Inside `serve`, the file of --zookeeper-config is the only source. Throws UsageError. */
export function checkHostedSources(path: string | undefined, host: HostEnvironment = systemEnvironment()): void {
  const given = withoutPrefix(propertiesIn(path));
  for (const [name, { origin }] of zooJvmSettings(path, ZOO_JVM_VARIABLES, host)) {
    if (!given.has(name)) throw new UsageError(`${origin} sets ${name}: move it to the file of --zookeeper-config`);
  }
}

function propertiesIn(path: string | undefined): Properties {
  return path === undefined ? new Map() : readPropertiesFile(null, path).properties;
}

function checkServersAreRead(path: string, properties: Properties, host: HostEnvironment): void {
  const problems = lostServerLines(host.readText(path) ?? "");
  if (problems.length > 0) throw new UsageError(`${path}: ${problems.join("; ")}`);
  if ([...properties].some(([name, value]) => /^(server\.\d|dynamicConfigFile)/.test(name) && value)) return;
  const dynamic = host.list(dirname(path)).find((name) => name.startsWith(`${basename(path)}.dynamic`));
  if (dynamic === undefined) return;
  const advice = "name the current one in dynamicConfigFile, or remove such files to run alone";
  throw new UsageError(`${path} lists no servers, but the server list ${dynamic} is next to it: ${advice}`);
}
