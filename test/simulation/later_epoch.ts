/**
 * An Apache Kafka leader may send data from a log that was concurrently truncated and rewritten (KAFKA-18723).
 * A Millrace leader closes the connection instead, so the simulated network injects this fault.
 */
import { readInt32, readUint32, writeInt32 } from "../../engine/core/base/int64.ts";
import type { SimulatedNetwork } from "../support/simulated/network_simulated.ts";
import {
  ATTRIBUTES_AT,
  BATCH_LENGTH_AT,
  CRC_AT,
  LEADER_EPOCH_AT,
  RECORDS_AT,
} from "../../engine/core/model/record_batch.ts";
import { native } from "../support/log_harness.ts";
import { PORT } from "./world.ts";

/** No simulation run reaches this epoch. */
const LATER_EPOCH = 10_000;

/** Raises the leader epoch of the next batch that reaches this follower unfragmented. */
export function sendLaterEpoch(network: SimulatedNetwork, follower: string): void {
  network.onResponse = (to, port, bytes) => {
    if (to !== follower || port !== PORT) return;
    const start = bytes.findIndex((_, at) => isBatchAt(bytes, at));
    if (start < 0) return;
    writeInt32(bytes, start + LEADER_EPOCH_AT, LATER_EPOCH);
    network.onResponse = null;
  };
}

function isBatchAt(bytes: Uint8Array, start: number): boolean {
  if (start + RECORDS_AT > bytes.length) return false;
  const end = start + LEADER_EPOCH_AT + readInt32(bytes, start + BATCH_LENGTH_AT);
  if (end < start + RECORDS_AT || end > bytes.length) return false;
  return native.crc32c(bytes, start + ATTRIBUTES_AT, end) === readUint32(bytes, start + CRC_AT);
}
