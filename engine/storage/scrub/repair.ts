import { probe } from "../../core/base/probes.ts";
import type { SegmentFile } from "../segment/segment_file.ts";
import type { Offset } from "../../core/model/offsets.ts";
import { CleaningAborted } from "../cleaner/clean_pace.ts";
import type { CleaningPace } from "../cleaner/clean_pace.ts";
import type { DirectoryCheckpoints } from "../log/directory_checkpoints.ts";
import type { Log } from "../log/log.ts";
import type { LogEnvironment } from "../segment/log_environment.ts";
import { NoGoodCopy } from "./copy_stream.ts";
import type { Copy, CopyRequest, CopySource } from "./copy_stream.ts";
import type { DamagedRange } from "../log/damage.ts";
import { patchRange } from "./patch.ts";
import { recopySegment } from "./recopy.ts";
import type { RecopyTask } from "./recopy.ts";

export interface LogRepair {
  readonly environment: LogEnvironment;
  readonly checkpoints: DirectoryCheckpoints;
  readonly log: Log;
  /** The other replicas. */
  readonly sources: readonly CopySource[];
  readonly highWatermark: () => Offset;
  readonly persistLogStarts: () => Promise<void>;
  readonly pace: CleaningPace;
}

export interface RepairTask extends LogRepair {
  readonly file: SegmentFile;
  readonly range: DamagedRange;
}

/** "patched": the range alone. "recopied": its whole segment, which is another file now. */
export type Repair = "patched" | "recopied";

type Origin = Pick<CopyRequest, "primary" | "fallbacks">;

/**
 * Repairs one damaged range from the other replicas, in place if any of them has the same bytes for it. The
 * caller keeps compaction and moves away from the log. Rejects with NoGoodCopy, CleaningAborted or a
 * DiskFault.
 */
export async function repairRange(task: RepairTask): Promise<Repair> {
  const {
    environment: { disk },
    file,
    log,
    pace,
  } = task;
  const isCompacted = mayHaveGaps(task);
  const guard = (): void => {
    pace.check();
    if (log.isOpen && log.readableSegments.some((segment) => segment.file === file)) return;
    throw new CleaningAborted("the log changed during its repair");
  };
  let failure = new NoGoodCopy("no other replica is in service");
  const attempt = async (work: Promise<boolean>): Promise<boolean | null> =>
    work.catch((error: unknown) => {
      if (!(error instanceof NoGoodCopy)) throw error;
      failure = error;
      return null;
    });
  const bytesMax = task.environment.thresholds.patchBytesMax;
  const differing: Origin[] = [];
  for (const origin of originsOf(task)) {
    const isPatched = await attempt(patchRange({ ...task, ...origin, disk, guard, isCompacted, bytesMax }));
    if (isPatched === true) probe("repair patches in place");
    if (isPatched === true) return "patched";
    if (isPatched === false) differing.push(origin);
  }
  for (const origin of differing) {
    guard();
    if ((await attempt(recopy(task, origin))) === true) return "recopied";
  }
  throw failure;
}

/** Each other replica in turn as the primary source. */
export function originsOf({ pace, sources }: LogRepair): Origin[] {
  const all = sources.map((source) => paced(source, pace));
  return all.map((primary) => ({ primary, fallbacks: all.filter((each) => each !== primary) }));
}

async function recopy(task: RepairTask, origin: Origin): Promise<boolean> {
  await recopySegment(recopyTaskOf(task, origin), task.file);
  probe("repair copies whole segments");
  return true;
}

export function recopyTaskOf(task: LogRepair, origin: Origin): RecopyTask {
  const { checkpoints, log } = task;
  const { partition, topic } = log;
  const isCompacted = mayHaveGaps(task);
  const beforeSwap = async (): Promise<void> => {
    await task.persistLogStarts(); // the new segment lacks what lies below the log start
    if (!isCompacted || !log.isOpen) return;
    await log.compaction.notePurge(log.compaction.purgedBelow); // without an entry it follows the cleaner's checkpoint
    // The other replica may be less compacted, so the cleaner has to go over everything again.
    checkpoints.setCleanedUpTo(topic, partition, log.logStartOffset);
    await checkpoints.persistCleaned();
  };
  return { ...task, ...origin, beforeSwap, isCompacted };
}

function mayHaveGaps({ checkpoints, log }: LogRepair): boolean {
  const { config, partition, topic } = log;
  return config.cleanupPolicy.includes("compact") || checkpoints.cleanedUpTo(topic, partition) !== null;
}

/** Throttles `source` to the repair rate. An abort does not wait for an unresponsive replica. */
function paced(source: CopySource, pace: CleaningPace): CopySource {
  return async (offset: Offset, maxBytes: number): Promise<Copy> => {
    await pace.rest();
    const copy = await pace.unlessAborted(source(offset, maxBytes));
    if (typeof copy !== "string") pace.spend(copy.length);
    return copy;
  };
}
