/**
 * Deletes a key in every partition that has it. Otherwise an older record elsewhere would be the key's latest again
 * once compaction has removed the tombstone.
 */
import { Turn } from "../../io/async/turn.ts";
import type { Clock } from "../../io/clock.ts";
import { SearchKey } from "../keys/index_part.ts";
import { owned } from "../owned_partition.ts";
import type { Deletion, LateRecord } from "./write.ts";

/** The caller must hold back later writes to the topics. */
export async function tombstonesElsewhere(deletions: readonly Deletion[], clock: Clock): Promise<LateRecord[]> {
  const records: LateRecord[] = [];
  const turn = new Turn(clock);
  for (const { key, routed, timestamp, topic } of deletions) {
    const search = new SearchKey(key);
    // A merge by timestamp must yield it before a record that stores the key again in the same millisecond.
    const input = { key, value: null, timestamp: Math.max(0, timestamp - 1) };
    for (const target of topic.all) {
      if (target === routed) continue;
      target.requireServed();
      const location = await target.withIndex((index) => index.untilDecided(search));
      if (location?.isTombstone === false) records.push({ input, target: owned(target) });
    }
    if (turn.isOver) await turn.next();
  }
  return records;
}
