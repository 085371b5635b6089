import { READ_TOPIC } from "../../server/security/needs.ts";
import type { TopicImage } from "../../cluster/metadata/image.ts";
import { batchesIn, packedRecordsOf } from "../../core/model/batch_run.ts";
import { ATTRIBUTES_AT, baseOffsetOf, crcOf, nextOffsetOf } from "../../core/model/record_batch.ts";
import { RecordsError, readRecords } from "../../core/model/records.ts";
import type { StoredRecord } from "../../core/model/records.ts";
import { Turn } from "../../io/async/turn.ts";
import { scans } from "../../io/scans.ts";
import { fetchBytes } from "../client/fetch_partitions.ts";
import type { Erasures } from "../../storage/erasure/erasures.ts";
import { pendingErasures, shownRecords } from "../../database/erasure/pending_erasures.ts";
import type { Decoding, Part } from "../client/registry/record_codec.ts";
import type { ApiRequest } from "./browser/api.ts";
import type { Decoding as ShownDecoding, MessagePlace, WholeMessage } from "./browser/message_api.ts";
import { lookUpKey } from "./key_lookup.ts";
import { MessageDecoder } from "./message_decoder.ts";
import { Refusal } from "./refusal.ts";
import { topicFor } from "./request_context.ts";
import type { RequestContext } from "./request_context.ts";
import { originOf } from "./subjects.ts";
import { erasureIdOf } from "../../cluster/metadata/configs/topic_configs.ts";
import { isTiered } from "../../cluster/metadata/configs/tiered_topics.ts";

/** This reader runs inside a broker, so its memory limit is lower than that of a standalone tool. */
const UNPACKED_BYTES_MAX = 32 * 1024 * 1024;
const SHOWN_BYTES_MAX = 8 * 1024 * 1024;
const HEADERS_MAX = 1_000;

export interface Reading {
  readonly topic: TopicImage;
  readonly partition: number;
  readonly offset: number;
  readonly bytesMax: number;
  readonly committed: boolean;
  /** Only the records of this key are wanted, and only those below `to`. */
  readonly only?: { readonly key: Uint8Array; readonly to: number } | null;
}

/** Offsets [from, to). */
export interface FetchedBatch {
  readonly from: number;
  readonly to: number;
  /** Decompresses off the event loop. The call or the iteration may throw CompressionError or RecordsError. */
  open(): Promise<Iterable<StoredRecord>>;
}

/** Each fetch waits up to remote.fetch.max.wait.ms. */
const REMOTE_FETCHES_MAX = 20;

/** Waits only for remote storage. The result is empty if the log has no records at or after the offset. */
export async function fetchBatches(context: RequestContext, reading: Reading, attempt = 1): Promise<FetchedBatch[]> {
  const { bytesMax, committed, offset, only = null, partition, topic } = reading;
  const client = await context.cluster.broker(topic.partitions[partition].leader);
  const tools = { codecs: context.broker.codecs, crc32c: scans().crc32c, unpackedBytesMax: UNPACKED_BYTES_MAX };
  const options = { ...tools, committedOnly: committed, waitMs: 0, partitionBytes: bytesMax };
  const erasures = await erasuresFrom(context, topic, reading);
  // The index has only committed records.
  const indexed =
    only !== null && committed ? await lookUpKey(client, { ...only, topic, partition, from: offset }) : null;
  if (indexed !== null) {
    return [{ from: offset, to: indexed.to, open: async () => shownRecords(indexed.records, erasures) }];
  }
  const [fetched] = await fetchBytes(client, [{ topic, partition, from: offset }], options);
  if (fetched instanceof Error) throw fetched;
  const { aborted, bytes } = fetched;
  if (bytes.length === 0) {
    if (fetched.isThrottled) throw new Refusal("busy", "this user is over a quota: retry in a moment");
    const end = committed ? fetched.stableOffset : fetched.highWatermark;
    if (offset >= end || !isTiered(context.broker.store.image, topic.name)) return [];
    if (attempt < REMOTE_FETCHES_MAX) return fetchBatches(context, reading, attempt + 1);
    throw new Refusal("busy", "these records are in remote storage, which does not respond: retry later");
  }
  return Array.from(batchesIn(bytes, 0, bytes.length), (span) => {
    const isHidden = aborted.covers(bytes, span);
    const open = async () => {
      const crc = tools.crc32c(bytes, span.start + ATTRIBUTES_AT, span.end);
      if (crc !== crcOf(bytes, span.start)) throw new RecordsError("its CRC does not match");
      const compressed = isHidden ? null : packedRecordsOf(bytes, span);
      if (compressed === null) return [];
      const decompressed = await tools.codecs.decompress(compressed.codec, compressed.bytes, UNPACKED_BYTES_MAX);
      return shownRecords(readRecords(bytes, span.start, decompressed), erasures);
    };
    return { from: baseOffsetOf(bytes, span.start), to: nextOffsetOf(bytes, span.start), open };
  });
}

/** Null if the topic has never had an erasure. Another leader may know of the first before this node does. */
export async function erasuresFrom(
  context: RequestContext,
  topic: TopicImage,
  { offset, partition }: MessagePlace,
): Promise<Erasures | null> {
  const { image, nodeId } = context.broker.store;
  const { leader } = topic.partitions[partition];
  if (leader === nodeId && erasureIdOf(image, topic.id) === null) return null;
  return pendingErasures(await context.cluster.broker(leader), { topic, partition, from: offset });
}

/** A batch that was read for a key has other keys too, unless it comes from the index. */
export function hasKey({ key }: StoredRecord, wanted: Uint8Array | null): boolean {
  return wanted === null || (key !== null && Buffer.compare(key, wanted) === 0);
}

export function sizeOf({ headers, key, value }: StoredRecord): number {
  const own = (key?.length ?? 0) + (value?.length ?? 0);
  return headers.reduce((sum, header) => sum + header.key.length + (header.value?.length ?? 0), own);
}

/** Checks that the user may read it. */
export async function recordAt(context: RequestContext, place: ApiRequest<"message">): Promise<StoredRecord> {
  const { offset, partition } = place;
  const committed = place.committed ?? true;
  const topic = topicFor(context, READ_TOPIC, place.topic, partition);
  const batches = await fetchBatches(context, { topic, partition, offset, bytesMax: 1, committed });
  const turn = new Turn(context.clock);
  for (const record of (await batches.find(({ to }) => to > offset)?.open()) ?? []) {
    if (turn.isOver) await turn.next();
    if (record.offset === offset) return record;
  }
  const kind = committed ? "committed message" : "message";
  throw new Refusal("missing", `partition ${partition} has no ${kind} at offset ${offset}`);
}

export async function wholeMessage(context: RequestContext, params: ApiRequest<"message">): Promise<WholeMessage> {
  const record = await recordAt(context, params);
  if (sizeOf(record) > SHOWN_BYTES_MAX) {
    throw new Refusal("bad", "the web UI opens messages of up to 8 MiB: read this one with `millrace consume`");
  }
  const coded = (bytes: Uint8Array | null) => (bytes === null ? null : Buffer.from(bytes).toString("base64"));
  const decoder = new MessageDecoder(context, params);
  const decoded = await decoder.decode(record);
  const shown = async (part: Part, decoding: NonNullable<Decoding>): Promise<ShownDecoding> => {
    if (!("json" in decoding && "id" in decoding.schema)) return decoding;
    const { id } = decoding.schema;
    const origin = await decoder.ask(() => originOf(context, id, `${params.topic}-${part}`));
    return { ...decoding, ...origin };
  };
  return {
    time: record.timestamp,
    key: coded(record.key),
    value: coded(record.value),
    headers: record.headers.slice(0, HEADERS_MAX).map(({ key, value }) => ({ key, value: coded(value) })),
    headerCount: record.headers.length,
    ...(decoded.key !== null && { keyDecoding: await shown("key", decoded.key) }),
    ...(decoded.value !== null && { valueDecoding: await shown("value", decoded.value) }),
  };
}
