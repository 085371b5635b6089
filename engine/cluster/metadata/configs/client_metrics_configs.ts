import { crc32 } from "../../../io/crypto/crc32.ts";
import { compileRegex } from "../../../io/linear_regex.ts";
import {
  CLIENT_METRICS_CONFIGS, matchRefusal, pushIntervalRefusal,
} from "../../../core/config/client_metrics_config.ts";
import type { ConfigValue } from "../../../core/config/config_definition.ts";
import { parseConfigValue } from "../../../core/config/config_definition.ts";
import { ErrorCode } from "../../../core/model/error_code.ts";
import type { MetadataImage } from "../image.ts";
import { ConfigResourceType } from "../image.ts";
import type { Outcome } from "../plans/plan.ts";
import { refused } from "../plans/plan.ts";

/** Why a metrics subscription cannot be this, or null (KIP-714); with Kafka's code for each reason. */
export function clientMetricsRefusal(name: string, values: ReadonlyMap<string, string>): Outcome | null {
  if (name === "") return refused(ErrorCode.INVALID_REQUEST, "A client metrics subscription needs a name.");
  for (const key of values.keys()) {
    if (!CLIENT_METRICS_CONFIGS.has(key)) {
      return refused(ErrorCode.INVALID_REQUEST, `Unknown client metrics configuration: ${key}`);
    }
  }
  const parsed = new Map<string, ConfigValue>();
  for (const [key, text] of values) {
    const value = parseConfigValue(CLIENT_METRICS_CONFIGS.get(key)!, text);
    if (!value.ok) return refused(ErrorCode.INVALID_CONFIG, value.reason);
    parsed.set(key, value.value);
  }
  const interval = parsed.get("interval.ms");
  const intervalReason = interval === undefined ? null : pushIntervalRefusal(interval);
  if (intervalReason !== null) return refused(ErrorCode.INVALID_REQUEST, intervalReason);
  const isPattern = (text: string) => typeof compileRegex(text) === "function";
  const matchReason = matchRefusal(parsed.get("match") ?? [], isPattern);
  return matchReason === null ? null : refused(ErrorCode.INVALID_CONFIG, matchReason);
}

/** What a subscription's conditions are about; what is not known matches nothing. */
export type MetricsClient = Readonly<Record<string, string | null>>;

export interface MetricsSubscription {
  /** Changes with what is asked for, and differs between clients. */
  readonly subscriptionId: number;
  readonly intervalMs: number;
  /** Beginnings of names; "*" alone for all. */
  readonly metrics: readonly string[];
}

const ALL_METRICS = "*";

/** All subscriptions that a client meets, together: every metric asked for, at the shortest interval. */
export function metricsSubscription(image: MetadataImage, client: MetricsClient): MetricsSubscription {
  const metrics = new Set<string>();
  let intervalMs = Number(CLIENT_METRICS_CONFIGS.get("interval.ms")!.fallback);
  for (const { type, values } of image.configResources()) {
    if (type !== ConfigResourceType.CLIENT_METRICS || !meets(client, listOf(values, "match"))) continue;
    for (const metric of listOf(values, "metrics")) metrics.add(metric);
    intervalMs = Math.min(intervalMs, Number(values.get("interval.ms") ?? intervalMs));
  }
  const asked = metrics.has(ALL_METRICS) ? [ALL_METRICS] : [...metrics].sort();
  const text = new TextEncoder().encode(JSON.stringify([asked, intervalMs, client["client_instance_id"]]));
  return { subscriptionId: crc32(text, 0, text.length) | 0, intervalMs, metrics: asked };
}

function meets(client: MetricsClient, conditions: readonly string[]): boolean {
  // Of several about one thing the last counts, as in Kafka: thousands fit a value, each slow to compile.
  const patterns = new Map(conditions.map((condition) => {
    const [name, pattern] = condition.split("=");
    return [name!.trim(), (pattern ?? "").trim()];
  }));
  return [...patterns].every(([name, pattern]) => {
    const regex = compileRegex(pattern);
    const value = client[name] ?? null;
    return typeof regex === "function" && value !== null && regex(value);
  });
}

function listOf(values: ReadonlyMap<string, string>, name: string): readonly string[] {
  const parsed = parseConfigValue(CLIENT_METRICS_CONFIGS.get(name)!, values.get(name) ?? "");
  return parsed.ok ? (parsed.value as readonly string[]) : [];
}
