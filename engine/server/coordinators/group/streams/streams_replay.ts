import type { OwnedPartitions } from "../consumer/partitions.ts";
import type { GroupRecordValue, StreamsGroupRecord } from "../group_records.ts";
import type { StreamsGroup } from "./streams_group.ts";
import { newStreamsMember } from "./streams_member.ts";
import { tasksFrom } from "./tasks.ts";

type OwnedEntries = GroupRecordValue<"streamsCurrentMember">["activeTasks"];

/**
 * Applies one record to its group. The caller handles the group's own tombstone. A compacted log may hold tombstones
 * for state that no longer exists, and a member's records in any order.
 */
export function applyStreamsRecord(group: StreamsGroup, record: StreamsGroupRecord): void {
  switch (record.kind) {
    case "streamsGroup":
      if (record.value !== null) group.setMetadata(record.value);
      return;
    case "streamsTopology":
      return group.setTopology(record.value);
    case "streamsMember": {
      const {
        key: { memberId },
        value,
      } = record;
      if (value === null) return group.removeMember(memberId);
      const known = group.member(memberId) ?? newStreamsMember(memberId);
      const clientTags = new Map(value.clientTags.map(({ key, value: text }) => [key, text]));
      return group.putMember({ ...known, ...value, clientTags });
    }
    case "streamsTarget":
      if (record.value === null) return group.clearTargetEpoch();
      return group.setTargetEpoch(record.value.assignmentEpoch, record.value.assignmentTimestamp);
    case "streamsTargetMember": {
      const {
        key: { memberId },
        value,
      } = record;
      if (value === null) return group.setTarget(memberId, null);
      return group.setTarget(memberId, {
        active: tasksFrom(value.activeTasks),
        standby: tasksFrom(value.standbyTasks),
        warmup: tasksFrom(value.warmupTasks),
      });
    }
    case "streamsCurrentMember": {
      const {
        key: { memberId },
        value,
      } = record;
      if (value === null) return group.clearAssignment(memberId);
      const { memberEpoch } = value;
      return group.putMember({
        ...(group.member(memberId) ?? newStreamsMember(memberId)),
        epoch: memberEpoch,
        previousEpoch: value.previousMemberEpoch,
        state: value.state,
        assigned: {
          active: ownedFrom(value.activeTasks, memberEpoch),
          standby: ownedFrom(value.standbyTasks, 0),
          warmup: ownedFrom(value.warmupTasks, 0),
        },
        revoking: {
          active: ownedFrom(value.activeTasksPendingRevocation, memberEpoch),
          standby: ownedFrom(value.standbyTasksPendingRevocation, 0),
          warmup: ownedFrom(value.warmupTasksPendingRevocation, 0),
        },
      });
    }
  }
}

/** Records from Kafka before 4.3 have no per-task epochs, so their tasks get the `fallback` epoch. */
function ownedFrom(entries: OwnedEntries, fallback: number): OwnedPartitions<string> {
  const owned = new Map<string, Map<number, number>>();
  for (const { assignmentEpochs, partitions, subtopologyId } of entries) {
    if (partitions.length === 0) continue;
    const epochs = assignmentEpochs?.length === partitions.length ? assignmentEpochs : null;
    const sinceOf = (index: number): number => epochs?.[index] ?? fallback;
    owned.set(subtopologyId, new Map(partitions.map((partition, index) => [partition, sinceOf(index)])));
  }
  return owned;
}
