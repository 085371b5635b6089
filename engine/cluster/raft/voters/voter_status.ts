/** Who may vote, given what a replica's directory can prove. No I/O. */
import { hasUnusedSeed } from "../history/history.ts";
import type { History } from "../history/history.ts";

/**
 * A vote promises that the voter has every record that its node ever acknowledged.
 *
 * - "member": the directory has them.
 * - "new": it is empty, imported or restored. It may help to found a quorum, but not vote in an existing one.
 * - "copying": it is known to lack records. It becomes a member when it has caught up with a leader.
 */
export type VoterStatus = "member" | "new" | "copying";

/** What the other voters are known to have, in rising order. */
export const PeerData = {
  NONE: 0,
  /** A single node's log, or a seed. Nobody has relied on this node for it. */
  UNREPLICATED: 1,
  /** A quorum has committed records, and may have counted this node's lost disk. */
  REPLICATED: 2,
} as const;
export type PeerData = (typeof PeerData)[keyof typeof PeerData];

export interface VotingFacts {
  readonly voterStatus: VoterStatus;
  readonly isEmpty: boolean;
  /** False: the node has evidence, or was told, that its quorum exists already. */
  readonly mayFound: boolean;
  /** Every other voter was asked for its history, and has responded or is down. */
  readonly hasAskedPeers: boolean;
  readonly peerData: PeerData;
  readonly voterCount: number;
}

export function dataOf({ committed, voterIds }: History): PeerData {
  if (voterIds.length > 1) return PeerData.REPLICATED;
  return committed.length > 0 ? PeerData.UNREPLICATED : PeerData.NONE;
}

export function mayStand(facts: VotingFacts): boolean {
  if (facts.voterStatus !== "new") return facts.voterStatus === "member";
  return mayHelpToFound(facts, facts.isEmpty ? PeerData.NONE : PeerData.UNREPLICATED);
}

/** `candidate` null: it sends no history, and has records that may be a quorum's. */
export function mayVoteFor(facts: VotingFacts, candidate: History | null): boolean {
  if (facts.voterStatus === "member") return true;
  if (candidate === null) return false;
  const data = dataOf(candidate);
  // Two voters commit only together, so the other one has every record.
  if (data === PeerData.REPLICATED) return facts.voterCount === 2 && candidate.voterIds.length === 2;
  // Only a majority of an ensemble's imports is sure to include its latest write.
  const isOfEnsemble = hasUnusedSeed(candidate) && candidate.committed[0]!.voterIds.length > 1;
  return !(isOfEnsemble && facts.isEmpty) && mayHelpToFound(facts, data);
}

function mayHelpToFound({ hasAskedPeers, mayFound, peerData }: VotingFacts, founder: PeerData): boolean {
  return mayFound && hasAskedPeers && peerData <= founder;
}

/**
 * Whether static voters may be edited from `before` to `after`. Added voters cannot vote before they have
 * copied the log. After one is removed, every majority still overlaps every earlier majority.
 */
export function isSafeVoterEdit(before: readonly number[], after: readonly number[]): boolean {
  const removed = before.filter((id) => !after.includes(id)).length;
  return removed === 0 || (removed === 1 && after.length === before.length - 1);
}
