import { assert } from "../../../../core/base/assert.ts";
import type { Uuid } from "../../../../core/base/uuid.ts";
import type { AssignorInput, GroupAssignment } from "./assignor.ts";
import { MemberHeap } from "./member_heap.ts";
import type { MutablePartitions, Partitions } from "./partitions.ts";
import { addPartition, samePartitions } from "./partitions.ts";

/**
 * Passes over all topics in search of better balance. Where the subscribers of a topic share all their
 * topics one pass does it; where subscriptions overlap in chains each pass about halves what is uneven.
 */
const PASSES_MAX = 16;
const NOBODY = -1;

/**
 * The `uniform` assignor for members whose topics differ.
 *
 *   1. Everybody keeps what it has of the topics that it is still subscribed to.
 *   2. What nobody has goes to the subscriber with the least, topic by topic, those with the most
 *      partitions for each subscriber first.
 *   3. Topic by topic, the subscriber with the most partitions gives one of this topic to the one with the
 *      least, while they differ by more than one; again over all topics until nothing moves.
 */
export function assignMixed(input: AssignorInput): GroupAssignment {
  return new MixedAssignment(input).assign();
}

class MixedAssignment {
  readonly #input: AssignorInput;
  readonly #memberIds: readonly string[];
  /** Partitions of each member, by its index. */
  readonly #loads: number[];
  /** Subscribers of each topic, by their indexes. */
  readonly #subscribers = new Map<Uuid, number[]>();
  /** The owner of each partition, by its index; NOBODY. */
  readonly #owners = new Map<Uuid, Int32Array>();

  constructor(input: AssignorInput) {
    this.#input = input;
    this.#memberIds = [...input.members.keys()];
    this.#loads = this.#memberIds.map(() => 0);
    for (const [index, memberId] of this.#memberIds.entries()) {
      for (const topicId of input.members.get(memberId)!.topics) {
        const subscribers = this.#subscribers.get(topicId);
        if (subscribers === undefined) this.#subscribers.set(topicId, [index]);
        else subscribers.push(index);
      }
    }
    for (const topicId of this.#subscribers.keys()) {
      this.#owners.set(topicId, new Int32Array(input.partitionCount(topicId)).fill(NOBODY));
    }
  }

  assign(): GroupAssignment {
    this.#keepWhatFits();
    const topics = this.#topicsByNeed();
    for (const topicId of topics) this.#handOut(topicId);
    this.#balance(topics.filter((topicId) => this.#subscribers.get(topicId)!.length > 1));
    return this.#result();
  }

  #keepWhatFits(): void {
    for (const [index, memberId] of this.#memberIds.entries()) {
      const { assigned, topics } = this.#input.members.get(memberId)!;
      for (const [topicId, partitions] of assigned) {
        if (!topics.has(topicId)) continue;
        const owners = this.#owners.get(topicId)!;
        for (const partition of partitions) {
          if (partition >= owners.length || owners[partition] !== NOBODY) continue;
          owners[partition] = index;
          this.#loads[index]!++;
        }
      }
    }
  }

  /** Most partitions for each subscriber first, then fewest subscribers; then the id, to be predictable. */
  #topicsByNeed(): Uuid[] {
    const need = (topicId: Uuid) =>
      this.#owners.get(topicId)!.length / this.#subscribers.get(topicId)!.length;
    return [...this.#subscribers.keys()].sort((one, other) =>
      need(other) - need(one)
      || this.#subscribers.get(one)!.length - this.#subscribers.get(other)!.length
      || (one < other ? -1 : 1)
    );
  }

  #handOut(topicId: Uuid): void {
    const owners = this.#owners.get(topicId)!;
    if (!owners.includes(NOBODY)) return;
    const takers = new MemberHeap(this.#subscribers.get(topicId)!, (index) => this.#loads[index]!);
    for (let partition = 0; partition < owners.length; partition++) {
      if (owners[partition] !== NOBODY) continue;
      const taker = takers.first();
      owners[partition] = taker;
      this.#loads[taker]!++;
      takers.settleFirst();
    }
  }

  #balance(topics: readonly Uuid[]): void {
    for (let pass = 0; pass < PASSES_MAX; pass++) {
      let moved = false;
      for (const topicId of topics) moved = this.#balanceTopic(topicId) || moved;
      if (!moved) return;
    }
  }

  #balanceTopic(topicId: Uuid): boolean {
    const owners = this.#owners.get(topicId)!;
    const takers = new MemberHeap(this.#subscribers.get(topicId)!, (index) => this.#loads[index]!);
    const gifts = partitionsByOwner(owners);
    const givers = new MemberHeap([...gifts.keys()], (index) => -this.#loads[index]!);
    let moved = false;
    while (givers.size > 0) {
      const giver = givers.first();
      const taker = takers.first();
      if (this.#loads[giver]! - this.#loads[taker]! <= 1) break;
      const partition = gifts.get(giver)!.pop();
      if (partition === undefined) {
        givers.removeFirst();
        continue;
      }
      assert(owners[partition] === giver, "a partition given by another", partition, giver);
      owners[partition] = taker;
      this.#loads[giver]!--;
      this.#loads[taker]!++;
      // The giver stays among the takers with a weight that is out of date, and too high. It is not
      // asked before all others are as high, and then there is nothing left to balance.
      givers.settleFirst();
      takers.settleFirst();
      moved = true;
    }
    return moved;
  }

  #result(): GroupAssignment {
    const made = new Map<string, MutablePartitions>(this.#memberIds.map((memberId) => [memberId, new Map()]));
    for (const [topicId, owners] of this.#owners) {
      for (const [partition, owner] of owners.entries()) {
        assert(owner !== NOBODY, "a partition of a subscribed topic without an owner", topicId, partition);
        addPartition(made.get(this.#memberIds[owner]!)!, topicId, partition);
      }
    }
    const result = new Map<string, Partitions>();
    for (const [memberId, partitions] of made) {
      const { assigned } = this.#input.members.get(memberId)!;
      result.set(memberId, samePartitions(assigned, partitions) ? assigned : partitions);
    }
    return result;
  }
}

function partitionsByOwner(owners: Int32Array): Map<number, number[]> {
  const gifts = new Map<number, number[]>();
  for (const [partition, owner] of owners.entries()) {
    const partitions = gifts.get(owner);
    if (partitions === undefined) gifts.set(owner, [partition]);
    else partitions.push(partition);
  }
  return gifts;
}
