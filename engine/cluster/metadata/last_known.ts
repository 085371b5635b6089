/**
 * A partition's `lastKnownElr`. Kafka and earlier releases keep only the last leader there, and ignore a longer list.
 *
 *   leader               without a leader: the last one
 *   leader, witness...   the same, with witnesses; -1 if the last leader is not known
 *   -2, replica...       after an election by witnesses: the replicas that had no part in it
 *   ..., -3, replica...  any of these, with restarted replicas
 */
import type { PartitionImage } from "./image.ts";

export interface LastKnown {
  /** -1: not known. */
  readonly leader: number;
  /**
   * Replicas that had all committed records when the partition lost its leader, and have since restarted uncleanly with
   * logs that they had fsynced. Any one of them could be a restored snapshot.
   */
  readonly witnesses: readonly number[];
  /** Until it is in the ISR again, such a replica may have committed records that the witnesses lacked. */
  readonly absent: readonly number[];
  /**
   * Replicas that had all committed records until they restarted uncleanly, with no sign of a commit since. They vouch
   * for nothing, but may have records that the last leader has lost.
   */
  readonly restarted: readonly number[];
}

export const NOTHING_KNOWN: LastKnown = { leader: -1, witnesses: [], absent: [], restarted: [] };

const AFTER_ELECTION = -2;
const RESTARTED = -3;

export function parseLastKnown(list: readonly number[]): LastKnown {
  if (list.length === 0) return NOTHING_KNOWN;
  const end = list.includes(RESTARTED) ? list.indexOf(RESTARTED) : list.length;
  const head = list[0]!;
  const rest = list.slice(1, end);
  const restarted = list.slice(end + 1);
  if (head === AFTER_ELECTION) return { ...NOTHING_KNOWN, absent: rest, restarted };
  return { leader: head, witnesses: rest, absent: [], restarted };
}

export function formatLastKnown({ absent, leader, restarted, witnesses }: LastKnown): readonly number[] {
  const tail = restarted.length > 0 ? [RESTARTED, ...restarted] : [];
  if (absent.length > 0) return [AFTER_ELECTION, ...absent, ...tail];
  return leader < 0 && witnesses.length + tail.length === 0 ? [] : [leader, ...witnesses, ...tail];
}

/** For replicas that have lost their logs. */
export function withoutReplicas(list: readonly number[], isLost: (brokerId: number) => boolean): readonly number[] {
  if (!list.some(isLost)) return list;
  const { absent, leader, restarted, witnesses } = parseLastKnown(list);
  return formatLastKnown({
    leader: isLost(leader) ? -1 : leader,
    witnesses: witnesses.filter((id) => !isLost(id)),
    absent: absent.filter((id) => !isLost(id)),
    restarted: restarted.filter((id) => !isLost(id)),
  });
}

/** The last leader and the replicas that it waits for, as clients are told. */
export function lastKnownReplicas({ lastKnownElr }: Pick<PartitionImage, "lastKnownElr">): number[] {
  const { leader, restarted, witnesses } = parseLastKnown(lastKnownElr);
  return [...new Set(leader < 0 ? witnesses : [leader, ...witnesses, ...restarted])];
}

/** Whether the replica is in the ISR, an eligible leader, or a witness. */
export function countsOn(partition: PartitionImage, brokerId: number): boolean {
  const { eligibleLeaderReplicas, isr, lastKnownElr, leader } = partition;
  if (isr.includes(brokerId) || eligibleLeaderReplicas.includes(brokerId)) return true;
  return leader < 0 && parseLastKnown(lastKnownElr).witnesses.includes(brokerId);
}
