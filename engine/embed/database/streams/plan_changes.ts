/** Turns erasures, expiries and closes into records, once it is their write's turn. */
import type { RecordInput } from "../../../core/model/records.ts";
import { KeyPrefix, SearchKey, bytesOf } from "../../../database/keys/index_part.ts";
import { ABORTED } from "../../../database/keys/own_entries.ts";
import { EXPIRY, STATE, companionKey, companionRecord } from "../../../storage/erasure/companions.ts";
import { erasureRecord } from "../../../storage/erasure/erasure_record.ts";
import type { PlacedRecord, StreamChange, Target } from "../backend.ts";

const TARGETS = new WeakMap<StreamChange, readonly Target[]>();

/** The partitions that its latest plan has a record for. */
export function plannedTargetsOf(change: StreamChange): readonly Target[] {
  return TARGETS.get(change) ?? [];
}

export async function planChanges(changes: readonly StreamChange[]): Promise<PlacedRecord[]> {
  return (await Promise.all(changes.map(planChange))).flat();
}

async function planChange(change: StreamChange): Promise<PlacedRecord[]> {
  const { action, key, target, topic } = change;
  // A server also tells of new partitions with it.
  const nowMs = await target.leaderTimeMs();
  const targets = await targetsOf(change);
  TARGETS.set(change, targets);
  const recordIn = async (each: Target): Promise<RecordInput> => {
    if (action.kind === "close") return companionRecord(key.bytes, STATE, { closed: true });
    const id = await topic.erasureId(each);
    if (action.kind === "expire") {
      const { after, at } = action;
      const partitions = change.isPinned ? undefined : topic.all.length;
      const time = after === undefined ? { at } : { at: nowMs + after, after };
      return companionRecord(key.bytes, EXPIRY, { id, ...time, partitions });
    }
    const scope = action.before === undefined ? {} : { before: action.before };
    return erasureRecord({ id, key: key.binary, ...(key instanceof KeyPrefix && { isPrefix: true }), ...scope });
  };
  return Promise.all(targets.map(async (each) => ({ target: each, input: await recordIn(each) })));
}

/** Another partitioner, or another partition count, may have put the key elsewhere than it is routed to. */
async function targetsOf(change: StreamChange): Promise<readonly Target[]> {
  const { action, isPinned, key, target: routed, topic } = change;
  const { all } = topic;
  if (isPinned) return [routed];
  if (all.length === 1 || key instanceof KeyPrefix) return all;
  const companions = action.kind === "erase" ? [STATE, EXPIRY, ABORTED] : [STATE, EXPIRY];
  const keys = [key, ...companions.map((name) => new SearchKey(bytesOf(companionKey(key.binary, name))))];
  const needsRecord = async (each: Target): Promise<boolean> =>
    (await Promise.all(keys.map((one) => each.holds(one)))).includes(true) ||
    (action.kind === "erase" && each !== routed && each.startOffset > 0 && each.hasDeletedTraces(key));
  const holds = await Promise.all(all.map(needsRecord));
  if (topic.all.length > all.length) return targetsOf(change);
  const holders = all.filter((_, at) => holds[at]);
  // A write that another process has in flight goes to the routed partition.
  const needsRouted = holders.length === 0 || action.kind !== "expire";
  return needsRouted && !holders.includes(routed) ? [...holders, routed] : holders;
}
