import { Violation } from "../history.ts";
import type { Assignment } from "./member.ts";

/**
 * Checks that each partition of a group has one owner. An evicted member believes in its assignment until its next
 * heartbeat, so ownership is defined by epochs and fencing, not by time.
 *
 * Invariants:
 *  OneOwnerPerEpoch      no two members are assigned a partition in the same epoch
 *  FormerOwnerIsFenced   once a partition has been assigned to another member, its former owner cannot commit it
 */
export class Ownership {
  /** Member ids by partition and epoch. */
  readonly #owners = new Map<number, Map<number, string>>();

  record({ epoch, memberId, partitions }: Assignment): void {
    for (const partition of partitions) {
      const owners = this.#owners.get(partition) ?? new Map<number, string>();
      const owner = owners.get(epoch) ?? memberId;
      if (owner !== memberId)
        throw new Violation(`partition ${partition} has two owners in epoch ${epoch}: ${owner} and ${memberId}`);
      this.#owners.set(partition, owners.set(epoch, memberId));
    }
  }

  /** Another member that has received the partition in a later epoch. */
  successorOf({ epoch, memberId }: Assignment, partition: number): string | undefined {
    return this.#owners
      .get(partition)
      ?.entries()
      .find(([since, owner]) => since > epoch && owner !== memberId)?.[1];
  }

  /** Runs `commit`, which resolves to whether the coordinator accepted the offset. */
  async checkCommit(assignment: Assignment, partition: number, commit: () => Promise<boolean>): Promise<boolean> {
    const successor = this.successorOf(assignment, partition);
    const isAccepted = await commit();
    if (isAccepted && successor !== undefined) {
      const { epoch, memberId } = assignment;
      throw new Violation(
        `partition ${partition} has two owners: ${memberId} commits it in epoch ${epoch}, after ${successor} received it`,
      );
    }
    return isAccepted;
  }
}
