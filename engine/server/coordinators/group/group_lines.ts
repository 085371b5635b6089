import type { Group } from "./group.ts";
import type { parseGroupRecord } from "./group_records.ts";

type GroupRecord = NonNullable<ReturnType<typeof parseGroupRecord>>;

/**
 * Replays a record that was just written, and returns what it meant for people; null: nothing. Groups of the
 * newer protocols change by records alone, so that one place can tell of all three kinds.
 */
export function replayForLine(
  groups: ReadonlyMap<string, Group>,
  record: GroupRecord,
  replay: () => void,
): string | null {
  const groupId = "group" in record.key ? record.key.group : record.key.groupId;
  const before = groups.get(groupId)?.memberCount;
  replay();
  const text = textOf(record, before, groups.get(groupId)?.memberCount);
  return text && `group ${groupId}: ${text}`;
}

/** Numbers of members; undefined: there is no such group. */
function textOf({ key, kind, value }: GroupRecord, before?: number, now?: number): string | null {
  if (now === undefined) return before === undefined ? null : "deleted, expired, or changes its protocol";
  if (kind === "consumerMember" || kind === "shareMember" || kind === "streamsMember") {
    if (now === before) return null;
    const what = value === null ? "is gone" : `joins, client ${value.clientId} at ${value.clientHost}`;
    return `member ${key.memberId} ${what}`;
  }
  const isTarget = kind === "consumerTarget" || kind === "shareTarget" || kind === "streamsTarget";
  return isTarget && value !== null ? `epoch ${value.assignmentEpoch} is assigned to ${now} members` : null;
}
