import type { Uuid } from "../../../../core/base/uuid.ts";
import { samePartitions } from "../consumer/partitions.ts";
import type { MutablePartitions, Partitions } from "../consumer/partitions.ts";
import { addPartition } from "../consumer/partitions.ts";

/** A member as the assignor sees it. */
export interface ShareAssignee {
  readonly memberId: string;
  /** Topics that exist, and that it is subscribed to. */
  readonly topics: ReadonlySet<Uuid>;
  /** Its part of the target assignment so far. */
  readonly assigned: Partitions;
}

/** One partition on its way to members. */
interface Shared {
  readonly topicId: Uuid;
  readonly partition: number;
  readonly holders: Set<number>;
}

/**
 * The assignor "simple" of share groups: partitions are shared by as many members as it takes for each member
 * to have some, and equally many. What a member has already stays with it where that is right.
 *
 * Members that want the same topics are served from all of these together; else topic by topic.
 */
export function assignSimple(
  members: readonly ShareAssignee[],
  assignableOf: (topicId: Uuid) => ReadonlySet<number>,
): ReadonlyMap<string, Partitions> {
  const targets = members.map((): MutablePartitions => new Map());
  const topicIds = new Set(members.flatMap(({ topics }) => [...topics]));
  const isHomogeneous = members.every(({ topics }) => topics.size === topicIds.size);
  const everybody = members.map((_, index) => index);
  if (isHomogeneous) spread(members, everybody, [...topicIds], assignableOf, targets);
  else {
    for (const topicId of topicIds) {
      const subscribed = everybody.filter((index) => members[index]!.topics.has(topicId));
      spread(members, subscribed, [topicId], assignableOf, targets);
    }
  }
  return new Map(members.map(({ assigned, memberId }, index) => {
    const target = targets[index]!;
    return [memberId, samePartitions(assigned, target) ? assigned : target];
  }));
}

function spread(
  members: readonly ShareAssignee[],
  subscribed: readonly number[],
  topicIds: readonly Uuid[],
  assignableOf: (topicId: Uuid) => ReadonlySet<number>,
  targets: readonly MutablePartitions[],
): void {
  const shared = topicIds.flatMap((topicId) =>
    [...assignableOf(topicId)].sort((one, other) => one - other)
      .map((partition): Shared => ({ topicId, partition, holders: new Set() }))
  );
  if (shared.length === 0) return;
  const sharing = Math.ceil(subscribed.length / shared.length);
  const wanted = wantedCounts(subscribed, sharing * shared.length);
  const missing = new Map(wanted);
  const give = (member: number, one: Shared): void => {
    one.holders.add(member);
    addPartition(targets[member]!, one.topicId, one.partition);
    missing.set(member, missing.get(member)! - 1);
  };
  for (const one of shared) {
    for (const member of subscribed) {
      if (one.holders.size >= sharing) break;
      const has = members[member]!.assigned.get(one.topicId)?.has(one.partition) ?? false;
      if (has && missing.get(member)! > 0) give(member, one);
    }
  }
  const waiting = subscribed.filter((member) => missing.get(member)! > 0);
  for (const one of shared) fill(one, sharing, waiting, missing, give);
}

/** Shares that differ by one at most, and are `total` together. */
function wantedCounts(subscribed: readonly number[], total: number): Map<number, number> {
  const exact = total / subscribed.length;
  return new Map(subscribed.map((member, index) =>
    [member, Math.ceil(exact * (index + 1)) - Math.ceil(exact * index)]
  ));
}

/** In turns: who was given something goes to the end. Somebody has it in the end, whatever is wanted. */
function fill(
  one: Shared,
  sharing: number,
  waiting: number[],
  missing: ReadonlyMap<number, number>,
  give: (member: number, one: Shared) => void,
): void {
  for (let looked = waiting.length; looked > 0 && one.holders.size < sharing; looked--) {
    const member = waiting.shift()!;
    if (!one.holders.has(member)) give(member, one);
    if (missing.get(member)! > 0) waiting.push(member);
  }
}
