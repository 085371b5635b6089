import type { Uuid } from "../../../core/base/uuid.ts";
import { ZERO_UUID } from "../../../core/base/uuid.ts";
import { ErrorCode } from "../../../core/model/error_code.ts";
import type { CommittedOffset } from "./committed_offset.ts";
import type { Group } from "./group.ts";
import type { OffsetStore } from "./offset_store.ts";

export interface TopicToFetch {
  readonly name: string;
  /** ZERO_UUID: not told. */
  readonly id: Uuid;
  readonly partitions: readonly number[];
}

export interface OffsetFetch {
  readonly groupId: string;
  /** Null and -1: the client does not say that it is a member. */
  readonly memberId: string | null;
  readonly memberEpoch: number;
  /** Null: everything that the group has committed. */
  readonly topics: readonly TopicToFetch[] | null;
  /** Offsets that an open transaction is about to replace are not told. */
  readonly requireStable: boolean;
}

export interface FetchedOffset {
  readonly partition: number;
  /** -1: none. */
  readonly offset: number;
  readonly leaderEpoch: number;
  readonly metadata: string;
  readonly errorCode: ErrorCode;
}

export interface FetchedTopic {
  readonly name: string;
  /** ZERO_UUID: not known here. */
  readonly id: Uuid;
  readonly partitions: readonly FetchedOffset[];
}

/**
 * OffsetFetch for one group. A code refuses it as a whole. Cases, for each partition:
 *
 *  A  no such group: as if nothing had been committed; where everything was asked for, nothing is answered
 *  B  a stable offset is wanted, and a transaction is open: UNSTABLE_OFFSET_COMMIT
 *  C  no offset, or one of an earlier topic of that name: -1, and no error
 *  D  else what was committed
 */
export function fetchOffsets(
  group: Group | undefined,
  store: OffsetStore,
  fetch: OffsetFetch,
): readonly FetchedTopic[] | ErrorCode {
  // A group that died while it was asked for counts as none.
  const verdict = group?.judgeOffsetFetch(fetch.memberId, fetch.memberEpoch) ?? ErrorCode.GROUP_ID_NOT_FOUND;
  const isNoGroup = verdict === ErrorCode.GROUP_ID_NOT_FOUND;
  if (!isNoGroup && verdict !== ErrorCode.NONE) return verdict;
  if (fetch.topics === null) return isNoGroup ? [] : fetchAll(store, fetch);
  return fetch.topics.map(({ id, name, partitions }) => ({
    id,
    name,
    partitions: partitions.map((partition) => {
      const offset = isNoGroup ? undefined : store.get(fetch.groupId, name, partition);
      const isUnstable = fetch.requireStable && store.isUnstable(fetch.groupId, name, partition);
      return fetched(partition, isOfTopic(offset, id) ? offset : undefined, isUnstable);
    }),
  }));
}

function fetchAll(store: OffsetStore, { groupId, requireStable }: OffsetFetch): FetchedTopic[] {
  const topics: FetchedTopic[] = [];
  for (const [name, offsets] of store.ofGroup(groupId) ?? []) {
    const partitions: FetchedOffset[] = [];
    for (const [partition, offset] of offsets) {
      const isUnstable = requireStable && store.isUnstable(groupId, name, partition);
      partitions.push(fetched(partition, offset, isUnstable));
    }
    topics.push({ name, id: ZERO_UUID, partitions });
  }
  return topics;
}

function isOfTopic(offset: CommittedOffset | undefined, id: Uuid): boolean {
  return offset === undefined || offset.topicId === ZERO_UUID || id === ZERO_UUID || offset.topicId === id;
}

function fetched(partition: number, offset: CommittedOffset | undefined, isUnstable: boolean): FetchedOffset {
  if (isUnstable) return nothing(partition, ErrorCode.UNSTABLE_OFFSET_COMMIT);
  if (offset === undefined) return nothing(partition, ErrorCode.NONE);
  return {
    partition,
    offset: offset.offset,
    leaderEpoch: offset.leaderEpoch,
    metadata: offset.metadata,
    errorCode: ErrorCode.NONE,
  };
}

export function nothing(partition: number, errorCode: ErrorCode): FetchedOffset {
  return { partition, offset: -1, leaderEpoch: -1, metadata: "", errorCode };
}
