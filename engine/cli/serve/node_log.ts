import { existsSync } from "node:fs";
import { join } from "node:path";
import { loadNative, nativeFailures } from "../../../native/native.ts";
import type { Clock } from "../../io/clock.ts";
import { GatheringLogger } from "../../io/gathering_logger.ts";
import { LineLogger } from "../../io/logger.ts";
import type { LogFields, Logger } from "../../io/logger.ts";
import { logSlowLookups } from "../../io/runtime/slow_lookups.ts";
import { METADATA_LOG_DIRECTORY } from "../../storage/log/directory_names.ts";
import { logChanges } from "../../cluster/metadata/change_lines.ts";
import type { ControllerNode } from "../../node/controller_node.ts";
import type { Store } from "../../cluster/store/store.ts";
import type { BrokerConfig } from "../../core/config/broker_config.ts";
import { FIRST_SLOT } from "../../core/config/machine_config.ts";
import { releaseVersion } from "../../io/system/version.ts";
import { isUnclean } from "../../storage/log/run_end.ts";
import type { Flags, Terminal } from "../../tools/shell/command.ts";
import { KeptWarnings } from "./kept_warnings.ts";
import { logLevel } from "./log_flags.ts";

/** Higher than the limit for client-triggered lines, so that a script that creates twenty topics is logged in full. */
const LINES_OF_A_KIND_MAX = 30;
const SWEEP_MS = 2_000;

export interface NodeLog {
  /** Without a rate limit. */
  readonly lines: Logger;
  readonly logger: Logger;
  /** For warnings about the configuration. */
  readonly settings: KeptWarnings;
}

/** A server's log. `fields` are added to every line. Throws UsageError. */
export function openLog(flags: Flags, clock: Clock, terminal: Terminal, fields?: LogFields): NodeLog {
  const write = (line: string): void => terminal.error(line);
  const lines = new LineLogger({ clock, level: logLevel(flags), json: flags.switch("json-log"), fields, write });
  terminal.neverWait?.((count) => lines.warn("log lines were dropped, because their reader had stalled", { count }));
  return { lines, logger: withoutFloods(lines, clock), settings: new KeptWarnings(lines) };
}

/** Returns a rate-limited logger that all parts of a node, and its name lookups, share for the process's lifetime. */
function withoutFloods(lines: Logger, clock: Clock): Logger {
  const logger = GatheringLogger.over(lines, clock, {
    linesMax: LINES_OF_A_KIND_MAX,
    // Each group has a few lines, and there may be thousands of groups.
    kindOf: (start) => (start.startsWith("group ") ? "groups" : start),
  });
  clock.every(SWEEP_MS, () => logger.sweep());
  process.on("exit", () => logger.end());
  logSlowLookups(logger);
  return logger;
}

/** Must run before `dir` is opened. A newly formatted directory has no clean shutdown marker, but has not crashed. */
export function isUnused(dir: string): boolean {
  return !existsSync(join(dir, METADATA_LOG_DIRECTORY));
}

/** Logs the store's state at startup, and metadata changes from then on. */
export function tellOfStore(store: Store, logger: Logger, tookMs: number, wasUnused: boolean): void {
  const { clusterId, image, nodeId } = store;
  const native = loadNative();
  logger.info("millrace starts", {
    version: releaseVersion(),
    bun: process.versions.bun,
    platform: `${process.platform}-${process.arch}`,
    dir: store.directories.map((place) => place.dir).join(","),
    lastStop: wasUnused ? "none" : isUnclean(store.runEnd) ? "unclean" : store.runEnd,
    tookMs,
    native: native.build,
    clusterId,
    nodeId,
    topics: image.topicCount,
    partitions: image.partitionCount,
  });
  const reason = nativeFailures().join("; ");
  if (native.build === "off" && reason !== "") {
    logger.warn("no native library: using the slower portable build", { reason });
  }
  // A machine's brokers share one log, which needs each change once.
  if (store.config.number("machine.slot") > FIRST_SLOT) return;
  store.onImage((next, delta) => logChanges(logger, next, delta));
}

/** Logs startup and metadata changes for a controller-only node, which has no store. */
export function tellOfController(
  { clusterId, quorum }: ControllerNode,
  config: BrokerConfig,
  dir: string,
  logger: Logger,
  clock: Clock,
): void {
  const { nodeId } = config;
  logger.info("a controller of millrace starts", { version: releaseVersion(), clusterId, nodeId, dir });
  for (const reason of config.ineffective) logger.warn("a setting is not applied as written", { reason });
  const startedMs = clock.wallMs();
  quorum.onImage((image, delta) => {
    // A start replays old changes first. They end with this controller's own registration.
    if (delta.base.position.timestamp >= startedMs) logChanges(logger, image, delta);
  });
}
