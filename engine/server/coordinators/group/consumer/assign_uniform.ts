import { assert } from "../../../../core/base/assert.ts";
import type { Uuid } from "../../../../core/base/uuid.ts";
import { assignMixed } from "./assign_mixed.ts";
import type { AssignorInput, AssignorMember, GroupAssignment } from "./assignor.ts";
import { NO_PARTITIONS, addPartition, copyPartitions } from "./partitions.ts";
import type { MutablePartitions, Partitions } from "./partitions.ts";

interface FreePartition {
  readonly topicId: Uuid;
  readonly partition: number;
}

/**
 * The `uniform` assignor: as even as can be, and then as few moves as can be.
 *
 * Where all members want the same topics, each is to have `floor(partitions / members)`, and as many as the
 * division leaves over have one more. A member keeps what it had up to its share; what nobody keeps
 * goes to those below theirs. The extra ones go first to members that have one already.
 *
 * Where their topics differ, see assign_mixed.ts.
 */
export function assignUniformly(input: AssignorInput): GroupAssignment {
  const first = input.members.values().next();
  if (first.done === true) return new Map();
  if (!input.isHomogeneous) return assignMixed(input);
  const { topics } = first.value;
  const keeping = new Keeping(input, topics);
  const assignment = new Map<string, Partitions>();
  const wanting = keepShares(input, keeping, assignment);
  const free = keeping.free();
  let next = 0;
  for (const { memberId, room } of wanting) {
    if (next === free.length) break;
    const partitions = copyPartitions(assignment.get(memberId)!);
    const end = Math.min(next + room, free.length);
    for (; next < end; next++) addPartition(partitions, free[next]!.topicId, free[next]!.partition);
    assignment.set(memberId, partitions);
  }
  assert(next === free.length, "partitions left over", next, free.length);
  return assignment;
}

/** Fills `assignment` with what members keep; answers who has room for how much. */
function keepShares(
  input: AssignorInput,
  keeping: Keeping,
  assignment: Map<string, Partitions>,
): { memberId: string; room: number }[] {
  const wanting: { memberId: string; room: number }[] = [];
  const count = input.members.size;
  const share = Math.floor(keeping.total / count);
  let extras = keeping.total % count;
  let membersLeft = count;
  for (const member of input.members.values()) {
    const mayHaveExtra = extras > 0;
    const kept = keeping.keep(member, share + (mayHaveExtra ? 1 : 0));
    assignment.set(member.memberId, kept.partitions);
    // One that would need a free partition for its extra leaves it to others, while enough are left.
    const takesExtra = mayHaveExtra && (kept.count > share || membersLeft <= extras);
    const room = share + (takesExtra ? 1 : 0) - kept.count;
    if (room > 0) wanting.push({ memberId: member.memberId, room });
    if (takesExtra) extras--;
    membersLeft--;
  }
  return wanting;
}

/**
 * Which partitions of the topics are kept. Targets that other assignors made may name a partition twice, or
 * one that is not there: each is kept once, by the first.
 */
class Keeping {
  readonly total: number;
  /** 1 for a partition that is kept. */
  readonly #kept = new Map<Uuid, Uint8Array>();

  constructor(input: AssignorInput, topics: ReadonlySet<Uuid>) {
    let total = 0;
    for (const topicId of topics) {
      const count = input.partitionCount(topicId);
      this.#kept.set(topicId, new Uint8Array(count));
      total += count;
    }
    this.total = total;
  }

  /** What the member keeps, up to `quota`: the very object it had, where that is all of it. */
  keep(member: AssignorMember, quota: number): { partitions: Partitions; count: number } {
    const mine: MutablePartitions = new Map();
    let count = 0;
    let isWhole = true;
    for (const [topicId, partitions] of member.assigned) {
      const kept = this.#kept.get(topicId);
      for (const partition of partitions) {
        // Neither a topic that is gone nor a partition beyond the last one gives 0.
        if (count === quota || kept?.[partition] !== 0) {
          isWhole = false;
          continue;
        }
        kept[partition] = 1;
        addPartition(mine, topicId, partition);
        count++;
      }
    }
    if (isWhole) return { partitions: member.assigned, count };
    return { partitions: mine.size === 0 ? NO_PARTITIONS : mine, count };
  }

  free(): FreePartition[] {
    const free: FreePartition[] = [];
    for (const [topicId, kept] of this.#kept) {
      for (const [partition, isKept] of kept.entries()) if (isKept === 0) free.push({ topicId, partition });
    }
    return free;
  }
}
