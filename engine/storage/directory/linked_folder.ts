import type { Uuid } from "../../core/base/uuid.ts";
import { DiskFault } from "../../core/model/errors.ts";
import type { Disk } from "../../io/disk.ts";
import type { ListedSegment, SegmentList } from "../log/linked_files.ts";
import { writeRemoteStart } from "../log/remote_start.ts";
import {
  LOG_SUFFIX,
  OFFSET_INDEX_SUFFIX,
  SNAPSHOT_SUFFIX,
  TIME_INDEX_SUFFIX,
  TXN_INDEX_SUFFIX,
  segmentPath,
} from "../segment/segment_names.ts";
import { copyFile } from "./kept_segments.ts";

/** A folder of another broker's running log, and what that broker says it has. */
export interface LinkSource extends SegmentList {
  readonly dir: string;
}

/**
 * Makes the durable folder `to` with the source's records. The log files are links. The small files are copies, because
 * a recovery rewrites them in place. Rejects with a DiskFault, also if the source is not as listed, or is on another
 * file system. `checkWanted` throws to cancel.
 */
export async function linkFolder(
  disk: Disk,
  source: LinkSource,
  to: string,
  topicId: Uuid,
  checkWanted: () => void,
): Promise<void> {
  const { dir, endOffset, epochs, logStartOffset, segments } = source;
  await writeRemoteStart(disk, to, topicId, { logStartOffset, localStartOffset: endOffset, epochs, producers: null });
  await copyFile(disk, segmentPath(dir, endOffset, SNAPSHOT_SUFFIX), segmentPath(to, endOffset, SNAPSHOT_SUFFIX));
  for (const segment of segments) {
    checkWanted();
    await linkSegment(disk, segment, dir, to);
  }
  await disk.syncDirectoryLater(to);
}

async function linkSegment(disk: Disk, segment: ListedSegment, from: string, to: string): Promise<void> {
  const { baseOffset, hasTxnIndex, identity, sizeBytes } = segment;
  const original = segmentPath(from, baseOffset, LOG_SUFFIX);
  const link = segmentPath(to, baseOffset, LOG_SUFFIX);
  await disk.linkLater!(original, link);
  const suffixes = [
    OFFSET_INDEX_SUFFIX,
    TIME_INDEX_SUFFIX,
    ...(hasTxnIndex ? ([TXN_INDEX_SUFFIX] as const) : []),
  ] as const;
  for (const suffix of suffixes) {
    await copyFile(disk, segmentPath(from, baseOffset, suffix), segmentPath(to, baseOffset, suffix));
  }
  // A compaction or repair removes the log file before it puts new indexes in place, so this also vouches for them.
  const identities = [await disk.identityLater(link), await disk.identityLater(original)];
  if (identities.some((each) => each !== identity) || (await disk.statSoon(link))?.sizeBytes !== sizeBytes) {
    throw new DiskFault("link", original, "ESTALE");
  }
  // The other broker may have these bytes only in its journal and the page cache.
  const file = disk.file(link);
  try {
    await file.sync();
  } finally {
    file.close();
  }
}
