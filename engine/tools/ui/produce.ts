import { ConnectionLost } from "../../cluster/client/connection_lost.ts";
import { partitionOfKey } from "../../cluster/client/partitioner.ts";
import { plainBatch } from "../../core/model/records.ts";
import type { RecordInput, StoredRecord } from "../../core/model/records.ts";
import { KafkaError } from "../../core/model/errors.ts";
import { crc32 } from "../../io/crypto/crc32.ts";
import { scans } from "../../io/scans.ts";
import { WRITE_TOPIC } from "../../server/security/needs.ts";
import { Refused, produceBatch } from "../client/producer.ts";
import { PARTS, framingOf, withEncoded, withoutSchemaHeader, writerOf } from "../client/registry/record_codec.ts";
import type { Part } from "../client/registry/record_codec.ts";
import type { RegisteredSchema } from "../client/registry/registry_client.ts";
import type { ApiResponse } from "./browser/api.ts";
import type { Encoding, NewMessage } from "./browser/message_api.ts";
import { recordAt } from "./records.ts";
import { Refusal, asBadRequest } from "./refusal.ts";
import { topicFor } from "./request_context.ts";
import type { RequestContext } from "./request_context.ts";
import { clientOf, schemaOfSubject } from "./subjects.ts";

const TIMEOUT_MS = 20_000;

export async function produce(context: RequestContext, params: NewMessage): Promise<ApiResponse<"produce">> {
  const { id, name, partitions } = topicFor(context, WRITE_TOPIC, params.topic, params.partition);
  const record = await recordOf(context, params);
  const { key = null } = record;
  const index =
    params.partition ??
    keyedPartition(key, params, partitions.length) ??
    context.broker.random.below(partitions.length);
  const records = plainBatch([record], context.clock.wallMs(), scans().crc32c);
  const client = await context.cluster.broker(partitions[index].leader);
  const route = { topic: { place: { id, name } }, index };
  const offset = await produceBatch(client, route, records, { timeoutMs: TIMEOUT_MS }).catch(withDoubt);
  return { partition: index, offset };
}

/** Only a refusal by the leader proves that nothing was written. */
function withDoubt(error: unknown): never {
  if (error instanceof Refused || !(error instanceof KafkaError || error instanceof ConnectionLost)) throw error;
  const advice = "It may have been written: look at the topic before you send it again.";
  throw new Refusal("away", `The leader did not confirm the message (${error.message}). ${advice}`);
}

/** Returns null if any partition will do, as it does for an empty key in librdkafka. */
function keyedPartition(key: Uint8Array | null, { partitioner }: NewMessage, count: number): number | null {
  if (key === null) return null;
  if (partitioner !== "crc32") return partitionOfKey(key, count);
  return key.length === 0 ? null : (crc32(key, 0, key.length) >>> 0) % count;
}

async function recordOf(context: RequestContext, params: NewMessage): Promise<RecordInput> {
  const original = await originalOf(context, params);
  const keeps = params.original?.keeps ?? [];
  const typedHeaders = params.headers.map(({ isBase64, key, value }) => ({
    key,
    value: bytesOf(`the header ${key}`, value, isBase64 === true),
  }));
  let record: RecordInput = { value: null, headers: keeps.includes("headers") ? original!.headers : typedHeaders };
  for (const part of PARTS) {
    const text = params[part];
    const encoding = params[`${part}Encoding`] ?? null;
    if (keeps.includes(part)) record = { ...record, [part]: original![part] };
    else if (text !== null && encoding !== null && encoding.kind !== "base64") {
      record = encoded(record, part, text, await schemaFor(context, encoding, original, part), encoding.message);
    } else {
      // A header that names the original's schema would make consumers misread plain text.
      const isStale = original !== null && encoding === null && keeps.includes("headers");
      record = {
        ...(isStale ? withoutSchemaHeader(record, part) : record),
        [part]: bytesOf(`the ${part}`, text, encoding !== null),
      };
    }
  }
  return record;
}

/** The broker copies what the user did not edit, so those bytes never pass through a text field. */
async function originalOf(context: RequestContext, { original }: NewMessage): Promise<StoredRecord | null> {
  if (original === undefined || original === null) return null;
  // The user has opened it, perhaps with "Include uncommitted".
  const record = await recordAt(context, { ...original, committed: false });
  if (record.timestamp === original.time) return record;
  throw new Refusal("conflict", "another message is at the original's offset now: open it again");
}

function schemaFor(
  context: RequestContext,
  { kind, subject, version }: Encoding,
  original: StoredRecord | null,
  part: Part,
): Promise<RegisteredSchema> {
  if (kind === "subject") return schemaOfSubject(context, subject, version);
  const framing = original === null ? null : framingOf(original, part);
  if (framing === null) throw new Refusal("bad", `there is no original ${part} with a schema`);
  return clientOf(context).schemaById(framing.schemaId);
}

function encoded(
  record: RecordInput,
  part: Part,
  json: string,
  schema: RegisteredSchema,
  message: string,
): RecordInput {
  try {
    return withEncoded(record, part, json, writerOf(schema, message === "" ? undefined : message));
  } catch (error) {
    return asBadRequest(error);
  }
}

function bytesOf(what: string, text: string | null, isBase64: boolean): Uint8Array | null {
  if (text === null) return null;
  if (!isBase64) return Buffer.from(text);
  const compact = text.replace(/\s/g, "").replace(/={1,2}$/, "");
  // Buffer would skip invalid characters in silence.
  if (/[^A-Za-z\d+/]/.test(compact) || compact.length % 4 === 1)
    throw new Refusal("bad", `${what} is not valid base64`);
  return Buffer.from(compact, "base64");
}
