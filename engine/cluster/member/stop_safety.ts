/** Decides whether any one machine of a cluster can be stopped now, as the next step of a rolling restart. */
import { majorityOf, symptomText } from "../../core/model/sickness.ts";
import type { Turn } from "../../io/async/turn.ts";
import { isCaughtUp } from "../client/described_quorum.ts";
import type { DescribedVoters } from "../client/described_quorum.ts";
import type { MetadataImage } from "../metadata/image.ts";
import { failureUnitsOf } from "../metadata/plans/failure_domains.ts";
import { minIsrOf } from "./self_fencing.ts";

const PARTITIONS_NAMED_MAX = 5;

/**
 * Names the partitions that cannot spare the in-sync replicas of a machine. One that cannot even at its
 * best only has to be at its best, because waiting longer would not help it.
 */
export async function partitionRisks(image: MetadataImage, turn: Turn): Promise<string[]> {
  const risks: string[] = [];
  const units = failureUnitsOf(image.brokers);
  let count = 0;
  for (const topic of image.topics()) {
    const minIsr = minIsrOf(image, topic);
    for (const [index, { addingReplicas, isr, replicas }] of topic.partitions.entries()) {
      if (turn.isOver) await turn.next();
      const serving = isr.filter((id) => !isOutOfService(image, id));
      const needed = Math.min(minIsr + mostOnOneMachine(units, serving), replicas.length - addingReplicas.length);
      const inSync = serving.length;
      if (inSync >= needed || ++count > PARTITIONS_NAMED_MAX) continue;
      risks.push(`${topic.name}-${index} has ${inSync} of the ${needed} in-sync replicas that it needs`);
    }
  }
  return count > risks.length ? [...risks, `and ${count - risks.length} more partitions`] : risks;
}

/** The same for the controller quorum and its majority. */
export function quorumRisks(image: MetadataImage, quorum: DescribedVoters): string[] {
  const { voters } = quorum;
  // The metadata shows a combined node's shutdown at once, and the leader needs seconds to miss its fetches.
  const missing = voters.filter((voter) => !isCaughtUp(quorum, voter) || isOutOfService(image, voter.id));
  const serving = voters.filter((voter) => !missing.includes(voter)).map(({ id }) => id);
  const needed = majorityOf(voters.length) + mostOnOneMachine(failureUnitsOf(image.brokers), serving);
  if (serving.length >= needed) return [];
  return missing.map(({ id }) => `controller ${id} is down or catching up`);
}

/** At least 1. A controller without a broker counts as a machine of its own. */
function mostOnOneMachine(units: ReadonlyMap<number, number>, ids: readonly number[]): number {
  const ofIds = ids.map((id) => units.get(id) ?? id);
  return Math.max(1, ...ofIds.map((unit) => ofIds.filter((other) => other === unit).length));
}

function isOutOfService(image: MetadataImage, id: number): boolean {
  const broker = image.brokers.get(id);
  return broker !== undefined && (broker.fenced || broker.inControlledShutdown);
}

/** A broker that its peers cannot reach still fetches from them, so it can be in every ISR and caught up as a voter. */
export function sicknessRisks({ sickBrokers = [] }: DescribedVoters): string[] {
  return sickBrokers.map(({ brokerId, symptom }) => `broker ${brokerId} is sick: ${symptomText(symptom)}`);
}
