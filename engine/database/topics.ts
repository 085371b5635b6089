/** Creates, configures and opens the topics of an embedded store. */
import { withSafeReplicas } from "../cluster/metadata/plans/library_replicas.ts";
import { AlterOperation } from "../cluster/metadata/plans/plan_configs.ts";
import { ConfigResourceType } from "../cluster/metadata/image.ts";
import type { TopicImage } from "../cluster/metadata/image.ts";
import type { Outcome } from "../cluster/metadata/plans/plan.ts";
import { ownTopicConfigs } from "../cluster/metadata/configs/topic_configs.ts";
import { incrementalAlterConfigs } from "../cluster/store/metadata_changes.ts";
import { ErrorCode, errorName } from "../core/model/error_code.ts";
import type { Partition } from "../storage/partition/partition.ts";
import type { Store } from "../cluster/store/store.ts";
import { KafkaError } from "../core/model/errors.ts";
import { LogDamaged } from "../storage/log/verdict.ts";

const BROKER_DEFAULT = -1;

/** How long to wait for another's creation of a topic before asking again. */
const CHANGE_MS_MAX = 10;

export async function existingTopic(
  store: Store,
  name: string,
  partitions: number,
  configs: Readonly<Record<string, string>>,
): Promise<TopicImage> {
  let topic = store.image.topic(name);
  while (topic === undefined) {
    const request = {
      name,
      numPartitions: partitions,
      replicationFactor: BROKER_DEFAULT,
      assignments: [],
      configs: Object.entries(configs).map(([key, value]) => ({ name: key, value })),
    };
    const [created] = await store.createTopics([withSafeReplicas(request, store.image, store.config)], {
      validateOnly: false,
    });
    const isUnderWay = created!.errorCode === ErrorCode.TOPIC_ALREADY_EXISTS;
    if (!isUnderWay) throwRefusal(`topic ${name}`, created!);
    topic = store.image.topic(name);
    // Somebody else of this process creates it: it will be there, or have failed, in a moment.
    if (topic === undefined && isUnderWay) await nextChange(store);
  }
  return topic;
}

export function requirePartition({ name, partitions: { length: count } }: TopicImage, index: number): void {
  if (index < count) return;
  throw new KafkaError(
    ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
    `topic ${name} has ${count} partitions, numbered from 0: there is no partition ${index}`,
  );
}

/** Resolves when the metadata has changed; soon in any case, as what was to change it may have failed. */
function nextChange(store: Store): Promise<void> {
  return new Promise((resolve) => {
    const done = (): void => {
      stopListening();
      cancel();
      resolve();
    };
    const stopListening = store.onImage(done);
    const cancel = store.clock.after(CHANGE_MS_MAX, done);
  });
}

export async function applyConfigs(
  store: Store,
  topic: TopicImage,
  wanted: Readonly<Record<string, string>>,
): Promise<void> {
  const own = ownTopicConfigs(store.image, topic);
  const configs = Object.entries(wanted)
    .filter(([name, value]) => own.get(name) !== value)
    .map(([name, value]) => ({ name, configOperation: AlterOperation.SET, value }));
  if (configs.length === 0) return;
  const [altered] = await incrementalAlterConfigs(store,
    [{ resourceType: ConfigResourceType.TOPIC, resourceName: topic.name, configs }],
    { validateOnly: false },
  );
  throwRefusal(`topic ${topic.name}`, altered!);
}

export async function servedPartition(store: Store, topic: TopicImage, index: number): Promise<Partition> {
  const isOpen = store.partitions.find(topic.name, index) !== undefined;
  const whyHeld = isOpen ? null : await store.tier?.emptyLeaders.tried(topic.id, index);
  const partition = store.partitions.find(topic.name, index);
  if (partition !== undefined) return partition;
  const reason = store.partitions.failureOf(topic.id, index);
  if (reason instanceof LogDamaged) throw reason;
  throw new KafkaError(
    ErrorCode.KAFKA_STORAGE_ERROR,
    `${topic.name}-${index} cannot be opened: ${reason?.message ?? whyHeld ?? "another node leads it"}`,
    reason,
  );
}

export function throwRefusal(what: string, { errorCode, errorMessage }: Outcome): void {
  if (errorCode === ErrorCode.NONE) return;
  throw new KafkaError(errorCode, `${what}: ${errorMessage ?? errorName(errorCode)}`);
}
