/** Generates random partitions, edits and election rules for property tests. */
import type { Uuid } from "../../../engine/core/base/uuid.ts";
import type { ElectionKind } from "../../../engine/cluster/controller/election.ts";
import type { PartitionEdit, PartitionRules } from "../../../engine/cluster/controller/partition_change.ts";
import type { PartitionImage } from "../../../engine/cluster/metadata/image.ts";
import type { LeaderEpoch } from "../../../engine/core/model/offsets.ts";
import type { Chance } from "../chance.ts";
import { numberedId } from "../images.ts";

const BROKERS = [1, 2, 3, 4, 5];

export interface RandomCase {
  readonly partition: PartitionImage;
  readonly edit: PartitionEdit;
  readonly alive: readonly number[];
  readonly minIsr: number;
  readonly hasElr: boolean;
  readonly election: ElectionKind;
}

export function directoryOf(id: number): Uuid {
  return numberedId(id);
}

function some(chance: Chance, from: readonly number[]): number[] {
  return from.filter(() => chance.is(0.5));
}

function shuffled(chance: Chance, from: readonly number[]): number[] {
  return from
    .map((id) => ({ id, at: chance.next() }))
    .sort((one, other) => one.at - other.at)
    .map(({ id }) => id);
}

/** Returns a partition state that the controller could have produced. */
function randomPartition(chance: Chance, hasElr: boolean): PartitionImage {
  const replicas = shuffled(chance, BROKERS).slice(0, 1 + chance.below(4));
  const isReassigned = replicas.length > 1 && chance.is(0.3);
  const addingReplicas = isReassigned ? some(chance, replicas).slice(0, replicas.length - 1) : [];
  const removingReplicas = isReassigned
    ? some(
        chance,
        replicas.filter((id) => !addingReplicas.includes(id)),
      ).slice(0, replicas.length - 1)
    : [];
  const isr = some(chance, replicas);
  if (isr.length === 0 && !hasElr) isr.push(replicas[0]!);
  const leader = isr.length > 0 && chance.is(0.8) ? chance.one(isr) : -1;
  const left = replicas.filter((id) => !isr.includes(id));
  return {
    replicas,
    directories: replicas.map(directoryOf),
    isr,
    removingReplicas,
    addingReplicas,
    leader,
    leaderRecoveryState: chance.is(0.1) ? 1 : 0,
    leaderEpoch: chance.below(9) as LeaderEpoch,
    partitionEpoch: 10 + chance.below(9),
    eligibleLeaderReplicas: hasElr ? some(chance, left) : [],
    lastKnownElr: hasElr && leader === -1 && chance.is(0.5) ? [chance.one(replicas)] : [],
  };
}

/** The edit is one of: no change, a broker shutdown, an unclean shutdown, or an ISR expansion by the leader. */
export function randomCase(chance: Chance): RandomCase {
  const hasElr = chance.is(0.6);
  const partition = randomPartition(chance, hasElr);
  const { isr, leader, replicas } = partition;
  const gone = chance.one(BROKERS);
  const left = isr.filter((id) => id !== gone);
  const grown = [...isr, ...replicas.filter((id) => !isr.includes(id) && chance.is(0.7))];
  const edits: PartitionEdit[] = [{}, { isr: left }, { isr: left, lostReplicas: [gone] }];
  const alive = some(chance, BROKERS);
  if (alive.includes(leader)) edits.push({ isr: grown, leaderRecoveryState: 0 });
  const edit = chance.one(edits);
  return {
    partition,
    edit,
    alive: edit.isr === left ? alive.filter((id) => id !== gone) : alive,
    minIsr: 1 + chance.below(replicas.length),
    hasElr,
    election: chance.one(["online", "preferred", "unclean"] as const),
  };
}

export function rulesOf({ alive, election, hasElr, minIsr }: RandomCase): PartitionRules {
  return { canLead: (id) => alive.includes(id), minIsr, hasElr, election, epochRisesOnShrink: false, directoryOf };
}
