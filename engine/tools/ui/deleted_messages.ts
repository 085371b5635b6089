import type { TopicImage } from "../../cluster/metadata/image.ts";
import { READ_TOPIC } from "../../server/security/needs.ts";
import { requestTurn } from "../../server/kafka/turns.ts";
import { EARLIEST } from "../client/offsets.ts";
import type { ApiRequest } from "./browser/api.ts";
import type { MessagePlace } from "./browser/message_api.ts";
import { offsetsOf } from "./leaders.ts";
import { erasuresFrom, fetchBatches } from "./records.ts";
import { topicFor, unheard } from "./request_context.ts";
import type { RequestContext } from "./request_context.ts";

/** Returns those of the listed messages that a leader confirms to be purged, expired or erased. */
export async function findDeleted(context: RequestContext, request: ApiRequest<"deleted">): Promise<MessagePlace[]> {
  const topic = topicFor(context, READ_TOPIC, request.topic);
  const listed = [...Map.groupBy(request.places, ({ partition }) => partition)];
  const partitions = listed.map(([partition]) => ({ topic: topic.name, partition }));
  const starts = await offsetsOf(context, partitions, EARLIEST);
  const deleted: MessagePlace[] = [];
  for (const [at, [, places]] of listed.entries()) {
    const start = starts[at];
    if (start === null) continue;
    deleted.push(...places.filter(({ offset }) => offset < start));
    const kept = places.filter(({ offset }) => offset >= start);
    deleted.push(...((await erasedAmong(context, topic, kept).catch(unheard)) ?? []));
  }
  return deleted;
}

/** Reads each batch once. The places are of one partition. */
async function erasedAmong(
  context: RequestContext,
  topic: TopicImage,
  places: readonly MessagePlace[],
): Promise<MessagePlace[]> {
  if (places.length === 0 || (await erasuresFrom(context, topic, places[0])) === null) return [];
  const erased: MessagePlace[] = [];
  let shown = new Set<number>();
  let readTo = 0;
  for (const place of places.toSorted((one, other) => one.offset - other.offset)) {
    if (place.offset >= readTo) {
      const batches = await fetchBatches(context, { ...place, topic, bytesMax: 1, committed: false });
      const batch = batches.find(({ to }) => to > place.offset);
      if (batch === undefined) break;
      shown = new Set(await requestTurn(context.clock).map(await batch.open(), ({ offset }) => offset));
      readTo = batch.to;
    }
    if (!shown.has(place.offset)) erased.push(place);
  }
  return erased;
}
