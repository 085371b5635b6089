import type { Group } from "./group.ts";
import type { parseGroupRecord } from "./group_records.ts";

type GroupRecord = NonNullable<ReturnType<typeof parseGroupRecord>>;

/**
 * Replays a newly written record and returns a log line for it, or null. Consumer, share and streams groups change only
 * through records, so this function covers all three.
 */
export function replayForLine(
  groups: ReadonlyMap<string, Group>,
  record: GroupRecord,
  replay: () => void,
): string | null {
  const groupId = "group" in record.key ? record.key.group : record.key.groupId;
  const before = groups.get(groupId)?.memberCount;
  replay();
  const text = changeText(record, before, groups.get(groupId)?.memberCount);
  return text && `group ${groupId}: ${text}`;
}

/** `before` and `now` are member counts, or undefined if the group does not exist. */
function changeText({ key, kind, value }: GroupRecord, before?: number, now?: number): string | null {
  if (now === undefined) return before === undefined ? null : "deleted, expired, or changes its protocol";
  if (kind === "consumerMember" || kind === "shareMember" || kind === "streamsMember") {
    if (now === before) return null;
    const what = value === null ? "is gone" : `joins, client ${value.clientId} at ${value.clientHost}`;
    return `member ${key.memberId} ${what}`;
  }
  const isTarget = kind === "consumerTarget" || kind === "shareTarget" || kind === "streamsTarget";
  return isTarget && value !== null ? `epoch ${value.assignmentEpoch} is assigned to ${now} members` : null;
}
