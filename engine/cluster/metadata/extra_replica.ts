import type { PartitionImage } from "./image.ts";

/** A reassignment adds this replica while all the earlier ones are in sync, so no record is safer if it hurries. */
export function isExtraReplica(partition: PartitionImage | undefined, brokerId: number): boolean {
  if (partition?.addingReplicas.includes(brokerId) !== true) return false;
  const { addingReplicas, isr, replicas } = partition;
  return !isr.includes(brokerId) && replicas.every((id) => isr.includes(id) || addingReplicas.includes(id));
}
