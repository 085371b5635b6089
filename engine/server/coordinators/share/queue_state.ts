import type { LeaderEpoch, Offset } from "../../../core/model/offsets.ts";
import type { Partition } from "../../../storage/partition/partition.ts";
import { isRefusal } from "./share_coordinator.ts";
import type { ReadState } from "./share_partition.ts";
import { UNINITIALIZED } from "./share_state.ts";
import type { ShareKey } from "./share_state.ts";
import type { Refusal } from "./share_state_shard.ts";
import type { ShareStates } from "./share_states.ts";

/**
 * After a power loss without fsync, or an unclean election, a queue's state can cover records that the log has lost.
 * New jobs get their offsets, and would count as finished. The leader epoch of the state's last writer shows that, so
 * this must run before the leader stores its own. Resolves to null if nothing is stored.
 */
export async function rewindToLog(
  states: ShareStates,
  key: ShareKey,
  partition: Partition,
): Promise<ReadState | Refusal | null> {
  const summary = await states.readSummary(key);
  if (isRefusal(summary)) return summary;
  if (summary === null || summary.startOffset === UNINITIALIZED) return null;
  const state = await states.read(key, UNINITIALIZED);
  const isOfEarlierLeader = summary.leaderEpoch >= 0 && summary.leaderEpoch < partition.leaderEpoch;
  if (isRefusal(state) || !isOfEarlierLeader || !partition.isLed) return state;
  const end = partition.endOffsetFor(summary.leaderEpoch as LeaderEpoch)?.endOffset ?? Infinity;
  if (state.startOffset <= end && state.spans.every(({ last }) => last < end)) return state;
  const startOffset = Math.min(state.startOffset, end) as Offset;
  return (await states.initialize(key, state.stateEpoch, startOffset)) ?? { ...state, startOffset, spans: [] };
}
