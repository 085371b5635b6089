import { readInt16, readUint32 } from "../../../core/base/int64.ts";
import {
  CONTROL_BIT,
  CRC_AT,
  attributesOf,
  baseOffsetOf,
  batchBytesOf,
  lastOffsetOf,
  leaderEpochOf,
} from "../../../core/model/record_batch.ts";
import { decode } from "../../../core/wire/codec.ts";
import { leaderChangeMessage } from "../../../core/wire/records/control_records.ts";
import { scans } from "../../../io/scans.ts";
import { NO_STAMP } from "../history/history.ts";
import type { EpochSpan } from "../history/history.ts";
import { ControlType, readRawBatches } from "./raft_batch.ts";
import type { ControlRecord } from "./raft_batch.ts";

/** LogOutline: collects the epochs and voters of a log's batches, which must be added in order. */
export class LogOutline {
  spans: EpochSpan[] = [];
  /** No CRC covers a batch's epoch. This says that one is out of place. */
  hasOddEpoch = false;

  /** Returns the batch's control records. */
  add(bytes: Uint8Array, at: number): readonly ControlRecord[] {
    const epoch = leaderEpochOf(bytes, at);
    const endOffset = lastOffsetOf(bytes, at) + 1;
    const controls = controlsOf(bytes, at);
    const change = controls.find(({ type }) => type === ControlType.LEADER_CHANGE);
    const last = this.spans.at(-1);
    if (last?.epoch === epoch) {
      this.spans[this.spans.length - 1] = { ...last, endOffset };
      return controls;
    }
    if (last !== undefined && (epoch < last.epoch || controls.length === 0)) this.hasOddEpoch = true;
    this.spans.push({
      epoch,
      startOffset: baseOffsetOf(bytes, at),
      endOffset,
      stamp: change === undefined ? NO_STAMP : readUint32(bytes, at + CRC_AT),
      voterIds: change === undefined ? [] : voterIdsOf(change),
    });
    return controls;
  }
}

export function controlsOf(bytes: Uint8Array, at: number): readonly ControlRecord[] {
  if ((attributesOf(bytes, at) & CONTROL_BIT) === 0) return [];
  const [batch] = readRawBatches(bytes.subarray(at, at + batchBytesOf(bytes, at)), scans().crc32c);
  return batch!.controls;
}

function voterIdsOf({ value }: ControlRecord): number[] {
  return decode(leaderChangeMessage, readInt16(value, 0), value).voters.map(({ voterId }) => voterId);
}
