import { readInt16 } from "../../core/base/int64.ts";
import { ZERO_UUID } from "../../core/base/uuid.ts";
import { decode } from "../../core/wire/codec.ts";
import {
  consumerProtocolAssignment,
  consumerProtocolSubscription,
} from "../../core/wire/records/consumer_protocol.ts";
import * as groups from "../../core/wire/records/group_records.ts";
import * as shares from "../../core/wire/records/share_group_records.ts";
import * as streams from "../../core/wire/records/streams_group_records.ts";
import * as transactions from "../../core/wire/records/transaction_records.ts";
import type { Field, Fields, Message } from "../../core/wire/schema.ts";
import { includesVersion, parseVersions } from "../../core/wire/version_range.ts";

/** Key and value of a record in words; null: there is none to show. */
export interface DecodedRecord {
  readonly key: string | null;
  readonly value: string | null;
}

export type RecordDecoder = (key: Uint8Array, value: Uint8Array | null) => DecodedRecord;

interface Pair {
  key?: Message;
  value?: Message;
}

const PREFIX_BYTES = 2;
const KEY_VERSION = 0;
/** What consumers of a classic group put into the bytes of their members. */
const CONSUMERS = "consumer";

/** Records of `__consumer_offsets` (all kinds of groups), in the JSON of kafka-dump-log. */
export function offsetsDecoder(): RecordDecoder {
  const { shareSnapshotKey, shareSnapshotValue, shareUpdateKey, shareUpdateValue, ...members } = shares;
  return decoderOf([...messagesOf(groups), ...messagesOf(members), ...messagesOf(streams)]);
}

/** Records of `__transaction_state`. */
export function transactionsDecoder(): RecordDecoder {
  return decoderOf(messagesOf(transactions));
}

/** Records of `__share_group_state`. */
export function shareStateDecoder(): RecordDecoder {
  const { shareSnapshotKey, shareSnapshotValue, shareUpdateKey, shareUpdateValue } = shares;
  return decoderOf([shareSnapshotKey, shareSnapshotValue, shareUpdateKey, shareUpdateValue] as Message[]);
}

function messagesOf(declared: object): Message[] {
  return Object.values(declared) as Message[];
}

/** Throws WireError for a record that is damaged. */
function decoderOf(messages: readonly Message[]): RecordDecoder {
  const pairs = new Map<number, Pair>();
  for (const message of messages) {
    const pair = pairs.get(message.apiKey) ?? {};
    pairs.set(message.apiKey, pair);
    if (message.name.endsWith("Key")) pair.key = message;
    else pair.value = message;
  }
  return (key, value) => {
    const type = key.length < PREFIX_BYTES ? -1 : readInt16(key, 0);
    const pair = pairs.get(type);
    if (pair?.key === undefined || pair.value === undefined) {
      return { key: `Unknown record type ${type}, skipping.`, value: null };
    }
    const named = messageJson(pair.key, KEY_VERSION, key.subarray(PREFIX_BYTES));
    const keyText = textOf({ type: String(type), data: named });
    if (value === null) return { key: keyText, value: "<DELETE>" };
    const version = readInt16(value, 0);
    const data = messageJson(pair.value, version, value.subarray(PREFIX_BYTES));
    if (pair.value === (groups.groupMetadataValue as Message)) unfoldMembers(data);
    return { key: keyText, value: textOf({ version: String(version), data }) };
  };
}

type JsonObject = Record<string, unknown>;

/** As Kafka puts messages into JSON: without fields of other versions, and tagged ones at their default. */
function messageJson(message: Message, version: number, bytes: Uint8Array): JsonObject {
  return fieldsJson(message.fields, version, decode(message, version, bytes) as JsonObject);
}

function fieldsJson(fields: Fields, version: number, values: JsonObject): JsonObject {
  const json: JsonObject = {};
  for (const [name, field] of Object.entries(fields)) {
    const { default: absent, tag, versions } = field.options;
    if (versions !== undefined && !includesVersion(parseVersions(versions), version)) continue;
    const value = values[name];
    if (tag !== undefined && isDefault(value, absent)) continue;
    json[name] = fieldJson(field, version, value);
  }
  return json;
}

function isDefault(value: unknown, absent: unknown): boolean {
  if (absent !== undefined) return value === absent;
  const isEmpty = Array.isArray(value) && value.length === 0;
  return value === 0 || value === "" || value === ZERO_UUID || value === false || isEmpty;
}

function fieldJson(field: Field, version: number, value: unknown): unknown {
  if (value === null) return null;
  if (field.element !== null) {
    return (value as unknown[]).map((one) => fieldJson(field.element!, version, one));
  }
  return field.fields === null ? value : fieldsJson(field.fields, version, value as JsonObject);
}

/** Bytes that members of classic groups of consumers chose: what they say, where they can be read. */
function unfoldMembers(data: JsonObject): void {
  if (data["protocolType"] !== CONSUMERS) return;
  for (const member of data["members"] as JsonObject[]) {
    unfold(member, "subscription", consumerProtocolSubscription as Message);
    unfold(member, "assignment", consumerProtocolAssignment as Message);
  }
}

function unfold(member: JsonObject, name: string, message: Message): void {
  const bytes = member[name] as Uint8Array;
  try {
    const version = Math.min(readInt16(bytes, 0), message.versions.last);
    member[name] = messageJson(message, version, bytes.subarray(PREFIX_BYTES));
  } catch {
    // Another client's own bytes: they stay as they are.
  }
}

function textOf(json: unknown): string {
  return JSON.stringify(json, (_name, field: unknown) =>
    field instanceof Uint8Array ? field.toBase64() : field,
  );
}
