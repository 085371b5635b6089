import type { Uuid } from "../../../core/base/uuid.ts";
import type { DiskLookup } from "../../../io/disk.ts";
import { scans } from "../../../io/scans.ts";
import { LOG_SUFFIX, parseSegmentFileName } from "../../../storage/segment/segment_names.ts";
import { RaftBatchError } from "../../raft/log/raft_batch.ts";
import { readRaftBatches } from "./metadata_batch.ts";

/**
 * The ids of all topics, including deleted ones, that the log records before its first unreadable batch; null if the
 * whole log is readable. A torn write is indistinguishable from later damage.
 */
export function topicsBeforeDamage(disk: DiskLookup, metadataDir: string): ReadonlySet<Uuid> | null {
  const { crc32c } = scans();
  const topicIds = new Set<Uuid>();
  const isLog = (name: string) => name.endsWith(LOG_SUFFIX) && parseSegmentFileName(name) !== null;
  for (const name of disk.list(metadataDir).filter(isLog)) {
    const bytes = disk.readAll(`${metadataDir}/${name}`)!;
    let end = 0;
    try {
      for (const { records, sizeBytes } of readRaftBatches(bytes, crc32c)) {
        for (const record of records) if (record.kind === "topic") topicIds.add(record.value.topicId);
        end += sizeBytes;
      }
    } catch (error) {
      if (!(error instanceof RaftBatchError)) throw error;
      // Unused preallocated space is not damage.
      if (bytes.subarray(end).some((byte) => byte !== 0)) return topicIds;
    }
  }
  return null;
}
