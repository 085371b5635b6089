/**
 * Metadata (3), versions 0-13: brokers, topics, partitions and who leads them.
 *
 * - Version 0 means all topics by an empty list; from 1 on null means all and empty means none.
 * - Automatic creation: where the client allows it (it must below version 4) and the broker is
 *   configured for it, an unknown topic is created before the answer, so that a first message needs no
 *   second question. Kafka answers UNKNOWN_TOPIC_OR_PARTITION first; clients take either. Right after a
 *   deletion so do we: who asks may want to see that the topic is gone.
 * - From version 12 on topics can be asked for by id alone; an id in an older version is
 *   INVALID_REQUEST.
 * - A response that would name a leader which has just died waits for its replacement: see LostLeaders.
 * - The address told for this node is the one that belongs to the listener the client came by.
 */
import { ZERO_UUID } from "../../../core/base/uuid.ts";
import type { Uuid } from "../../../core/base/uuid.ts";
import type { TopicImage } from "../../../cluster/metadata/image.ts";
import { ErrorCode } from "../../../core/model/error_code.ts";
import { isInternalTopic, topicNameInvalidReason } from "../../../core/model/topic_name.ts";
import { metadataRequest, metadataResponse } from "../../../core/wire/api/03_metadata.ts";
import { findApi } from "../../../core/wire/apis.ts";
import type { ValueOf } from "../../../core/wire/schema.ts";
import { Semaphore } from "../../../io/async/semaphore.ts";
import { ENCODED_AT_ONCE_ELEMENTS_MAX } from "../../net/broker_limits.ts";
import { ensureTopicFor } from "../automatic_topics.ts";
import { servedApi } from "../call.ts";
import type { AnswerOf, Call } from "../call.ts";
import type { NodeAnswer } from "../cluster_view.ts";
import { onceInTurns, requestTurn } from "../turns.ts";
import {
  CLUSTER_OPERATIONS,
  OPERATIONS_NOT_ASKED,
  TOPIC_OPERATIONS,
  describePartition,
  nodesInService,
} from "../cluster_view.ts";
import { topicNamesInOrder } from "../topic_order.ts";

type Request = ValueOf<typeof metadataRequest>;
type Response = AnswerOf<typeof metadataResponse>;
type Wanted = NonNullable<Request["topics"]>[number];

const CREATION_IS_A_CHOICE_SINCE = 4;
const TOPIC_IDS_ASKED_SINCE = 12;
/** Topics that one request may bring about. The rest is unknown, and created when it is asked for again. */
const CREATED_TOPICS_MAX = 1000;

export const metadata = servedApi(
  findApi(metadataRequest.apiKey),
  metadataRequest,
  metadataResponse,
  handle,
  queueOf,
);

const queues = new WeakMap<Call["services"], Semaphore>();

/**
 * Large responses are made one at a time. Each takes ten times its size on the heap until it is encoded, and after a
 * restart all clients ask at once.
 */
function queueOf(request: Request, call: Call): Semaphore | null {
  const { services } = call;
  if (services.store.image.partitionCount <= ENCODED_AT_ONCE_ELEMENTS_MAX || !isLarge(request, call)) return null;
  if (!queues.has(services)) queues.set(services, new Semaphore(1));
  return queues.get(services)!;
}

/** False if it may create a topic, because the others would wait for the controller too. */
function isLarge(request: Request, call: Call): boolean {
  const { image } = call.services.store;
  if (isForAll(request, call)) return true;
  let partitions = 0;
  for (const { name, topicId } of request.topics!) {
    const topic = name === null || topicId !== ZERO_UUID ? image.topicById(topicId) : image.topic(name);
    if (topic === undefined && mayCreate(request, call)) return false;
    partitions += topic?.partitions.length ?? 0;
  }
  return partitions > ENCODED_AT_ONCE_ELEMENTS_MAX;
}

function isForAll({ topics }: Request, { version }: Call): boolean {
  return topics === null || (topics.length === 0 && version === 0);
}

function mayCreate(request: Request, { services, version }: Call): boolean {
  const isAllowed = version < CREATION_IS_A_CHOICE_SINCE || request.allowAutoTopicCreation;
  return isAllowed && services.store.config.flag("auto.create.topics.enable");
}

async function handle(request: Request, call: Call): Promise<Response> {
  const { clock, store } = call.services;
  const keyOf = ({ name, topicId }: Wanted): string | null => (topicId === ZERO_UUID ? name : topicId);
  const wanted = isForAll(request, call) ? null : await onceInTurns(clock, request.topics!, keyOf);
  const missing = wanted === null ? [] : await topicsToCreate(request, wanted, call);
  if (missing.length > 0) return createThenRespond(request, wanted!, missing, call);
  const response = await describe(request, wanted, call);
  const outcome = store.peers === null ? null : outcomeOfLosses(request, response, call);
  return outcome?.then(() => describe(request, wanted, call)) ?? response;
}

/** Null: no leader in the response is about to be replaced. */
function outcomeOfLosses(request: Request, response: Response, call: Call): Promise<unknown> | null {
  const { nodeId, peers } = call.services.store;
  const { lostLeaders } = peers!;
  const isNamed = request.topics !== null;
  if (lostLeaders.isEmpty && !isNamed) return null;
  const leaders = new Set<number>();
  let mayBeNews = false;
  for (const { partitions } of response.topics) {
    for (const { leaderId, replicaNodes } of partitions) {
      if (leaderId < 0 || leaderId === nodeId) continue;
      leaders.add(leaderId);
      mayBeNews ||= isNamed && replicaNodes.includes(nodeId);
    }
  }
  return lostLeaders.outcomeOf(leaders, mayBeNews);
}

/**
 * Who asks for certain topics is a producer or a consumer; tools that list the brokers ask for none or all.
 */
function brokersFor(request: Request, call: Call): NodeAnswer[] {
  const { image, nodeId, peers } = call.services.store;
  if (peers === null || request.topics === null || request.topics.length === 0) return nodesInService(call);
  return nodesInService(call, true).filter(({ nodeId: id }) =>
    id === nodeId || !image.brokers.get(id)!.fenced || peers.lostLeaders.isStillListed(id));
}

/** `wanted` null: all topics, by name as in Kafka's responses. */
async function describe(request: Request, wanted: readonly Wanted[] | null, call: Call): Promise<Response> {
  if (wanted !== null) return respond(request, call, await describeWanted(request, wanted, call));
  const { clock, store: { image } } = call.services;
  const names = await topicNamesInOrder(call.services, image);
  const topics = await requestTurn(clock).map(names, (name) => describeTopic(image.topic(name)!, request, call));
  return respond(request, call, topics);
}

async function createThenRespond(
  request: Request,
  topics: readonly Wanted[],
  missing: readonly string[],
  call: Call,
): Promise<Response> {
  const results = await Promise.all(missing.map((name) => ensureTopicFor(call, name)));
  const refused = new Map<string, ErrorCode>();
  results.forEach(({ errorCode }, index) => {
    if (errorCode !== ErrorCode.NONE) refused.set(missing[index]!, errorCode);
  });
  return respond(request, call, await describeWanted(request, topics, call, refused));
}

async function topicsToCreate(request: Request, topics: readonly Wanted[], call: Call): Promise<string[]> {
  const { clock, deletedTopics, store } = call.services;
  if (!mayCreate(request, call)) return [];
  const missing = new Set<string>();
  await requestTurn(clock).each(topics, ({ name, topicId }) => {
    if (missing.size === CREATED_TOPICS_MAX) return;
    if (name === null || topicId !== ZERO_UUID || store.image.topic(name) !== undefined) return;
    if (topicNameInvalidReason(name) === null && !deletedTopics.hides(name, call)) missing.add(name);
  });
  return [...missing];
}

function describeWanted(
  request: Request,
  topics: readonly Wanted[],
  call: Call,
  refused?: ReadonlyMap<string, ErrorCode>,
): Promise<Response["topics"]> {
  const { image } = call.services.store;
  return requestTurn(call.services.clock).map(topics, ({ name, topicId }) => {
    const isById = name === null || topicId !== ZERO_UUID;
    if (isById && call.version < TOPIC_IDS_ASKED_SINCE) {
      return failedTopic(ErrorCode.INVALID_REQUEST, name ?? "", topicId);
    }
    const topic = isById ? image.topicById(topicId) : image.topic(name);
    if (topic !== undefined) return describeTopic(topic, request, call);
    if (isById) return failedTopic(ErrorCode.UNKNOWN_TOPIC_ID, null, topicId);
    if (topicNameInvalidReason(name) !== null) {
      return failedTopic(ErrorCode.INVALID_TOPIC_EXCEPTION, name, ZERO_UUID);
    }
    const errorCode = refused?.get(name) ?? ErrorCode.UNKNOWN_TOPIC_OR_PARTITION;
    return failedTopic(errorCode, name, ZERO_UUID);
  });
}

function describeTopic(topic: TopicImage, request: Request, { services }: Call): Response["topics"][number] {
  return {
    errorCode: ErrorCode.NONE,
    name: topic.name,
    topicId: topic.id,
    isInternal: isInternalTopic(topic.name),
    partitions: topic.partitions.map((partition, index) => describePartition(services, index, partition)),
    topicAuthorizedOperations: request.includeTopicAuthorizedOperations
      ? TOPIC_OPERATIONS
      : OPERATIONS_NOT_ASKED,
  };
}

function failedTopic(
  errorCode: ErrorCode,
  name: string | null,
  topicId: Uuid,
): Response["topics"][number] {
  const isInternal = name !== null && isInternalTopic(name);
  return { errorCode, name, topicId, isInternal, partitions: [] };
}

function respond(request: Request, call: Call, topics: Response["topics"]): Response {
  const { store } = call.services;
  return {
    brokers: brokersFor(request, call),
    clusterId: store.clusterId,
    controllerId: store.nodeId,
    topics,
    clusterAuthorizedOperations: request.includeClusterAuthorizedOperations
      ? CLUSTER_OPERATIONS
      : OPERATIONS_NOT_ASKED,
    errorCode: ErrorCode.NONE,
  };
}
