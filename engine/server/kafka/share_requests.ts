import { SHARE_VERSION_FEATURE } from "../../cluster/metadata/record_versions.ts";
import { ErrorCode } from "../../core/model/error_code.ts";
import type { Offset } from "../../core/model/offsets.ts";
import { queueOf } from "../../core/model/queue_names.ts";
import { Acknowledgement } from "../coordinators/share/in_flight.ts";
import type { AcknowledgedRange } from "../coordinators/share/in_flight.ts";
import type { ShareTopicPartition } from "../coordinators/share/share_sessions.ts";
import type { Call } from "./call.ts";
import { currentLeaderOf } from "./cluster_view.ts";
import { READ_TOPIC } from "../security/needs.ts";
import type { Uuid } from "../../core/base/uuid.ts";

/** What the requests of share consumers have in common. */

/** A member id is the text of a UUID at most. */
const MEMBER_ID_LENGTH_MAX = 36;

/** Whether the cluster has agreed on share groups; a directory of an older cluster may not have. */
export function hasShareGroups({ services }: Call): boolean {
  return (services.store.image.features.get(SHARE_VERSION_FEATURE) ?? 0) > 0;
}

/** Asked for each topic at each request: a session may be older than a rule. */
export function mayRead(call: Call, topic: string): boolean {
  const { access } = call.services;
  return access === null || access.permissionsOf(call).allow(READ_TOPIC, topic);
}

export function isMemberId(memberId: string | null): memberId is string {
  return memberId !== null && memberId !== "" && memberId.length <= MEMBER_ID_LENGTH_MAX;
}

export interface AcknowledgementBatch {
  readonly firstOffset: number;
  readonly lastOffset: number;
  readonly acknowledgeTypes: readonly number[];
}

/** Topics with acknowledgements, as ShareFetch and ShareAcknowledge carry them. */
export interface AcknowledgedTopic {
  readonly topicId: Uuid;
  readonly partitions: readonly {
    readonly partitionIndex: number;
    readonly acknowledgementBatches: readonly AcknowledgementBatch[];
  }[];
}

export interface AcknowledgementContext {
  readonly groupId: string;
  readonly memberId: string;
  /** Since version 2 a consumer may renew its locks, in requests that say so. */
  readonly isRenewal: boolean;
}

export interface AcknowledgedPartition extends ShareTopicPartition {
  readonly errorCode: ErrorCode;
}

/**
 * Carries out what a member says of the records that it holds; all is decided when this returns. Answered
 * once it is stored.
 */
export function acknowledgeAll(
  call: Call,
  topics: readonly AcknowledgedTopic[],
  context: AcknowledgementContext,
): Promise<AcknowledgedPartition[]> {
  const answers = topics.flatMap(({ partitions, topicId }) =>
    partitions.map(({ acknowledgementBatches, partitionIndex }) => {
      const partition = { topicId, partition: partitionIndex };
      const outcome = acknowledgeOne(call, partition, acknowledgementBatches, context);
      return Promise.resolve(outcome).then((errorCode) => ({ ...partition, errorCode }));
    })
  );
  return Promise.all(answers);
}

function acknowledgeOne(
  call: Call,
  { partition, topicId }: ShareTopicPartition,
  batches: readonly AcknowledgementBatch[],
  { groupId, isRenewal, memberId }: AcknowledgementContext,
): ErrorCode | Promise<ErrorCode> {
  const { shares, store } = call.services;
  const topic = store.image.topicById(topicId);
  if (topic === undefined) return ErrorCode.UNKNOWN_TOPIC_ID;
  if (!mayRead(call, topic.name)) return ErrorCode.TOPIC_AUTHORIZATION_FAILED;
  const ranges = rangesOf(batches, isRenewal, queueOf(groupId) !== null);
  if (ranges === null) return ErrorCode.INVALID_REQUEST;
  if (topic.partitions[partition] === undefined) return ErrorCode.UNKNOWN_TOPIC_OR_PARTITION;
  if (ranges.length === 0) return ErrorCode.NONE;
  const share = shares.partitions.find({ groupId, topicId, partition });
  return share === null ? ErrorCode.UNKNOWN_TOPIC_OR_PARTITION : share.acknowledge(memberId, ranges);
}

/** Null: they contradict themselves, each other or the version of the request. */
function rangesOf(
  batches: readonly AcknowledgementBatch[],
  isRenewal: boolean,
  isOfQueue: boolean,
): AcknowledgedRange[] | null {
  const ranges: AcknowledgedRange[] = [];
  const isReturn = (type: number): boolean => isOfQueue && type === Acknowledgement.RETURN;
  let previousLast = -1;
  for (const { acknowledgeTypes: types, firstOffset: first, lastOffset: last } of batches) {
    const highest = isRenewal ? Acknowledgement.RENEW : Acknowledgement.REJECT;
    const isWrong = first > last || first < previousLast || types.length === 0 ||
      (types.length > 1 && types.length !== last - first + 1) ||
      types.some((type) => type < Acknowledgement.GAP || (type > highest && !isReturn(type)));
    if (isWrong) return null;
    previousLast = last;
    ranges.push({ first: first as Offset, last: last as Offset, types: types as Acknowledgement[] });
  }
  return ranges;
}

/** Whether the client looks for a leader that is no longer here. */
export function isLeaderError(errorCode: number): boolean {
  return errorCode === ErrorCode.NOT_LEADER_OR_FOLLOWER || errorCode === ErrorCode.FENCED_LEADER_EPOCH;
}

const NO_LEADER = { leaderId: 0, leaderEpoch: 0 } as const;

/** KIP-951: who leads the partition, as far as this node knows, for a client that looks for its leader. */
export function leaderHint(
  { services }: Call,
  { partition, topicId }: ShareTopicPartition,
  errorCode: number,
): { readonly leaderId: number; readonly leaderEpoch: number } {
  if (!isLeaderError(errorCode)) return NO_LEADER;
  const leader = currentLeaderOf(services, services.store.image.topicById(topicId), partition);
  return leader === undefined || leader.leaderId < 0 ? NO_LEADER : leader;
}

/** Answers of partitions by topic, in the order in which they came. */
export function byTopic<Answer>(
  answers: Iterable<readonly [topicId: Uuid, answer: Answer]>,
): { topicId: Uuid; partitions: Answer[] }[] {
  const topics = new Map<Uuid, Answer[]>();
  for (const [topicId, answer] of answers) {
    const partitions = topics.get(topicId);
    if (partitions === undefined) topics.set(topicId, [answer]);
    else partitions.push(answer);
  }
  return [...topics].map(([topicId, partitions]) => ({ topicId, partitions }));
}
