import { ErrorCode, errorName } from "../../core/model/error_code.ts";

/** Sentences for the codes that a person at a command line is likely to meet. */
const SENTENCES: ReadonlyMap<number, string> = new Map([
  [ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, "there is no such topic or partition"],
  [ErrorCode.UNKNOWN_TOPIC_ID, "there is no topic with this id"],
  [ErrorCode.TOPIC_ALREADY_EXISTS, "the topic already exists"],
  [ErrorCode.INVALID_TOPIC_EXCEPTION, "not a legal topic name: use letters, digits, '.', '_' and '-'"],
  [ErrorCode.OFFSET_OUT_OF_RANGE, "the offset is not in the log"],
  [ErrorCode.MESSAGE_TOO_LARGE, "a batch is larger than max.message.bytes allows"],
  [ErrorCode.LEADER_NOT_AVAILABLE, "no broker leads the partition now: try again"],
  [ErrorCode.KAFKA_STORAGE_ERROR, "the broker's disk failed or is full: see the broker's log"],
  [ErrorCode.CORRUPT_MESSAGE, "a batch arrived damaged"],
  [ErrorCode.INVALID_TIMESTAMP, "a timestamp is outside the range that the topic allows"],
  [ErrorCode.INVALID_RECORD, "the broker refused a record"],
  [ErrorCode.GROUP_ID_NOT_FOUND, "there is no such group"],
  [ErrorCode.NON_EMPTY_GROUP, "the group has members: stop its consumers first"],
  [ErrorCode.GROUP_SUBSCRIBED_TO_TOPIC, "consumers of the group read this topic: stop them first"],
  [ErrorCode.UNKNOWN_MEMBER_ID, "the group removed this member: its session timed out"],
  [ErrorCode.TRANSACTIONAL_ID_NOT_FOUND, "there is no such transactional id"],
  [ErrorCode.LOG_DIR_NOT_FOUND, "the broker has no such log directory"],
  [ErrorCode.PREFERRED_LEADER_NOT_AVAILABLE, "the preferred leader is not in sync or not in service"],
  [ErrorCode.ELIGIBLE_LEADERS_NOT_AVAILABLE, "no replica that could lead is in service"],
  [ErrorCode.TOPIC_AUTHORIZATION_FAILED, "this user is not authorized for the topic: see `millrace acls`"],
  [ErrorCode.GROUP_AUTHORIZATION_FAILED, "this user is not authorized for the group: see `millrace acls`"],
  [ErrorCode.CLUSTER_AUTHORIZATION_FAILED, "this user is not authorized to do this: see `millrace acls`"],
  [ErrorCode.INVALID_REGULAR_EXPRESSION, "this is not a valid regular expression (RE2)"],
]);

/** What a code means, for people. */
export function findErrorMessage(code: number): string {
  return SENTENCES.get(code) ?? errorName(code);
}
