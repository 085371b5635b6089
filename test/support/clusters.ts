/** Builds metadata images of clusters with several brokers. */
import type { Uuid } from "../../engine/core/base/uuid.ts";
import { ClusterView } from "../../engine/cluster/controller/cluster_view.ts";
import type { BrokerImage, PartitionImage } from "../../engine/cluster/metadata/image.ts";
import { EMPTY_IMAGE, MetadataImage } from "../../engine/cluster/metadata/image.ts";
import { imageRecords, partitionRecord } from "../../engine/cluster/metadata/image_records.ts";
import type { MetadataRecord } from "../../engine/cluster/metadata/records.ts";
import { BrokerConfig } from "../../engine/core/config/broker_config.ts";
import type { LeaderEpoch } from "../../engine/core/model/offsets.ts";
import { numberedId, replayed } from "./images.ts";

export const directoryOf = (id: number): Uuid => numberedId(500 + id);

export function broker(id: number, more: Partial<BrokerImage> = {}): BrokerImage {
  return {
    id,
    incarnationId: numberedId(600 + id),
    epoch: 100 + id,
    endpoints: [{ name: "PLAINTEXT", host: "localhost", port: 9000 + id, securityProtocol: 0 }],
    features: [{ name: "metadata.version", minSupportedVersion: 7, maxSupportedVersion: 30 }],
    rack: null,
    fenced: false,
    inControlledShutdown: false,
    logDirs: [directoryOf(id)],
    cordonedLogDirs: null,
    ...more,
  };
}

export function partition(replicas: readonly number[], more: Partial<PartitionImage> = {}): PartitionImage {
  return {
    replicas,
    directories: replicas.map(directoryOf),
    isr: replicas,
    removingReplicas: [],
    addingReplicas: [],
    leader: replicas[0]!,
    leaderRecoveryState: 0,
    leaderEpoch: 3 as LeaderEpoch,
    partitionEpoch: 5,
    eligibleLeaderReplicas: [],
    lastKnownElr: [],
    ...more,
  };
}

export const TOPIC_ID = numberedId(700);

export interface ClusterParts {
  readonly brokers: readonly BrokerImage[];
  /** The partitions of the topic "t". */
  readonly partitions?: readonly PartitionImage[];
  readonly features?: Readonly<Record<string, number>>;
  readonly configs?: Readonly<Record<string, string>>;
}

export function clusterImage({ brokers, configs = {}, features = {}, partitions = [] }: ClusterParts): MetadataImage {
  const levels = { "metadata.version": 30, "eligible.leader.replicas.version": 1, ...features };
  const image = new MetadataImage({
    ...EMPTY_IMAGE.parts,
    features: new Map(Object.entries(levels)),
    brokers: new Map(brokers.map((each) => [each.id, each])),
  });
  const records: MetadataRecord[] = [...imageRecords(image)];
  if (partitions.length > 0) records.push({ kind: "topic", version: 0, value: { name: "t", topicId: TOPIC_ID } });
  partitions.forEach((each, index) => records.push(partitionRecord(TOPIC_ID, index, each, 30)));
  for (const [name, value] of Object.entries(configs)) {
    records.push({ kind: "config", version: 0, value: { resourceType: 2, resourceName: "t", name, value } });
  }
  return replayed(EMPTY_IMAGE, records);
}

export function clusterView(parts: ClusterParts): ClusterView {
  return new ClusterView(clusterImage(parts), BrokerConfig.defaults());
}

/** The partitions of "t" after these records. */
export function partitionsAfter(view: ClusterView, records: readonly MetadataRecord[]): readonly PartitionImage[] {
  return replayed(view.image, records).topicById(TOPIC_ID)!.partitions;
}
