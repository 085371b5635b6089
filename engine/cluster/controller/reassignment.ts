import { assert } from "../../core/base/assert.ts";
import type { PartitionImage } from "../metadata/image.ts";

/** Of a partition, what a reassignment changes. */
export type Assignment = Pick<PartitionImage, "replicas" | "isr" | "addingReplicas" | "removingReplicas">;

/**
 * A partition on its way to other replicas: it has the old ones and the new ones, the wanted ones first.
 *
 *   replicas   | wanted: some stay, some are adding | removing |
 *
 * New ones of a reassignment that is under way, and not wanted any more, are given up at once, so that to
 * name the old replicas is to go back. They stay only while nobody else has all records.
 */
export function startReassignment(before: PartitionImage, wanted: readonly number[]): Assignment {
  const isGivenUp = (id: number) => before.addingReplicas.includes(id) && !wanted.includes(id);
  // Without an in-sync replica an eligible one leads, or the last leader when the former has lost records.
  const mayLead = before.isr.length > 0 ? [before.isr] : [before.eligibleLeaderReplicas, before.lastKnownElr];
  const mayGo = !mayLead.some((ids) => ids.length > 0 && ids.every(isGivenUp));
  const [replicas, isr] = mayGo
    ? [before.replicas.filter((id) => !isGivenUp(id)), before.isr.filter((id) => !isGivenUp(id))]
    : [before.replicas, before.isr];
  assert(isr.length > 0 || before.isr.length === 0, "a reassignment empties the ISR", before.isr, wanted);
  const removingReplicas = sorted(replicas.filter((id) => !wanted.includes(id)));
  const isNew = (id: number) => !replicas.includes(id) || before.addingReplicas.includes(id);
  const addingReplicas = sorted(wanted.filter(isNew));
  return { replicas: [...wanted, ...removingReplicas], isr, addingReplicas, removingReplicas };
}

/**
 * The assignment when its reassignment is complete, else as it was. It is complete when
 *  - every new replica is in sync: it might be a broker that never gets there,
 *  - one that stays is, and can lead: else the partition would lose its leader, and the other copies,
 *  - and, when there are to be fewer than before, all that stay are: else it would cost copies that are
 *    there.
 */
export function completedReassignment<Given extends Assignment>(
  given: Given,
  canLead: (brokerId: number) => boolean,
): Given {
  const { addingReplicas, isr, removingReplicas, replicas } = given;
  if (addingReplicas.length + removingReplicas.length === 0) return given;
  const stays = (id: number) => !removingReplicas.includes(id);
  const [left, inSync] = [replicas.filter(stays), isr.filter(stays)];
  const becomesFewer = addingReplicas.length < removingReplicas.length;
  const mustBeInSync = becomesFewer ? left : addingReplicas;
  if (!inSync.some(canLead) || !mustBeInSync.every((id) => inSync.includes(id))) return given;
  return { ...given, replicas: left, isr: inSync, addingReplicas: [], removingReplicas: [] };
}

/** Back to the replicas of before. */
export interface Reversal extends Assignment {
  /** Only new replicas are in sync: the first of the old ones would have to lead without all records. */
  readonly losesRecords: boolean;
}

export function revertReassignment({ addingReplicas, isr, replicas }: Assignment): Reversal {
  const wasThere = (id: number) => !addingReplicas.includes(id);
  const left = replicas.filter(wasThere);
  const inSync = isr.filter(wasThere);
  const losesRecords = inSync.length === 0;
  return {
    replicas: left,
    isr: losesRecords ? left.slice(0, 1) : inSync,
    addingReplicas: [],
    removingReplicas: [],
    losesRecords,
  };
}

function sorted(ids: readonly number[]): number[] {
  return ids.toSorted((one, other) => one - other);
}
