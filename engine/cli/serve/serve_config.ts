/** Reads the configuration of `serve` from its file, its environment and its flags. */
import { existsSync } from "node:fs";
import { join } from "node:path";
import type { Logger } from "../../io/logger.ts";
import { META_PROPERTIES_FILE } from "../../storage/directory/meta_properties.ts";
import type { BrokerConfig } from "../../core/config/broker_config.ts";
import { UsageError } from "../../core/model/errors.ts";
import { misreadingText } from "../../core/config/properties_file.ts";
import type { PropertiesFile } from "../../core/config/properties_file.ts";
import type { Flags } from "../shell/command.ts";
import { systemEnvironment } from "./host_environment.ts";
import { jaasFileProperties } from "./jaas_file.ts";
import { mountedConfig } from "./kafka_images.ts";
import { checkZooKeeperMode } from "./zookeeper_mode.ts";
import { readPropertiesFile } from "../shell/properties_file.ts";
import { applyListenerFlags } from "../shell/listener_flags.ts";
import { securedSettings } from "../shell/secure_folder.ts";
import { checkDirectoryNames, parseServerProperties, unknownProperty } from "../shell/server_properties.ts";
import type * as EnvironmentProperties from "./environment_properties.ts";
import { DEFAULT_DIRECTORY } from "../../storage/log/directory_names.ts";
import type * as RemoteFlag from "./remote_flag.ts";

/** `ofCluster`: what --join and --controller-port say. */
export function readConfig(
  flags: Flags,
  logger: Logger,
  ofCluster: ReadonlyMap<string, string> = NOTHING,
): BrokerConfig {
  const host = systemEnvironment();
  const warn = (text: string): void => logger.warn(text);
  const isFromEnvironment = flags.switch("from-environment");
  const path = flags.text("config") ?? (isFromEnvironment ? mountedConfig(host) : settingsOfSecure(flags));
  const file = path === undefined ? NO_FILE : readPropertiesFile("config", path);
  const properties = isFromEnvironment
    ? loadEnvironment().environmentProperties(process.env, file.properties)
    : file.properties;
  const names = [...properties.keys()];
  for (const one of file.misreadings) logger.warn(`${path}: ${misreadingText(one)}`);
  const overrides = flags.pairs("set");
  const dir = flags.text("dir");
  if (dir !== undefined) overrides.set("log.dirs", dir);
  if (!overrides.has("log.dirs")) keepDirectory(file, logger);
  if (isFromEnvironment && !overrides.has("log.dirs")) loadEnvironment().chooseVolume(properties, host, warn);
  const mode = flags.text("flush");
  if (mode !== undefined) overrides.set("flush.mode", mode);
  const remote = flags.text("remote");
  const ofRemote = remote === undefined ? [] : loadRemoteFlag().remoteProperties(remote, logger);
  for (const [name, value] of ofRemote) overrides.set(name, value);
  if (flags.switch("take-over")) overrides.set("rsm.config.take.over", "true");
  const address = { host: flags.text("host"), port: flags.port("port") };
  applyListenerFlags(address, properties, overrides, logger);
  for (const [name, value] of ofCluster) overrides.set(name, value);
  const all = new Map([...properties, ...overrides]);
  if (!flags.has("join")) checkZooKeeperMode(all, host, warn);
  const parsed = parseServerProperties(new Map([...all, ...jaasFileProperties(all, host, warn)]));
  if (path !== undefined && names.length > 0 && names.every((name) => parsed.unknown.includes(name))) {
    const found = `nothing in it is a broker's property, such as ${unknownProperty(names[0]!).name}`;
    throw new UsageError(`--config ${path}: ${found}: give a server.properties, or leave out --config`);
  }
  if (parsed.config === null) throw new UsageError(parsed.problems.join("; "));
  checkDirectoryNames(parsed.config.dataDirectories, warn);
  for (const { hint, name } of parsed.unknown.map(unknownProperty)) {
    logger.warn(`unknown property${hint}`, { name });
  }
  for (const name of parsed.withoutEffect) logger.debug("property has no effect in Millrace", { name });
  return parsed.config;
}

/** What `millrace secure` has made here holds, unless other settings are named. */
export function settingsOfSecure(flags: Flags): string | undefined {
  return flags.has("config") || flags.switch("from-environment") ? undefined : securedSettings("server");
}

const NOTHING: ReadonlyMap<string, string> = new Map();
const NO_FILE: PropertiesFile = { properties: new Map(), misreadings: [] };

/**
 * Where the data is already in the directory that the file names as UTF-8, a new one where Java would look
 * would seem a loss of all of it.
 */
function keepDirectory({ misreadings, properties }: PropertiesFile, logger: Logger): void {
  const found = DIRECTORY_NAMES.map((name) => properties.get(name)).find((path) => path !== undefined);
  if (existsSync((found ?? DEFAULT_DIRECTORY).trim())) return;
  for (const { asUtf8, read } of misreadings) {
    if (asUtf8 === null || !DIRECTORY_NAMES.includes(asUtf8[0])) continue;
    const [name, path] = [asUtf8[0], asUtf8[1].trim()];
    const isReplaced = (properties.get(name) ?? read[1]) !== read[1]; // by a later line
    if (isReplaced || !existsSync(join(path, META_PROPERTIES_FILE))) continue;
    properties.set(name, path);
    logger.warn(`the data is in ${path}, which is used: write ${name} so that Java finds it, too`);
  }
}

const DIRECTORY_NAMES: readonly string[] = ["log.dirs", "log.dir"];

/** Kafka's container image formats a new directory by itself. A joining node learns the cluster ID first. */
export function formatFromEnvironment(flags: Flags, config: BrokerConfig): void {
  if (flags.switch("from-environment") && !flags.has("join")) {
    loadEnvironment().formatFirst(config, process.env["CLUSTER_ID"]);
  }
}

function loadEnvironment(): typeof EnvironmentProperties {
  return require("./environment_properties.ts") as typeof EnvironmentProperties;
}

function loadRemoteFlag(): typeof RemoteFlag {
  return require("./remote_flag.ts") as typeof RemoteFlag;
}
