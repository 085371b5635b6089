/** Finds where to truncate restored logs. Only markers and internal topics are sure to have broker timestamps. */
import { NO_PRODUCER_ID } from "../../core/model/record_batch.ts";
import { isInternalTopic } from "../../core/model/topic_name.ts";
import { endOfLog, nameOf } from "./manifest.ts";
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

/** A backup's evidence that the records below `offset` were written by `timeMs`, on the broker's clock. */
export interface SettledPoint {
  readonly timeMs: number;
  readonly offset: number;
}

export interface TimeEvidence {
  readonly isCommitted: IsCommitted;
  readonly settled: readonly SettledPoint[];
}

export interface EndAtTime {
  readonly endOffset: number;
  /** User-facing notes on records that may be on the wrong side of the end. */
  readonly doubts: readonly string[];
}

/**
 * Ends the log after the last record that may have been written by `timeMs`. A backup, a marker or a committed
 * transaction proves that of all records up to it. An earlier timestamp only suggests it: after a later one, either
 * producer's clock may be wrong, so the records are kept and reported.
 */
export async function endAtTime(
  tools: Tools,
  log: SavedLog,
  timeMs: number,
  { isCommitted, settled }: TimeEvidence,
): Promise<EndAtTime> {
  const markerTimes = new Map<number, number>();
  const fastProducers = new Set<number>();
  /** Where the trailing run of later timestamps starts. */
  let end = Infinity;
  /** The last later timestamp from a clock that is known to be ahead. */
  let lastFast = -1;
  /** The first later timestamp since the last proof. Transactions do not count, because the restore aborts them. */
  let firstLater = Infinity;
  for await (const batch of batchesOf(tools, log)) {
    const { kind, producerId } = batch;
    if (kind === "marker" && batch.timeMs > timeMs) {
      end = Math.min(end, batch.baseOffset);
      break;
    }
    if (kind === "marker") markerTimes.set(producerId, batch.timeMs);
    const writtenByMs = Math.min(...settled.filter(({ offset }) => batch.endOffset <= offset).map((one) => one.timeMs));
    const isFast = batch.timeMs > writtenByMs || fastProducers.has(producerId);
    if (isFast && producerId !== NO_PRODUCER_ID) fastProducers.add(producerId);
    const commits = kind === "transactional" && isCommitted(log, producerId, markerTimes.get(producerId) ?? -1);
    if (kind === "marker" || commits || writtenByMs <= timeMs) {
      end = firstLater = Infinity;
      continue;
    }
    for (const { offset, timestamp } of timestampsOf(tools, batch, timeMs)) {
      end = timestamp <= timeMs ? Infinity : Math.min(end, offset);
      if (timestamp <= timeMs || kind === "transactional") continue;
      firstLater = Math.min(firstLater, offset);
      if (isFast) lastFast = offset;
    }
  }
  const endOffset = Math.min(end, endOfLog(log));
  const doubts: string[] = [];
  if (firstLater < endOffset) {
    const kept = `${nameOf(log)} keeps offsets ${firstLater} to ${endOffset - 1}`;
    doubts.push(`${kept}, which may have been written later: their timestamps are out of order`);
  }
  if (lastFast >= endOffset) {
    const omitted = `${nameOf(log)} leaves out offsets ${endOffset} to ${lastFast}`;
    doubts.push(`${omitted}, which may have been written earlier: a producer's clock was ahead`);
  }
  return { endOffset, doubts };
}

/** The header stands for the whole batch, unless its records may lie on both sides of `timeMs`. */
function timestampsOf(tools: Tools, batch: SavedBatch, timeMs: number): { offset: number; timestamp: number }[] {
  const records = batch.timeMs > timeMs ? recordsOf(tools, batch) : [];
  return records.length > 0 ? records : [{ offset: batch.baseOffset, timestamp: batch.timeMs }];
}
