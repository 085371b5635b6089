import { probe } from "../../core/base/probes.ts";
import type { DiskFile } from "../../io/disk.ts";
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

export interface RepairTask {
  readonly environment: LogEnvironment;
  readonly checkpoints: DirectoryCheckpoints;
  readonly log: Log;
  readonly file: DiskFile;
  readonly range: DamagedRange;
  /** The other replicas. */
  readonly sources: readonly CopySource[];
  readonly highWatermark: () => Offset;
  readonly persistLogStarts: () => Promise<void>;
  readonly pace: CleaningPace;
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
  const sources = task.sources.map((source) => paced(source, pace));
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
  for (const primary of sources) {
    const origin = { primary, fallbacks: sources.filter((each) => each !== primary) };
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

async function recopy(task: RepairTask, origin: Origin): Promise<boolean> {
  const { checkpoints, log } = task;
  const { partition, topic } = log;
  const isCompacted = mayHaveGaps(task);
  const beforeSwap = async (): Promise<void> => {
    await task.persistLogStarts(); // the new segment lacks what lies below the log start
    if (!isCompacted || !log.isOpen) return;
    // The other replica may be less compacted, so the cleaner has to go over everything again.
    checkpoints.setCleanedUpTo(topic, partition, log.logStartOffset);
    await checkpoints.persistCleaned();
  };
  await recopySegment({ ...task, ...origin, beforeSwap, isCompacted });
  probe("repair copies whole segments");
  return true;
}

function mayHaveGaps({ checkpoints, log }: RepairTask): boolean {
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
