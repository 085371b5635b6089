import type { Offset } from "../../core/model/offsets.ts";
import type { Disk } from "../../io/disk.ts";
import { scans } from "../../io/scans.ts";
import { COMMIT_MARK_FILE } from "../../storage/log/directory_names.ts";
import { NEW_REPLICA, formatHistoryFile, historyPath } from "./history/history_file.ts";
import { recordFilesIn, setAside } from "./log/set_aside.ts";
import { batchesOfSource, snapshotFileName } from "./snapshots/snapshot_file.ts";
import type { SnapshotSource } from "./snapshots/snapshot_file.ts";

/**
 * Begins a new history in `folder` with one snapshot. `seedSource`: see History. Returns where the folder's
 * earlier records were set aside, or null. After a crash in between, the caller can repeat it.
 * `voterIds`: the servers that have replicated the source, if this copy may lag behind theirs.
 */
export function writeSeed(
  disk: Disk,
  folder: string,
  source: SnapshotSource,
  seedSource: number,
  voterIds: readonly number[] = [],
): string | null {
  const { crc32c } = scans();
  const { epoch, offset, timestamp } = source.position;
  const id = { endOffset: (offset + 1) as Offset, epoch };
  const name = snapshotFileName(id);
  const bytes = Buffer.concat([...batchesOfSource(source, timestamp, crc32c)]);
  const span = { ...id, startOffset: 0, stamp: crc32c(bytes, 0, bytes.length), voterIds };
  const earlier = recordFilesIn(disk, folder).filter((each) => each !== name);
  disk.remove(`${folder}/${COMMIT_MARK_FILE}`);
  disk.replaceFile(historyPath(folder), formatHistoryFile({ ...NEW_REPLICA, committed: [span], seedSource }));
  disk.replaceFile(`${folder}/${name}`, bytes);
  return earlier.length === 0 ? null : setAside(disk, folder, earlier);
}
