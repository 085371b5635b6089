import { NO_EPOCH } from "../../core/model/offsets.ts";
import type { MemberDirectory } from "../../storage/directory/log_directories.ts";
import { partitionDirectoryName } from "../../storage/log/directory_names.ts";
import { EPOCH_CHECKPOINT_FILE, parseEpochCheckpoint } from "../../storage/log/epoch_checkpoint.ts";

/**
 * The highest leader epoch of any replica, or -1 without replicas. A broker that has lost its metadata log reports it,
 * because the controller's log may be older than the lost one. Throws DiskFault.
 */
export function highestLeaderEpoch(members: readonly MemberDirectory[]): number {
  let highest: number = NO_EPOCH;
  for (const { directory, disk } of members) {
    for (const { partition, topic } of directory.partitions()) {
      const folder = `${directory.dir}/${partitionDirectoryName(topic, partition)}`;
      const epochs = parseEpochCheckpoint(disk.readAll(`${folder}/${EPOCH_CHECKPOINT_FILE}`) ?? new Uint8Array());
      highest = Math.max(highest, epochs.ok ? (epochs.value.at(-1)?.epoch ?? 0) : 0);
    }
  }
  return highest;
}
