/** Reads the configuration of `serve` from its file, its environment and its flags. */
import { existsSync } from "node:fs";
import { basename, dirname, join, resolve } from "node:path";
import type { Logger } from "../../io/logger.ts";
import { META_PROPERTIES_FILE } from "../../storage/directory/meta_properties.ts";
import type { BrokerConfig } from "../../core/config/broker_config.ts";
import { BROKERS_MAX, checkBrokerCount } from "../../core/config/machine_config.ts";
import { UsageError } from "../../core/model/errors.ts";
import { misreadingText } from "../../core/config/properties_file.ts";
import type { PropertiesFile } from "../../core/config/properties_file.ts";
import type { Flags } from "../../tools/shell/command.ts";
import type { BitnamiSecurity } from "../../tools/images/bitnami_security.ts";
import type * as ContainerSettings from "../../tools/images/container_settings.ts";
import type * as FirstFormat from "./first_format.ts";
import type * as GeneratedFiles from "../../tools/images/generated_files.ts";
import { hasDataHere, imageHost, isInImage, systemEnvironment } from "../../tools/images/host_environment.ts";
import type { HostEnvironment } from "../../tools/images/host_environment.ts";
import type * as ImageVariables from "../../tools/images/image_variables.ts";
import type * as VolumeAccess from "./volume_access.ts";
import { jaasFileProperties } from "../../tools/images/jaas_file.ts";
import { mountedConfig } from "../../tools/images/kafka_images.ts";
import { refuseUnsecured } from "./secured_directory.ts";
import { checkZooKeeperMode } from "./zookeeper_mode.ts";
import { readPropertiesFile } from "../../tools/shell/properties_file.ts";
import { applyListenerFlags } from "../../tools/shell/listener_flags.ts";
import { securedSettings } from "../../tools/shell/secure_folder.ts";
import { checkDirectoryNames, parseServerProperties, unknownProperty } from "../../tools/shell/server_properties.ts";
import type * as EnvironmentProperties from "../../tools/images/environment_properties.ts";
import { BROKERS_DIRECTORY, DEFAULT_DIRECTORY } from "../../storage/log/directory_names.ts";
import type * as RemoteFlag from "./remote_flag.ts";

export interface ServeConfig {
  readonly config: BrokerConfig;
  /** What `config` was parsed from. */
  readonly properties: ReadonlyMap<string, string>;
  /** Includes the variables that are read from files. */
  readonly host: HostEnvironment;
  readonly bitnami: BitnamiSecurity | null;
}

/** `ofCluster`: what --join and --controller-port say. */
export function readConfig(
  flags: Flags,
  logger: Logger,
  ofCluster: ReadonlyMap<string, string> = NOTHING,
): ServeConfig {
  const warn = (text: string): void => logger.warn(text);
  const isFromEnvironment = flags.switch("from-environment");
  const host = isFromEnvironment ? loadImageVariables().withFileVariables(systemEnvironment()) : systemEnvironment();
  const path = flags.text("config") ?? (isFromEnvironment ? mountedConfig(host) : settingsOfSecure(flags));
  const file = path === undefined ? NO_FILE : readPropertiesFile("config", path);
  // Whoever writes listeners into a file has chosen their protocols.
  const hasOwnListeners = file.properties.has("listeners");
  const { bitnami, properties } = isFromEnvironment
    ? loadContainerSettings().containerSettings(withListenerFlags(host, flags), path, file.properties, warn)
    : { bitnami: null, properties: file.properties };
  const names = [...properties.keys()];
  for (const one of file.misreadings) logger.warn(`${path}: ${misreadingText(one)}`);
  const overrides = flags.pairs("set");
  const dir = flags.text("dir");
  if (dir !== undefined) overrides.set("log.dirs", dir);
  if (!overrides.has("log.dirs")) keepDirectory(file, logger);
  if (isFromEnvironment && !overrides.has("log.dirs")) loadEnvironment().chooseVolume(properties, host, warn);
  if (!isFromEnvironment && isInImage(host)) {
    addImageDefaults(properties, overrides, withListenerFlags(host, flags), warn);
    const unread = loadImageVariables().settingVariables(host.variables);
    if (unread.length > 0) warn(`${unread.join(", ")} are not read beside a properties file: add --from-environment`);
  }
  const mode = flags.text("flush");
  if (mode !== undefined) overrides.set("flush.mode", mode);
  const brokers = flags.text("brokers");
  if (brokers !== undefined && checkBrokerCount(brokers) !== null) {
    throw new UsageError(`--brokers ${brokers}: give auto, or a number from 1 to ${BROKERS_MAX}`);
  }
  if (brokers !== undefined) overrides.set("machine.brokers", brokers);
  const remote = flags.text("remote");
  const ofRemote = remote === undefined ? [] : loadRemoteFlag().remoteProperties(remote, logger);
  for (const [name, value] of ofRemote) overrides.set(name, value);
  if (flags.switch("take-over")) overrides.set("rsm.config.take.over", "true");
  applyListenerFlags(listenerAddress(flags, host, properties, overrides), properties, overrides, logger);
  for (const [name, value] of ofCluster) overrides.set(name, value);
  const all = new Map([...properties, ...overrides]);
  if (!flags.has("join")) checkZooKeeperMode(all, host, warn);
  for (const [name, value] of jaasFileProperties(all, host, warn)) all.set(name, value);
  const parsed = parseServerProperties(all);
  if (path !== undefined && names.length > 0 && names.every((name) => parsed.unknown.includes(name))) {
    const found = `nothing in it is a broker's property, such as ${unknownProperty(names[0]!).name}`;
    throw new UsageError(`--config ${path}: ${found}: give a server.properties, or leave out --config`);
  }
  if (parsed.config === null) throw new UsageError(parsed.problems.join("; "));
  for (const name of ["machine.slot", "machine.first.node.id"]) {
    if (parsed.config.isSet(name)) throw new UsageError(`${name} is set by --brokers: leave it out`);
  }
  checkDirectoryNames(parsed.config.dataDirectories, warn);
  if (!hasOwnListeners) refuseUnsecured(parsed.config);
  for (const { hint, name } of parsed.unknown.map(unknownProperty)) {
    logger.warn(`unknown property${hint}`, { name });
  }
  for (const name of parsed.withoutEffect) logger.debug("property has no effect in Millrace", { name });
  return { config: parsed.config, properties: all, host, bitnami };
}

/** In the image, --port alone moves the default listener: it listens on all interfaces and advertises localhost. */
function listenerAddress(
  flags: Flags,
  host: HostEnvironment,
  properties: ReadonlyMap<string, string>,
  overrides: Map<string, string>,
): { host: string | undefined; port: number | undefined } {
  const port = flags.port("port");
  const ofImage = imageHost(host);
  if (port === undefined || flags.has("host") || ofImage === undefined) return { host: flags.text("host"), port };
  const isSet = (name: string): boolean => properties.has(name) || overrides.has(name);
  if (port !== 0 && !isSet("listeners") && !isSet("advertised.listeners")) {
    overrides.set("advertised.listeners", `PLAINTEXT://localhost:${port}`);
  }
  return { host: ofImage, port };
}

/** Flags that choose the listeners replace the image's default, including the address that it advertises. */
function withListenerFlags(host: HostEnvironment, flags: Flags): HostEnvironment {
  if (!flags.has("host") && !flags.has("port") && !flags.pairs("set").has("listeners")) return host;
  return { ...host, variables: { ...host.variables, MILLRACE_DEFAULT_LISTENERS: undefined } };
}

/** A properties file that names no directory or no listener gets the image's. */
function addImageDefaults(
  properties: Map<string, string>,
  overrides: ReadonlyMap<string, string>,
  { variables, ...files }: HostEnvironment,
  warn: (text: string) => void,
): void {
  const { addDefaultListeners, chooseVolume } = loadEnvironment();
  const host = { ...files, variables: { MILLRACE_DEFAULT_LOG_DIRS: variables["MILLRACE_DEFAULT_LOG_DIRS"] } };
  const hasDirectory = DIRECTORY_NAMES.some((name) => properties.has(name) || overrides.has(name));
  if (!hasDirectory && !hasDataHere(host)) chooseVolume(properties, host, warn);
  addDefaultListeners(properties, variables);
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

/** Kafka's container images format a new directory by themselves. A joining node learns the cluster ID first. */
export function prepareDirectories(flags: Flags, { bitnami, config, host }: ServeConfig, logger: Logger): void {
  const warn = (text: string): void => logger.warn(text);
  for (const dir of config.dataDirectories) refuseSlot(resolve(dir));
  for (const dir of config.dataDirectories) warnIfNested(resolve(dir), warn);
  if (isInImage(host)) {
    const { checkVolumeAccess } = require("./volume_access.ts") as typeof VolumeAccess;
    for (const dir of config.dataDirectories) checkVolumeAccess(resolve(dir), warn);
  }
  if (bitnami !== null) loadGeneratedFiles().writeBitnamiClientFiles(host, bitnami.client, (text) => logger.info(text));
  if (!flags.switch("from-environment") || flags.has("join")) return;
  const { formatFirst } = require("./first_format.ts") as typeof FirstFormat;
  formatFirst(config, host.variables, bitnami?.scramUsers ?? [], warn);
}

function refuseSlot(dir: string): void {
  const folder = [dir, dirname(dir)].find((path) => basename(path) === BROKERS_DIRECTORY);
  if (folder === undefined) return;
  throw new UsageError(`${dir} is part of a machine's directory: serve ${dirname(folder)} with --brokers`);
}

/** Only a warning, because the outer directory may be out of use. */
function warnIfNested(dir: string, warn: (text: string) => void): void {
  for (let inner = dir; dirname(inner) !== inner; inner = dirname(inner)) {
    const outer = dirname(inner);
    if (!existsSync(join(outer, META_PROPERTIES_FILE))) continue;
    return warn(`${dir} is inside the data directory ${outer}, whose node cannot start until you move it out`);
  }
}

/** For --write-config. Throws UsageError. */
export function writeConfig(path: string, { properties }: ServeConfig): void {
  loadGeneratedFiles().writeGenerated(path, properties);
}

function loadGeneratedFiles(): typeof GeneratedFiles {
  return require("../../tools/images/generated_files.ts") as typeof GeneratedFiles;
}

function loadContainerSettings(): typeof ContainerSettings {
  return require("../../tools/images/container_settings.ts") as typeof ContainerSettings;
}

function loadImageVariables(): typeof ImageVariables {
  return require("../../tools/images/image_variables.ts") as typeof ImageVariables;
}

function loadEnvironment(): typeof EnvironmentProperties {
  return require("../../tools/images/environment_properties.ts") as typeof EnvironmentProperties;
}

function loadRemoteFlag(): typeof RemoteFlag {
  return require("./remote_flag.ts") as typeof RemoteFlag;
}
