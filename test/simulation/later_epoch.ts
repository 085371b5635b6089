/**
 * A leader of Apache Kafka may send from a log that was cut and written anew meanwhile (KAFKA-18723). Ours close the
 * connection then, so here the network does it in their place.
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

/** No story comes so far. */
const LATER_EPOCH = 10_000;

/** Of the next batch that gets to this follower in one piece. */
export function sendLaterEpoch(network: SimulatedNetwork, follower: string): void {
  network.onAnswer = (to, port, bytes) => {
    if (to !== follower || port !== PORT) return;
    const start = bytes.findIndex((_, at) => isBatchAt(bytes, at));
    if (start < 0) return;
    writeInt32(bytes, start + LEADER_EPOCH_AT, LATER_EPOCH);
    network.onAnswer = null;
  };
}

function isBatchAt(bytes: Uint8Array, start: number): boolean {
  if (start + RECORDS_AT > bytes.length) return false;
  const end = start + LEADER_EPOCH_AT + readInt32(bytes, start + BATCH_LENGTH_AT);
  if (end < start + RECORDS_AT || end > bytes.length) return false;
  return native.crc32c(bytes, start + ATTRIBUTES_AT, end) === readUint32(bytes, start + CRC_AT);
}
