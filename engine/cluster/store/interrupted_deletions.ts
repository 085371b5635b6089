import type { Uuid } from "../../core/base/uuid.ts";
import type { DiskLookup } from "../../io/disk.ts";
import { scans } from "../../io/scans.ts";
import { readRaftBatches } from "../metadata/log/metadata_batch.ts";
import { RaftBatchError } from "../raft/log/raft_batch.ts";
import { listLogFiles } from "../raft/snapshots/find_snapshot.ts";

/**
 * The topics that the previous run of a single node deleted, as far as its metadata log still tells. Each run begins
 * with a registration, and the current one must have written its own. Throws DiskFault.
 */
export function deletedByLastRun(disk: DiskLookup, metadataDir: string): ReadonlySet<Uuid> {
  let previous = new Set<Uuid>();
  let current = new Set<Uuid>();
  try {
    for (const name of listLogFiles(disk, metadataDir).logs) {
      const bytes = disk.readAll(`${metadataDir}/${name}`) ?? new Uint8Array();
      for (const { records } of readRaftBatches(bytes, scans().crc32c)) {
        for (const record of records) {
          if (record.kind === "removeTopic") current.add(record.value.topicId);
          if (record.kind !== "registerBroker") continue;
          previous = current;
          current = new Set();
        }
      }
    }
  } catch (error) {
    // The last segment can end in preallocated zeros.
    if (!(error instanceof RaftBatchError)) throw error;
  }
  return previous;
}
