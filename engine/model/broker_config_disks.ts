import { define } from "./broker_config_definition.ts";
import { atLeast } from "./config_definition.ts";

/** How a broker watches its disks. Apache Kafka has none of these. */
export const DISK_CONFIGS = [
  define("log.flush.stall.timeout.ms", "int", "5000", "Ours: a disk counts as stalled while an fsync has taken longer than this, in milliseconds.", { check: atLeast(100), internal: true }),
] as const;
