import { existsSync, statSync } from "node:fs";
import { join } from "node:path";
import type { TopicRequest } from "../../cluster/metadata/plans/plan_topics.ts";
import type { BrokerConfig } from "../../core/config/broker_config.ts";
import { UsageError } from "../../core/model/errors.ts";
import type { Logger } from "../../io/logger.ts";
import type { Platform } from "../../io/platform.ts";
import { systemPlatform } from "../../io/runtime/system_platform.ts";
import { BROKERS_DIRECTORY, DEFAULT_DIRECTORY } from "../../storage/log/directory_names.ts";
import { imageHost, systemEnvironment } from "../../tools/images/host_environment.ts";
import type { HostEnvironment } from "../../tools/images/host_environment.ts";
import type * as ImageFlags from "../../tools/images/image_flags.ts";
import type { Command, Flags, Terminal } from "../../tools/shell/command.ts";
import { DEFAULT_HOST, DEFAULT_PORT } from "../../tools/shell/listener_flags.ts";
import { Signals } from "../../tools/shell/signals.ts";
import type * as DeclaredTopics from "./declared_topics.ts";
import { LOG_FLAGS } from "./log_flags.ts";
import type * as MachinePlans from "./machine/machine_plan.ts";
import { SUPERVISED_VARIABLE } from "./machine/messages.ts";
import type * as SupervisedNode from "./machine/supervised_node.ts";
import type * as Supervisors from "./machine/supervisor.ts";
import { openLog } from "./node_log.ts";
import { announce } from "./ready_lines.ts";
import { prepareDirectories, readConfig, settingsOfSecure, writeConfig } from "./serve_config.ts";
import { HTTP_FLAGS, httpPlacesOf, serveStatus } from "./serve_health.ts";
import { serveNode } from "./serve_node.ts";
import { UI_FLAGS } from "./serve_ui.ts";
import { STREAM_FLAGS } from "./streams/stream_flags.ts";
import { statusAccess } from "./status_access.ts";

/** `millrace serve`: a node, or with --brokers the supervisor of several. */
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
    brokers: {
      kind: "text",
      value: "N",
      help: "run N brokers as one service, to use more cores; auto: one for every four CPUs and 512 MiB",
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
    ...STREAM_FLAGS,
    ...UI_FLAGS,
  },
  notes: `
Without --config, secure/server.properties is used if \`millrace secure\` created it in this directory.
With --brokers, each further broker adds 100 to the ports, and keeps its data in DIR/millrace.brokers.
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
  if (process.env[SUPERVISED_VARIABLE] !== undefined && process.send !== undefined) {
    return (require("./machine/supervised_node.ts") as typeof SupervisedNode).serveSupervised(terminal);
  }
  const platform = systemPlatform();
  const log = openLog(typed, platform.clock, terminal);
  const { logger, settings } = log;
  const flags = withImageDefaults(withConfigFile(typed, positionals), platform, logger);
  const secured = settingsOfSecure(flags);
  if (secured !== undefined) logger.info("using the settings of `millrace secure`", { config: secured });
  const read = readConfig(flags, settings);
  const { config } = read;
  const topics = declaredTopics(flags, read.host);
  if (flags.has("write-config")) {
    writeConfig(flags.text("write-config")!, read);
    return 0;
  }
  const places = httpPlacesOf(flags, config.listeners);
  const plan = { flags, config, topics, scramUsers: read.bitnami?.scramUsers ?? null, hasStatus: places.length > 0 };
  const prepare = (): void => prepareDirectories(flags, read, settings);
  const machine = mayHaveSeveral(config) ? loadMachinePlans().planMachine(flags, config) : null;
  if (machine !== null) {
    const { supervise } = require("./machine/supervisor.ts") as typeof Supervisors;
    return supervise({ machine, node: plan, properties: read.properties, places, prepare, log, platform, terminal });
  }
  return serveNode(plan, platform, log, {
    serveStatus: (status) => serveStatus(places, platform.netOf("broker"), status, statusAccess(config)),
    prepare,
    configWith: (place) => readConfig(flags, settings, place).config,
    listenForStop: () => new Signals(platform.clock).first,
    ready({ node, text }) {
      if (mayHaveSeveral(config)) for (const warning of loadMachinePlans().tidyMachine(config)) logger.warn(warning);
      announce(text, `${node.broker === null ? "controller" : "broker"} ${node.nodeId}`, terminal, logger);
    },
  });
}

function mayHaveSeveral(config: BrokerConfig): boolean {
  const dir = config.dataDirectory ?? DEFAULT_DIRECTORY;
  return config.text("machine.brokers") !== "1" || existsSync(join(dir, BROKERS_DIRECTORY));
}

function loadMachinePlans(): typeof MachinePlans {
  return require("./machine/machine_plan.ts") as typeof MachinePlans;
}

function loadDeclaredTopics(): typeof DeclaredTopics {
  return require("./declared_topics.ts") as typeof DeclaredTopics;
}
