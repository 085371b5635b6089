import type { Uuid } from "../../../../core/base/uuid.ts";
import type { AssignorInput, AssignorMember, GroupAssignment } from "./assignor.ts";
import { samePartitions } from "./partitions.ts";
import type { MutablePartitions } from "./partitions.ts";

/** Where the next member's range of a topic begins, and how much there is for each. */
interface TopicCursor {
  readonly partitionCount: number;
  readonly quota: number;
  /** So many members, the first ones, get one more. */
  extras: number;
  next: number;
}

/**
 * The `range` assignor: each topic is cut into one run of partitions for each of its subscribers. All topics
 * are cut in the same order of members, so topics with as many partitions and the same subscribers are
 * cut at the same places (co-partitioning, which joins of streams need).
 *
 * Static members come first, by their instance ids, then the others by their member ids: a static
 * member that returns under a new member id has the same runs as before.
 */
export function assignRanges(input: AssignorInput): GroupAssignment {
  const ordered = [...input.members.values()].sort(byStability);
  const subscribers = new Map<Uuid, number>();
  for (const { topics } of ordered) {
    for (const topicId of topics) subscribers.set(topicId, (subscribers.get(topicId) ?? 0) + 1);
  }
  const cursors = new Map<Uuid, TopicCursor>();
  for (const [topicId, count] of subscribers) {
    const partitionCount = input.partitionCount(topicId);
    const quota = Math.floor(partitionCount / count);
    cursors.set(topicId, { partitionCount, quota, extras: partitionCount % count, next: 0 });
  }
  const assignment = new Map<string, MutablePartitions>();
  for (const member of ordered) assignment.set(member.memberId, takeRuns(member, cursors));
  return withoutEqualCopies(input, assignment);
}

function takeRuns(member: AssignorMember, cursors: ReadonlyMap<Uuid, TopicCursor>): MutablePartitions {
  const runs: MutablePartitions = new Map();
  for (const topicId of member.topics) {
    const cursor = cursors.get(topicId)!;
    let length = cursor.quota;
    if (cursor.extras > 0) {
      length++;
      cursor.extras--;
    }
    if (length === 0) continue;
    runs.set(topicId, new Set(Array.from({ length }, (_, index) => cursor.next + index)));
    cursor.next += length;
  }
  return runs;
}

function withoutEqualCopies(
  input: AssignorInput,
  assignment: ReadonlyMap<string, MutablePartitions>,
): GroupAssignment {
  return new Map([...assignment].map(([memberId, partitions]) => {
    const { assigned } = input.members.get(memberId)!;
    return [memberId, samePartitions(assigned, partitions) ? assigned : partitions];
  }));
}

function byStability(one: AssignorMember, other: AssignorMember): number {
  if (one.instanceId !== null && other.instanceId !== null) return compare(one.instanceId, other.instanceId);
  if (one.instanceId !== null) return -1;
  if (other.instanceId !== null) return 1;
  return compare(one.memberId, other.memberId);
}

function compare(one: string, other: string): number {
  return one < other ? -1 : one > other ? 1 : 0;
}
