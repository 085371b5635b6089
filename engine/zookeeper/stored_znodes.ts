/** The znodes as files, for tools that work without a quorum. Errors: DataDirectoryError, DiskFault. */
import { findSnapshot } from "../cluster/raft/find_snapshot.ts";
import { RaftBatchError } from "../cluster/raft/raft_batch.ts";
import { batchesOfSource, snapshotFileName } from "../cluster/raft/snapshot_file.ts";
import type { SnapshotId } from "../cluster/raft/snapshot_file.ts";
import { batchesIn } from "../core/model/batch_run.ts";
import type { LeaderEpoch, Offset, TimestampMs } from "../core/model/offsets.ts";
import { lastOffsetOf, maxTimestampOf } from "../core/model/record_batch.ts";
import type { Disk } from "../io/disk.ts";
import { scans } from "../io/scans.ts";
import { snapshotRecords } from "./quorum/snapshot_records.ts";
import { ZnodeState } from "./quorum/znode_state.ts";
import type { Tree } from "./tree/tree.ts";

/** zoo.cfg names no cluster, so the directories of `millrace zookeeper` all have this id. */
export const ENSEMBLE_ID = "ZooKeeperOnMillraceAAA";

/** Clients refuse a server that is behind their zxid, and other servers must give way to the new history. */
const ZXIDS_SKIPPED = 2 ** 32;
const EPOCHS_SKIPPED = 1000;

/** With the end of the log, which may not be committed. Also beside a running server. */
export function readZnodes(disk: Disk, folder: string): ZnodeState {
  const state = new ZnodeState();
  const { logs, snapshot } = findSnapshot(disk, folder, (bytes, id) => state.prepare(bytes, id));
  snapshot?.();
  for (const name of logs) {
    try {
      replay(state, disk.readAll(`${folder}/${name}`) ?? new Uint8Array(0));
    } catch (error) {
      if (!(error instanceof RaftBatchError) || name !== logs.at(-1)) throw error; // a torn write
    }
  }
  return state;
}

/** Applies the batches that the state lacks. False: it has stopped at one that is later than `untilMs`. */
export function replay(state: ZnodeState, bytes: Uint8Array, untilMs = Infinity): boolean {
  for (const { end, start } of batchesIn(bytes, 0, bytes.length)) {
    if (lastOffsetOf(bytes, start) < state.zxid) continue;
    if (maxTimestampOf(bytes, start) > untilMs) return false;
    state.apply([bytes.subarray(start, end)]);
  }
  return true;
}

/** Begins a new history with the tree of `state`: without its sessions and voters. It changes that tree. */
export function writeFreshStart(disk: Disk, folder: string, state: ZnodeState, nowMs: TimestampMs): void {
  const { position, sessions, tree } = state;
  // By the time, so that a second restore of one backup is ahead of the first.
  const endOffset = Math.max(state.zxid + ZXIDS_SKIPPED, Math.floor(nowMs) * 1000) as Offset;
  for (const session of sessions.keys()) tree.deleteEphemerals(session, endOffset);
  writeTree(
    disk,
    folder,
    tree,
    { endOffset, epoch: (position.epoch + EPOCHS_SKIPPED) as LeaderEpoch },
    nowMs,
  );
}

/** As a snapshot. The next start drops a log that ends below it. */
export function writeTree(disk: Disk, folder: string, tree: Tree, id: SnapshotId, nowMs: TimestampMs): void {
  const position = { offset: (id.endOffset - 1) as Offset, epoch: id.epoch, timestamp: nowMs };
  const source = { position, controls: [], frames: () => snapshotRecords({ tree, sessions: new Map() }) };
  const bytes = Buffer.concat([...batchesOfSource(source, nowMs, scans().crc32c)]);
  disk.replaceFile(`${folder}/${snapshotFileName(id)}`, bytes);
}
