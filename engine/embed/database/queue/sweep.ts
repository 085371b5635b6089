/** Frees what only finished jobs need. The evidence is the share group's start offset, below which all are finished. */
import { codecOf } from "../record_format.ts";
import { TopicHandle } from "../topic.ts";
import { Outcomes } from "./outcomes.ts";
import { joined, writeOf } from "./queue_topics.ts";
import type { QueueTopics } from "./queue_topics.ts";
import type { ShareLink } from "./share_link.ts";
import { Prefix, padded, parseTimedKey } from "../../../server/coordinators/share/stored_job.ts";

const ID_KEPT_MS = 86_400_000;
const IDS_MAX = 2_000;

/** Rejects with ConflictError if another process sweeps too. */
export async function sweep(topics: QueueTopics, openShares: () => Promise<ShareLink>): Promise<void> {
  const shares = await openShares();
  shares.routes.renewIfOld();
  for (const route of shares.routes.partitions) {
    const { logStartOffset, startOffset } = await shares.progress(route);
    // This comes first, because a full disk refuses tombstones.
    if (startOffset > logStartOffset) await topics.jobs.all[route.index]?.deleteBefore(startOffset);
    await new Outcomes(topics, route.index).sweep(startOffset);
  }
  await forgetIds(topics);
}

/** An ID is kept for a day after the queue has passed the time at which its job was due. */
async function forgetIds(topics: QueueTopics): Promise<void> {
  const addedBefore = (atMs: number, limit: number) =>
    Array.fromAsync(
      topics.entries({ prefix: Prefix.ADDED, before: Prefix.ADDED + padded(Math.max(0, atMs - ID_KEPT_MS)), limit }),
    );
  // One clock that is ahead deletes nothing.
  const nowMs = Math.min(topics.clock.earliestMs, topics.session.backend.machine.clock.wallMs());
  if ((await addedBefore(nowMs, 1)).length === 0) return;
  const dueMs = await topics.firstDueMs();
  const [oldest] = await Array.fromAsync(new TopicHandle(topics.jobs, codecOf("bytes")).read({ limit: 1 }));
  const passedMs = Math.min(nowMs, dueMs, oldest?.timestamp ?? Infinity);
  for (let old; (old = await addedBefore(passedMs, IDS_MAX)).length > 0;) {
    const ids = old.map(({ key }) => topics.put(Prefix.ID + parseTimedKey(key).name, null));
    await topics.session.writeInBackground(joined(topics.removal(old), writeOf(ids)));
  }
}
