import { Impairment } from "../../core/model/impairment.ts";
import type { ImpairedReplica } from "../../core/model/impairment.ts";
import type { ServedNode } from "./served_topics.ts";

/** The replicas of this broker that another broker would serve better, for the controller to decide on. */
export function impairedReplicas({ image, partitions }: ServedNode): ImpairedReplica[] {
  const replicas: ImpairedReplica[] = [];
  for (const { index: partitionIndex, log, topicId } of partitions.opened()) {
    const { impairment, isBlocked } = log;
    const replicaCount = image.topicById(topicId)?.partitions[partitionIndex]?.replicas.length ?? 0;
    if (impairment === Impairment.NONE || replicaCount < 2) continue;
    replicas.push({ topicId, partitionIndex, impairment, isBlocked });
  }
  return replicas;
}
