import { readInt16 } from "../../../core/base/int64.ts";
import type { StateRecord } from "../runtime/state_machine.ts";
import type { Offset, TimestampMs } from "../../../core/model/offsets.ts";
import { decode, encodePrefixed } from "../../../core/wire/codec.ts";
import * as declared from "../../../core/wire/records/share_group_records.ts";
import { WireError } from "../../../core/wire/wire_error.ts";
import type { RecordState, StoredSpan } from "./in_flight.ts";
import type { ShareKey, ShareState } from "./share_state.ts";

/**
 * Records of `__share_group_state` as bytes.
 *
 *   key    record type i16: 0 snapshot, 1 update | group, topic id, partition
 *   value  version i16                           | fields; null deletes, of snapshots only
 */
const SNAPSHOT = declared.shareSnapshotKey.apiKey;
const UPDATE = declared.shareUpdateKey.apiKey;
const TYPE_BYTES = 2;
const VERSION = 0;

/** What changed since the last record. */
export interface ShareUpdate {
  readonly snapshotEpoch: number;
  readonly leaderEpoch: number;
  readonly startOffset: Offset;
  readonly deliveryCompleteCount: number;
  readonly spans: readonly StoredSpan[];
}

export type ShareRecord =
  | { readonly kind: "snapshot"; readonly key: ShareKey; readonly state: ShareState | null }
  | { readonly kind: "update"; readonly key: ShareKey; readonly update: ShareUpdate };

export function snapshotRecord(key: ShareKey, state: ShareState): StateRecord {
  const value = encodePrefixed(VERSION, declared.shareSnapshotValue, VERSION, {
    snapshotEpoch: state.snapshotEpoch,
    stateEpoch: state.stateEpoch,
    leaderEpoch: state.leaderEpoch,
    startOffset: state.startOffset,
    deliveryCompleteCount: state.deliveryCompleteCount,
    createTimestamp: state.createdMs,
    writeTimestamp: state.writtenMs,
    stateBatches: state.spans.map(batchOf),
  });
  return { key: keyBytes(SNAPSHOT, key), value };
}

export function updateRecord(key: ShareKey, update: ShareUpdate): StateRecord {
  const value = encodePrefixed(VERSION, declared.shareUpdateValue, VERSION, {
    snapshotEpoch: update.snapshotEpoch,
    leaderEpoch: update.leaderEpoch,
    startOffset: update.startOffset,
    deliveryCompleteCount: update.deliveryCompleteCount,
    stateBatches: update.spans.map(batchOf),
  });
  return { key: keyBytes(UPDATE, key), value };
}

export function stateTombstone(key: ShareKey): StateRecord {
  return { key: keyBytes(SNAPSHOT, key), value: null };
}

/** Null for a record of a type or version that is not known. Throws WireError for one that is damaged. */
export function parseShareRecord({ key, value }: StateRecord): ShareRecord | null {
  if (key.length < TYPE_BYTES) throw new WireError("MALFORMED", "a share state record without a type");
  const type = readInt16(key, 0);
  if (type !== SNAPSHOT && type !== UPDATE) return null;
  const parsedKey = decode(declared.shareSnapshotKey, VERSION, key, TYPE_BYTES);
  if (value === null) return type === SNAPSHOT ? { kind: "snapshot", key: parsedKey, state: null } : null;
  if (value.length < TYPE_BYTES) throw new WireError("MALFORMED", "a share state record without a version");
  if (readInt16(value, 0) !== VERSION) return null;
  if (type === UPDATE) {
    const update = decode(declared.shareUpdateValue, VERSION, value, TYPE_BYTES);
    const startOffset = update.startOffset as Offset;
    return { kind: "update", key: parsedKey, update: { ...update, startOffset, spans: spansOf(update) } };
  }
  const snapshot = decode(declared.shareSnapshotValue, VERSION, value, TYPE_BYTES);
  const state: ShareState = {
    snapshotEpoch: snapshot.snapshotEpoch,
    stateEpoch: snapshot.stateEpoch,
    leaderEpoch: snapshot.leaderEpoch,
    startOffset: snapshot.startOffset as Offset,
    deliveryCompleteCount: snapshot.deliveryCompleteCount,
    createdMs: snapshot.createTimestamp as TimestampMs,
    writtenMs: snapshot.writeTimestamp as TimestampMs,
    spans: spansOf(snapshot),
  };
  return { kind: "snapshot", key: parsedKey, state };
}

/** A run of records as messages carry it, in records and in requests between brokers. */
export interface StateBatch {
  readonly firstOffset: number;
  readonly lastOffset: number;
  readonly deliveryState: number;
  readonly deliveryCount: number;
}

export function batchOf({ deliveryCount, first, last, state }: StoredSpan): StateBatch {
  return { firstOffset: first, lastOffset: last, deliveryState: state, deliveryCount };
}

export function spansOf({ stateBatches }: { readonly stateBatches: readonly StateBatch[] }): StoredSpan[] {
  return stateBatches.map(({ deliveryCount, deliveryState, firstOffset, lastOffset }) => ({
    first: firstOffset as Offset,
    last: lastOffset as Offset,
    state: deliveryState as RecordState,
    deliveryCount,
  }));
}

function keyBytes(type: number, { groupId, partition, topicId }: ShareKey): Uint8Array {
  return encodePrefixed(type, declared.shareSnapshotKey, VERSION, { groupId, topicId, partition });
}
