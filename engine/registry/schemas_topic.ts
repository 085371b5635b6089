/** The topic `_schemas`: how it is created, or taken over from another registry. */
import { AlterOperation } from "../cluster/metadata/plans/plan_configs.ts";
import { ownTopicConfigs } from "../cluster/metadata/configs/topic_configs.ts";
import { ConfigResourceType } from "../cluster/metadata/image.ts";
import { SCHEMAS_CONFIGS, isRegistryTopic } from "../cluster/metadata/registry_topic.ts";
import { alterOnOwnBehalf } from "../cluster/store/metadata_changes.ts";
import type { Store } from "../cluster/store/store.ts";
import { REGISTRY_MANAGED_CONFIG } from "../core/config/registry_configs.ts";
import { ErrorCode } from "../core/model/error_code.ts";
import { KafkaError } from "../core/model/errors.ts";
import { SCHEMAS_TOPIC } from "../core/model/topic_name.ts";
import type { InternalTopic } from "../server/coordinators/runtime/internal_topic.ts";
import { LogDamaged } from "../storage/log/verdict.ts";

const WRITE_TIMEOUT_MS = 5_000;
/** A schema is stored as a JSON string, whose escapes can double its size. */
const BATCH_BYTES_MAX = 4 * 1024 * 1024;

const REQUIRED_CONFIGS = Array.from(SCHEMAS_CONFIGS, ([name, value]) => ({ name, value }));

export const SCHEMAS: InternalTopic = {
  name: SCHEMAS_TOPIC,
  partitionCount: () => 1,
  replicationFactor: (config) => config.number("offsets.topic.replication.factor"),
  configs: (config, isAlone) => [
    ...REQUIRED_CONFIGS,
    { name: "max.message.bytes", value: String(BATCH_BYTES_MAX) },
    { name: "min.insync.replicas", value: isAlone || SCHEMAS.replicationFactor(config) < 3 ? "1" : "2" },
  ],
  codec: () => 0,
  writeTimeoutMs: () => WRITE_TIMEOUT_MS,
};

/** Throws KafkaError if the topic is missing and the cluster is too small to create it. */
export function requireBrokers({ config, image, peers }: Store): void {
  const wanted = SCHEMAS.replicationFactor(config);
  const takesFewer = peers === null || config.flag("controller.quorum.auto.grow.enable");
  if (takesFewer || image.brokers.size >= wanted || image.topic(SCHEMAS_TOPIC) !== undefined) return;
  const text = `${SCHEMAS_TOPIC} needs ${wanted} brokers: start them, or lower offsets.topic.replication.factor`;
  throw new KafkaError(ErrorCode.INVALID_REPLICATION_FACTOR, text);
}

/** Why the registry must not serve from the topic, or null. */
export function topicProblem({ image, partitions }: Store): string | null {
  if (!isRegistryTopic(image, SCHEMAS_TOPIC)) {
    const advice = `unless this node is still starting, restart it or set ${REGISTRY_MANAGED_CONFIG}=true`;
    return `${SCHEMAS_TOPIC} is missing or released: ${advice}`;
  }
  const failure = partitions.find(SCHEMAS_TOPIC, 0) ?? partitions.failureOf(image.topic(SCHEMAS_TOPIC)!.id, 0);
  if (!(failure instanceof LogDamaged) || failure.damage.isRemoved !== true) return null;
  const advice = "put it back, restore a backup, or see docs/operate/schema-registry.md#ids";
  return `the directory ${SCHEMAS_TOPIC}-0 was removed, so new schemas would get the ids of old ones: ${advice}`;
}

/** Marks the existing topic as the registry's, after which no client can write to it. Rejects with KafkaError. */
export async function takeOver(store: Store): Promise<void> {
  const topic = store.image.topic(SCHEMAS_TOPIC);
  if (topic === undefined)
    throw new KafkaError(ErrorCode.COORDINATOR_NOT_AVAILABLE, `${SCHEMAS_TOPIC} is being created`);
  const { cleanupPolicy } = store.config.logConfig(ownTopicConfigs(store.image, topic));
  if (cleanupPolicy.includes("delete")) {
    const advice =
      "check that it has them all, then run " +
      `\`millrace configs --alter --topic ${SCHEMAS_TOPIC} --add-config cleanup.policy=compact\``;
    throw new KafkaError(
      ErrorCode.INVALID_CONFIG,
      `the cleanup.policy of ${SCHEMAS_TOPIC} lets retention delete schemas: ${advice}`,
    );
  }
  const configs = REQUIRED_CONFIGS.map((config) => ({ ...config, configOperation: AlterOperation.SET }));
  const resource = { resourceType: ConfigResourceType.TOPIC, resourceName: SCHEMAS_TOPIC, configs };
  const { errorCode, errorMessage } = await alterOnOwnBehalf(store, resource);
  if (errorCode !== ErrorCode.NONE) {
    throw new KafkaError(errorCode, `${SCHEMAS_TOPIC} cannot be taken over: ${errorMessage}`);
  }
}
