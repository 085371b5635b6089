/** A cluster member's metadata lists every partition, also those whose records are elsewhere. */
import type { MetadataImage, TopicImage } from "../cluster/metadata/image.ts";
import { isTiered } from "../cluster/metadata/configs/tiered_topics.ts";
import { ErrorCode } from "../core/model/error_code.ts";
import { KafkaError } from "../core/model/errors.ts";
import type { MetaProperties } from "../storage/directory/meta_properties.ts";

export interface ReplicaHolder {
  readonly dir: string;
  readonly meta: MetaProperties;
}

/** Throws KafkaError unless the data directory has a replica of the partition. */
export function requireReplica(holder: ReplicaHolder, image: MetadataImage, topic: TopicImage, index: number): void {
  const { directoryId, nodeId } = holder.meta;
  const { directories, replicas } = topic.partitions[index]!;
  if (nodeId === null) return;
  if (!replicas.includes(nodeId)) throw refusal(holder, topic, index, `it is on node ${replicas.join(", ")}`);
  const assigned = directories[replicas.indexOf(nodeId)];
  const own = image.brokers.get(nodeId)?.logDirs ?? [];
  if (assigned !== directoryId && own.includes(assigned!) && own.includes(directoryId!)) {
    throw refusal(holder, topic, index, "it is in another data directory of this node");
  }
}

/** One of several replicas may lack acknowledged records, and its files cannot prove that it does not. */
export function requireWholeTopic(holder: ReplicaHolder, image: MetadataImage, topic: TopicImage): void {
  if (isTiered(image, topic.name)) throw refusal(holder, topic, 0, "its older records may be in tiered storage");
  for (const index of topic.partitions.keys()) requireOnlyReplica(holder, image, topic, index);
}

/** One of several replicas may also have records past the high watermark, which a new leader can truncate. */
export function requireOnlyReplica(
  holder: ReplicaHolder,
  image: MetadataImage,
  topic: TopicImage,
  index: number,
): void {
  requireReplica(holder, image, topic, index);
  const { replicas } = topic.partitions[index]!;
  if (replicas.length > 1) throw refusal(holder, topic, index, `it is replicated on nodes ${replicas.join(", ")}`);
}

function refusal({ dir }: ReplicaHolder, { name }: TopicImage, index: number, reason: string): KafkaError {
  const text = `${name}-${index} cannot be read from ${dir}, because ${reason}: read it with a Kafka client`;
  return new KafkaError(ErrorCode.NOT_LEADER_OR_FOLLOWER, text);
}
