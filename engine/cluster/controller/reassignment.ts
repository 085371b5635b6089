import { assert } from "../../core/base/assert.ts";
import type { PartitionImage } from "../metadata/image.ts";
import { lastKnownReplicas } from "../metadata/last_known.ts";

/** The partition fields that a reassignment changes. */
export type Assignment = Pick<PartitionImage, "replicas" | "isr" | "addingReplicas" | "removingReplicas">;

/**
 * During a reassignment a partition has both the old and the new replicas, with the target replicas first.
 *
 *   replicas   | wanted: some stay, some are adding | removing |
 *
 * Replicas that an ongoing reassignment is adding are dropped at once if the new target omits them, so naming the old
 * replicas reverts it. They stay only if no other replica has all records and can lead.
 */
export function startReassignment(
  before: PartitionImage,
  wanted: readonly number[],
  canLead: (brokerId: number) => boolean,
): Assignment {
  const isGivenUp = (id: number) => before.addingReplicas.includes(id) && !wanted.includes(id);
  // Without an in-sync replica an eligible one leads, or the last leader when the former has lost records.
  const mayLead =
    before.isr.length > 0
      ? [before.isr, before.isr.filter(canLead)]
      : [before.eligibleLeaderReplicas, lastKnownReplicas(before).slice(0, 1)];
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
 * Completes the reassignment if all of these hold, and otherwise returns `given`:
 *  - every new replica is in the ISR, since its broker might never catch up
 *  - a remaining replica is in the ISR and can lead, or the partition would lose its leader and the other copies
 *  - if the replication factor shrinks, all remaining replicas are in the ISR, or good copies would be discarded
 */
export function completedReassignment<Given extends Assignment>(
  given: Given,
  canLead: (brokerId: number) => boolean,
): Given {
  const { addingReplicas, isr, removingReplicas, replicas } = given;
  if (addingReplicas.length + removingReplicas.length === 0) return given;
  const stays = (id: number) => !removingReplicas.includes(id);
  const left = replicas.filter(stays);
  const inSync = isr.filter(stays);
  const becomesFewer = addingReplicas.length < removingReplicas.length;
  const mustBeInSync = becomesFewer ? left : addingReplicas;
  if (!inSync.some(canLead) || !mustBeInSync.every((id) => inSync.includes(id))) return given;
  return { ...given, replicas: left, isr: inSync, addingReplicas: [], removingReplicas: [] };
}

/** The assignment after a reassignment is cancelled. */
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
