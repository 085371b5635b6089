import type { Uuid } from "../../core/base/uuid.ts";
import { batchesIn } from "../../core/model/batch_run.ts";
import { lastOffsetOf } from "../../core/model/record_batch.ts";
import type { DiskLookup } from "../../io/disk.ts";
import { scans } from "../../io/scans.ts";
import { METADATA_LOG_DIRECTORY } from "../../storage/log/directory_names.ts";
import { listLogFiles } from "../raft/snapshots/find_snapshot.ts";
import { RaftBatchError } from "../raft/log/raft_batch.ts";
import { readRaftBatches } from "./log/metadata_batch.ts";

/** Which of `topicIds` the metadata log's files record as deleted, up to `lastOffset`. Throws DiskFault. */
export function removedTopics(disk: DiskLookup, dir: string, topicIds: readonly Uuid[], lastOffset: number): Set<Uuid> {
  const removed = new Set<Uuid>();
  const patterns = topicIds.map((id) => Buffer.from(id, "base64url"));
  const folder = `${dir}/${METADATA_LOG_DIRECTORY}`;
  for (const name of topicIds.length === 0 ? [] : listLogFiles(disk, folder).logs) {
    const bytes = Buffer.from(disk.readAll(`${folder}/${name}`) ?? []);
    if (!patterns.some((pattern) => bytes.includes(pattern))) continue;
    try {
      for (const { end, start } of batchesIn(bytes, 0, bytes.length)) {
        const batch = bytes.subarray(start, end);
        if (lastOffsetOf(batch, 0) > lastOffset || !patterns.some((pattern) => batch.includes(pattern))) continue;
        for (const { records } of readRaftBatches(batch, scans().crc32c)) {
          for (const record of records) if (record.kind === "removeTopic") removed.add(record.value.topicId);
        }
      }
    } catch (error) {
      if (!(error instanceof RaftBatchError)) throw error;
    }
  }
  return removed;
}
