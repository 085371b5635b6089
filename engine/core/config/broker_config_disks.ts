import { define } from "./broker_config_definition.ts";
import { atLeast } from "./config_definition.ts";

/** Configs that protect stored data. Apache Kafka has none of these. */
export const DISK_CONFIGS = [
  define(
    "log.flush.stall.timeout.ms",
    "int",
    "5000",
    "Millrace only: a disk counts as stalled while an fsync or other file system call takes longer than this, in milliseconds.",
    { check: atLeast(100) },
  ),
  define(
    "log.retention.confirmed.timestamp",
    "long",
    "-1",
    "Millrace only: retention no longer holds back deletions for a start or a copy of old records up to this time, in milliseconds since 1970.",
    { check: atLeast(-1), update: "cluster-wide" },
  ),
  define(
    "log.scrub.interval.ms",
    "long",
    "604800000",
    "Millrace only: every segment is read and verified once per interval, in milliseconds; -1 disables the scrub.",
    { check: atLeast(-1), update: "cluster-wide" },
  ),
  define(
    "log.scrub.max.bytes.per.second",
    "long",
    "16777216",
    "Millrace only: the scrub's read rate limit, per data directory. A repair may read four times as fast.",
    { check: atLeast(1024), update: "cluster-wide" },
  ),
] as const;
