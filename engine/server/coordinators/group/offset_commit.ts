import type { Uuid } from "../../../core/base/uuid.ts";
import type { StateRecord } from "../runtime/state_machine.ts";
import { ErrorCode } from "../../../core/model/error_code.ts";
import type { NewOffset } from "./committed_offset.ts";
import {
  NO_EXPIRY,
  POSITION_RETENTION_MS,
  asPosition,
  isPosition,
  namesOtherTopic,
  namesPosition,
  offsetRecord,
} from "./committed_offset.ts";
import type { Group, OffsetCommitClaim, PartitionJudge } from "./group.ts";

export interface OffsetToCommit {
  readonly partition: number;
  readonly offset: number;
  /** -1: not told. */
  readonly leaderEpoch: number;
  readonly metadata: string | null;
}

export interface TopicToCommit {
  readonly name: string;
  /** ZERO_UUID: not known. */
  readonly id: Uuid;
  readonly partitions: readonly OffsetToCommit[];
}

/** Offsets of one group, of partitions that exist. */
export interface OffsetCommit extends OffsetCommitClaim {
  readonly groupId: string;
  /** How long they are to be kept, where a client of old asks for that; -1: as the broker is configured. */
  readonly retentionMs: number;
  readonly topics: readonly TopicToCommit[];
}

export interface CommitRules {
  readonly nowMs: number;
  /** offset.metadata.max.bytes; counted in UTF-16 units, as Kafka does. */
  readonly metadataLengthMax: number;
  /** The offsets that the commit replaces. */
  readonly stored?: { get(group: string, topic: string, partition: number): NewOffset | undefined };
}

/** What to write, and what to answer once that is durable: by topic, then by partition, as asked. */
export interface CommitPlan {
  readonly records: readonly StateRecord[];
  readonly errorCodes: readonly (readonly ErrorCode[])[];
}

/** Since this version a group that does not exist is called so; before it was a wrong generation. */
const GROUP_ID_NOT_FOUND_SINCE_VERSION = 9;
/** TxnOffsetCommit has GROUP_ID_NOT_FOUND and STALE_MEMBER_EPOCH from this version on. */
const TRANSACTIONAL_CODES_SINCE_VERSION = 6;

/**
 * OffsetCommit and TxnOffsetCommit. A code refuses the whole commit. Cases:
 *
 *  A  no group, and no claim to membership: a simple group begins with its first offset
 *  B  no group, but a generation or epoch: ILLEGAL_GENERATION, or GROUP_ID_NOT_FOUND from version 9 on (6 in
 *     a transaction)
 *  C  the group refuses: its code; a stale epoch within a transaction is ILLEGAL_GENERATION before version 6
 *  D  the group judges each partition: the first refusal refuses all
 *  E  metadata that is too long: OFFSET_METADATA_TOO_LARGE for that partition alone, unjudged
 */
export function planOffsetCommit(
  group: Group | undefined,
  commit: OffsetCommit,
  rules: CommitRules,
): CommitPlan | ErrorCode {
  const verdict = judge(group, commit);
  if (typeof verdict === "number" && verdict !== ErrorCode.NONE) return verdict;
  const judgeOfPartition = typeof verdict === "number" ? null : verdict;
  const records: StateRecord[] = [];
  const errorCodes: ErrorCode[][] = [];
  for (const topic of commit.topics) {
    const ofTopic: ErrorCode[] = [];
    errorCodes.push(ofTopic);
    for (const wanted of topic.partitions) {
      if (wanted.metadata !== null && wanted.metadata.length > rules.metadataLengthMax) {
        ofTopic.push(ErrorCode.OFFSET_METADATA_TOO_LARGE); // E
        continue;
      }
      // The library's request has no topic id, and must not move the position in a later topic of that name.
      if (commit.retentionMs === POSITION_RETENTION_MS && namesOtherTopic(wanted.metadata, topic.id)) {
        ofTopic.push(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION);
        continue;
      }
      const refusal = judgeOfPartition?.(topic.id, wanted.partition, topic.name) ?? ErrorCode.NONE;
      if (refusal !== ErrorCode.NONE) return withinTransaction(refusal, commit); // D
      const offset = newOffset(topic, wanted, commit, rules.nowMs);
      const isKept =
        namesPosition(wanted.metadata) || isPosition(rules.stored?.get(commit.groupId, topic.name, wanted.partition));
      records.push(offsetRecord(commit.groupId, topic.name, wanted.partition, isKept ? asPosition(offset) : offset));
      ofTopic.push(ErrorCode.NONE);
    }
  }
  return { records, errorCodes };
}

function judge(group: Group | undefined, commit: OffsetCommit): ErrorCode | PartitionJudge {
  if (group === undefined) {
    if (commit.epoch < 0) return ErrorCode.NONE; // A
    const since = commit.isTransactional ? TRANSACTIONAL_CODES_SINCE_VERSION : GROUP_ID_NOT_FOUND_SINCE_VERSION;
    const isTold = commit.apiVersion >= since;
    return isTold ? ErrorCode.GROUP_ID_NOT_FOUND : ErrorCode.ILLEGAL_GENERATION; // B
  }
  const verdict = group.judgeOffsetCommit(commit);
  return typeof verdict === "number" ? withinTransaction(verdict, commit) : verdict; // C
}

function withinTransaction(errorCode: ErrorCode, commit: OffsetCommit): ErrorCode {
  const isStale = errorCode === ErrorCode.STALE_MEMBER_EPOCH && commit.isTransactional;
  return isStale && commit.apiVersion < TRANSACTIONAL_CODES_SINCE_VERSION ? ErrorCode.ILLEGAL_GENERATION : errorCode;
}

function newOffset(
  topic: TopicToCommit,
  wanted: OffsetToCommit,
  commit: OffsetCommit,
  nowMs: number,
): NewOffset {
  return {
    offset: wanted.offset,
    leaderEpoch: wanted.leaderEpoch,
    metadata: wanted.metadata ?? "",
    commitTimestampMs: nowMs,
    expireTimestampMs: commit.retentionMs === -1 ? NO_EXPIRY : nowMs + commit.retentionMs,
    topicId: topic.id,
  };
}
