import type { ConfigDefinition, ConfigValue, ValueCheck } from "./config_definition.ts";
import { listOf } from "./config_definition.ts";

/** What a client's metrics subscription consists of (KIP-714). */
function define(
  name: string,
  type: ConfigDefinition["type"],
  fallback: string,
  check: ValueCheck,
  documentation: string,
): ConfigDefinition {
  return { name, type, fallback, check, documentation };
}

const PUSH_INTERVAL_MS_MIN = 100;
const PUSH_INTERVAL_MS_MAX = 3_600_000;

/** By name, in alphabetical order. */
export const CLIENT_METRICS_CONFIGS: ReadonlyMap<string, ConfigDefinition> = new Map([
  define("interval.ms", "int", "300000", () => null, "How often a client pushes metrics, in milliseconds."),
  define("match", "list", "", listOf(), "Selects the clients that match all of these name=pattern pairs."),
  define("metrics", "list", "", listOf(), "Name prefixes of the metrics that clients push; * for all."),
].map((definition) => [definition.name, definition]));

const MATCHABLE: readonly string[] = [
  "client_instance_id",
  "client_id",
  "client_software_name",
  "client_software_version",
  "client_source_address",
  "client_source_port",
];

/** Why clients are not asked to push this often, or null. */
export function pushIntervalRefusal(intervalMs: ConfigValue): string | null {
  const ms = intervalMs as number;
  if (ms >= PUSH_INTERVAL_MS_MIN && ms <= PUSH_INTERVAL_MS_MAX) return null;
  return `Invalid value ${intervalMs} for interval.ms: it must be between ${PUSH_INTERVAL_MS_MIN} and ` +
    `${PUSH_INTERVAL_MS_MAX}`;
}

/** Why these conditions cannot be met, or null. */
export function matchRefusal(
  conditions: ConfigValue,
  isPattern: (text: string) => boolean,
): string | null {
  for (const condition of conditions as readonly string[]) {
    const [name, pattern, ...more] = condition.split("=");
    const isFine = pattern !== undefined && pattern !== "" && more.length === 0 &&
      MATCHABLE.includes(name!.trim()) && isPattern(pattern.trim());
    if (!isFine) return `Illegal client matching pattern: ${condition}`;
  }
  return null;
}
