import { effectiveMinIsr } from "../../core/model/min_isr.ts";
import type { BrokerConfig } from "../../core/config/broker_config.ts";
import { ConfigSource } from "../../core/config/config_definition.ts";
import type { MetadataImage } from "./image.ts";
import { ConfigResourceType, METADATA_VERSION_FEATURE } from "./image.ts";
import { NO_LEADER_CHANGE } from "./image_delta.ts";
import { EMPTY_STEP, stepOf } from "./plans/plan.ts";
import type { Steps } from "./plans/plan.ts";
import { ELR_FEATURE, partitionVersion } from "./record_versions.ts";
import type { MetadataRecord } from "./records.ts";
import { configRecord } from "./configs/topic_configs.ts";

export const MIN_ISR_CONFIG = "min.insync.replicas";

const ALL_BROKERS = "";
const NO_CHANGE = {
  isr: null, leader: NO_LEADER_CHANGE, replicas: null, removingReplicas: null, addingReplicas: null,
  leaderRecoveryState: -1, directories: null,
} as const;

export function hasElr(image: MetadataImage): boolean {
  return (image.features.get(ELR_FEATURE) ?? 0) > 0;
}

/**
 * The records of a change of min.insync.replicas, for one topic or (null) all. A leader may then commit without the
 * eligible replicas, so those are cleared first, in steps. Kafka's one record for this clears all of them. But a
 * partition that still commits nothing needs them, or it could only recover by an unclean election: one without a
 * leader, or with fewer in sync than `minIsr`, the topic's new value where it has its own.
 */
export function* minIsrChange(
  image: MetadataImage,
  { minIsr, topicName }: { readonly minIsr: number; readonly topicName: string | null },
  records: readonly MetadataRecord[],
): Steps {
  if (image.tally.withElr === 0) {
    return yield stepOf(...records, { kind: "clearElr", version: 0, value: { topicName: topicName ?? "" } });
  }
  const version = partitionVersion(image.features.get(METADATA_VERSION_FEATURE)!);
  for (const topic of topicName === null ? image.topics() : [image.topic(topicName)]) {
    for (const [partitionId, partition] of topic?.partitions.entries() ?? []) {
      const { eligibleLeaderReplicas, isr, lastKnownElr, leader } = partition;
      const mayCommit = leader >= 0 && isr.length >= effectiveMinIsr(minIsr, partition);
      if (!mayCommit || eligibleLeaderReplicas.length + lastKnownElr.length === 0) continue;
      const value = { ...NO_CHANGE, eligibleLeaderReplicas: [], lastKnownElr: [], topicId: topic!.id, partitionId };
      yield stepOf({ kind: "partitionChange", version, value });
    }
    yield EMPTY_STEP;
  }
  yield stepOf(...records);
}

/**
 * What goes with the feature when it is switched on: from then on the least number of in-sync replicas is
 * a matter of the whole cluster, so it is recorded there, as configured, and taken from single brokers.
 */
export function minIsrRecords(image: MetadataImage, config: BrokerConfig): MetadataRecord[] {
  const records: MetadataRecord[] = [];
  if (!image.configs(ConfigResourceType.BROKER, ALL_BROKERS).has(MIN_ISR_CONFIG)) {
    const values = config.synonyms([MIN_ISR_CONFIG]);
    const fixed = values.find(({ source }) => source >= ConfigSource.STATIC_BROKER)!;
    records.push(configRecord(ConfigResourceType.BROKER, ALL_BROKERS, MIN_ISR_CONFIG, fixed.value));
  }
  for (const { type, name, values } of image.configResources()) {
    if (type !== ConfigResourceType.BROKER || name === ALL_BROKERS || !values.has(MIN_ISR_CONFIG)) continue;
    records.push(configRecord(type, name, MIN_ISR_CONFIG, null));
  }
  return records;
}
