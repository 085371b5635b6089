/** Finds what a changed setting would delete, and whom it could lock out. */
import { configsOfBroker } from "../../cluster/metadata/configs/broker_configs.ts";
import { clusterWideConfigs, ownTopicConfigs } from "../../cluster/metadata/configs/topic_configs.ts";
import type { TopicImage } from "../../cluster/metadata/image.ts";
import { firstBrokersOf } from "../../cluster/metadata/plans/machines.ts";
import { isSecurityConfig } from "../../core/config/broker_config_security.ts";
import { withoutHarmfulConfigs } from "../../core/config/internal_topic_config.ts";
import { isCompacted } from "../../core/config/log_config.ts";
import type { LogConfig } from "../../core/config/log_config.ts";
import { DELETES_NOTHING, TOPIC_CONFIGS } from "../../core/config/topic_config.ts";
import { requestTurn } from "../../server/kafka/turns.ts";
import { EARLIEST, LATEST } from "../client/offsets.ts";
import type { SettingChange, SettingRisk } from "./browser/settings_api.ts";
import { offsetsOf, sizesOf } from "./leaders.ts";
import { sumOf } from "./listing.ts";
import { brokersOf } from "./nodes.ts";
import type { RequestContext } from "./request_context.ts";
import { startConfigOf } from "./start_configs.ts";
import { placesOf } from "./topics.ts";

type Values = ReadonlyMap<string, string>;

interface ConfigChange {
  readonly before: LogConfig;
  readonly after: LogConfig;
}

interface TopicChange extends ConfigChange {
  readonly topic: TopicImage;
}

const NO_VALUES: Values = new Map();

/** The harms that need no figures. */
const WARNINGS: readonly (readonly [(change: ConfigChange) => boolean, string])[] = [
  [
    ({ after, before }) => before.remoteStorageEnable && !after.remoteStorageEnable,
    "All messages that are only in the remote store are deleted.",
  ],
  [
    ({ after, before }) => isCompacted(after) && after.minCompactionLagMs < before.minCompactionLagMs,
    "Compaction deletes the older messages of a key sooner.",
  ],
  [
    ({ after, before }) => isCompacted(after) && after.deleteRetentionMs < before.deleteRetentionMs,
    "Tombstones are deleted sooner, so a slow consumer can miss that a key was deleted.",
  ],
  [
    ({ after, before }) => after.uncleanLeaderElectionEnable && !before.uncleanLeaderElectionEnable,
    "A replica that is behind may become the leader, which loses acknowledged messages.",
  ],
  [
    ({ after, before }) => after.flushMode === "os" && before.flushMode !== "os",
    "Messages are acknowledged before the fsync, so a power cut can lose them.",
  ],
  [
    ({ after, before }) => after.maxMessageBytes < before.maxMessageBytes,
    "Producers fail with batches above this size.",
  ],
  [
    ({ after, before }) => after.minInsyncReplicas > before.minInsyncReplicas,
    "Producers with acks=all fail on a partition while it has fewer replicas in sync.",
  ],
];

export async function risksOfChange(context: RequestContext, change: SettingChange): Promise<SettingRisk[]> {
  const { defaults, topics, unknownIds } = await changedConfigs(context, change);
  const all = [...defaults, ...topics];
  const texts = [...WARNINGS.filter(([applies]) => all.some(applies)).map(([, text]) => text), ...harmsByName(change)];
  if (unknownIds.length > 0 && isAboutRetention(change.setting)) {
    texts.push(`The defaults of node ${unknownIds.join(", ")} are unknown, so this may delete more than is shown.`);
  }
  const losses = await Promise.all([
    all.some(expiresSooner) ? ageRisk(context, topics.filter(expiresSooner), all.filter(expiresSooner)) : [],
    all.some(holdsLess) ? sizeRisk(context, topics.filter(holdsLess), all.filter(holdsLess)) : [],
    all.some(startsCompaction) ? compactionRisk(context, topics.filter(startsCompaction)) : [],
  ]);
  return [...losses.flat(), ...texts.map((text): SettingRisk => ({ kind: "other", text }))];
}

function isAboutRetention(setting: string): boolean {
  const isOf = (name: string): boolean => TOPIC_CONFIGS.get(name)!.synonyms.some((each) => each.name === setting);
  return DELETES_NOTHING.has(setting) || DELETES_NOTHING.keys().some(isOf);
}

function harmsByName({ kind, setting, value }: SettingChange): string[] {
  if (kind === "topic") return [];
  if (setting === "log.retention.confirmed.timestamp" && value !== null) {
    return ["Retention then deletes the messages that it holds back for doubt about the clock. This cannot be undone."];
  }
  if (setting.includes("max.connection")) {
    return ["Clients beyond this limit cannot connect. It also counts the commands, the web UI and other brokers."];
  }
  return isSecurityConfig(setting) ? ["Clients that do not fit this setting can no longer connect or log in."] : [];
}

/** `defaults` is what a topic without configs of its own would see, since one can be created later. */
async function changedConfigs(
  context: RequestContext,
  change: SettingChange,
): Promise<{ defaults: ConfigChange[]; topics: TopicChange[]; unknownIds: number[] }> {
  const { broker, clock, image } = context;
  const { kind, name, setting } = change;
  const firsts = firstBrokersOf(image.brokers);
  // A further broker of a machine falls back on the first one's value.
  const firstId = kind === "broker" ? firsts.get(Number(name)) : undefined;
  const inherited = firstId === undefined ? undefined : configsOfBroker(image, firstId).get(setting);
  const value = change.value ?? inherited ?? null;
  const applied = (values: Values, scope: SettingChange["kind"]): Values =>
    kind === scope ? withValue(values, setting, value) : values;
  const ofAll = clusterWideConfigs(image);
  const affected = kind === "topic" ? [image.topic(name) ?? []].flat() : [...image.topics()];
  const holds = (id: number, topic: TopicImage): boolean => topic.partitions.some((one) => one.replicas.includes(id));
  // What is set for the first broker of a machine holds for its further ones.
  const isInScope = (id: number): boolean =>
    kind === "topic"
      ? affected.some((topic) => holds(id, topic))
      : kind === "cluster" || [id, firsts.get(id)].includes(Number(name));
  const ids = brokersOf(broker.store)
    .map(({ id }) => id)
    .filter(isInScope);
  const starts = await Promise.all(ids.map((id) => startConfigOf(context, id)));
  const brokers = ids.map((id, at) => {
    const config = starts[at] ?? broker.store.config;
    const own = configsOfBroker(image, id);
    const before = config.withDynamic(ofAll, own);
    const after = config.withDynamic(applied(ofAll, "cluster"), applied(own, "broker"));
    const changeOf = (topic: string, values: Values): ConfigChange => ({
      before: withoutHarmfulConfigs(topic, before.logConfig(values)),
      after: withoutHarmfulConfigs(topic, after.logConfig(applied(values, "topic"))),
    });
    return { id, changeOf };
  });
  const topics = await requestTurn(clock).map(affected, (topic) =>
    brokers
      .filter(({ id }) => holds(id, topic))
      .map(({ changeOf }) => ({ topic, ...changeOf(topic.name, ownTopicConfigs(image, topic)) })),
  );
  const defaults = kind === "topic" ? [] : brokers.map(({ changeOf }) => changeOf("", NO_VALUES));
  return { defaults, topics: topics.flat(), unknownIds: ids.filter((_, at) => starts[at] === null) };
}

function withValue(values: Values, setting: string, value: string | null): Values {
  const changed = new Map(values);
  if (value === null) changed.delete(setting);
  else changed.set(setting, value);
  return changed;
}

/** Infinity if nothing is deleted by this limit. */
function limitOf(config: LogConfig, limit: "retentionMs" | "retentionBytes"): number {
  // A tiered topic with an empty policy is subject to retention too.
  const deletes = config.cleanupPolicy.includes("delete") || (config.remoteStorageEnable && !isCompacted(config));
  return deletes && config[limit] >= 0 ? config[limit] : Infinity;
}

function expiresSooner({ after, before }: ConfigChange): boolean {
  return limitOf(after, "retentionMs") < limitOf(before, "retentionMs");
}

function holdsLess({ after, before }: ConfigChange): boolean {
  return limitOf(after, "retentionBytes") < limitOf(before, "retentionBytes");
}

function startsCompaction({ after, before }: ConfigChange): boolean {
  return isCompacted(after) && !isCompacted(before);
}

/** Returns each topic's tightest limit, because brokers can differ, and the topics by that limit. */
function byLimit(changes: readonly TopicChange[], limit: "retentionMs" | "retentionBytes"): Map<number, TopicImage[]> {
  const widestFirst = changes.toSorted((one, other) => other.after[limit] - one.after[limit]);
  const tightest = new Map(widestFirst.map(({ after, topic }) => [topic, after[limit]]));
  return Map.groupBy(tightest.keys(), (topic) => tightest.get(topic)!);
}

function soleLimit(all: readonly ConfigChange[], limit: "retentionMs" | "retentionBytes"): number | null {
  return all.every(({ after }) => after[limit] === all[0].after[limit]) ? all[0].after[limit] : null;
}

async function ageRisk(
  context: RequestContext,
  changes: readonly TopicChange[],
  all: readonly ConfigChange[],
): Promise<SettingRisk> {
  const groups = byLimit(changes, "retentionMs");
  const counts: (number | null)[] = [];
  for (const [ms, topics] of groups) {
    counts.push(await messagesBefore(context, topics, Math.max(0, context.clock.wallMs() - ms)));
  }
  const topics = [...groups.values()].flat().length;
  return { kind: "age", ms: soleLimit(all, "retentionMs"), topics, messages: sumOf(counts) };
}

async function sizeRisk(
  context: RequestContext,
  changes: readonly TopicChange[],
  all: readonly ConfigChange[],
): Promise<SettingRisk> {
  const groups = byLimit(changes, "retentionBytes");
  // Leaders report only the local size of a tiered partition.
  const excesses: (number | null)[] = changes.some(({ after }) => after.remoteStorageEnable) ? [null] : [];
  for (const [bytes, topics] of groups) {
    const sizes = await sizesOf(context, topics.flatMap(placesOf));
    excesses.push(sumOf(sizes.map((size) => (size === null ? null : Math.max(0, size - bytes)))));
  }
  const topics = [...groups.values()].flat().length;
  return { kind: "size", bytes: soleLimit(all, "retentionBytes"), topics, excessBytes: sumOf(excesses) };
}

async function compactionRisk(context: RequestContext, changes: readonly TopicChange[]): Promise<SettingRisk> {
  const topics = [...new Set(changes.map(({ topic }) => topic))];
  return { kind: "compaction", topics: topics.length, messages: await messagesBefore(context, topics, LATEST) };
}

async function messagesBefore(
  context: RequestContext,
  topics: readonly TopicImage[],
  timestamp: number,
): Promise<number | null> {
  const places = topics.flatMap(placesOf);
  const [starts, ends, found] = await Promise.all(
    [EARLIEST, LATEST, timestamp].map((time) => offsetsOf(context, places, time)),
  );
  return sumOf(
    starts.map((start, at) => {
      const first = found[at] === -1 ? ends[at] : found[at];
      return start === null || first === null ? null : Math.max(0, first - start);
    }),
  );
}
