import type { Uuid } from "../../core/base/uuid.ts";
import type { Offset } from "../../core/model/offsets.ts";
import type { Disk } from "../../io/disk.ts";
import { LOG_SUFFIX, SNAPSHOT_SUFFIX, segmentPath } from "../segment/segment_names.ts";
import { EPOCH_CHECKPOINT_FILE, formatEpochCheckpoint } from "./epoch_checkpoint.ts";
import type { EpochEntry } from "./epoch_history.ts";
import { PARTITION_METADATA_FILE, formatPartitionMetadata } from "./partition_metadata.ts";

/** The state that a replica needs to continue after records that exist only in remote storage. */
export interface RemoteStart {
  readonly logStartOffset: Offset;
  readonly localStartOffset: Offset;
  readonly epochs: readonly EpochEntry[];
  /** A producer snapshot at the local start; null: there is none. */
  readonly producers: Uint8Array | null;
  /** An empty batch from the local start on, for offsets whose records are lost. */
  readonly filler?: Uint8Array;
}

/**
 * Populates the folder of a log without segments. The segment comes last: a crash before that leaves an empty log,
 * whose recovery drops the epochs and the snapshot. Rejects with a DiskFault.
 */
export async function writeRemoteStart(disk: Disk, dir: string, topicId: Uuid, start: RemoteStart): Promise<void> {
  const { epochs, filler = new Uint8Array(0), localStartOffset, producers } = start;
  await disk.makeDirectorySoon(dir);
  await disk.replaceFileLater(`${dir}/${PARTITION_METADATA_FILE}`, formatPartitionMetadata({ topicId }));
  await disk.syncDirectoryLater(dir.slice(0, dir.lastIndexOf("/")));
  await disk.replaceFileLater(`${dir}/${EPOCH_CHECKPOINT_FILE}`, formatEpochCheckpoint(epochs));
  if (producers !== null) await disk.replaceFileLater(segmentPath(dir, localStartOffset, SNAPSHOT_SUFFIX), producers);
  await disk.replaceFileLater(segmentPath(dir, localStartOffset, LOG_SUFFIX), filler);
}
