/** The leader of a metadata partition deletes the remote segments of topics that are gone. */
import type { Uuid } from "../../core/base/uuid.ts";
import { ErrorCode } from "../../core/model/error_code.ts";
import { REMOTE_METADATA_TOPIC } from "../../core/model/topic_name.ts";
import { metadataRequest, metadataResponse } from "../../core/wire/api/03_metadata.ts";
import type { Catalog } from "./catalog.ts";
import type { SegmentList } from "./segment_list.ts";
import type { TierContext } from "./tier_context.ts";
import { deleteSegments } from "./upload.ts";

/** `seen`: tiered topics that this node's metadata has had. Tries all, then rejects with the first error. */
export async function sweepDeletedTopics(
  context: TierContext,
  catalog: Catalog,
  seen: ReadonlySet<Uuid>,
): Promise<void> {
  const { host } = context;
  const topic = host.image.topic(REMOTE_METADATA_TOPIC);
  const failures: unknown[] = [];
  for (const [index, { leader }] of topic?.partitions.entries() ?? []) {
    if (host.peers !== null && leader !== host.nodeId) continue;
    const lists = await catalog
      .refreshAll(topic!, index)
      .catch((error: unknown) => void failures.push(error));
    for (const [key, list] of [...(lists ?? [])]) {
      if (host.image.topicById(list.partition.topicId) !== undefined) continue;
      if (list.all.length === 0) lists!.delete(key);
      else await sweep(context, catalog, list, seen).catch((error: unknown) => failures.push(error));
    }
  }
  if (failures.length > 0) throw failures[0];
}

async function sweep(
  context: TierContext,
  catalog: Catalog,
  list: SegmentList,
  seen: ReadonlySet<Uuid>,
): Promise<void> {
  const { copying, partition } = list;
  const all = list.all.filter((segment) => !copying.has(segment.id) || catalog.isStale(segment));
  if (all.length === 0) return;
  if (!seen.has(partition.topicId) && !(await isDeleted(context, partition.topicId, all.at(-1)!.brokerId)))
    return;
  await deleteSegments(context, catalog, partition, all);
  const fields = { topic: partition.topic, partition: partition.index, segments: all.length };
  context.logger.info("remote segments of a deleted topic were deleted", fields);
}

/** This node may not have heard of the topic yet. A broker that has copied a segment of it has. */
async function isDeleted({ host }: TierContext, topicId: Uuid, copierId: number): Promise<boolean> {
  if (host.peers === null || copierId === host.nodeId || !host.image.brokers.has(copierId)) return true;
  const request = { topics: [{ topicId, name: null }], allowAutoTopicCreation: false };
  const { topics } = await host.peers.call(
    copierId,
    { request: metadataRequest, response: metadataResponse },
    request,
    "",
  );
  return topics[0]?.errorCode === ErrorCode.UNKNOWN_TOPIC_ID;
}
