import { METADATA_TOPIC_ID } from "../../../core/base/uuid.ts";
import { Log } from "../../../storage/log/log.ts";
import { RAFT_LOG } from "../../../storage/log/log_policy.ts";
import {
  PARTITION_METADATA_FILE,
  formatPartitionMetadata,
  parsePartitionMetadata,
} from "../../../storage/log/partition_metadata.ts";
import type { LogEnvironment } from "../../../storage/segment/log_environment.ts";
import { METADATA_BATCH_BYTES_MAX } from "../../../core/model/limits.ts";
import { LOG_CONFIG_DEFAULTS } from "../../../core/config/log_config.ts";
import type { FlushMode } from "../../../core/config/log_config.ts";
import type { Offset } from "../../../core/model/offsets.ts";
import { METADATA_TOPIC_NAME } from "../../../core/model/topic_name.ts";
import type { SnapshotSettings } from "../snapshots/snapshot_keeper.ts";
import type { Disk } from "../../../io/disk.ts";
import { readCommitMark } from "./commit_mark.ts";
import type { RunEnd } from "../../../storage/log/run_end.ts";

const FOR_EVER = -1;

export interface MetadataLogSettings extends SnapshotSettings {
  /** metadata.log.segment.bytes and .ms */
  readonly segmentBytes: number;
  readonly segmentMs: number;
  /** Committed bytes that are applied in one turn. Absent: all. */
  readonly applyBytes?: number;
}

export interface MetadataFiles {
  readonly environment: LogEnvironment;
  /** `__cluster_metadata-0` itself. */
  readonly dir: string;
  /** Absent: 0. */
  readonly partition?: number;
  readonly settings: { readonly segmentBytes: number; readonly segmentMs: number };
  readonly flushMode: FlushMode;
  /** After a clean shutdown, the replay validates the batches by their CRCs. */
  readonly runEnd: RunEnd;
  /** The commit mark counts as proof of an fsync only up to here. Absent: all of it does. */
  readonly fsyncedOffsetMax?: number;
}

/** As in Kafka, nothing is deleted by age or size, but only below a snapshot. */
export function openMetadataFiles(files: MetadataFiles, logStartOffset: Offset): Log {
  const {
    dir,
    environment,
    flushMode,
    settings: { segmentBytes, segmentMs },
  } = files;
  repairTopicId(environment.disk, dir);
  return Log.open({
    environment,
    dir,
    topic: METADATA_TOPIC_NAME,
    partition: files.partition ?? 0,
    topicId: METADATA_TOPIC_ID,
    policy: RAFT_LOG,
    config: {
      ...LOG_CONFIG_DEFAULTS,
      flushMode,
      maxMessageBytes: METADATA_BATCH_BYTES_MAX,
      retentionBytes: FOR_EVER,
      retentionMs: FOR_EVER,
      segmentBytes,
      segmentMs,
    },
    // The note of a killed run says nothing about Raft logs.
    runEnd: files.runEnd === "clean" ? "clean" : "unknown",
    recoveryPoint: 0 as Offset,
    fsyncedOffset: Math.min(readCommitMark(environment.disk, dir), files.fsyncedOffsetMax ?? Infinity),
    isScannedWhole: true,
    logStartOffset,
  });
}

/** A power cut during the first start can leave the file without its content. */
function repairTopicId(disk: Disk, dir: string): void {
  const path = `${dir}/${PARTITION_METADATA_FILE}`;
  const bytes = disk.readAll(path);
  if (bytes === null || parsePartitionMetadata(bytes).ok) return;
  disk.replaceFile(path, formatPartitionMetadata({ topicId: METADATA_TOPIC_ID }));
}
