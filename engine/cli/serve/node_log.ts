import { existsSync } from "node:fs";
import { join } from "node:path";
import { loadNative, nativeFailures } from "../../../native/native.ts";
import type { Clock } from "../../io/clock.ts";
import { GatheringLogger } from "../../io/gathering_logger.ts";
import type { Logger } from "../../io/logger.ts";
import { METADATA_LOG_DIRECTORY } from "../../storage/log/directory_names.ts";
import { tellChanges } from "../../cluster/metadata/change_lines.ts";
import type { ControllerNode } from "../../node/controller_node.ts";
import type { Store } from "../../cluster/store/store.ts";
import type { BrokerConfig } from "../../core/config/broker_config.ts";
import { releaseVersion } from "../../io/system/version.ts";

/** More than of what clients cause: a script that makes twenty topics is no flood. */
const LINES_OF_A_KIND_MAX = 30;
const SWEEP_MS = 2_000;

/** For all parts of a node, as long as the process lives. */
export function withoutFloods(lines: Logger, clock: Clock): Logger {
  const logger = GatheringLogger.over(lines, clock, {
    linesMax: LINES_OF_A_KIND_MAX,
    // Each group has a few lines, and there may be thousands of groups.
    kindOf: (start) => start.startsWith("group ") ? "groups" : start,
  });
  clock.every(SWEEP_MS, () => logger.sweep());
  process.on("exit", () => logger.end());
  return logger;
}

/** Before `dir` is opened. One that is only formatted has no mark of a clean stop, and had no crash. */
export function isUnused(dir: string): boolean {
  return !existsSync(join(dir, METADATA_LOG_DIRECTORY));
}

/** What was found at the start, and from then on what changes. */
export function tellOfStore(store: Store, logger: Logger, tookMs: number, wasUnused: boolean): void {
  const { clusterId, image, nodeId } = store;
  const native = loadNative();
  logger.info("millrace starts", {
    version: releaseVersion(),
    bun: process.versions.bun,
    platform: `${process.platform}-${process.arch}`,
    dir: store.directories.map((place) => place.dir).join(","),
    lastStop: wasUnused ? "none" : store.lastStop,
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
  store.onImage((next, delta) => tellChanges(logger, next, delta));
}

/** For a node that is only a controller, and so has no store that would log its start and the changes. */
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
    if (delta.base.position.timestamp >= startedMs) tellChanges(logger, image, delta);
  });
}
