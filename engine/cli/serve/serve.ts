import { existsSync, statSync } from "node:fs";
import { join, resolve } from "node:path";
import type * as AdoptedTopics from "../../server/kafka/adopted_topics.ts";
import { Broker } from "../../server/kafka/broker.ts";
import type { Health } from "../../server/net/health.ts";
import { SystemClock } from "../../io/clock.ts";
import { NativeCodecs } from "../../io/codecs/compression.ts";
import { LineLogger, parseLogLevel } from "../../io/logger.ts";
import type { Logger } from "../../io/logger.ts";
import { isAnyHost } from "../../io/net.ts";
import type { Listener } from "../../io/net.ts";
import { systemDisk } from "../../io/system/disk_system.ts";
import { SystemNet } from "../../io/bun/net_system.ts";
import { SystemRandom } from "../../io/random.ts";
import { META_PROPERTIES_FILE } from "../../storage/directory/meta_properties.ts";
import type { BrokerConfig } from "../../core/config/broker_config.ts";
import { UsageError } from "../../core/model/errors.ts";
import { formatHostAndPort } from "../../core/config/listener.ts";
import { clusterRole, isMember } from "../../core/config/member_config.ts";
import { misreadingText } from "../../core/config/properties_file.ts";
import type { PropertiesFile } from "../../core/config/properties_file.ts";
import { Store } from "../../cluster/store/store.ts";
import type { Command, Flags, Terminal } from "../shell/command.ts";
import { KeptWarnings } from "./kept_warnings.ts";
import { isUnused, tellOfStore, withoutFloods } from "./node_log.ts";
import { readPropertiesFile } from "../shell/properties_file.ts";
import {
  DEFAULT_DIRECTORY, DEFAULT_HOST, DEFAULT_PORT, SEAT_FILE, applyListenerFlags,
} from "../shell/listener_flags.ts";
import type * as ClusterFlags from "./cluster_flags.ts";
import type { NodeStart } from "./node_start.ts";
import type * as Openings from "./opening.ts";
import type * as LoneController from "./serve_controller.ts";
import type * as Membership from "./serve_member.ts";
import { securedSettings } from "../shell/secure_folder.ts";
import { httpPlacesOf, metricsPages, startHttp } from "./serve_health.ts";
import { PAGE_FLAGS, planPage, servePage } from "./serve_page.ts";
import { checkDirectoryNames, parseServerProperties, unknownProperty } from "../shell/server_properties.ts";
import { Signals } from "../shell/signals.ts";
import { tellSystemd } from "./systemd.ts";
import { tellUnheard } from "./unheard.ts";
import type * as EnvironmentProperties from "./environment_properties.ts";
import type * as Metrics from "../../server/metrics/node_metrics.ts";
import { isOneFile, releaseVersion } from "../../io/system/version.ts";

/** Who waits for a longer stop is told why: some supervisors kill after ten seconds. */
const LONG_STOP_MS = 5_000;

/** Who asks before the broker is there. */
const NOT_YET: Health = { ok: false, details: {} };

/** `millrace serve`: a broker on one data directory. */
export const serveCommand: Command = {
  name: "serve",
  summary: "Serve a data directory to Kafka clients.",
  positionals: "[server.properties]",
  flags: {
    port: {
      kind: "text",
      value: "PORT",
      help: `port to listen on, 0 for any free one (default ${DEFAULT_PORT})`,
    },
    host: {
      kind: "text",
      value: "HOST",
      help: `address to listen on (default ${DEFAULT_HOST}: this machine alone)`,
    },
    dir: {
      kind: "text",
      value: "DIR",
      help: `data directory, made when absent (default ${DEFAULT_DIRECTORY})`,
    },
    flush: {
      kind: "text",
      value: "MODE",
      help: "commit: acknowledged is on the device (default); os: it is in the page cache",
    },
    config: { kind: "text", value: "FILE", help: "a server.properties, with Kafka's names" },
    "from-environment": {
      kind: "switch",
      help: "properties from variables: KAFKA_LISTENERS, KAFKA_LOG_DIRS ..., as Kafka's container image",
    },
    "controller-port": {
      kind: "text",
      value: "PORT",
      help: "of this node's controller (default: the next free one above --port); none: broker only",
    },
    join: { kind: "text", value: "HOST:PORT", help: "join the cluster of the node that clients find there" },
    replace: { kind: "number", value: "ID", help: "with --join: be this node, whose disk is lost" },
    set: {
      kind: "list",
      value: "KEY=VALUE",
      help: "one property; may be repeated, wins over --config",
    },
    adopt: { kind: "switch", help: "make topics from folders that the metadata log does not know" },
    "log-level": {
      kind: "text",
      value: "LEVEL",
      help: "debug, info, warn or error (default info)",
    },
    "json-log": { kind: "switch", help: "log lines as JSON" },
    "health-port": { kind: "text", value: "PORT", help: "for GET /health and /metrics; or HOST:PORT" },
    "metrics-port": { kind: "text", value: "PORT", help: "a port for Prometheus alone; or HOST:PORT" },
    ...PAGE_FLAGS,
  },
  notes: `
Without --config, secure/server.properties is read if \`millrace secure\` has made it here.
process.roles in the properties makes it a broker or a controller of a cluster: see \`millrace format\`.

Stops cleanly on SIGTERM, SIGINT and SIGHUP: what is in flight is answered, everything is synced. A second
signal exits at once.`,
  run: serve,
};

/** As kafka-server-start takes it, the file may stand without --config. */
function withConfigFile(flags: Flags, positionals: readonly string[]): Flags {
  if (positionals.length === 0) return flags;
  if (positionals.length > 1 || flags.has("config")) throw new UsageError("give one properties file");
  if (statSync(positionals[0]!, { throwIfNoEntry: false })?.isDirectory() === true) {
    throw new UsageError(`${positionals[0]} is a folder: name a data directory with --dir`);
  }
  return flags.with("config", positionals[0]!);
}

async function serve(typed: Flags, positionals: readonly string[], terminal: Terminal): Promise<number> {
  const flags = withConfigFile(typed, positionals);
  const clock = new SystemClock();
  const lines = new LineLogger({
    clock,
    level: logLevel(flags),
    json: flags.switch("json-log"),
    write: (line) => terminal.error(line),
  });
  const logger = withoutFloods(lines, clock);
  const settings = new KeptWarnings(lines);
  const secured = settingsOfSecure(flags);
  if (secured !== undefined) logger.info("using the settings of `millrace secure`", { config: secured });
  const given = readConfig(flags, settings);
  const start = { flags, config: given, logger, net: new SystemNet(systemDisk({ readOnly: true }).native) };
  if (flags.switch("from-environment") && !flags.has("join")) {
    loadEnvironment().formatFirst(given, process.env["CLUSTER_ID"]);
  }
  const place = mayHavePlace(start) ? await loadClusterFlags().placeOf(start) : null;
  const run = { start, terminal, clock, logger, settings, signals: new Signals(clock) };
  return serveAs(place === null ? given : readConfig(flags, settings, place), run);
}

function mayHavePlace({ config, flags }: NodeStart): boolean {
  return ["join", "controller-port", "replace"].some((flag) => flags.has(flag)) ||
    config.listeners.controllers.length > 0 ||
    existsSync(join(config.dataDirectory ?? DEFAULT_DIRECTORY, SEAT_FILE));
}

/** What stays when a node that was alone becomes one of several. */
interface Run {
  readonly start: NodeStart;
  readonly terminal: Terminal;
  readonly clock: SystemClock;
  readonly logger: Logger;
  readonly settings: KeptWarnings;
  readonly signals: Signals;
}

/** Resolves to the exit code. */
async function serveAs(config: BrokerConfig, run: Run): Promise<number> {
  const { clock, logger, settings, signals, start: { flags, net: probe }, terminal } = run;
  const httpPlaces = httpPlacesOf(flags, config.listeners);
  const dir = resolve(config.dataDirectory ?? DEFAULT_DIRECTORY);
  const others = config.dataDirectories.slice(1).map((other) =>
    ({ dir: resolve(other), disk: systemDisk({ readOnly: false }) }));
  const random = new SystemRandom();
  const codecs = new NativeCodecs();
  // Before anything is made: a port in use should not leave a new directory behind.
  Broker.checkAddresses(probe, config.listeners, !isMember(config) && !isUnused(dir));
  startHttp(httpPlaces, probe, () => NOT_YET, {}).stop();
  const pagePlan = planPage(flags, probe);
  const version = releaseVersion();
  const wasUnused = isUnused(dir) && !flags.switch("adopt");
  const openedMs = clock.monotonicMs();
  const adopt = flags.switch("adopt") ? { adopt: loadAdopted().adoptFolders } : {};
  const role = clusterRole(config);
  if (role !== "alone" && flags.switch("adopt")) {
    throw new UsageError("--adopt: topics of a cluster are its controllers' to make; leave it out");
  }
  const parts = { dir, others, config, clock, random, codecs, logger };
  if (role === "controller") {
    const health = (net: SystemNet, check: () => Health, metrics: () => Metrics.NodeMetrics) =>
      startHttp(httpPlaces, net, check, metricsPages(metrics));
    return loadLoneController().serveController(parts, signals.first, terminal, health);
  }
  const membership = role === "alone" ? null : await loadMembership().join(parts, signals.first, role);
  const store = membership?.store ?? await Store.open({ ...parts, ...adopt });
  tellOfStore(store, logger, Math.round(clock.monotonicMs() - openedMs), wasUnused);
  store.problems.add(() => settings.problems);
  let broker: Broker | null = null;
  let health: Pick<Listener, "stop"> | null = null;
  try {
    const net = new SystemNet(store.disk.native);
    broker = Broker.start(store, { net, clock, random, codecs, logger });
    const check = (): Health => {
      const { details, ok } = broker!.health();
      return { ok, details: { version, ...details } };
    };
    if (httpPlaces.length > 0) broker.measureRequests();
    const metrics = () =>
      loadMetrics().NodeMetrics.ofBroker(broker!, membership?.quorum ?? null, membership?.gates);
    health = startHttp(httpPlaces, net, check, metricsPages(metrics));
    await membership?.ready();
  } catch (error) {
    health?.stop();
    await broker?.stop();
    await store.close();
    throw error;
  }
  const growth = membership === null ? expectOthers(run.start, broker) : null;
  const page = pagePlan === null ? null : servePage(pagePlan, broker, probe);
  const stopTelling = tellUnheard(logger);
  tellSystemd(`broker ${store.nodeId}`, logger);
  const dirs = [dir, ...others.map((other) => other.dir)].join(", ");
  terminal.out(readyLines(broker, config, dirs) + (page?.line ?? ""));
  const end = await (membership?.ended ?? Promise.race([signals.first, growth!.config]));
  if (typeof end === "string") logger.info("stopping", { signal: end });
  else logger.info("another node comes: this one opens its data anew, as one of a cluster");
  growth?.stop();
  page?.stop();
  await membership?.leave();
  await broker.stop();
  // It ends when the disk has taken everything: leaving sooner would only cost the next start a recovery.
  const cancel = clock.after(LONG_STOP_MS, () => {
    const choice = "another signal leaves without them, and the next start recovers";
    logger.warn(`the disk takes its time with the last writes: ${choice}`);
  });
  await store.close();
  cancel();
  health?.stop(); // asked to the last, and then it must not keep the process
  stopTelling();
  if (typeof end !== "string" && !store.hasCloseFailed) return serveAs(end, run);
  logger.info("stopped");
  return store.hasCloseFailed || membership?.isExcluded === true ? 1 : 0;
}

/** `config` resolves when a second node comes. Most nodes stay alone, and load nothing for it. */
function expectOthers(start: NodeStart, broker: Broker) {
  const { promise: config, resolve: opened } = Promise.withResolvers<BrokerConfig>();
  let opening: Openings.Opening | undefined;
  const load = () => (opening ??= new (loadOpening().Opening)(start, broker, opened));
  broker.openToOthers = (wish) => load().open(wish);
  if (start.config.listeners.controllers.length > 0) load().watchControllerPort();
  return { config, stop: () => opening?.stop() };
}

function loadOpening(): typeof Openings {
  return require("./opening.ts") as typeof Openings;
}

/** A node that is alone starts without it. */
function loadMembership(): typeof Membership {
  return require("./serve_member.ts") as typeof Membership;
}

function loadEnvironment(): typeof EnvironmentProperties {
  return require("./environment_properties.ts") as typeof EnvironmentProperties;
}

function loadMetrics(): typeof Metrics {
  return require("../../server/metrics/node_metrics.ts") as typeof Metrics;
}

function loadClusterFlags(): typeof ClusterFlags {
  return require("./cluster_flags.ts") as typeof ClusterFlags;
}

function loadLoneController(): typeof LoneController {
  return require("./serve_controller.ts") as typeof LoneController;
}

/** One start in thousands needs it. */
function loadAdopted(): typeof AdoptedTopics {
  return require("../../server/kafka/adopted_topics.ts") as typeof AdoptedTopics;
}

function logLevel(flags: Flags) {
  const text = flags.text("log-level") ?? "info";
  const level = parseLogLevel(text);
  if (level === null) throw new UsageError(`--log-level ${text}: give debug, info, warn or error`);
  return level;
}

/** `ofCluster`: what --join and --controller-port say. */
function readConfig(
  flags: Flags,
  logger: Logger,
  ofCluster: ReadonlyMap<string, string> = NOTHING,
): BrokerConfig {
  const path = flags.text("config") ?? settingsOfSecure(flags);
  const file = path === undefined ? NO_FILE : readPropertiesFile("config", path);
  const isFromEnvironment = flags.switch("from-environment");
  const properties = isFromEnvironment
    ? loadEnvironment().environmentProperties(process.env, file.properties)
    : file.properties;
  const names = [...properties.keys()];
  for (const one of file.misreadings) logger.warn(`${path}: ${misreadingText(one)}`);
  const overrides = flags.pairs("set");
  const dir = flags.text("dir");
  if (dir !== undefined) overrides.set("log.dirs", dir);
  if (!overrides.has("log.dirs")) keepDirectory(file, logger);
  const mode = flags.text("flush");
  if (mode !== undefined) overrides.set("flush.mode", mode);
  const address = { host: flags.text("host"), port: flags.port("port") };
  applyListenerFlags(address, properties, overrides, logger);
  for (const [name, value] of ofCluster) overrides.set(name, value);
  const parsed = parseServerProperties(new Map([...properties, ...overrides]));
  if (names.length > 0 && names.every((name) => parsed.unknown.includes(name))) {
    const found = `nothing in it is a broker's property, such as ${unknownProperty(names[0]!).name}`;
    throw new UsageError(`--config ${path}: ${found}: give a server.properties, or leave out --config`);
  }
  if (parsed.config === null) throw new UsageError(parsed.problems.join("; "));
  checkDirectoryNames(parsed.config.dataDirectories, (text) => logger.warn(text));
  for (const { hint, name } of parsed.unknown.map(unknownProperty)) {
    logger.warn(`unknown property${hint}`, { name });
  }
  for (const name of parsed.withoutEffect) logger.debug("property without effect here", { name });
  return parsed.config;
}

/** What `millrace secure` has made here holds, unless other settings are named. */
function settingsOfSecure(flags: Flags): string | undefined {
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

/** What a newcomer needs: where it is, what survives, and a line to copy. */
function readyLines(broker: Broker, config: BrokerConfig, dir: string): string {
  const addresses = broker.addresses.map(({ host, port }) => formatHostAndPort(reachable(host), port));
  const mode = config.text("flush.mode");
  const promise = mode === "os"
    ? "acknowledged records survive a crash of the process; a power cut loses up to the last 30 s"
    : "acknowledged records survive a crash and a power cut";
  const launched = Bun.which("npx") === null ? "bun run millrace" : "npx millrace";
  const program = isOneFile() ? process.argv0 : launched;
  const open = broker.addresses.findIndex(({ listener }) => !config.listeners.security.has(listener));
  const login = open < 0 ? ` --command-config ${securedSettings("client") ?? "client.properties"}` : "";
  const address = addresses[Math.max(open, 0)];
  return `millrace ready on ${addresses.join(", ")}, data in ${dir}, flush.mode ${mode}: ${promise}\n` +
    `try:  echo hello | ${program} produce --bootstrap-server ${address}${login} --topic first\n`;
}

function reachable(host: string): string {
  return isAnyHost(host) ? DEFAULT_HOST : host;
}
