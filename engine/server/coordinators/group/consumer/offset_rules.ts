import { ErrorCode } from "../../../../core/model/error_code.ts";
import type { OffsetCommitClaim, PartitionJudge } from "../group.ts";
import type { ConsumerMember } from "./member.ts";

/** What is asked of the group. */
interface Membership {
  readonly isEmpty: boolean;
  member(memberId: string): ConsumerMember | null;
}

/** Members of this protocol learn of epochs, so they must use a version that can tell STALE_MEMBER_EPOCH. */
const COMMIT_VERSION_MIN = 9;

/**
 *   who commits                                     answer
 *   a  nobody in particular, to an empty group      NONE
 *   b  a transaction that names nobody              NONE
 *   c  nobody that is a member                      UNKNOWN_MEMBER_ID
 *   d  a member, in a version too old for it        UNSUPPORTED_VERSION
 *   e  a member at its epoch                        NONE
 *   f  a member at a later epoch than it has        STALE_MEMBER_EPOCH
 *   g  a member at an older epoch                   each partition that it was given by then (KIP-1251)
 *
 * A member that came with JoinGroup is told ILLEGAL_GENERATION instead of STALE_MEMBER_EPOCH.
 */
export function judgeCommit(group: Membership, claim: OffsetCommitClaim): ErrorCode | PartitionJudge {
  const { apiVersion, epoch, groupInstanceId, isTransactional, memberId } = claim;
  if (epoch < 0 && group.isEmpty) return ErrorCode.NONE; // a
  const namesNobody = epoch === -1 && memberId === "" && groupInstanceId === null;
  if (isTransactional && namesNobody) return ErrorCode.NONE; // b
  const member = group.member(memberId);
  if (member === null) return ErrorCode.UNKNOWN_MEMBER_ID; // c
  if (!isTransactional && member.classic === null && apiVersion < COMMIT_VERSION_MIN) {
    return ErrorCode.UNSUPPORTED_VERSION; // d
  }
  if (epoch === member.epoch) return ErrorCode.NONE; // e
  const stale = staleCode(member);
  if (epoch > member.epoch) return stale; // f
  return (topicId, partition) => { // g
    const epochs = [member.assigned, member.revoking].map((owned) => owned.get(topicId)?.get(partition));
    const since = epochs.find((one) => one !== undefined);
    return since !== undefined && since <= epoch ? ErrorCode.NONE : stale;
  };
}

export function judgeFetch(group: Membership, memberId: string | null, memberEpoch: number): ErrorCode {
  if (memberId === null && memberEpoch < 0) return ErrorCode.NONE;
  const member = memberId === null ? null : group.member(memberId);
  if (member === null) return ErrorCode.UNKNOWN_MEMBER_ID;
  return memberEpoch === member.epoch ? ErrorCode.NONE : staleCode(member);
}

function staleCode(member: ConsumerMember): ErrorCode {
  return member.classic === null ? ErrorCode.STALE_MEMBER_EPOCH : ErrorCode.ILLEGAL_GENERATION;
}
