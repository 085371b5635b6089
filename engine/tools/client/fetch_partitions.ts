/** One Fetch request without a session, and the validation of what it returns. */
import type { Client } from "../../cluster/client/client.ts";
import type { TopicPlace } from "../../cluster/client/cluster.ts";
import { findErrorMessage } from "../../cluster/client/error_message.ts";
import { AbortedProducers } from "../../core/model/aborted_producers.ts";
import { UNPACKED_BYTES_MAX, batchesIn } from "../../core/model/batch_run.ts";
import type { BatchSpan } from "../../core/model/batch_run.ts";
import { CompressionError } from "../../core/model/compression.ts";
import type { Codecs } from "../../core/model/compression.ts";
import { ErrorCode } from "../../core/model/error_code.ts";
import { KafkaError } from "../../core/model/errors.ts";
import * as batch from "../../core/model/record_batch.ts";
import { RecordsError } from "../../core/model/records.ts";
import type { Crc32c } from "../../core/model/records.ts";
import { fetchRequest, fetchResponse } from "../../core/wire/api/01_fetch.ts";
import type { ValueOf } from "../../core/wire/schema.ts";
import { startsLegacy, upgradedRun } from "../../io/codecs/legacy_upgrade.ts";
import { FinalError } from "./operations.ts";

type PartitionResponse = ValueOf<typeof fetchResponse>["responses"][number]["partitions"][number];

export interface FetchWish {
  readonly topic: Pick<TopicPlace, "id" | "name">;
  readonly partition: number;
  readonly from: number;
}

export interface FetchOptions {
  readonly codecs: Codecs;
  readonly crc32c: Crc32c;
  /** Leaves out what aborted transactions wrote, and what open ones may still abort. */
  readonly committedOnly: boolean;
  readonly waitMs: number;
  readonly partitionBytes: number;
  /** For batches in a format older than Kafka 0.11, which are converted at once. */
  readonly unpackedBytesMax?: number;
}

/** -1 if the response leaves the partition out. */
interface PartitionOffsets {
  readonly startOffset: number;
  readonly stableOffset: number;
  readonly highWatermark: number;
}

/** The batches of one partition, unchecked. */
export interface FetchedBytes extends PartitionOffsets {
  readonly bytes: Uint8Array;
  readonly aborted: AbortedProducers;
  readonly isThrottled: boolean;
}

/** The whole batches of one partition in [from, next). The first may begin before `from`. */
export interface FetchedRun extends FetchWish, PartitionOffsets {
  readonly bytes: Uint8Array;
  /** Without aborted batches. */
  readonly spans: readonly BatchSpan[];
  /** Where each stretch of markers and aborted batches begins and ends. */
  readonly gaps: readonly { readonly from: number; readonly to: number }[];
  readonly next: number;
}

const RESPONSE_BYTES_MAX = 16 << 20;
const NO_BYTES = new Uint8Array(0);

/** Resolves to a run or an error for each wish. Rejects with ConnectionLost, or KafkaError if all are refused. */
export async function fetchPartitions(
  client: Client,
  wishes: readonly FetchWish[],
  options: FetchOptions,
): Promise<(FetchedRun | KafkaError)[]> {
  const fetched = await fetchBytes(client, wishes, options);
  return fetched.map((each, at) => (each instanceof KafkaError ? each : runOf(wishes[at]!, each, options.crc32c)));
}

/** Like `fetchPartitions`, for a caller that checks each batch itself. */
export async function fetchBytes(
  client: Client,
  wishes: readonly FetchWish[],
  options: FetchOptions,
): Promise<(FetchedBytes | KafkaError)[]> {
  const topics = Array.from(
    Map.groupBy(wishes, ({ topic }) => topic),
    ([{ id, name }, ofTopic]) => ({
      topic: name,
      topicId: id,
      partitions: ofTopic.map(({ from, partition }) => ({
        partition,
        fetchOffset: from,
        partitionMaxBytes: options.partitionBytes,
      })),
    }),
  );
  const response = await client.call(
    { request: fetchRequest, response: fetchResponse },
    {
      maxWaitMs: Math.max(0, Math.ceil(options.waitMs)),
      minBytes: 1,
      maxBytes: RESPONSE_BYTES_MAX,
      isolationLevel: Number(options.committedOnly),
      topics,
      forgottenTopicsData: [],
    },
  );
  if (response.errorCode !== ErrorCode.NONE) throw refusal(response.errorCode, "fetch");
  const found = new Map<string, PartitionResponse>();
  for (const { partitions, topic, topicId } of response.responses) {
    for (const each of partitions) found.set(`${topic || topicId} ${each.partitionIndex}`, each);
  }
  return Array.fromAsync(wishes, (wish) => {
    const { id, name } = wish.topic;
    const own = found.get(`${id} ${wish.partition}`) ?? found.get(`${name} ${wish.partition}`);
    return bytesOf(wish, own, response.throttleTimeMs > 0, options).catch((error: unknown) => {
      if (error instanceof RecordsError || error instanceof CompressionError) return damaged(wish, wish.from, error);
      throw error;
    });
  });
}

export function damaged({ partition, topic }: FetchWish, offset: number, cause: Error | string): KafkaError {
  const reason = typeof cause === "string" ? cause : cause.message;
  const text = `${topic.name} ${partition}: the batch at offset ${offset} arrived damaged: ${reason}`;
  return new FinalError(ErrorCode.CORRUPT_MESSAGE, text, typeof cause === "string" ? undefined : cause);
}

async function bytesOf(
  wish: FetchWish,
  response: PartitionResponse | undefined,
  isThrottled: boolean,
  { codecs, crc32c, unpackedBytesMax = UNPACKED_BYTES_MAX }: FetchOptions,
): Promise<FetchedBytes | KafkaError> {
  const { errorCode = 0, highWatermark = -1, lastStableOffset = -1, logStartOffset = -1 } = response ?? {};
  if (errorCode !== ErrorCode.NONE) return refusal(errorCode, `${wish.topic.name} ${wish.partition} at ${wish.from}`);
  const stored = response?.records ?? NO_BYTES;
  const bytes = startsLegacy(stored) ? (await upgradedRun(stored, { codecs, crc32c, unpackedBytesMax })).bytes : stored;
  const aborted = new AbortedProducers(response?.abortedTransactions ?? []);
  return { bytes, aborted, isThrottled, startOffset: logStartOffset, stableOffset: lastStableOffset, highWatermark };
}

/** For the records of a ShareFetch, whose acquired ranges leave out what was aborted. */
export function shareRunOf(wish: FetchWish, bytes: Uint8Array, crc32c: Crc32c): FetchedRun | KafkaError {
  const offsets = { startOffset: -1, stableOffset: -1, highWatermark: -1 };
  return runOf(wish, { ...offsets, bytes, aborted: new AbortedProducers([]), isThrottled: false }, crc32c);
}

function runOf(wish: FetchWish, fetched: FetchedBytes, crc32c: Crc32c): FetchedRun | KafkaError {
  const { aborted, bytes } = fetched;
  const spans = [] as BatchSpan[];
  const gaps = [] as { from: number; to: number }[];
  let next = wish.from;
  for (const span of batchesIn(bytes, 0, bytes.length)) {
    const { end, start } = span;
    if (crc32c(bytes, start + batch.ATTRIBUTES_AT, end) !== batch.crcOf(bytes, start)) {
      // The batches before it are delivered first.
      if (next > wish.from) break;
      return damaged(wish, next, "its CRC does not match");
    }
    const from = batch.baseOffsetOf(bytes, start);
    const to = batch.nextOffsetOf(bytes, start);
    const isAborted = aborted.covers(bytes, span);
    if (!isAborted) spans.push(span);
    if (isAborted || (batch.attributesOf(bytes, start) & batch.CONTROL_BIT) !== 0) {
      if (gaps.at(-1)?.to === from) gaps.at(-1)!.to = to;
      else gaps.push({ from, to });
    }
    next = Math.max(next, to);
  }
  return { ...wish, ...fetched, spans, gaps, next };
}

function refusal(code: number, what: string): KafkaError {
  return new KafkaError(code as ErrorCode, `${what}: ${findErrorMessage(code)}`);
}
