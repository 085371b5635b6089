/**
 * OffsetFetch (9), versions 1-10: the places that groups have committed; from version 8 on of many groups.
 *
 * - A partition without one answers offset -1 and no error; so does everything of a group that does not
 *   exist. Topics null (from version 2 on) asks for all that the group has.
 * - RequireStable (7 and later): where an open transaction is about to commit an offset, the answer is
 *   UNSTABLE_OFFSET_COMMIT (KIP-447), and the client asks again.
 * - Members name their epoch from version 9 on; version 10 names topics by id.
 * - A group's own error stands beside its topics; version 1 has no place for it but the partitions.
 */
import { ZERO_UUID } from "../../../core/base/uuid.ts";
import type { Uuid } from "../../../core/base/uuid.ts";
import { nothing } from "../../coordinators/group/offset_fetch.ts";
import type {
  FetchedOffset, FetchedTopic, OffsetFetch, TopicToFetch,
} from "../../coordinators/group/offset_fetch.ts";
import type { MetadataImage } from "../../../cluster/metadata/image.ts";
import { ErrorCode } from "../../../core/model/error_code.ts";
import { offsetFetchRequest, offsetFetchResponse } from "../../../core/wire/api/09_offset_fetch.ts";
import { findApi } from "../../../core/wire/apis.ts";
import type { ValueOf } from "../../../core/wire/schema.ts";
import { servedApi } from "../call.ts";
import type { AnswerOf, Call } from "../call.ts";
import { everythingOnce, forGroups, once, requestTurn } from "../turns.ts";

type Request = ValueOf<typeof offsetFetchRequest>;
type Response = AnswerOf<typeof offsetFetchResponse>;

const MANY_GROUPS_SINCE = 8;
const TOPIC_IDS_SINCE = 10;
const GROUP_ERROR_SINCE = 2;

interface AskedGroup {
  readonly groupId: string;
  readonly memberId: string | null;
  readonly memberEpoch: number;
  readonly topics: readonly {
    readonly name: string;
    readonly topicId: Uuid;
    readonly partitionIndexes: readonly number[];
  }[] | null;
}

interface GroupAnswer {
  readonly errorCode: ErrorCode;
  readonly topics: readonly FetchedTopic[];
}

export const offsetFetch = servedApi(
  findApi(offsetFetchRequest.apiKey),
  offsetFetchRequest,
  offsetFetchResponse,
  handle,
);

async function handle(request: Request, call: Call): Promise<Response> {
  if (call.version < MANY_GROUPS_SINCE) return answerOne(request, call);
  const groups = await forGroups(call.services.clock, everythingOnce(request.groups), async (asked) => {
    const { errorCode, topics } = await fetchGroup(asked, request.requireStable, call);
    return { groupId: asked.groupId, errorCode, topics: await requestTurn(call.services.clock).map(topics, written) };
  });
  return { groups };
}

async function answerOne(request: Request, call: Call): Promise<Response> {
  const topics = request.topics?.map((topic) => ({ ...topic, topicId: ZERO_UUID })) ?? null;
  const asked = { groupId: request.groupId, memberId: null, memberEpoch: -1, topics };
  const answer = await fetchGroup(asked, request.requireStable, call);
  const { errorCode } = answer;
  if (errorCode === ErrorCode.NONE || call.version >= GROUP_ERROR_SINCE) {
    return { errorCode, topics: await requestTurn(call.services.clock).map(answer.topics, written) };
  }
  return { topics: (topics ?? []).map((topic) => written(refused(topic, errorCode))) };
}

async function fetchGroup(asked: AskedGroup, requireStable: boolean, call: Call): Promise<GroupAnswer> {
  const { groups, store } = call.services;
  const { groupId, memberEpoch, memberId } = asked;
  const byId = call.version >= TOPIC_IDS_SINCE;
  const seen = new Map<string, Set<number>>();
  const topics: TopicToFetch[] = [];
  const unknown: FetchedTopic[] = [];
  await requestTurn(call.services.clock).each(asked.topics ?? [], ({ name, partitionIndexes: indexes, topicId }) => {
    const partitionIndexes = unseen(indexes, byId ? topicId : name, seen);
    const known = byId ? store.image.topicById(topicId)?.name : name;
    if (known !== undefined) topics.push({ name: known, id: topicId, partitions: partitionIndexes });
    else unknown.push(refused({ name, topicId, partitionIndexes }, ErrorCode.UNKNOWN_TOPIC_ID));
  });
  const fetch: OffsetFetch = {
    groupId,
    memberId,
    memberEpoch,
    topics: asked.topics === null ? null : topics,
    requireStable,
  };
  const fetched = await groups.fetchOffsets(fetch);
  if (typeof fetched === "number") return { errorCode: fetched, topics: [] };
  const told = asked.topics === null && byId ? withIds(fetched, store.image) : [...fetched, ...unknown];
  return { errorCode: ErrorCode.NONE, topics: told };
}

/** Each partition is told once: a committed text of 4 KiB is a thousand times as long as what asks for it. */
function unseen(indexes: readonly number[], topic: string, seen: Map<string, Set<number>>): number[] {
  let ofTopic = seen.get(topic);
  if (ofTopic === undefined) seen.set(topic, ofTopic = new Set());
  const fresh = once(indexes).filter((index) => !ofTopic.has(index));
  for (const index of fresh) ofTopic.add(index);
  return fresh;
}

/** A topic that is gone has no id to be told by. */
function withIds(topics: readonly FetchedTopic[], image: MetadataImage): FetchedTopic[] {
  return topics.flatMap((topic) => {
    const id = image.topic(topic.name)?.id;
    return id === undefined ? [] : [{ ...topic, id }];
  });
}

function refused(
  topic: { readonly name: string; readonly topicId: Uuid; readonly partitionIndexes: readonly number[] },
  errorCode: ErrorCode,
): FetchedTopic {
  const partitions = topic.partitionIndexes.map((partition) => nothing(partition, errorCode));
  return { name: topic.name, id: topic.topicId, partitions };
}

function written({ id, name, partitions }: FetchedTopic) {
  return { name, topicId: id, partitions: partitions.map(writtenOffset) };
}

function writtenOffset({ errorCode, leaderEpoch, metadata, offset, partition }: FetchedOffset) {
  return {
    partitionIndex: partition,
    committedOffset: offset,
    committedLeaderEpoch: leaderEpoch,
    metadata,
    errorCode,
  };
}
