/** Checks that a cluster serves a recovered topic up to the last offset in the object store. */
import type { Cluster } from "../../cluster/client/cluster.ts";
import { LATEST, listOffset } from "../../tools/client/offsets.ts";
import { topicToCome } from "../../tools/client/topic_wait.ts";
import { lastEpochOf } from "../../cluster/tier/catalog/remote_segment.ts";
import type { StoreNotes } from "../../cluster/tier/ownership/store_notes.ts";
import { lastSegments } from "../../cluster/tier/objects/stored_topics.ts";
import type { StoredTopic } from "../../cluster/tier/objects/stored_topics.ts";
import {
  offsetForLeaderEpochRequest,
  offsetForLeaderEpochResponse,
} from "../../core/wire/api/23_offset_for_leader_epoch.ts";
import { SystemClock } from "../../io/clock.ts";
import type { Terminal } from "../../tools/shell/command.ts";
import { Progress } from "../../tools/shell/progress.ts";

const END_OF_EPOCH = { request: offsetForLeaderEpochRequest, response: offsetForLeaderEpochResponse };
const CREATION_MS_MAX = 30_000;

/** Waits for each partition's leader, and describes the first partition that ends early. Rejects with KafkaError. */
export async function findShortPartition(
  cluster: Cluster,
  notes: StoreNotes,
  topic: StoredTopic,
  terminal: Terminal,
): Promise<string | null> {
  const { name } = topic.note;
  const clock = new SystemClock();
  const place = await topicToCome(cluster, name, clock, CREATION_MS_MAX);
  const last = await lastSegments(notes, topic);
  const progress = new Progress(name, terminal, clock);
  try {
    for (let partition = 0; partition < topic.note.partitions; partition++) {
      if (partition >= place.leaders.length) return `it lacks partition ${partition}`;
      progress.update(partition, topic.note.partitions, "partitions");
      const latest = await listOffset(cluster, place, partition, LATEST);
      const segment = last.get(partition);
      if (segment === undefined) continue;
      // Clients may have written since, in a later epoch.
      const partitions = [{ partition, leaderEpoch: lastEpochOf(segment) }];
      const leader = await cluster.broker(place.leaders[partition]!);
      const { endOffset } = (await leader.call(END_OF_EPOCH, { topics: [{ topic: name, partitions }] })).topics[0]!
        .partitions[0]!;
      const end = endOffset < 0 ? latest : endOffset;
      if (end < segment.nextOffset)
        return (
          `partition ${partition} was recovered up to offset ${end}, and the store now reaches ` +
          `${segment.nextOffset}`
        );
    }
    return null;
  } finally {
    progress.end();
  }
}
