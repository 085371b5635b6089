import type { Disk } from "../../io/disk.ts";
import { ErrorCode } from "../../core/model/error_code.ts";
import { KafkaError } from "../../core/model/errors.ts";
import type { Offset } from "../../core/model/offsets.ts";
import { scans } from "../../io/scans.ts";
import type { LogView } from "../log/log_view.ts";
import type { DamagedRange } from "../log/damage.ts";
import { isCurrent } from "./scrub_targets.ts";
import type { ScrubTarget } from "./scrub_targets.ts";
import { SegmentReader } from "./segment_reader.ts";
import { scanSegment } from "./segment_scan.ts";

/**
 * The damage at which recovery would end `log` after a truncation at `offset`, which lies in the segment of
 * `target`. It reads what recovery reads: that segment from its newest producer snapshot below `offset` on.
 * Positions count from there. Rejects with a DiskFault or a KafkaError.
 */
export async function damageInRecovery(
  disk: Disk,
  log: LogView,
  target: ScrubTarget,
  offset: Offset,
): Promise<readonly DamagedRange[]> {
  const snapshot = log.snapshotOffsets.findLast((each) => each <= offset) ?? 0;
  const segment = log.readableSegments.find(({ file }) => file === target.file)!;
  const start = snapshot > segment.baseOffset ? segment.positionBefore((snapshot - 1) as Offset) : 0;
  const reader = new SegmentReader(disk, target);
  try {
    const tail = { ...target, sizeBytes: target.sizeBytes - start };
    return await scanSegment(scans(), tail, async (position, length) => {
      if (isCurrent(target)) return reader.read(start + position, length);
      throw new KafkaError(ErrorCode.NOT_LEADER_OR_FOLLOWER, "the log changed before its truncation");
    });
  } finally {
    reader.close();
  }
}
