/** What a replica concludes from the list of remote segments. Pure. */
import type { LogConfig } from "../../core/config/log_config.ts";
import type { Offset, TimestampMs } from "../../core/model/offsets.ts";
import type { EpochEntry } from "../../storage/log/epoch_history.ts";
import { agreedEnd, epochAt, epochsWithin } from "./remote_segment.ts";
import type { Lineage, RemoteSegment } from "./remote_segment.ts";
import type { SegmentList } from "./segment_list.ts";

export interface TieredLog extends Lineage {
  readonly logStartOffset: Offset;
  readonly localStartOffset: Offset;
}

export interface Retention extends Pick<LogConfig, "retentionBytes" | "retentionMs"> {
  /** Local bytes that no remote segment has. */
  readonly uncopiedBytes: number;
  readonly nowMs: TimestampMs;
}

/** The log start after retention.ms and retention.bytes. Records that two segments have count once. */
export function startAfterRetention(list: SegmentList, log: TieredLog, retention: Retention): Offset {
  const { nowMs, retentionBytes, retentionMs, uncopiedBytes } = retention;
  let excess = retentionBytes < 0 ? -1 : uncopiedBytes + remoteBytes(list, log) - retentionBytes;
  let start = log.logStartOffset;
  for (const { end, segment } of list.from(start, log)) {
    excess -= bytesWithin(segment, start, end);
    const isOld = retentionMs >= 0 && nowMs - segment.maxTimestamp > retentionMs;
    if (excess < 0 && !isOld) break;
    start = end;
  }
  return start;
}

export function remoteBytes(list: SegmentList, log: TieredLog): number {
  let [from, bytes] = [log.logStartOffset, 0];
  for (const { end, segment } of list.from(from, log)) {
    bytes += bytesWithin(segment, from, end);
    from = end;
  }
  return bytes;
}

/** An estimate where it is not the whole segment. */
function bytesWithin(
  { baseOffset, nextOffset, sizeBytes }: RemoteSegment,
  from: Offset,
  upTo: Offset,
): number {
  return Math.ceil((sizeBytes * (upTo - from)) / (nextOffset - baseOffset));
}

/** The first offset that exists anywhere. A tiered log without a checkpoint believes that it starts at 0. */
export function firstStoredOffset(list: SegmentList, log: TieredLog): Offset {
  const { localStartOffset, logStartOffset } = log;
  const first = list.finished.find(
    (each) => agreedEnd(each, log) > Math.max(each.baseOffset, logStartOffset),
  );
  return Math.max(logStartOffset, Math.min(first?.baseOffset ?? Infinity, localStartOffset)) as Offset;
}

/**
 * The epochs of the remote segment that ends a log's unknown past: a restore keeps only those of local
 * batches. Of several lineages the latest is taken. Empty: nothing is missing, or nothing can be found.
 */
export function earlierEpochs(list: SegmentList, log: TieredLog): EpochEntry[] {
  const known = log.epochs[0] ?? { epoch: Infinity, startOffset: log.localStartOffset };
  if (known.startOffset <= log.logStartOffset || known.startOffset > log.localStartOffset) return [];
  const last = known.startOffset - 1;
  const epochOf = ({ epochs }: RemoteSegment): number => epochAt(epochs, last);
  const [latest] = list
    .covering(last)
    .filter((segment) => epochOf(segment) >= 0 && epochOf(segment) <= known.epoch)
    .sort((one, other) => epochOf(other) - epochOf(one));
  return latest === undefined ? [] : epochsWithin(latest.epochs, latest.baseOffset, known.startOffset);
}

export interface Leader {
  readonly leaderEpoch: number;
  readonly logStartOffset: Offset;
  readonly copiedUpTo: Offset;
  readonly isStale: (copying: RemoteSegment) => boolean;
}

/**
 * What a leader deletes. An unfinished copy may still be finished by a deposed leader, and a replica may then
 * rely on it: so it goes only when other segments have its offsets. A later epoch shows that this leader is
 * deposed itself.
 */
export function obsoleteSegments(list: SegmentList, leader: Leader): RemoteSegment[] {
  const { copiedUpTo, isStale, leaderEpoch, logStartOffset } = leader;
  const obsolete = [
    ...list.finished.filter(({ nextOffset }) => nextOffset <= logStartOffset),
    ...list.copying.values().filter((segment) => isStale(segment) && segment.nextOffset <= copiedUpTo),
  ];
  const isOfPast = ({ epochs }: RemoteSegment): boolean => (epochs.at(-1)?.epoch ?? -1) <= leaderEpoch;
  return [...list.deleting.values(), ...obsolete.filter(isOfPast)];
}
