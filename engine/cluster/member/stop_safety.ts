/** Decides whether any one node of a cluster can be stopped now, as the next step of a rolling restart. */
import { symptomText } from "../../core/model/sickness.ts";
import { isCaughtUp } from "../client/described_quorum.ts";
import type { DescribedVoters } from "../client/described_quorum.ts";
import type { MetadataImage } from "../metadata/image.ts";
import { minIsrOf } from "./self_fencing.ts";

const PARTITIONS_NAMED_MAX = 5;

/**
 * Names the partitions that have no in-sync replica to spare. One whose replication factor leaves none even at its
 * best only has to be at its best, because waiting longer would not help it.
 */
export function partitionRisks(image: MetadataImage): string[] {
  const risks: string[] = [];
  let count = 0;
  for (const topic of image.topics()) {
    const minIsr = minIsrOf(image, topic);
    for (const [index, { addingReplicas, isr, replicas }] of topic.partitions.entries()) {
      const needed = Math.min(minIsr + 1, replicas.length - addingReplicas.length);
      const inSync = isr.filter((id) => !isOutOfService(image, id)).length;
      if (inSync >= needed || ++count > PARTITIONS_NAMED_MAX) continue;
      risks.push(`${topic.name}-${index} has ${inSync} of the ${needed} in-sync replicas that it needs`);
    }
  }
  return count > risks.length ? [...risks, `and ${count - risks.length} more partitions`] : risks;
}

/** The same for the controller quorum and its majority. */
export function quorumRisks(image: MetadataImage, quorum: DescribedVoters): string[] {
  const { voters } = quorum;
  const needed = Math.min(Math.floor(voters.length / 2) + 2, voters.length);
  // The metadata shows a combined node's shutdown at once, and the leader needs seconds to miss its fetches.
  const missing = voters.filter((voter) => !isCaughtUp(quorum, voter) || isOutOfService(image, voter.id));
  if (voters.length - missing.length >= needed) return [];
  return missing.map(({ id }) => `controller ${id} is down or catching up`);
}

function isOutOfService(image: MetadataImage, id: number): boolean {
  const broker = image.brokers.get(id);
  return broker !== undefined && (broker.fenced || broker.inControlledShutdown);
}

/** A broker that its peers cannot reach still fetches from them, so it can be in every ISR and caught up as a voter. */
export function sicknessRisks({ sickBrokers = [] }: DescribedVoters): string[] {
  return sickBrokers.map(({ brokerId, symptom }) => `broker ${brokerId} is sick: ${symptomText(symptom)}`);
}
