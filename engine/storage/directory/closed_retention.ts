import { INT64_MAX, readInt64 } from "../../core/base/int64.ts";
import type { Disk } from "../../io/disk.ts";
import { isCompacted } from "../../core/config/log_config.ts";
import type { LogConfig } from "../../core/config/log_config.ts";
import type { Offset, TimestampMs } from "../../core/model/offsets.ts";
import { countExpired } from "../log/retention.ts";
import type { RetainedSegment } from "../log/retention.ts";
import {
  LOG_SUFFIX, TIME_INDEX_SUFFIX, parseSegmentFileName, segmentPath,
} from "../segment/segment_names.ts";
import { TIME_ENTRY_BYTES } from "../segment/time_index.ts";

export interface ClosedLog {
  readonly disk: Disk;
  readonly dir: string;
  readonly config: LogConfig;
  /** 0 when it starts where its first segment does. */
  readonly logStartOffset: Offset;
  /** Null: it was never compacted. */
  readonly cleanedUpTo: Offset | null;
}

/** It holds nothing, or nothing of it ever expires. */
const NEVER_MS = INT64_MAX;

/**
 * When retention can first delete something of a log that nobody has opened, after a clean stop: its names
 * and sizes tell, and the last entry of a time index. So a start with a hundred thousand logs opens none.
 * At or before `nowMs`: open it now; then Log.retention.enforce decides, or the cleaner. Throws DiskFault.
 */
export function expiresAtMs(log: ClosedLog, nowMs: TimestampMs): number {
  const { config, logStartOffset } = log;
  const segments = retainedSegments(log);
  if (segments === null) return nowMs;
  const bounds = { config, logStartOffset, highWatermark: END, nowMs };
  if (countExpired(segments, bounds) > 0) return nowMs;
  // The cleaner sees logs that are open, and compacts all but the last segment.
  const compactable = segments.at(-2)?.endOffset ?? 0;
  if (isCompacted(config) && compactable > (log.cleanedUpTo ?? 0)) return nowMs;
  const first = segments[0];
  const isTimed = config.cleanupPolicy.includes("delete") && config.retentionMs >= 0;
  if (first === undefined || !isTimed) return NEVER_MS;
  // Of sizes and offsets nothing changes before somebody opens it.
  return first.newestMs() + config.retentionMs + 1;
}

/** Beyond every offset: all of a log that was closed cleanly is below its high watermark. */
const END = INT64_MAX as Offset;

/** Null: a deletion or a compaction was under way, which opening settles. */
function retainedSegments({ dir, disk }: ClosedLog): RetainedSegment[] | null {
  const bases: Offset[] = [];
  for (const name of disk.list(dir)) {
    const file = parseSegmentFileName(name);
    if (file === null) continue;
    if (file.state !== "") return null;
    if (file.kind === LOG_SUFFIX) bases.push(file.baseOffset);
  }
  return bases.map((base, index) => ({
    endOffset: bases[index + 1] ?? END,
    sizeBytes: disk.fileSize(segmentPath(dir, base, LOG_SUFFIX)),
    isLast: index === bases.length - 1,
    newestMs: () => newestMs(disk, dir, base),
  }));
}

/** A clean stop leaves the largest timestamp in the last entry of the time index. */
function newestMs(disk: Disk, dir: string, base: Offset): TimestampMs {
  const file = disk.file(segmentPath(dir, base, TIME_INDEX_SUFFIX));
  try {
    const entry = new Uint8Array(TIME_ENTRY_BYTES);
    const at = file.size() - TIME_ENTRY_BYTES;
    const isWhole = at >= 0 && file.read(entry, 0, TIME_ENTRY_BYTES, at) === TIME_ENTRY_BYTES;
    const timestamp = isWhole ? readInt64(entry, 0) : -1;
    return timestamp >= 0 ? timestamp as TimestampMs : modifiedMs(disk, dir, base);
  } finally {
    file.close();
  }
}

function modifiedMs(disk: Disk, dir: string, base: Offset): TimestampMs {
  return disk.modifiedMs(segmentPath(dir, base, LOG_SUFFIX)) as TimestampMs;
}
