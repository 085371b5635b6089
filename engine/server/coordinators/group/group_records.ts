import { assert } from "../../../core/base/assert.ts";
import { readInt16 } from "../../../core/base/int64.ts";
import type { StateRecord } from "../runtime/state_machine.ts";
import { decode, encodePrefixed } from "../../../core/wire/codec.ts";
import * as declared from "../../../core/wire/records/group_records.ts";
import * as shares from "../../../core/wire/records/share_group_records.ts";
import * as streams from "../../../core/wire/records/streams_group_records.ts";
import type { Fields, InputOfFields, Message, ValueOf } from "../../../core/wire/schema.ts";
import { includesVersion } from "../../../core/wire/version_range.ts";
import { WireError } from "../../../core/wire/wire_error.ts";

/**
 * Records of `__consumer_offsets` as bytes.
 *
 *   key    record type i16 | fields of the key message (never flexible)
 *   value  version i16     | fields of the value message in that version; null deletes
 */
const MESSAGES = {
  legacyOffset: { key: declared.legacyOffsetCommitKey, value: declared.legacyOffsetCommitValue },
  offset: { key: declared.offsetCommitKey, value: declared.offsetCommitValue },
  classicGroup: { key: declared.groupMetadataKey, value: declared.groupMetadataValue },
  consumerGroup: { key: declared.consumerGroupMetadataKey, value: declared.consumerGroupMetadataValue },
  consumerPartitions: {
    key: declared.consumerGroupPartitionMetadataKey,
    value: declared.consumerGroupPartitionMetadataValue,
  },
  consumerMember: {
    key: declared.consumerGroupMemberMetadataKey,
    value: declared.consumerGroupMemberMetadataValue,
  },
  consumerTarget: {
    key: declared.consumerGroupTargetAssignmentMetadataKey,
    value: declared.consumerGroupTargetAssignmentMetadataValue,
  },
  consumerTargetMember: {
    key: declared.consumerGroupTargetAssignmentMemberKey,
    value: declared.consumerGroupTargetAssignmentMemberValue,
  },
  consumerCurrentMember: {
    key: declared.consumerGroupCurrentMemberAssignmentKey,
    value: declared.consumerGroupCurrentMemberAssignmentValue,
  },
  consumerRegex: {
    key: declared.consumerGroupRegularExpressionKey,
    value: declared.consumerGroupRegularExpressionValue,
  },
  shareMember: { key: shares.shareGroupMemberMetadataKey, value: shares.shareGroupMemberMetadataValue },
  shareGroup: { key: shares.shareGroupMetadataKey, value: shares.shareGroupMetadataValue },
  shareTarget: {
    key: shares.shareGroupTargetAssignmentMetadataKey,
    value: shares.shareGroupTargetAssignmentMetadataValue,
  },
  shareTargetMember: {
    key: shares.shareGroupTargetAssignmentMemberKey,
    value: shares.shareGroupTargetAssignmentMemberValue,
  },
  shareCurrentMember: {
    key: shares.shareGroupCurrentMemberAssignmentKey,
    value: shares.shareGroupCurrentMemberAssignmentValue,
  },
  sharePartitions: {
    key: shares.shareGroupStatePartitionMetadataKey,
    value: shares.shareGroupStatePartitionMetadataValue,
  },
  streamsGroup: { key: streams.streamsGroupMetadataKey, value: streams.streamsGroupMetadataValue },
  streamsMember: {
    key: streams.streamsGroupMemberMetadataKey,
    value: streams.streamsGroupMemberMetadataValue,
  },
  streamsTarget: {
    key: streams.streamsGroupTargetAssignmentMetadataKey,
    value: streams.streamsGroupTargetAssignmentMetadataValue,
  },
  streamsTargetMember: {
    key: streams.streamsGroupTargetAssignmentMemberKey,
    value: streams.streamsGroupTargetAssignmentMemberValue,
  },
  streamsCurrentMember: {
    key: streams.streamsGroupCurrentMemberAssignmentKey,
    value: streams.streamsGroupCurrentMemberAssignmentValue,
  },
  streamsTopology: { key: streams.streamsGroupTopologyKey, value: streams.streamsGroupTopologyValue },
} as const;

export type GroupRecordKind = keyof typeof MESSAGES;
export type GroupRecordKey<Kind extends GroupRecordKind> = ValueOf<(typeof MESSAGES)[Kind]["key"]>;
export type GroupRecordValue<Kind extends GroupRecordKind> = ValueOf<(typeof MESSAGES)[Kind]["value"]>;

/** A record as it was read; narrow it by `kind`. A null value is a tombstone. */
export type GroupRecordOf<Kind extends GroupRecordKind> = {
  readonly [K in Kind]: {
    readonly kind: K;
    readonly key: GroupRecordKey<K>;
    readonly value: GroupRecordValue<K> | null;
  };
}[Kind];
export type GroupRecord = GroupRecordOf<GroupRecordKind>;

/** Records that describe groups of the KIP-848 protocol. */
export type ConsumerRecordKind = Exclude<
  GroupRecordKind,
  "legacyOffset" | "offset" | "classicGroup" | ShareRecordKind | StreamsRecordKind
>;
export type ConsumerRecord = GroupRecordOf<ConsumerRecordKind>;

/** Records that describe share groups. */
export type ShareRecordKind =
  | "shareMember"
  | "shareGroup"
  | "shareTarget"
  | "shareTargetMember"
  | "shareCurrentMember"
  | "sharePartitions";
export type ShareGroupRecord = GroupRecordOf<ShareRecordKind>;

export function isShareRecord(record: GroupRecord): record is ShareGroupRecord {
  return record.kind.startsWith("share");
}

/** Records that describe groups of Kafka Streams' own protocol. */
export type StreamsRecordKind = Extract<GroupRecordKind, `streams${string}`>;
export type StreamsGroupRecord = GroupRecordOf<StreamsRecordKind>;

export function isStreamsRecord(record: GroupRecord): record is StreamsGroupRecord {
  return record.kind.startsWith("streams");
}

const KIND_BYTES = 2;
const VERSION_BYTES = 2;
const KEY_VERSION = 0;

const KINDS_BY_TYPE = new Map<number, GroupRecordKind>(
  (Object.keys(MESSAGES) as GroupRecordKind[]).map((kind) => [MESSAGES[kind].key.apiKey, kind]),
);

/**
 * A record to be written. `value` null: a tombstone. `valueVersion` is the version that Kafka 4.3 writes:
 * 3 for classicGroup, 4 for offset, 0 for all others.
 */
export function groupRecord<K extends Fields, V extends Fields>(
  keyMessage: Message<K>,
  key: InputOfFields<K>,
  valueMessage: Message<V>,
  value: InputOfFields<V> | null,
  valueVersion = 0,
): StateRecord {
  assert(keyMessage.apiKey === valueMessage.apiKey, "key and value of two kinds", keyMessage.name);
  return {
    key: encodePrefixed(keyMessage.apiKey, keyMessage, KEY_VERSION, key),
    value: value === null ? null : encodePrefixed(valueVersion, valueMessage, valueVersion, value),
  };
}

/**
 * What a record says, or null for a type or a version of its value that is not known: such records are
 * left alone, they belong to groups of other protocols or to a later Kafka. Fields of kind bytes are views.
 * Throws WireError for a record that is damaged.
 */
export function parseGroupRecord(record: StateRecord): GroupRecord | null {
  if (record.key.length < KIND_BYTES) throw new WireError("MALFORMED", "a group record without a type");
  const kind = KINDS_BY_TYPE.get(readInt16(record.key, 0));
  if (kind === undefined) return null;
  const messages = MESSAGES[kind] as { key: Message<Fields>; value: Message<Fields> };
  const key = decode(messages.key, KEY_VERSION, record.key, KIND_BYTES);
  if (record.value === null) return { kind, key, value: null } as GroupRecord;
  if (record.value.length < VERSION_BYTES) {
    throw new WireError("MALFORMED", "the value of a group record without a version");
  }
  const version = readInt16(record.value, 0);
  if (!includesVersion(messages.value.versions, version)) return null;
  const value = decode(messages.value, version, record.value, VERSION_BYTES);
  return { kind, key, value } as GroupRecord;
}
