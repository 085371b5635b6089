/** Finds in the metadata log's files that a user has turned tiering off for a topic. */
import { batchesIn } from "../../../core/model/batch_run.ts";
import { lastOffsetOf } from "../../../core/model/record_batch.ts";
import { scans } from "../../../io/scans.ts";
import { METADATA_LOG_DIRECTORY } from "../../../storage/log/directory_names.ts";
import { ConfigResourceType } from "../../metadata/image.ts";
import { readRaftBatches } from "../../metadata/log/metadata_batch.ts";
import { listLogFiles } from "../../raft/snapshots/find_snapshot.ts";
import { RaftBatchError } from "../../raft/log/raft_batch.ts";
import { DELETE_ON_DISABLE, REMOTE_STORAGE, isTrue } from "../ownership/store_notes.ts";
import type { TopicNote } from "../ownership/store_notes.ts";
import type { TierHost } from "../tier_context.ts";

/**
 * Replays the config changes that the note does not reflect yet. Returns the offset of the one that turned tiering off
 * with remote.log.delete.on.disable=true, or null if there is none or tiering was turned on again. Throws DiskFault.
 */
export function disablingOffset(host: TierHost, { configs, name, tieredAt = -1 }: TopicNote): number | null {
  let deletes = isTrue(configs[DELETE_ON_DISABLE]);
  let found: number | null = null;
  try {
    for (const batch of batchesNaming(host, name, tieredAt)) {
      let isTiered: boolean | undefined;
      for (const { records } of readRaftBatches(batch, scans().crc32c)) {
        for (const { kind, value } of records) {
          // What came before belongs to a deleted topic with this name.
          if (kind === "topic" && value.name === name) [deletes, found] = [false, null];
          if (kind !== "config" || value.resourceType !== ConfigResourceType.TOPIC) continue;
          if (value.resourceName !== name) continue;
          if (value.name === DELETE_ON_DISABLE) deletes = isTrue(value.value);
          if (value.name === REMOTE_STORAGE) isTiered = isTrue(value.value);
        }
      }
      // The changes of one request are in one batch, in any order.
      if (isTiered === true) found = null;
      else if (isTiered === false && deletes) found = lastOffsetOf(batch, 0);
    }
  } catch (error) {
    if (error instanceof RaftBatchError) return null;
    throw error;
  }
  return found;
}

/** The batches between `afterOffset` and the host's image that may be about the topic. */
function* batchesNaming({ dir, environment, image }: TierHost, topic: string, afterOffset: number): Generator<Buffer> {
  const folder = `${dir}/${METADATA_LOG_DIRECTORY}`;
  for (const name of listLogFiles(environment.disk, folder).logs) {
    const bytes = Buffer.from(environment.disk.readAll(`${folder}/${name}`) ?? []);
    for (const { end, start } of batchesIn(bytes, 0, bytes.length)) {
      const offset = lastOffsetOf(bytes, start);
      if (offset <= afterOffset || offset > image.position.offset) continue;
      const batch = bytes.subarray(start, end);
      if (batch.includes(topic)) yield batch;
    }
  }
}
