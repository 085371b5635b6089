/** Finds where to truncate restored logs. Only markers and internal topics are sure to have broker timestamps. */
import { isInternalTopic } from "../../core/model/topic_name.ts";
import { endOfLog } from "./manifest.ts";
import type { SavedLog } from "./manifest.ts";
import { batchesOf, recordsOf } from "./saved_batches.ts";
import type { SavedBatch } from "./saved_batches.ts";
import type { Tools } from "./tools.ts";

/** Whether the producer's open transaction in the log, which follows its marker at `lastMarkerMs`, committed. */
export type IsCommitted = (log: SavedLog, producerId: number, lastMarkerMs: number) => boolean;

/** Ends before the first marker or internal batch after `timeMs`, since other logs may lack the records it covers. */
export async function endAtBackup(tools: Tools, log: SavedLog, timeMs: number): Promise<number> {
  const isInternal = isInternalTopic(log.topic);
  for await (const batch of batchesOf(tools, log, log.settledOffset)) {
    if (batch.timeMs > timeMs && (isInternal || batch.kind === "marker")) return batch.baseOffset;
  }
  return endOfLog(log);
}

/** Whether the first marker or internal batch that `log` has gained since `earlier` is one that a restore keeps. */
export async function hasCommitBy(
  tools: Tools,
  log: SavedLog,
  earlier: SavedLog | undefined,
  timeMs: number,
): Promise<boolean> {
  for await (const batch of batchesOf(tools, log, earlier?.topicId === log.topicId ? endOfLog(earlier) : 0)) {
    if (isInternalTopic(log.topic) || batch.kind === "marker") return batch.timeMs <= timeMs;
  }
  return false;
}

/**
 * Ends the log before the first record after `timeMs`. A record is kept despite its timestamp if it precedes the
 * end of a transaction committed by `timeMs`, because its producer's clock must have been ahead.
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
