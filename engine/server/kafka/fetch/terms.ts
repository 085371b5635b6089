/** Who asks, and within which limits: all that is known once a fetch request is decoded. */
import type { TopicImage } from "../../../cluster/metadata/image.ts";
import { TOPIC_NAME_LENGTH_MAX } from "../../../core/model/limits.ts";
import type { fetchRequest } from "../../../core/wire/api/01_fetch.ts";
import type { ValueOf } from "../../../core/wire/schema.ts";
import type { Stepwise } from "../../../core/base/steps.ts";
import type { Isolation } from "../../../storage/read/log_source.ts";
import type { Permissions } from "../../security/authorizer.ts";
import { ACT_IN_CLUSTER, READ_TOPIC } from "../../security/needs.ts";
import type { Call } from "../call.ts";
import type { FetchContext, FetchPartition, FetchSession, IsReadable } from "../fetch_session.ts";

export type FetchRequest = ValueOf<typeof fetchRequest>;

export interface FetchTerms {
  readonly call: Call;
  readonly context: FetchContext;
  /** Null: everybody may read everything. */
  readonly permissions: Permissions | null;
  readonly usesTopicIds: boolean;
  readonly isolation: Isolation;
  /** Below 0: a consumer asks. */
  readonly replicaId: number;
  /** It states a replica id, and its principal may act as a broker. Only that lifts the limits for clients. */
  readonly isOfFollower: boolean;
  readonly brokerEpoch: number;
  readonly mayReadFollower: boolean;
  readonly rack: string;
  readonly maxBytes: number;
  readonly minBytes: number;
}

const NEAREST_REPLICA_SINCE = 11;
const TOPIC_IDS_SINCE = 13;
const REPLICA_STATE_SINCE = 15;
const READ_COMMITTED = 1;

/** Applies the request to its session. `draft`: from `draftSession`. */
export function openTerms(call: Call, request: FetchRequest, draft?: FetchSession): FetchTerms {
  const { access, quotas, sessions, store } = call.services;
  const replicaId = replicaIdOf(call, request);
  const isOfFollower = isFollower(call, replicaId);
  const usesTopicIds = call.version >= TOPIC_IDS_SINCE;
  const context = sessions.open(request, usesTopicIds, isOfFollower, readableBy(call, isOfFollower), draft);
  const brokerEpoch = call.version >= REPLICA_STATE_SINCE ? request.replicaState.replicaEpoch : -1;
  const ofConsumer = request.isolationLevel === READ_COMMITTED ? "committed" : "uncommitted";
  const isolation = replicaId >= 0 ? "written" : ofConsumer;
  context.session?.lookAs(isolation, brokerEpoch);
  const mayReadFollower = replicaId < 0 && call.version >= NEAREST_REPLICA_SINCE;
  const ofQuota = quotas === null || isOfFollower ? Infinity : quotas.fetchBytesMax(call);
  const maxBytes = Math.max(0, Math.min(request.maxBytes, store.config.number("fetch.max.bytes"), ofQuota));
  return {
    call,
    context,
    permissions: access === null ? null : access.permissionsOf(call),
    usesTopicIds,
    isolation,
    replicaId,
    isOfFollower,
    brokerEpoch,
    mayReadFollower,
    rack: mayReadFollower ? request.rackId : "",
    maxBytes,
    minBytes: Math.max(0, Math.min(request.minBytes, maxBytes)),
  };
}

/** The long part of `openTerms`. */
export function draftSession(call: Call, request: FetchRequest): Stepwise<FetchSession | undefined> {
  const isOfFollower = isFollower(call, replicaIdOf(call, request));
  const isReadable = readableBy(call, isOfFollower);
  return call.services.sessions.draft(request, call.version >= TOPIC_IDS_SINCE, isOfFollower, isReadable);
}

export function topicOf(call: Call, named: Pick<FetchPartition, "topic" | "topicId">): TopicImage | undefined {
  const { image } = call.services.store;
  return call.version >= TOPIC_IDS_SINCE ? image.topicById(named.topicId) : image.topic(named.topic);
}

/** While the response memory is full, a consumer gets the records of only a few partitions at a time. */
export function isPressed({ call, isOfFollower }: FetchTerms): boolean {
  return !isOfFollower && call.services.memory.isResponseMemoryFull;
}

function replicaIdOf({ version }: Call, request: FetchRequest): number {
  return version >= REPLICA_STATE_SINCE ? request.replicaState.replicaId : request.replicaId;
}

function isFollower(call: Call, replicaId: number): boolean {
  return replicaId >= 0 && call.services.access?.permissionsOf(call).has(ACT_IN_CLUSTER) !== false;
}

function readableBy(call: Call, isOfFollower: boolean): IsReadable {
  return (named) => {
    // A follower may hear of a topic before this node does.
    if (isOfFollower) return named.topic.length <= TOPIC_NAME_LENGTH_MAX;
    const found = topicOf(call, named);
    return found !== undefined && call.services.access?.permissionsOf(call).has(READ_TOPIC, found.name) !== false;
  };
}
