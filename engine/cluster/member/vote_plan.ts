import { isSameReplica } from "../raft/election.ts";
import type { ReplicaKey } from "../raft/election.ts";

/** Any one of three may die; more would only be slower. */
const VOTERS = 3;

export interface VoteChange {
  readonly kind: "add" | "remove";
  readonly key: ReplicaKey;
}

/**
 * The changes, in their order, that a cluster makes by itself. `ready`: controllers without a vote that have
 * caught up. One with the id of a voter has replaced that voter's disk. Others get votes only when there are
 * three in the end: with two the death of either would stop the cluster.
 */
export function planVotes(voters: readonly ReplicaKey[], ready: readonly ReplicaKey[]): VoteChange[] {
  for (const key of ready) {
    const lost = voters.find((voter) => voter.id === key.id && !isSameReplica(voter, key));
    if (lost !== undefined) return [{ kind: "remove", key: lost }, { kind: "add", key }];
  }
  const others = ready.filter(({ id }) => voters.every((voter) => voter.id !== id));
  const missing = Math.max(0, VOTERS - voters.length);
  return others.length < missing ? [] : others.slice(0, missing).map((key) => ({ kind: "add", key }));
}
