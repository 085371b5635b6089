/** Static members of streams groups, which keep their tasks while they restart. */
import type { StateRecord } from "../../runtime/state_machine.ts";
import { ErrorCode } from "../../../../core/model/error_code.ts";
import { JOIN_EPOCH, STATIC_LEAVE_EPOCH } from "../consumer/member.ts";
import { addOwned } from "../consumer/partitions.ts";
import type { MutableOwned } from "../consumer/partitions.ts";
import { refuse } from "../consumer/plan.ts";
import type { StreamsGroup } from "./streams_group.ts";
import type { StreamsMember } from "./streams_member.ts";
import { currentRecord, memberRecord, memberTombstones, targetRecord } from "./streams_records.ts";
import { NO_OWNED_TASKS, byKind } from "./tasks.ts";
import type { OwnedTasks, TaskKind } from "./tasks.ts";

/** Returns the member with this instance id. Throws UNKNOWN_MEMBER_ID, or FENCED_INSTANCE_ID if it has another id. */
export function staticSender(group: StreamsGroup, instanceId: string, memberId: string): StreamsMember {
  const holder = group.staticMember(instanceId);
  if (holder === null) return refuse(ErrorCode.UNKNOWN_MEMBER_ID, `Instance id ${instanceId} is unknown.`);
  if (holder.memberId === memberId) return holder;
  const message = `Instance id ${instanceId} belongs to member ${holder.memberId}, not to ${memberId}.`;
  return refuse(ErrorCode.FENCED_INSTANCE_ID, message);
}

/** The member keeps its tasks. They count as assigned in epoch 0, so that its successor may commit for all of them. */
export function planStaticLeave({ groupId }: StreamsGroup, member: StreamsMember): StateRecord[] {
  const assigned = sinceEpochZero(member.assigned, () => true);
  return [currentRecord(groupId, { ...member, epoch: STATIC_LEAVE_EPOCH, assigned, revoking: NO_OWNED_TASKS })];
}

/**
 * Gives the holder's metadata, target and tasks to the member that joins with its instance id, and returns that
 * member. Throws UNRELEASED_INSTANCE_ID unless the holder has left.
 */
export function planReplacement(
  group: StreamsGroup,
  holder: StreamsMember,
  { memberId, processId }: { readonly memberId: string; readonly processId: string | null },
  records: StateRecord[],
): StreamsMember {
  if (holder.epoch !== STATIC_LEAVE_EPOCH) {
    const message = `Instance id ${holder.instanceId} belongs to member ${holder.memberId}, which has not left.`;
    refuse(ErrorCode.UNRELEASED_INSTANCE_ID, message);
  }
  const { groupId } = group;
  // The member may return in another process, where another thread already has a copy of one of its tasks.
  const moved = { ...holder, memberId, processId: processId ?? holder.processId };
  const assigned = sinceEpochZero(holder.assigned, (...task) => group.isFree(moved, ...task));
  const member: StreamsMember = { ...holder, memberId, epoch: JOIN_EPOCH, previousEpoch: JOIN_EPOCH, assigned };
  records.push(
    ...memberTombstones({ groupId, memberId: holder.memberId }),
    memberRecord(groupId, member),
    targetRecord({ groupId, memberId }, group.targetOf(holder.memberId)),
    currentRecord(groupId, member),
  );
  return member;
}

function sinceEpochZero(
  owned: OwnedTasks,
  isKept: (kind: TaskKind, subtopologyId: string, partition: number) => boolean,
): OwnedTasks {
  return byKind((kind) => {
    const kept: MutableOwned<string> = new Map();
    for (const [subtopologyId, epochs] of owned[kind]) {
      for (const partition of epochs.keys()) {
        if (isKept(kind, subtopologyId, partition)) addOwned(kept, subtopologyId, partition, 0);
      }
    }
    return kept;
  });
}
