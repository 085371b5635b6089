/**
 * Rewrites segments without their erased records. Every batch keeps its range of offsets, if need be without records,
 * so recovery finds no gap and still takes one for damage.
 */
import { runSoon } from "../../io/file_steps.ts";
import type { Log } from "../log/log.ts";
import type { LogEnvironment } from "../segment/log_environment.ts";
import type { SealedSegment } from "../segment/sealed_segment.ts";
import { groupSegments } from "./clean_groups.ts";
import { CleaningAborted } from "./clean_pace.ts";
import { PurgingCopy } from "./purging_copy.ts";
import type { CopyTask } from "./purging_copy.ts";
import type { RecordMoves } from "./record_moves.ts";
import { copyAborted, rewriteSegments } from "./rewrite_segment.ts";

/** A purge rolls the log, so frequent ones would leave many small segments. */
const SMALL_BYTES = 1 << 20;
const MERGED_BYTES_MAX = 64 << 20;

export interface PurgeTask extends Omit<CopyTask<SealedSegment>, "deletedBelow" | "guard"> {
  readonly log: Log;
}

export interface PurgedSegments {
  readonly moves: RecordMoves;
  readonly sizeBytes: number;
}

/** `segment` with the small ones before it, as far as `from`. Like a binary counter, that rewrites a byte seldom. */
export async function withSmallerBefore(
  log: Log,
  environment: LogEnvironment,
  segment: SealedSegment,
  from: number,
): Promise<SealedSegment[]> {
  const { config, sealedSegments } = log;
  const bounds = { ...config, segmentBytes: Math.min(config.segmentBytes, MERGED_BYTES_MAX) };
  let group = [segment];
  if (config.remoteStorageEnable) return group;
  for (const earlier of sealedSegments.slice(0, sealedSegments.indexOf(segment)).reverse()) {
    const bytes = group.reduce((sum, { readableBytes }) => sum + readableBytes, 0);
    if (earlier.baseOffset < from || earlier.readableBytes > Math.max(SMALL_BYTES, bytes)) break;
    for (const each of [earlier, segment]) await runSoon(each.open(environment.disk));
    const sized = [earlier, ...group].map((each) => {
      const { baseOffset, nextOffset, offsetIndexBytes, readableBytes: sizeBytes, timeIndexBytes } = each;
      return { baseOffset, nextOffset, offsetIndexBytes, sizeBytes, timeIndexBytes };
    });
    // Retention waits for a segment's newest record.
    const isRecent = environment.clock.wallMs() - earlier.firstTimestamp() < config.segmentMs;
    if (!isRecent || groupSegments(sized, bounds).length > 1) break;
    group = [earlier, ...group];
  }
  return group;
}

/** Replaces adjacent segments with one. Null if nothing is erased. Rejects with CleaningAborted or KafkaError. */
export async function purgeSegments(task: PurgeTask, group: readonly SealedSegment[]): Promise<PurgedSegments | null> {
  const { log } = task;
  await log.compaction.resumeSwap();
  const guard = (segment: SealedSegment): void => {
    if (!log.isOpen || !log.sealedSegments.includes(segment)) throw new CleaningAborted("the log has changed");
  };
  const copy = new PurgingCopy({ ...task, guard, deletedBelow: 0 });
  const neededBytes = group.reduce((sum, { readableBytes }) => sum + readableBytes, 0);
  // The erasure must outlive a crash that its records do not. The swap also forgets the files of the last roll.
  await rewriteSegments({ ...task, beforeSwap: () => log.flush() }, group, neededBytes, async (output) => {
    for (const segment of group) {
      await runSoon(segment.open(task.environment.disk));
      copyAborted(segment, output);
      await copy.add(segment, output);
    }
    copy.end(group.at(-1)!.nextOffset, output);
    return copy.isChanged;
  });
  return copy.isChanged ? copy : null;
}
