import type { Uuid } from "../../../core/base/uuid.ts";
import type { MetadataImage } from "../image.ts";
import { NO_LEADER_CHANGE } from "../image_delta.ts";
import type { Plan, PlanContext } from "./plan.ts";
import { partitionVersion } from "../record_versions.ts";
import type { MetadataRecord } from "../records.ts";

/** Returns the current or intended directory of a local replica. `named` is the one in the metadata. */
export type PlaceOf = (topic: string, partition: number, named: Uuid | undefined) => Uuid;

/** Assigns a local directory in each record of a new partition. `image` is the metadata before the records. */
export function placeReplicas(
  records: readonly MetadataRecord[],
  image: MetadataImage,
  nodeId: number,
  placeOf: PlaceOf,
): MetadataRecord[] {
  const names = new Map<Uuid, string>();
  return records.map((record) => {
    if (record.kind === "topic") names.set(record.value.topicId, record.value.name);
    if (record.kind !== "partition") return record;
    const { directories, partitionId, replicas, topicId } = record.value;
    const topic = names.get(topicId) ?? image.topicById(topicId)?.name;
    const at = replicas.indexOf(nodeId);
    if (topic === undefined || at < 0 || directories.length !== replicas.length) return record;
    const placed = directories.with(at, placeOf(topic, partitionId, directories[at]));
    return { ...record, value: { ...record.value, directories: placed } };
  });
}

/** Records a local replica's new directory. The plan is empty if the metadata needs no update. */
export function planMovedReplica(
  { image }: Pick<PlanContext, "image">,
  moved: { readonly topicId: Uuid; readonly partition: number; readonly nodeId: number; readonly to: Uuid },
): Plan<never> {
  const { nodeId, partition: partitionId, to, topicId } = moved;
  const version = partitionVersion(image.metadataVersion);
  const partition = image.topicById(topicId)?.partitions[partitionId];
  const at = partition?.replicas.indexOf(nodeId) ?? -1;
  if (partition === undefined || version < 1 || at < 0 || partition.directories[at] === to) {
    return { records: [], results: [] };
  }
  const value = {
    partitionId,
    topicId,
    isr: null,
    leader: NO_LEADER_CHANGE,
    replicas: null,
    removingReplicas: null,
    addingReplicas: null,
    leaderRecoveryState: -1,
    directories: partition.directories.with(at, to),
    eligibleLeaderReplicas: null,
    lastKnownElr: null,
  };
  return { records: [{ kind: "partitionChange", version, value }], results: [] };
}
