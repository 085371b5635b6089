/** The znodes as files, for tools that work without a quorum. Errors: DataDirectoryError, DiskFault. */
import { finishNow } from "../core/base/steps.ts";
import { readCommitMark } from "../cluster/raft/log/commit_mark.ts";
import { findSnapshot } from "../cluster/raft/snapshots/find_snapshot.ts";
import { lossIn, scanSegments, validBatchesIn } from "../cluster/raft/log/log_damage.ts";
import { writeSeed } from "../cluster/raft/seed.ts";
import type { SnapshotId, SnapshotSource } from "../cluster/raft/snapshots/snapshot_file.ts";
import { batchesIn } from "../core/model/batch_run.ts";
import type { LeaderEpoch, Offset, TimestampMs } from "../core/model/offsets.ts";
import { baseOffsetOf, lastOffsetOf, maxTimestampOf } from "../core/model/record_batch.ts";
import type { Disk } from "../io/disk.ts";
import { scans } from "../io/scans.ts";
import { snapshotRecords } from "./quorum/snapshot_records.ts";
import { ZnodeState } from "./quorum/znode_state.ts";
import type { Tree } from "./tree/tree.ts";

/** zoo.cfg names no cluster, so the directories of `millrace zookeeper` all have this id. */
export const ENSEMBLE_ID = "ZooKeeperOnMillraceAAA";

/** Clients refuse a server that is behind their zxid. */
const ZXIDS_SKIPPED = 2 ** 32;
const EPOCHS_SKIPPED = 1000;

export interface StoredZnodes {
  readonly state: ZnodeState;
  /** Which committed records the state lacks, or null. */
  readonly loss: string | null;
}

/** Reads the whole log, committed or not, as far as it is intact. Safe while a server is running. */
export function readZnodes(disk: Disk, folder: string): StoredZnodes {
  const state = new ZnodeState();
  const committedOffset = readCommitMark(disk, folder);
  const { logs, snapshot } = findSnapshot(disk, folder, (bytes, id) => finishNow(state.prepare(bytes, id)));
  snapshot?.();
  for (const name of logs) {
    // Damage below the snapshot costs nothing.
    for (const batch of validBatchesIn(disk.readAll(`${folder}/${name}`) ?? new Uint8Array(0))) {
      if (baseOffsetOf(batch, 0) === state.zxid) state.apply([batch]);
    }
  }
  const evidence = { committedOffset, snapshotOffset: state.zxid, runEnd: "unknown" as const };
  return { state, loss: lossIn(scanSegments(disk, folder), evidence) };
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
  // The offset is derived from the time, so that a second restore of a backup is ahead of the first.
  const endOffset = Math.max(state.zxid + ZXIDS_SKIPPED, Math.floor(nowMs) * 1000) as Offset;
  for (const session of sessions.keys()) tree.deleteEphemerals(session, endOffset);
  const id = { endOffset, epoch: (position.epoch + EPOCHS_SKIPPED) as LeaderEpoch };
  const origin = new TextEncoder().encode(JSON.stringify(position));
  writeSeed(disk, folder, treeSource(tree, id, nowMs), scans().crc32c(origin, 0, origin.length));
}

/** A snapshot of the tree, without sessions. */
export function treeSource(tree: Tree, id: SnapshotId, nowMs: TimestampMs): SnapshotSource {
  const position = { offset: (id.endOffset - 1) as Offset, epoch: id.epoch, timestamp: nowMs };
  return { position, controls: [], frames: () => snapshotRecords({ tree, sessions: new Map() }) };
}
