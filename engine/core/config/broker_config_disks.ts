import { define } from "./broker_config_definition.ts";
import { atLeast } from "./config_definition.ts";

/** Disk monitoring configs. Apache Kafka has none of these. */
export const DISK_CONFIGS = [
  define("log.flush.stall.timeout.ms", "int", "5000", "Ours: a disk counts as stalled while an fsync has taken longer than this, in milliseconds.", { check: atLeast(100), internal: true }),
  define("log.scrub.interval.ms", "long", "604800000", "Ours: every segment is read and verified once in this time, in milliseconds; -1 never.", { check: atLeast(-1), update: "cluster-wide", internal: true }),
  define("log.scrub.max.bytes.per.second", "long", "16777216", "Ours: the most that a pass of the scrub reads in a second, per data directory. A repair may read four times as much.", { check: atLeast(1024), update: "cluster-wide", internal: true }),
] as const;
