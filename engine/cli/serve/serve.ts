import { existsSync, statSync } from "node:fs";
import { join, resolve } from "node:path";
import type * as AdoptedTopics from "../../server/kafka/adopted_topics.ts";
import { Broker } from "../../server/kafka/broker.ts";
import { keepingAlive } from "../../io/keep_alive.ts";
import { LineLogger } from "../../io/logger.ts";
import type { Logger } from "../../io/logger.ts";
import type { BrokerConfig } from "../../core/config/broker_config.ts";
import { UsageError } from "../../core/model/errors.ts";
import { clusterRole, isMember } from "../../core/config/member_config.ts";
import { systemPlatform } from "../../io/runtime/system_platform.ts";
import type { Cancel } from "../../io/clock.ts";
import type { Platform } from "../../io/platform.ts";
import type { Command, Flags, Terminal } from "../../tools/shell/command.ts";
import type * as ZooSources from "../../tools/images/zoo_sources.ts";
import { KeptWarnings } from "./kept_warnings.ts";
import { LOG_FLAGS, logLevel } from "./log_flags.ts";
import { isUnused, tellOfController, tellOfStore, withoutFloods } from "./node_log.ts";
import { DEFAULT_HOST, DEFAULT_PORT } from "../../tools/shell/listener_flags.ts";
import type { ScramUser } from "../../tools/images/bitnami_security.ts";
import type * as StoredUsers from "../../tools/images/stored_users.ts";
import type * as Founders from "./founders.ts";
import type * as ClusterFlags from "./cluster_flags.ts";
import type { NodeStart } from "./node_start.ts";
import { NodeStatus } from "./node_status.ts";
import { HTTP_FLAGS, httpPlacesOf } from "./serve_health.ts";
import { PAGE_FLAGS, planPage, servePage } from "./serve_page.ts";
import { Signals } from "../../tools/shell/signals.ts";
import { tellSystemd } from "./systemd.ts";
import { tellUnheard } from "./unheard.ts";
import type { NodeEvents, NodeOptions } from "../../node/node.ts";
import { startNode } from "../../node/start_node.ts";
import { DEFAULT_DIRECTORY, MEMBER_STATE_FILE } from "../../storage/log/directory_names.ts";
import { controllerLine, readyLines } from "./ready_lines.ts";
import type * as RegistryFlags from "./registry_flags.ts";
import type * as ZooKeeperPort from "./zookeeper_port.ts";
import type { ZooService } from "../../zookeeper/zoo_cfg.ts";
import { prepareDirectories, readConfig, settingsOfSecure, writeConfig } from "./serve_config.ts";
import type { TopicRequest } from "../../cluster/metadata/plans/plan_topics.ts";
import { Lifetime } from "../../io/async/lifetime.ts";
import { sleep, within } from "../../io/async/wait.ts";
import { warnOfMissingCodecs } from "./codec_check.ts";
import type * as DeclaredTopics from "./declared_topics.ts";
import { imageHost, isInImage, systemEnvironment } from "../../tools/images/host_environment.ts";
import type { HostEnvironment } from "../../tools/images/host_environment.ts";
import type * as ImageFlags from "../../tools/images/image_flags.ts";

/** Who waits for a longer stop is told why: some supervisors kill after ten seconds. */
const LONG_STOP_MS = 5_000;

/** Others take over what a broker leads within a second or two, if there is any other. */
const HAND_OVER_MS_MAX = 30_000;
const REMOVED = "removed from the cluster";

/** The ready line waits this long for declared topics. Those that need more brokers are created later. */
const DECLARED_TOPICS_WAIT_MS = 15_000;

/** Testcontainers and many scripts wait for these words of Kafka's log. */
const KAFKA_READY_LINE = "as Kafka would say: Transitioning from RECOVERY to RUNNING. Kafka Server started\n";

/** `millrace serve`: a broker on one data directory. */
export const serveCommand: Command = {
  name: "serve",
  summary: "Run a Kafka-compatible broker or controller.",
  positionals: "[server.properties]",
  flags: {
    port: {
      kind: "text",
      value: "PORT",
      help: `port to listen on; 0 picks a free port (default ${DEFAULT_PORT})`,
    },
    host: {
      kind: "text",
      value: "HOST",
      help: `address to listen on (default ${DEFAULT_HOST}: local only)`,
    },
    dir: {
      kind: "text",
      value: "DIR",
      help: `data directory, created if missing (default ${DEFAULT_DIRECTORY})`,
    },
    flush: {
      kind: "text",
      value: "MODE",
      help: "commit: acknowledge after fsync (default); os: after the page cache write",
    },
    config: { kind: "text", value: "FILE", help: "a Kafka server.properties file" },
    "from-environment": {
      kind: "switch",
      help: "read properties from KAFKA_LISTENERS, KAFKA_LOG_DIRS, etc., like Kafka's container image",
    },
    "write-config": { kind: "text", value: "FILE", help: "write the resulting properties to this file and exit" },
    "create-topics": {
      kind: "text",
      value: "LIST",
      help: "create these topics if missing: NAME:PARTITIONS:REPLICAS[:compact],...",
    },
    "controller-port": {
      kind: "text",
      value: "PORT",
      help: "controller port (default: the next free port above --port); none: broker only",
    },
    join: { kind: "text", value: "HOST:PORT", help: "join the cluster of the node with this client address" },
    founders: {
      kind: "text",
      value: "LIST",
      help: "health ports of all nodes: an empty controller waits until one has a quorum, or all are empty",
    },
    replace: { kind: "number", value: "ID", help: "with --join: replace this node after losing its disk" },
    set: {
      kind: "list",
      value: "KEY=VALUE",
      help: "set a property; repeatable, overrides --config",
    },
    remote: { kind: "text", value: "URL", help: "tiered storage in s3://BUCKET/PREFIX, or in a folder" },
    "take-over": { kind: "switch", help: "once: let a restored or copied node write to the tiered store" },
    adopt: { kind: "switch", help: "recreate topics from partition directories missing from the metadata" },
    ...LOG_FLAGS,
    ...HTTP_FLAGS,
    "zookeeper-port": { kind: "text", value: "PORT", help: "also serve ZooKeeper's protocol; or HOST:PORT" },
    "zookeeper-config": { kind: "text", value: "FILE", help: "settings of that service, as in zoo.cfg" },
    "registry-port": { kind: "text", value: "PORT", help: "also serve a schema registry; or HOST:PORT" },
    "registry-listener": {
      kind: "text",
      value: "NAME",
      help: "listener whose TLS and users the registry has (default: the most secure)",
    },
    ...PAGE_FLAGS,
  },
  notes: `
Without --config, secure/server.properties is used if \`millrace secure\` created it in this directory.
Set process.roles to run as a broker or controller in a cluster: see \`millrace format\`.

SIGTERM, SIGINT and SIGHUP trigger a clean shutdown: in-flight requests complete and all data is fsynced.
A second signal exits immediately.`,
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

function withImageDefaults(flags: Flags, platform: Platform, logger: Logger): Flags {
  const host = systemEnvironment();
  const address = imageHost(host);
  if (address === undefined) return flags;
  const { portProbe, withImageFlags } = require("../../tools/images/image_flags.ts") as typeof ImageFlags;
  const isFree = portProbe(platform.netOf("broker"), address, (text) => logger.warn(text));
  return withImageFlags(flags, host, address, isFree);
}

/** Throws UsageError. */
function declaredTopics(flags: Flags, { variables }: HostEnvironment): readonly TopicRequest[] {
  const typed = flags.text("create-topics");
  if (typed !== undefined) return loadDeclaredTopics().parseDeclaredTopics("--create-topics", typed);
  const { KAFKA_CREATE_TOPICS: text, KAFKA_CREATE_TOPICS_SEPARATOR: separator } = variables;
  if (!text || !flags.switch("from-environment")) return [];
  return loadDeclaredTopics().parseDeclaredTopics("KAFKA_CREATE_TOPICS", text, separator || ",");
}

async function serve(typed: Flags, positionals: readonly string[], terminal: Terminal): Promise<number> {
  const platform = systemPlatform();
  const { clock } = platform;
  const lines = new LineLogger({
    clock,
    level: logLevel(typed),
    json: typed.switch("json-log"),
    write: (line) => terminal.error(line),
  });
  const logger = withoutFloods(lines, clock);
  const settings = new KeptWarnings(lines);
  const flags = withImageDefaults(withConfigFile(typed, positionals), platform, logger);
  const secured = settingsOfSecure(flags);
  if (secured !== undefined) logger.info("using the settings of `millrace secure`", { config: secured });
  const read = readConfig(flags, settings);
  const given = read.config;
  const topics = declaredTopics(flags, read.host);
  if (flags.has("write-config")) {
    writeConfig(flags.text("write-config")!, read);
    return 0;
  }
  const start = { flags, config: given, logger, net: platform.netOf("broker") };
  const hasZnodes = flags.has("zookeeper-port") || flags.has("zookeeper-config");
  const zoo = hasZnodes ? loadZooKeeperPort().planZnodes(flags, platform, lines) : null;
  if (hasZnodes) loadZooSources().checkHostedSources(flags.text("zookeeper-config"));
  const hasRegistry = flags.has("registry-port") || flags.has("registry-listener");
  const registry = hasRegistry ? loadRegistryFlags().planRegistry(flags, given.listeners, start.net) : undefined;
  const founders = flags.has("founders") ? loadFounders().parseFounders(flags) : null;
  const isEmpty = founders !== null && loadFounders().isEmptyNode(given);
  const status = new NodeStatus(clock, isEmpty);
  // Probes are answered from here on, however long the node waits for its cluster.
  const http = status.serve(httpPlacesOf(flags, given.listeners), start.net);
  try {
    prepareDirectories(flags, read, settings);
    const place = mayHavePlace(start) ? await loadClusterFlags().placeOf(start) : null;
    const signals = new Signals(clock);
    if (isEmpty && given.listeners.controllers.length > 0) {
      const waiting = (reason: string): void => status.waiting(reason);
      const wait = { founders, platform, logger, waiting, signalled: signals.first };
      await keepingAlive(loadFounders().waitForFounders(wait));
    }
    const declared = { topics, registry, scramUsers: read.bitnami?.scramUsers ?? null };
    const run = { start, terminal, platform, logger, settings, signals, status, ...declared, zoo, cancelSlowStop() {} };
    return await serveAs(place === null ? given : readConfig(flags, settings, place).config, run);
  } finally {
    http.stop();
  }
}

function mayHavePlace({ config, flags }: NodeStart): boolean {
  return ["join", "controller-port", "replace"].some((flag) => flags.has(flag)) ||
    config.listeners.controllers.length > 0 ||
    existsSync(join(config.dataDirectory ?? DEFAULT_DIRECTORY, MEMBER_STATE_FILE));
}

/** What stays when a node that was alone becomes one of several. */
interface Run {
  readonly start: NodeStart;
  readonly terminal: Terminal;
  readonly platform: Platform;
  readonly logger: Logger;
  readonly settings: KeptWarnings;
  readonly signals: Signals;
  readonly status: NodeStatus;
  readonly topics: readonly TopicRequest[];
  /** Null unless Bitnami's variables are in use. */
  readonly scramUsers: readonly ScramUser[] | null;
  readonly zoo: ZooService | null;
  registry: NodeOptions["registry"];
  /** Of the warning about a slow stop. */
  cancelSlowStop: Cancel;
}

/** Resolves to the exit code. After a signal, a broker has `joinGraceMs` to finish joining its cluster. */
async function serveAs(config: BrokerConfig, run: Run, joinGraceMs = 0): Promise<number> {
  const { logger, platform, signals, start: { flags, net: probe }, status, terminal } = run;
  const [first = DEFAULT_DIRECTORY, ...others] = config.dataDirectories;
  const dirs = [resolve(first), ...others.map((other) => resolve(other))] as const;
  // Before anything is made: a port in use should not leave a new directory behind.
  Broker.checkAddresses(probe, config.listeners, !isMember(config) && !isUnused(dirs[0]));
  const pagePlan = planPage(flags, probe);
  const options = { ...nodeOptions(config, dirs, run, joinGraceMs), ...status.starting(config) };
  const node = await startNode(platform, run.zoo === null ? options : { ...options, znodes: run.zoo });
  const znodes = run.zoo === null ? null : loadZooKeeperPort().reportOn(node.znodes!, run.zoo);
  const { broker, registry } = node;
  // A node that reopens its store for a second one keeps the URL that it printed.
  if (registry !== undefined) run.registry = { ...run.registry!, port: registry.port };
  status.started(node, znodes?.status);
  const serving = new Lifetime(platform.clock);
  try {
    await Promise.race([node.ready.then(() => createTopics(broker, run, serving)), signals.first]);
  } catch (error) {
    serving.stop();
    await node.stop();
    throw error;
  }
  if (broker !== null && run.scramUsers !== null) {
    const { storedUserWarnings } = require("../../tools/images/stored_users.ts") as typeof StoredUsers;
    for (const text of storedUserWarnings(broker.store.image, run.scramUsers)) run.settings.warn(text);
  }
  status.serving();
  const page = pagePlan === null || broker === null ? null : servePage(pagePlan, broker, probe);
  const stopTelling = tellUnheard(logger);
  tellSystemd(`${broker === null ? "controller" : "broker"} ${node.nodeId}`, logger);
  if (broker === null) terminal.out(controllerLine(config, dirs[0]) + (znodes?.line ?? ""));
  else {
    const others = [znodes?.line, registry && `registry: ${registry.url}\n`, page?.line];
    terminal.out(readyLines(broker, config, dirs) + others.join(""));
  }
  if (isInImage(systemEnvironment())) terminal.out(KAFKA_READY_LINE);
  if (broker !== null) warnOfMissingCodecs((text) => run.settings.warn(text));
  const end = await Promise.race([signals.first, node.ended]);
  serving.stop();
  const excluded = typeof end !== "string" && "error" in end ? end.error : null;
  const grown = typeof end !== "string" && end.kind === "growing" ? end.config : null;
  if (grown !== null) logger.info("another node is joining: this one reopens its data as a cluster member");
  else logger.info("stopping", typeof end === "string" ? { signal: end } : { reason: excluded?.message ?? REMOVED });
  status.stopping();
  page?.stop();
  const isWhole = await keepingAlive(node.stop(HAND_OVER_MS_MAX));
  run.cancelSlowStop();
  stopTelling();
  // The node has been in service, so a signal must stop it cleanly. A cancelled join would not.
  if (grown !== null && isWhole) return serveAs(grown, run, HAND_OVER_MS_MAX);
  logger.info("stopped");
  if (excluded !== null && broker === null) throw excluded; // the last line says why
  return isWhole && excluded === null ? 0 : 1;
}

async function createTopics(broker: Broker | null, { platform, settings, topics }: Run, life: Lifetime): Promise<void> {
  if (topics.length === 0) return;
  if (broker === null) return settings.warn("a controller does not create declared topics: declare them on a broker");
  const creation = loadDeclaredTopics().createDeclaredTopics(broker.store, topics, life, settings);
  await within(platform.clock, DECLARED_TOPICS_WAIT_MS, creation);
}

/** What the command line adds to a node: its log lines, and a start that a signal ends. */
function nodeOptions(config: BrokerConfig, dirs: NodeOptions["dirs"], run: Run, joinGraceMs: number): NodeOptions {
  const { logger, platform: { clock }, settings, signals, start: { flags } } = run;
  const isAdopting = flags.switch("adopt");
  if (isAdopting && isMember(config)) {
    throw new UsageError("--adopt: in a cluster only the controllers create topics; leave it out");
  }
  const [wasUnused, beganMs] = [isUnused(dirs[0]) && !isAdopting, clock.monotonicMs()];
  const cancelled = signals.first.then(async (name): Promise<never> => {
    if (joinGraceMs > 0) await sleep(clock, joinGraceMs);
    throw new UsageError(`ended by ${name} before this broker had joined the cluster`);
  });
  cancelled.catch(() => {}); // also when it comes later
  const events: NodeEvents = {
    controllerOpened(controller) {
      if (clusterRole(config) === "controller") tellOfController(controller, config, dirs[0], logger, clock);
    },
    storeOpened(store) {
      tellOfStore(store, logger, Math.round(clock.monotonicMs() - beganMs), wasUnused);
      store.problems.add(() => settings.problems);
    },
    storeClosing() {
      // It ends when the disk has taken everything: leaving sooner would only cost the next start a recovery.
      run.cancelSlowStop = clock.after(LONG_STOP_MS, () => {
        const choice = "a second signal exits without them, and the next start recovers";
        logger.warn(`waiting for the disk to finish the last writes: ${choice}`);
      });
    },
  };
  const adopt = isAdopting ? { adopt: loadAdopted().adoptFolders } : {};
  return { config, dirs, logger, cancelled, events, mayGrow: true, registry: run.registry, ...adopt };
}

function loadFounders(): typeof Founders {
  return require("./founders.ts") as typeof Founders;
}

function loadZooKeeperPort(): typeof ZooKeeperPort {
  return require("./zookeeper_port.ts") as typeof ZooKeeperPort;
}

function loadRegistryFlags(): typeof RegistryFlags {
  return require("./registry_flags.ts") as typeof RegistryFlags;
}

function loadDeclaredTopics(): typeof DeclaredTopics {
  return require("./declared_topics.ts") as typeof DeclaredTopics;
}

function loadZooSources(): typeof ZooSources {
  return require("../../tools/images/zoo_sources.ts") as typeof ZooSources;
}

function loadClusterFlags(): typeof ClusterFlags {
  return require("./cluster_flags.ts") as typeof ClusterFlags;
}

/** One start in thousands needs it. */
function loadAdopted(): typeof AdoptedTopics {
  return require("../../server/kafka/adopted_topics.ts") as typeof AdoptedTopics;
}
