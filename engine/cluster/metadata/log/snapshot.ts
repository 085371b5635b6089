import { finishNow } from "../../../core/base/steps.ts";
import type { Stepwise } from "../../../core/base/steps.ts";
import type { TimestampMs } from "../../../core/model/offsets.ts";
import type { Crc32c } from "../../../core/model/records.ts";
import { readSnapshot, snapshotBatches } from "../../raft/snapshots/snapshot_file.ts";
import type { SnapshotHeader, SnapshotId, SnapshotSource } from "../../raft/snapshots/snapshot_file.ts";
import { ImageDelta } from "../image_delta.ts";
import type { MetadataImage } from "../image.ts";
import { EMPTY_IMAGE } from "../image.ts";
import { imageRecords } from "../image_records.ts";
import type { ControlRecord } from "../../raft/log/raft_batch.ts";
import { readRaftBatches } from "./metadata_batch.ts";
import type { MetadataRecord } from "../records.ts";
import { encodeMetadataRecord } from "../records.ts";

export interface Snapshot {
  readonly image: MetadataImage;
  /** Raft's own records: kraft.version and voters, kept for the next snapshot. */
  readonly controls: readonly ControlRecord[];
}

export interface SnapshotContent extends SnapshotHeader {
  readonly records: Iterable<MetadataRecord>;
}

/** The bytes of a snapshot file. Also of `bootstrap.checkpoint`, which is one in epoch 0. */
export function encodeSnapshot(content: SnapshotContent, nowMs: TimestampMs, crc32c: Crc32c): Uint8Array {
  return Buffer.concat([...snapshotBatches(content, framesOf(content.records), nowMs, crc32c)]);
}

export function imageSource({ controls, image }: Snapshot): SnapshotSource {
  return { position: image.position, controls, frames: () => framesOf(imageRecords(image)) };
}

function* framesOf(records: Iterable<MetadataRecord>): Generator<Uint8Array> {
  for (const record of records) yield encodeMetadataRecord(record);
}

/** Throws DataDirectoryError: DAMAGED when the file is not whole, NEWER_FORMAT when it is too new. */
export function decodeSnapshot(bytes: Uint8Array, id: SnapshotId, crc32c: Crc32c): Snapshot {
  return finishNow(decodeSnapshotSteps(bytes, id, crc32c));
}

export function* decodeSnapshotSteps(bytes: Uint8Array, id: SnapshotId, crc32c: Crc32c): Stepwise<Snapshot> {
  const delta = new ImageDelta(EMPTY_IMAGE);
  // The records of a snapshot at offset 0 are not committed: the first leader writes them (see `firstRecords`).
  const take = (one: MetadataRecord): void => {
    if (id.endOffset > 0) delta.replay(one);
  };
  const { controls, position } = yield* readSnapshot(readRaftBatches(bytes, crc32c), id, take);
  return { image: yield* delta.applySteps(position), controls };
}

/** The records of a `bootstrap.checkpoint`. */
export function bootstrapRecords(bytes: Uint8Array, crc32c: Crc32c): MetadataRecord[] {
  return [...readRaftBatches(bytes, crc32c)].flatMap((batch) => batch.records);
}
