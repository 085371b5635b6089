import type { DiskLookup } from "../../../io/disk.ts";
import type { LeaderEpoch, Offset } from "../../../core/model/offsets.ts";
import { NO_EPOCH } from "../../../core/model/offsets.ts";
import type { Crc32c } from "../../../core/model/records.ts";
import { scans } from "../../../io/scans.ts";
import { findSnapshot } from "../../raft/snapshots/find_snapshot.ts";
import type { SnapshotListing } from "../../raft/snapshots/find_snapshot.ts";
import type { MetadataImage } from "../image.ts";
import { EMPTY_IMAGE } from "../image.ts";
import { readRaftBatches } from "./metadata_batch.ts";
import { MetadataReplay } from "./metadata_replay.ts";
import type { ControlRecord } from "../../raft/log/raft_batch.ts";
import { RaftBatchError } from "../../raft/log/raft_batch.ts";
import { decodeSnapshot } from "./snapshot.ts";

/** What a metadata log says, as it lies on the disk. */
export interface LoadedMetadata extends SnapshotListing {
  readonly image: MetadataImage;
  /** Raft's kraft.version and voters, the latest of each; none in a quorum that cannot change. */
  readonly controls: readonly ControlRecord[];
  /** Behind the last whole batch. */
  readonly endOffset: Offset;
  /** Of the last batch or of the snapshot; -1 when there is neither. */
  readonly epoch: LeaderEpoch;
  /** The log ends inside a metadata transaction: its records are not in the image. */
  readonly isInTransaction: boolean;
  /** Of the snapshot that was loaded; 0 without one. */
  readonly snapshotEndOffset: Offset;
  /** Bytes of log behind that snapshot. */
  readonly bytesSinceSnapshot: number;
}

/**
 * Reads snapshot and log without changing anything; also beside a running broker. Starts from the
 * newest snapshot that is whole. `endOffset` tells where the log is known to end; without it reading
 * stops at the first batch that is not whole, as the end of a log in use may be.
 *
 * Throws DataDirectoryError: DAMAGED, NEWER_FORMAT.
 */
export function loadMetadata(
  disk: DiskLookup,
  metadataDir: string,
  endOffset: Offset | null,
): LoadedMetadata {
  const { crc32c } = scans();
  const found = findSnapshot(disk, metadataDir, (bytes, id) => decodeSnapshot(bytes, id, crc32c));
  const replay = new MetadataReplay(found.snapshot ?? { image: EMPTY_IMAGE, controls: [] });
  const snapshotEndOffset = replay.endOffset;
  let bytesSinceSnapshot = 0;
  for (const name of found.logs) {
    const bytes = disk.readAll(`${metadataDir}/${name}`);
    if (bytes === null || replay.endOffset === endOffset) continue;
    const { isEnd, replayedBytes } = replayLog(replay, bytes, crc32c, endOffset);
    bytesSinceSnapshot += replayedBytes;
    if (isEnd) break;
  }
  const { image } = replay.next();
  return {
    image,
    controls: replay.controls,
    endOffset: replay.endOffset,
    epoch: Math.max(image.position.epoch, NO_EPOCH) as LeaderEpoch,
    isInTransaction: replay.isInTransaction,
    snapshotEndOffset,
    bytesSinceSnapshot,
    snapshots: found.snapshots,
    rests: found.rests,
    notes: found.notes,
  };
}

/** `isEnd`: the log goes on no further than here. */
function replayLog(
  replay: MetadataReplay,
  bytes: Uint8Array,
  crc32c: Crc32c,
  endOffset: Offset | null,
): { readonly isEnd: boolean; readonly replayedBytes: number } {
  let replayedBytes = 0;
  try {
    for (const batch of readRaftBatches(bytes, crc32c, { from: replay.endOffset })) {
      replay.take(batch);
      replayedBytes += batch.sizeBytes;
      if (replay.endOffset === endOffset) return { isEnd: true, replayedBytes };
    }
  } catch (error) {
    if (!(error instanceof RaftBatchError) || endOffset !== null) throw error;
    return { isEnd: true, replayedBytes };
  }
  return { isEnd: false, replayedBytes };
}
