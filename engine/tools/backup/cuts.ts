/** Where a restored log ends. Markers and internal topics have the broker's time, other records any time. */
import { isInternalTopic } from "../../core/model/topic_name.ts";
import { endOfLog } from "./manifest.ts";
import type { SavedLog } from "./manifest.ts";
import { batchesOf, recordsOf } from "./saved_batches.ts";
import type { SavedBatch } from "./saved_batches.ts";
import type { Tools } from "./tools.ts";

/** Whether the transaction that a producer has open in a log, behind its marker of that time, committed. */
export type IsCommitted = (log: SavedLog, producerId: number, lastMarkerMs: number) => boolean;

/** Before the first commit or marker after the time: other logs may lack the records that it is about. */
export async function endAtBackup(tools: Tools, log: SavedLog, timeMs: number): Promise<number> {
  const isInternal = isInternalTopic(log.topic);
  for await (const batch of batchesOf(tools, log, log.settledOffset)) {
    if (batch.timeMs > timeMs && (isInternal || batch.kind === "marker")) return batch.baseOffset;
  }
  return endOfLog(log);
}

/**
 * Before the first record after the time. A record does not count as later when a transaction that was
 * committed by then ends behind it: its producer's clock was ahead.
 */
export async function endAtTime(
  tools: Tools,
  log: SavedLog,
  timeMs: number,
  isCommitted: IsCommitted,
): Promise<number> {
  const markerTimes = new Map<number, number>();
  let later: SavedBatch | null = null;
  for await (const batch of batchesOf(tools, log)) {
    const { kind, producerId } = batch;
    if (batch.timeMs > timeMs) later ??= batch;
    if (kind === "marker") {
      if (batch.timeMs > timeMs) break;
      markerTimes.set(producerId, batch.timeMs);
      later = null;
    } else if (kind === "transactional" && isCommitted(log, producerId, markerTimes.get(producerId) ?? -1)) {
      later = null;
    }
  }
  if (later === null) return endOfLog(log);
  return recordsOf(tools, later).find(({ timestamp }) => timestamp > timeMs)?.offset ?? later.baseOffset;
}
