/** Suggests columns from a topic's newest messages. */
import { CompressionError } from "../../core/model/compression.ts";
import { RecordsError } from "../../core/model/records.ts";
import type { StoredRecord } from "../../core/model/records.ts";
import { Turn } from "../../io/async/turn.ts";
import { READ_TOPIC } from "../../server/security/needs.ts";
import { EARLIEST, LATEST } from "../client/offsets.ts";
import type { ApiRequest } from "./browser/api.ts";
import type { TopicFields } from "./browser/message_api.ts";
import { RecordFields, parsePath } from "./field_paths.ts";
import { offsetsOf } from "./leaders.ts";
import { MessageDecoder } from "./message_decoder.ts";
import { fetchBatches } from "./records.ts";
import type { Reading } from "./records.ts";
import { topicFor, unheard } from "./request_context.ts";
import type { RequestContext } from "./request_context.ts";
import { placesOf } from "./topics.ts";

const PARTITIONS_CHECKED = 100;
const PARTITIONS_SAMPLED = 4;
const RECORDS_PER_PARTITION = 8;
const FETCH_BYTES = 64 * 1024;
const FIELDS_MAX = 200;
const EVENT_ATTRIBUTES = ["type", "source", "subject", "id", "time", "data"].map((name) => `event.${name}`);

export async function suggestFields(context: RequestContext, request: ApiRequest<"fields">): Promise<TopicFields> {
  const topic = topicFor(context, READ_TOPIC, request.topic);
  const places = placesOf(topic).slice(0, PARTITIONS_CHECKED);
  const [starts, ends] = await Promise.all([
    offsetsOf(context, places, EARLIEST),
    offsetsOf(context, places, LATEST, true),
  ]);
  const filled = places.filter((_, at) => (starts[at] ?? Infinity) < (ends[at] ?? 0)).slice(0, PARTITIONS_SAMPLED);
  const decoder = new MessageDecoder(context, request);
  const turn = new Turn(context.clock);
  /** The beginnings of each field's values. */
  const values = new Map<string, Set<string>>();
  let events = 0;
  let others = 0;
  for (const { partition } of filled) {
    const offset = Math.max(starts[partition]!, ends[partition]! - RECORDS_PER_PARTITION);
    const reading = { topic, partition, offset, bytesMax: FETCH_BYTES, committed: true };
    for (const record of (await sampleOf(context, reading).catch(unheard)) ?? []) {
      const fields = new RecordFields((await decoder.decode(record)).readable);
      const isEvent = fields.eventMode !== null;
      if (isEvent) events++;
      else if (record.value !== null) others++;
      for (const path of [...(isEvent ? EVENT_ATTRIBUTES : []), ...fields.paths()]) {
        if (turn.isOver) await turn.next();
        const value = values.has(path) || values.size < FIELDS_MAX ? fields.at(parsePath(path)) : null;
        if (value === null) continue;
        values.set(
          path,
          (values.get(path) ?? new Set<string>()).add(Buffer.from(value.subarray(0, 256)).toString("latin1")),
        );
      }
    }
  }
  const varies = (path: string): boolean => (values.get(path)?.size ?? 0) > 1;
  const envelope = ["event.type", ...["event.source", "event.subject"].filter(varies)];
  return {
    topicId: topic.id,
    fields: [...values.keys()].sort((one, other) => Number(varies(other)) - Number(varies(one))),
    columns: events === 0 ? ["key", "value"] : ["key", ...envelope, others === 0 ? "event.data" : "value"],
  };
}

async function sampleOf(context: RequestContext, reading: Reading): Promise<StoredRecord[]> {
  const records: StoredRecord[] = [];
  const turn = new Turn(context.clock);
  try {
    for (const batch of await fetchBatches(context, reading)) {
      for (const record of await batch.open()) {
        if (turn.isOver) await turn.next();
        if (record.offset >= reading.offset && records.push(record) === RECORDS_PER_PARTITION) return records;
      }
    }
  } catch (error) {
    // The list of messages reports a damaged batch.
    if (!(error instanceof RecordsError || error instanceof CompressionError)) throw error;
  }
  return records;
}
