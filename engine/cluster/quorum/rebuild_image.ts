import { METADATA_TOPIC_ID, ZERO_UUID } from "../../core/base/uuid.ts";
import type { Client } from "../client/client.ts";
import { EMPTY_IMAGE } from "../metadata/image.ts";
import type { MetadataImage } from "../metadata/image.ts";
import { readRaftBatches } from "../metadata/metadata_batch.ts";
import { MetadataReplay } from "../metadata/metadata_replay.ts";
import { decodeSnapshot } from "../metadata/snapshot.ts";
import { batchesIn } from "../../core/model/batch_run.ts";
import { ErrorCode, errorName } from "../../core/model/error_code.ts";
import { KafkaError } from "../../core/model/errors.ts";
import type { Crc32c } from "../../core/model/records.ts";
import { METADATA_TOPIC_NAME } from "../../core/model/topic_name.ts";
import { fetchRequest, fetchResponse } from "../../core/wire/api/01_fetch.ts";
import type { ValueOf } from "../../core/wire/schema.ts";
import type { SnapshotId } from "../raft/snapshot_file.ts";
import { takeSnapshot } from "../raft/take_snapshot.ts";

export interface Rebuilding {
  /** To the active controller. */
  readonly client: Client;
  readonly clusterId: string;
  readonly leaderEpoch: number;
  readonly crc32c: Crc32c;
}

type PartitionAnswer = ValueOf<typeof fetchResponse>["responses"][number]["partitions"][number];

const FETCH = { request: fetchRequest, response: fetchResponse };
const FETCH_BYTES_MAX = 1024 * 1024;
/** Not this node's id, or the leader would take the fetch offsets for its progress. */
const NO_REPLICA = { id: -1, directoryId: ZERO_UUID };

/**
 * The image at `offset`, the end of a committed batch, built in memory from the active controller's snapshot
 * and log alone. Rejects with ConnectionLost, KafkaError (also when the controller's snapshot is past
 * `offset`) or DataDirectoryError.
 */
export async function rebuildImage(rebuilding: Rebuilding, offset: number): Promise<MetadataImage> {
  const { client, clusterId, crc32c, leaderEpoch } = rebuilding;
  let replay = new MetadataReplay({ image: EMPTY_IMAGE, controls: [] });
  let lastEpoch = 0;
  while (replay.endOffset <= offset) {
    const from = replay.endOffset;
    const answer = await fetchFrom(rebuilding, from, lastEpoch);
    if (answer.snapshotId.endOffset >= 0) {
      const snapshotId = answer.snapshotId as SnapshotId;
      const bytes = await takeSnapshot({
        clusterId, snapshotId,
        connected: () => Promise.resolve(client),
        replica: NO_REPLICA,
        leaderEpoch: () => leaderEpoch,
        bytesMax: FETCH_BYTES_MAX,
      });
      replay = new MetadataReplay(decodeSnapshot(bytes, snapshotId, crc32c));
      lastEpoch = snapshotId.epoch;
    }
    const bytes = answer.records as Uint8Array | null ?? new Uint8Array();
    const end = [...batchesIn(bytes, 0, bytes.length)].at(-1)?.end ?? 0;
    for (const batch of readRaftBatches(bytes, crc32c, { from, end })) {
      if (batch.lastOffset > offset) break;
      replay.take(batch);
      lastEpoch = batch.epoch;
    }
    if (replay.endOffset <= from || replay.endOffset > offset + 1) {
      throw new KafkaError(ErrorCode.OFFSET_OUT_OF_RANGE, `the controller has no image at ${offset}`);
    }
  }
  return replay.next().image;
}

async function fetchFrom(
  { client, clusterId, leaderEpoch }: Rebuilding,
  fetchOffset: number,
  lastFetchedEpoch: number,
): Promise<PartitionAnswer> {
  const wanted = { partition: 0, currentLeaderEpoch: leaderEpoch, fetchOffset, lastFetchedEpoch };
  const answer = await client.call(FETCH, {
    clusterId,
    maxWaitMs: 0,
    minBytes: 0,
    maxBytes: FETCH_BYTES_MAX,
    topics: [{
      topic: METADATA_TOPIC_NAME,
      topicId: METADATA_TOPIC_ID,
      partitions: [{ ...wanted, partitionMaxBytes: FETCH_BYTES_MAX }],
    }],
    forgottenTopicsData: [],
  });
  const partition = answer.responses[0]?.partitions[0];
  const errorCode = (answer.errorCode || (partition?.errorCode ?? ErrorCode.INVALID_REQUEST)) as ErrorCode;
  if (errorCode === ErrorCode.NONE) return partition!;
  throw new KafkaError(errorCode, `the controller refuses the fetch (${errorName(errorCode)})`);
}
