import type { Stepwise } from "../../../core/base/steps.ts";
import { assert } from "../../../core/base/assert.ts";
import { DataDirectoryError } from "../../../core/model/errors.ts";
import { CONFIG_VALUE_LENGTH_MAX, METADATA_BATCH_BYTES_MAX } from "../../../core/model/limits.ts";
import type { LeaderEpoch, Offset, TimestampMs } from "../../../core/model/offsets.ts";
import type { Crc32c } from "../../../core/model/records.ts";
import { decode } from "../../../core/wire/codec.ts";
import { snapshotHeaderRecord } from "../../../core/wire/records/control_records.ts";
import type { LogPosition } from "../position.ts";
import {
  ControlType,
  encodeControlBatch,
  encodeFrames,
  snapshotFooter,
  snapshotHeader,
  stampRaftBatch,
} from "../log/raft_batch.ts";
import type { ControlRecord, RaftBatch } from "../log/raft_batch.ts";

/**
 * Snapshots of the metadata log: the whole image as one file of ordinary batches (KIP-630).
 *
 *   <end offset, 20 digits>-<epoch, 10 digits>.checkpoint      what the log says below the end offset
 *     control batch   header (+ kraft.version and voters of a quorum that can change)
 *     data batches    the records of the image, offsets from 0 on, in the snapshot's epoch
 *     control batch   footer: the file is whole
 */
export interface SnapshotId {
  /** Exclusive. */
  readonly endOffset: Offset;
  readonly epoch: LeaderEpoch;
}

export interface SnapshotFile extends SnapshotId {
  readonly name: string;
  /** Half written or half deleted: to be removed. */
  readonly isRest: boolean;
}

const SNAPSHOT_NAME = /^(\d{20})-(\d{10})(.*)\.checkpoint(\.part|\.deleted)?$/;

/** A batch is closed at this size: about a millisecond of encoding, between which the loop is free. */
const SNAPSHOT_BATCH_BYTES = 64 * 1024;
assert(
  SNAPSHOT_BATCH_BYTES + 4 * CONFIG_VALUE_LENGTH_MAX <= METADATA_BATCH_BYTES_MAX,
  "the record that closes a batch must fit, too",
);

export function snapshotFileName({ endOffset, epoch }: SnapshotId): string {
  return `${String(endOffset).padStart(20, "0")}-${String(epoch).padStart(10, "0")}.checkpoint`;
}

/** Null: not the name of a snapshot, whole or not. */
export function parseSnapshotName(name: string): SnapshotFile | null {
  const match = SNAPSHOT_NAME.exec(name);
  if (match === null) return null;
  const [, endOffset, epoch, unique, suffix] = match;
  return {
    name,
    endOffset: Number(endOffset) as Offset,
    epoch: Number(epoch) as LeaderEpoch,
    isRest: suffix !== undefined || unique !== "",
  };
}

/** What a snapshot is made of, whatever the log replicates. */
export interface SnapshotSource {
  /** Of the last record that it contains; the offset is -1 when there is none. */
  readonly position: LogPosition;
  readonly controls: readonly ControlRecord[];
  /** The values of its records, as the state is at this call, however late they are taken. */
  frames(): Iterable<Uint8Array>;
}

/** Made one by one as they are asked for. */
export function batchesOfSource(
  source: SnapshotSource,
  nowMs: TimestampMs,
  crc32c: Crc32c,
): Generator<Uint8Array> {
  const { controls, position: { epoch, timestamp } } = source;
  const content = { controls, epoch, lastContainedLogTimestamp: timestamp };
  return snapshotBatches(content, source.frames(), nowMs, crc32c);
}

export interface SnapshotHeader {
  readonly controls: readonly ControlRecord[];
  readonly epoch: LeaderEpoch;
  readonly lastContainedLogTimestamp: TimestampMs;
}

export function* snapshotBatches(
  content: SnapshotHeader,
  values: Iterable<Uint8Array>,
  nowMs: TimestampMs,
  crc32c: Crc32c,
): Generator<Uint8Array> {
  const { epoch } = content;
  const header = [snapshotHeader(content.lastContainedLogTimestamp), ...content.controls];
  yield stampRaftBatch(encodeControlBatch(header, nowMs, crc32c), 0, epoch);
  let offset = header.length;
  let frames: Uint8Array[] = [];
  let bytes = 0;
  const close = () => {
    const batch = stampRaftBatch(encodeFrames(frames, nowMs, crc32c), offset, epoch);
    offset += frames.length;
    frames = [];
    bytes = 0;
    return batch;
  };
  for (const frame of values) {
    frames.push(frame);
    bytes += frame.length;
    if (bytes >= SNAPSHOT_BATCH_BYTES) yield close();
  }
  if (frames.length > 0) yield close();
  yield stampRaftBatch(encodeControlBatch([snapshotFooter()], nowMs, crc32c), offset, epoch);
}

/** Gives each record to `take`. Throws DataDirectoryError DAMAGED when the file is not whole. */
export function* readSnapshot<Value>(
  batches: Iterable<RaftBatch<Value>>,
  id: SnapshotId,
  take: (record: Value) => void,
): Stepwise<Omit<SnapshotSource, "frames">> {
  const controls: ControlRecord[] = [];
  let [hasHeader, hasFooter] = [false, false];
  let timestamp = -1;
  for (const batch of batches) {
    if (hasFooter) throw incomplete(id, "it has data after its footer");
    for (const control of batch.controls) {
      if (control.type === ControlType.SNAPSHOT_HEADER) {
        timestamp = decode(snapshotHeaderRecord, 0, control.value).lastContainedLogTimestamp;
        hasHeader = true;
      } else if (control.type === ControlType.SNAPSHOT_FOOTER) hasFooter = true;
      else controls.push({ type: control.type, value: control.value.slice() });
    }
    if (!hasHeader) throw incomplete(id, "it has no header");
    for (const record of batch.records) take(record);
    yield;
  }
  if (!hasFooter) throw incomplete(id, "it has no footer");
  const offset = (id.endOffset - 1) as Offset;
  return { position: { offset, epoch: id.epoch, timestamp: timestamp as TimestampMs }, controls };
}

function incomplete(id: SnapshotId, what: string): DataDirectoryError {
  const text = `metadata snapshot ${snapshotFileName(id)} is incomplete: ${what}`;
  return new DataDirectoryError("DAMAGED", text);
}
