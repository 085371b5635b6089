/**
 * Deletes a key in every partition that has it. Otherwise an older record elsewhere would be the key's latest again
 * once compaction has removed the tombstone.
 */
import type { RecordInput } from "../../core/model/records.ts";
import { Turn } from "../../io/async/turn.ts";
import type { Clock } from "../../io/clock.ts";
import { SearchKey } from "../keys/index_part.ts";
import type { OpenPartition } from "../open_partition.ts";
import { owned } from "../owned_partition.ts";
import { planBatches } from "./batches.ts";
import type { Deletion, PlannedBatch } from "./write.ts";

/** The caller must hold back later writes to the topics. The results are numbered from `firstResult`. */
export async function tombstonesElsewhere(
  deletions: readonly Deletion[],
  firstResult: number,
  clock: Clock,
): Promise<PlannedBatch[]> {
  const records: { readonly target: OpenPartition; readonly input: RecordInput }[] = [];
  const turn = new Turn(clock);
  for (const { key, routed, timestamp, topic } of deletions) {
    const search = new SearchKey(key);
    // A merge by timestamp must yield it before a record that stores the key again in the same millisecond.
    const input = { key, value: null, timestamp: Math.max(0, timestamp - 1) };
    for (const target of topic.all) {
      if (target === routed) continue;
      target.requireServed();
      const location = await target.withIndex((index) => index.untilSettled(search));
      if (location?.isTombstone === false) records.push({ input, target });
    }
    if (turn.isOver) await turn.next();
  }
  return planBatches(records, owned, clock.wallMs()).map((batch) => ({
    ...batch,
    resultIndexes: batch.resultIndexes.map((index) => firstResult + index),
  }));
}
