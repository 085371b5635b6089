import type { LogView } from "../../storage/log/log_view.ts";
import type { Copy, CopySource } from "../../storage/scrub/copy_stream.ts";
import type { MetadataImage } from "../metadata/image.ts";
import { ErrorCode } from "../../core/model/error_code.ts";
import { KafkaError } from "../../core/model/errors.ts";
import type { Offset } from "../../core/model/offsets.ts";
import { DEBUGGING_REPLICA_ID, fetchRequest, fetchResponse } from "../../core/wire/api/01_fetch.ts";
import {
  EARLIEST_LOCAL,
  LATEST,
  listOffsetsRequest,
  listOffsetsResponse,
} from "../../core/wire/api/02_list_offsets.ts";
import type { Peers } from "./peers.ts";

const FETCH = { request: fetchRequest, response: fetchResponse };
const LIST_OFFSETS = { request: listOffsetsRequest, response: listOffsetsResponse };
/** The first version with topic ids; Apache Kafka has it since 3.1. */
const FETCH_VERSION = 13;
/** Large responses must not hold up transaction markers. */
const CHANNEL = "repair";
const DAMAGE_CODES: ReadonlySet<unknown> = new Set([ErrorCode.CORRUPT_MESSAGE, ErrorCode.KAFKA_STORAGE_ERROR]);

/**
 * The other replicas of a log, for its repair: the leader first, then the ISR. They are read as a consumer
 * reads, which followers allow too, also Apache Kafka's, and which tells a leader nothing about this replica.
 */
export function replicaCopies(peers: Peers, image: MetadataImage, nodeId: number, log: LogView): CopySource[] {
  const state = image.topicById(log.topicId)?.partitions[log.partition];
  if (state === undefined) return [];
  return [...new Set([state.leader, ...state.isr, ...state.replicas])]
    .filter((id) => id !== nodeId && image.brokers.get(id)?.fenced === false)
    .map((id) => (offset: Offset, maxBytes: number) => fetchCopy(peers, id, log, offset, maxBytes));
}

/** See PartitionSource. It asks every assigned replica, because one that is down may be the last with the records. */
export async function storedElsewhereFrom(
  peers: Peers,
  image: MetadataImage,
  nodeId: number,
  log: LogView,
): Promise<number | null> {
  const state = image.topicById(log.topicId)?.partitions[log.partition];
  if (state === undefined) return null;
  const isDown = (id: number): boolean => image.brokers.get(id)?.fenced !== false;
  // A broker that is only fenced may be restarting. That it is gone for good takes an operator's word.
  const isGone = (id: number): boolean => !image.brokers.has(id) && state.removingReplicas.includes(id);
  const others = state.replicas.filter((id) => id !== nodeId && !isGone(id));
  if (others.some(isDown)) return null;
  let lowest = Infinity;
  for (const id of others) {
    const [start, end] = await Promise.all([EARLIEST_LOCAL, LATEST].map((which) => offsetOn(peers, id, log, which)));
    if (start == null || end == null) return null;
    // An empty replica may run without its volume, so it shows only that the records below its start are deleted.
    if (start < end || !state.addingReplicas.includes(id)) lowest = Math.min(lowest, start);
  }
  return lowest;
}

async function offsetOn(peers: Peers, brokerId: number, log: LogView, timestamp: number): Promise<number | null> {
  const topics = [{ name: log.topic, partitions: [{ partitionIndex: log.partition, timestamp }] }];
  try {
    const request = { replicaId: DEBUGGING_REPLICA_ID, isolationLevel: 0, topics };
    const found = (await peers.call(brokerId, LIST_OFFSETS, request, CHANNEL)).topics[0]?.partitions[0];
    return found?.errorCode === ErrorCode.NONE && found.offset >= 0 ? found.offset : null;
  } catch (error) {
    if (!(error instanceof KafkaError)) throw error;
    return null;
  }
}

async function fetchCopy(
  peers: Peers,
  brokerId: number,
  { partition, topic, topicId }: LogView,
  fetchOffset: Offset,
  maxBytes: number,
): Promise<Copy> {
  try {
    const { responses } = await peers.call(
      brokerId,
      FETCH,
      {
        replicaId: DEBUGGING_REPLICA_ID,
        maxWaitMs: 0,
        minBytes: 0,
        maxBytes,
        topics: [{ topic, topicId, partitions: [{ partition, fetchOffset, partitionMaxBytes: maxBytes }] }],
        forgottenTopicsData: [],
      },
      CHANNEL,
      FETCH_VERSION,
    );
    const { errorCode, records } = responses[0]?.partitions[0] ?? {};
    if (DAMAGE_CODES.has(errorCode)) return "damaged";
    const bytes = records as Uint8Array | null | undefined;
    return errorCode === ErrorCode.NONE && bytes != null && bytes.length > 0 ? bytes : "unavailable";
  } catch (error) {
    if (!(error instanceof KafkaError)) throw error;
    return "unavailable";
  }
}
