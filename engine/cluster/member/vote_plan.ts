import { isSameReplica } from "../raft/election/election.ts";
import type { ReplicaKey } from "../raft/election/election.ts";

/** Three voters tolerate one failure; more would slow commits. */
const VOTERS = 3;

export interface VoteChange {
  readonly kind: "add" | "remove";
  readonly key: ReplicaKey;
}

/**
 * Plans automatic voter changes, in order. `ready` lists caught-up observers; one with a voter's id has replaced that
 * voter's disk. Others are added only if that makes three voters: with two, either failure would stop the cluster.
 * Observers on machines without a voter come first.
 */
export function planVotes(
  voters: readonly ReplicaKey[],
  ready: readonly ReplicaKey[],
  machineOf: (id: number) => string,
): VoteChange[] {
  for (const key of ready) {
    const lost = voters.find((voter) => voter.id === key.id && !isSameReplica(voter, key));
    if (lost !== undefined)
      return [
        { kind: "remove", key: lost },
        { kind: "add", key },
      ];
  }
  const others = ready.filter(({ id }) => voters.every((voter) => voter.id !== id));
  const missing = Math.max(0, VOTERS - voters.length);
  if (others.length < missing) return [];
  const machines = new Set(voters.map(({ id }) => machineOf(id)));
  return Array.from({ length: missing }, () => {
    const elsewhere = others.findIndex(({ id }) => !machines.has(machineOf(id)));
    const key = others.splice(Math.max(0, elsewhere), 1)[0]!;
    machines.add(machineOf(key.id));
    return { kind: "add", key };
  });
}
