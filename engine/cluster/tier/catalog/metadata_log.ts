import { ErrorCode } from "../../../core/model/error_code.ts";
import type { KafkaError } from "../../../core/model/errors.ts";
import type { Offset } from "../../../core/model/offsets.ts";
import { REMOTE_METADATA_TOPIC } from "../../../core/model/topic_name.ts";
import { fetchRequest, fetchResponse } from "../../../core/wire/api/01_fetch.ts";
import { listOffsetsRequest, listOffsetsResponse } from "../../../core/wire/api/02_list_offsets.ts";
import type { Partition } from "../../../storage/partition/partition.ts";
import { LogCursor } from "../../../storage/read/log_cursor.ts";
import type { TopicImage } from "../../metadata/image.ts";
import { appendHere, appendThere, partitionError } from "../../replication/leader_append.ts";
import type { OtherBrokers } from "../../replication/leader_append.ts";
import type { TierContext } from "../tier_context.ts";

/** One partition of `__remote_log_metadata`, at its current leader. Promises reject with KafkaError. */
export interface MetadataLog {
  /** The end offset is past every record that was ever committed. */
  offset(which: "start" | "end"): Promise<Offset>;
  /** Committed batches; the last may be incomplete. */
  read(from: Offset): Promise<Uint8Array>;
  /** Resolves when the batch is committed. After a rejection the outcome is unknown. */
  append(batch: Uint8Array): Promise<void>;
}

const READ_BYTES = 1024 * 1024;
const CHANNEL = "remote log metadata";

/** Throws KafkaError. */
export function metadataLogOf(context: TierContext, topic: TopicImage, index: number): MetadataLog {
  const { nodeId, partitions, peers } = context.host;
  const { leader } = topic.partitions[index]!;
  if (peers !== null && leader !== nodeId && leader >= 0) return ofOtherBroker(peers, leader, topic, index);
  const partition = partitions.find(topic.name, index);
  if (partition?.isLed === true) return ofThisBroker(context, partition);
  throw failure(index, ErrorCode.LEADER_NOT_AVAILABLE);
}

function failure(index: number, errorCode: number): KafkaError {
  return partitionError(REMOTE_METADATA_TOPIC, index, errorCode);
}

function ofThisBroker({ clock }: TierContext, partition: Partition): MetadataLog {
  const { index } = partition;
  return {
    async offset(which) {
      if (which === "start") return partition.log.logStartOffset;
      if (partition.leadership?.hasReachedEpoch === false) throw failure(index, ErrorCode.OFFSET_NOT_AVAILABLE);
      const { highWatermark, log } = partition;
      // These records allow local segments to be deleted, so they are fsynced regardless of flush.mode.
      if (log.syncedOffset < highWatermark) await log.flush();
      return highWatermark;
    },
    async read(from) {
      const stored = await new LogCursor(partition, from, "uncommitted", "leader").copy({ maxBytes: READ_BYTES });
      return stored?.bytes ?? new Uint8Array(0);
    },
    // A nearly full disk rejects client appends, but this one must pass, because uploads free the disk.
    append: (batch) => appendHere(clock, partition, () => partition.append([batch], "coordinator")),
  };
}

function ofOtherBroker(peers: OtherBrokers, leader: number, topic: TopicImage, index: number): MetadataLog {
  const { id: topicId, name, partitions } = topic;
  const currentLeaderEpoch = partitions[index]!.leaderEpoch;
  const checked = <Part extends { readonly errorCode: number }>(part: Part | undefined): Part => {
    if (part?.errorCode === ErrorCode.NONE) return part;
    throw failure(index, part?.errorCode ?? ErrorCode.UNKNOWN_SERVER_ERROR);
  };
  return {
    async offset(which) {
      const requested = { partitionIndex: index, currentLeaderEpoch, timestamp: which === "start" ? -2 : -1 };
      const request = { replicaId: -1, isolationLevel: 0, topics: [{ name, partitions: [requested] }] };
      const call = { request: listOffsetsRequest, response: listOffsetsResponse };
      return checked((await peers.call(leader, call, request, CHANNEL)).topics[0]?.partitions[0]).offset as Offset;
    },
    async read(fetchOffset) {
      const requested = { partition: index, currentLeaderEpoch, fetchOffset, partitionMaxBytes: READ_BYTES };
      const topics = [{ topic: name, topicId, partitions: [requested] }];
      const request = { maxWaitMs: 0, minBytes: 0, maxBytes: READ_BYTES, topics, forgottenTopicsData: [] };
      const { responses } = await peers.call(
        leader,
        { request: fetchRequest, response: fetchResponse },
        request,
        CHANNEL,
      );
      return checked(responses[0]?.partitions[0]).records ?? new Uint8Array(0);
    },
    append: (records) => appendThere(peers, { topic, index }, records, `${CHANNEL} writes`),
  };
}
