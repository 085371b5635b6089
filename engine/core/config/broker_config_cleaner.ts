import { define } from "./broker_config_definition.ts";
import { atLeast } from "./config_definition.ts";

/** Bytes of memory for keys that a cleaning must have more than; Kafka's bound. */
export const DEDUPE_BYTES_PER_THREAD_MIN = 1024 * 1024;

/** How compaction goes about its work; what is compacted, and when, is the topics' affair. */
export const CLEANER_CONFIGS = [
  define("log.cleaner.backoff.ms", "long", "15000", "How long the log cleaner sleeps when there is nothing to compact, in milliseconds.", { check: atLeast(0), update: "cluster-wide" }),
  define("log.cleaner.dedupe.buffer.size", "long", "134217728", "The memory limit for the log cleaner's offset maps, which are allocated as needed.", { update: "cluster-wide" }),
  define("log.cleaner.enable", "boolean", "true", "Run the log cleaner for compacted topics."),
  define("log.cleaner.io.buffer.load.factor", "double", "0.9", "The maximum load factor of the log cleaner's offset maps.", { check: fraction, update: "cluster-wide" }),
  define("log.cleaner.io.buffer.size", "int", "524288", "Memory for reading and writing during compaction.", { check: atLeast(0), update: "cluster-wide" }),
  define("log.cleaner.io.max.bytes.per.second", "double", "1.7976931348623157E308", "The limit on the log cleaner's combined read and write rate, across all logs.", { check: positive, update: "cluster-wide" }),
  define("log.cleaner.threads", "int", "1", "The number of logs compacted concurrently; 0 disables compaction.", { check: atLeast(0), update: "cluster-wide" }),
] as const;

function fraction(value: unknown): string | null {
  return (value as number) > 0 && (value as number) <= 1 ? null : "Value must be above 0 and no more than 1";
}

function positive(value: unknown): string | null {
  return (value as number) > 0 ? null : "Value must be above 0";
}
