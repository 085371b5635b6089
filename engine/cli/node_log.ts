import { nativeFailures } from "../../native/native.ts";
import type { Clock } from "../io/clock.ts";
import { GatheringLogger } from "../io/gathering_logger.ts";
import type { Logger } from "../io/logger.ts";
import { tellChanges } from "../metadata/change_lines.ts";
import type { Store } from "../store/store.ts";
import { releaseVersion } from "./version.ts";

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

/** What was found at the start, and from then on what changes. */
export function tellOfStore(store: Store, logger: Logger, tookMs: number): void {
  const { clusterId, disk: { native }, image, lastStop, nodeId } = store;
  logger.info("millrace starts", {
    version: releaseVersion(),
    bun: Bun.version,
    platform: `${process.platform}-${process.arch}`,
    dir: store.directories.map((place) => place.dir).join(","),
    lastStop,
    tookMs,
    native: native.build,
    clusterId,
    nodeId,
    topics: image.topicCount,
    partitions: image.partitionCount,
  });
  const reason = nativeFailures().join("; ");
  if (native.build === "off" && reason !== "") logger.warn("no native library: it runs slower", { reason });
  store.onImage((next, delta) => tellChanges(logger, next, delta));
}
