import { finishNow } from "../../core/base/steps.ts";
import { parseSnapshotName } from "../../cluster/raft/snapshots/snapshot_file.ts";
import { ZnodeState } from "../../zookeeper/quorum/znode_state.ts";
import { replay } from "../../zookeeper/stored_znodes.ts";
import { batchChunksOf } from "./manifest.ts";
import type { SavedZnodes } from "./manifest.ts";
import type { Tools } from "./tools.ts";

/** Returns the znodes at `timeMs`, or the earliest saved state if that is later. Throws DataDirectoryError. */
export async function znodesAt(tools: Tools, saved: SavedZnodes, timeMs: number): Promise<ZnodeState> {
  const { repository } = tools;
  const state = new ZnodeState();
  const logStart = saved.segments[0]?.baseOffset ?? null;
  for (const file of saved.files.toReversed()) {
    const id = parseSnapshotName(file.name)!;
    if (id.endOffset < (logStart ?? 0)) break;
    finishNow(state.prepare(await repository.read(file), id))();
    if (state.position.timestamp <= timeMs) break;
  }
  const replayed = state.position.timestamp > timeMs && logStart === 0 ? new ZnodeState() : state;
  for (const chunk of batchChunksOf(saved)) {
    if (chunk.endOffset > replayed.zxid && !replay(replayed, await repository.read(chunk), timeMs)) break;
  }
  return replayed;
}
