/** The configs under which an internal topic would lose state that is still needed. */
import { REMOTE_METADATA_TOPIC } from "../model/topic_name.ts";
import type { LogConfig } from "./log_config.ts";

interface State {
  readonly what: string;
  /** True if the latest record of a key holds its complete state. */
  readonly mayCompact: boolean;
}

const STATES: ReadonlyMap<string, State> = new Map([
  ["__consumer_offsets", { what: "groups and their committed offsets", mayCompact: true }],
  ["__transaction_state", { what: "the states of transactions", mayCompact: true }],
  ["__share_group_state", { what: "the positions of share groups", mayCompact: false }],
  [REMOTE_METADATA_TOPIC, { what: "the lists of remote segments", mayCompact: false }],
]);

/** Describes an internal topic's contents for messages. Returns null for a user topic. */
export function stateKeptIn(topic: string): string | null {
  return STATES.get(topic)?.what ?? null;
}

/** Returns the configs that would lose state, each as `name=value`. */
export function harmfulConfigs(topic: string, config: LogConfig): string[] {
  const state = STATES.get(topic);
  if (state === undefined) return [];
  const { cleanupPolicy, retentionBytes, retentionMs } = config;
  const harmful = cleanupPolicy.includes("compact") && !state.mayCompact ? ["cleanup.policy=compact"] : [];
  if (!cleanupPolicy.includes("delete")) return harmful;
  if (retentionMs >= 0) harmful.push(`cleanup.policy=delete with retention.ms=${retentionMs}`);
  if (retentionBytes >= 0) harmful.push(`cleanup.policy=delete with retention.bytes=${retentionBytes}`);
  return harmful;
}

/** Overrides harmful configs, which a Kafka controller may have accepted or the broker's defaults may supply. */
export function withoutHarmfulConfigs(topic: string, config: LogConfig): LogConfig {
  if (harmfulConfigs(topic, config).length === 0) return config;
  const policy = STATES.get(topic)!.mayCompact ? "compact" : "delete";
  return { ...config, cleanupPolicy: [policy], retentionMs: -1, retentionBytes: -1 };
}
