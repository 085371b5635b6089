/** What the folder of a Raft log says about itself. Nothing here writes. */
import type { Offset } from "../../../core/model/offsets.ts";
import { baseOffsetOf } from "../../../core/model/record_batch.ts";
import type { Disk } from "../../../io/disk.ts";
import { readBallotFile } from "../election/ballot_box.ts";
import { latestVoterIds, mergeSpans, spansOfSnapshot } from "../history/history.ts";
import type { EpochSpan } from "../history/history.ts";
import { readHistoryFile } from "../history/history_file.ts";
import { scanSegments } from "./log_damage.ts";
import type { ScannedLog } from "../../../storage/log/verdict.ts";
import { LogOutline } from "./log_outline.ts";
import type { ReplicatedState } from "../replicated_state.ts";
import { dynamicVoterIds } from "../voters/voter_set.ts";

export interface StoredLog {
  readonly scanned: ScannedLog;
  readonly hasOddEpoch: boolean;
  /** The epochs of the snapshot and of the valid batches. */
  readonly spans: readonly EpochSpan[];
  /** The latest voters that these or the ballot name, committed or not. */
  readonly voterIds: readonly number[];
  /** The log decides who votes (kraft.version 1), and not the configuration. */
  readonly hasDynamicVoters: boolean;
}

/** `snapshot`: the one from which the log is replayed. Throws DataDirectoryError. */
export function readStoredLog(
  disk: Disk,
  folder: string,
  snapshot: Pick<ReplicatedState, "controls" | "position">,
  nodeId: number,
): StoredLog {
  const outline = new LogOutline();
  const id = { endOffset: (snapshot.position.offset + 1) as Offset, epoch: snapshot.position.epoch };
  const controls = [...snapshot.controls];
  const scanned = scanSegments(disk, folder, (bytes, at) => {
    const found = outline.add(bytes, at);
    if (baseOffsetOf(bytes, at) >= id.endOffset) controls.push(...found);
  });
  // A crash while a leader's snapshot is installed leaves the records that it replaces.
  const isReplaced = scanned.endOffset < id.endOffset || (outline.spans.at(-1)?.epoch ?? 0) < id.epoch;
  const ofLog = isReplaced ? [] : outline.spans;
  const dynamic = dynamicVoterIds(controls);
  const named = latestVoterIds(ofLog);
  const ofBallot = dynamic === null && named === null ? ballotVoterIds(disk, folder, nodeId) : [];
  return {
    scanned,
    hasOddEpoch: outline.hasOddEpoch,
    spans: mergeSpans(spansOfSnapshot(id, ofBallot), ofLog),
    voterIds: dynamic ?? named ?? ofBallot,
    hasDynamicVoters: dynamic !== null,
  };
}

/** The last resort: a voter's file repeats its configuration, and a broker's lists the nodes that it has seen. */
function ballotVoterIds(disk: Disk, folder: string, nodeId: number): readonly number[] {
  if (typeof readHistoryFile(disk, folder) === "object") return [];
  const voterIds = readBallotFile(disk, folder)?.currentVoters ?? [];
  return voterIds.includes(nodeId) ? voterIds : [];
}
