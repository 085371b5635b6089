import type { Client } from "../client/client.ts";
import { EMPTY_IMAGE } from "../metadata/image.ts";
import type { MetadataImage } from "../metadata/image.ts";
import { readRaftBatches } from "../metadata/log/metadata_batch.ts";
import { MetadataReplay } from "../metadata/log/metadata_replay.ts";
import { decodeSnapshot } from "../metadata/log/snapshot.ts";
import { batchesIn } from "../../core/model/batch_run.ts";
import { ErrorCode, errorName } from "../../core/model/error_code.ts";
import { KafkaError } from "../../core/model/errors.ts";
import type { Crc32c } from "../../core/model/records.ts";
import { NO_REPLICA, errorOf, fetchLog, partitionOf } from "../raft/log/fetch_log.ts";
import type { FetchedPartition } from "../raft/log/fetch_log.ts";
import type { SnapshotId } from "../raft/snapshots/snapshot_file.ts";
import { takeSnapshot } from "../raft/snapshots/take_snapshot.ts";

export interface Rebuilding {
  /** A connection to the active controller. */
  readonly client: Client;
  readonly clusterId: string;
  readonly leaderEpoch: number;
  readonly crc32c: Crc32c;
}

const FETCH_BYTES_MAX = 1024 * 1024;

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
    const response = await fetchFrom(rebuilding, from, lastEpoch);
    if (response.snapshotId.endOffset >= 0) {
      const snapshotId = response.snapshotId as SnapshotId;
      const bytes = await takeSnapshot({
        clusterId,
        snapshotId,
        connected: () => Promise.resolve(client),
        replica: NO_REPLICA,
        leaderEpoch: () => leaderEpoch,
        bytesMax: FETCH_BYTES_MAX,
      });
      replay = new MetadataReplay(decodeSnapshot(bytes, snapshotId, crc32c));
      lastEpoch = snapshotId.epoch;
    }
    const bytes = (response.records as Uint8Array | null) ?? new Uint8Array();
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
): Promise<FetchedPartition> {
  const from = { clusterId, leaderEpoch, fetchOffset, lastFetchedEpoch };
  const response = await fetchLog(client, { ...from, replica: NO_REPLICA, maxBytes: FETCH_BYTES_MAX });
  const errorCode = errorOf(response);
  if (errorCode === ErrorCode.NONE) return partitionOf(response)!;
  throw new KafkaError(errorCode, `the controller refuses the fetch (${errorName(errorCode)})`);
}
