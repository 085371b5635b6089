import type { Uuid } from "../../../core/base/uuid.ts";
import { ZERO_UUID } from "../../../core/base/uuid.ts";
import type { StateRecord } from "../runtime/state_machine.ts";
import {
  legacyOffsetCommitValue,
  offsetCommitKey,
  offsetCommitValue,
} from "../../../core/wire/records/group_records.ts";
import type { ValueOf } from "../../../core/wire/schema.ts";
import { groupRecord } from "./group_records.ts";

/** A place in a partition that a group has committed, and what was said with it. */
export interface CommittedOffset {
  readonly offset: number;
  /** -1: not told. */
  readonly leaderEpoch: number;
  readonly metadata: string;
  readonly commitTimestampMs: number;
  /** When it expires, where a client of old asked for a retention of its own; -1 as a rule. */
  readonly expireTimestampMs: number;
  /** ZERO_UUID in records of old, and in transactional commits of Kafka before 4.4 and of earlier releases. */
  readonly topicId: Uuid;
  /** Where its record stands in the log: which of two commits is the later one. */
  readonly recordOffset: number;
}

/** Where records stand is for the log to say. */
export type NewOffset = Omit<CommittedOffset, "recordOffset">;

const VERSION_WITH_EXPIRY = 1;
const VERSION = 4;
export const NO_EXPIRY = -1;

/** Marks the offset of a library's position, and makes Kafka and earlier releases keep it too. */
export const POSITION_RETENTION_MS = 1000 * 365 * 24 * 3_600_000;
/** A record with an expiry time has no field for its topic's id, so a position's metadata has the id behind this. */
const POSITION_METADATA_PREFIX = "millrace topic ";

/** With a leader epoch. It has another prefix, or earlier releases would take it for that of a deleted topic. */
const WITH_EPOCH = /^millrace position (\S+) epoch (\d{1,10})$/;

/** No record before the position is of a later epoch than `leaderEpoch`, which is -1 if it is not known. */
export function positionMetadata(topicId: Uuid, leaderEpoch: number): string {
  return leaderEpoch < 0 ? POSITION_METADATA_PREFIX + topicId : `millrace position ${topicId} epoch ${leaderEpoch}`;
}

export function positionEpoch(metadata: string | null | undefined): number {
  return Number(WITH_EPOCH.exec(metadata ?? "")?.[2] ?? -1);
}

function topicIdIn(metadata: string | null): string | undefined {
  if (metadata?.startsWith(POSITION_METADATA_PREFIX) === true) return metadata.slice(POSITION_METADATA_PREFIX.length);
  return WITH_EPOCH.exec(metadata ?? "")?.[1];
}

export function namesPosition(metadata: string | null): boolean {
  return topicIdIn(metadata) !== undefined;
}

export function namesOtherTopic(metadata: string | null, topicId: Uuid): boolean {
  return (topicIdIn(metadata) ?? topicId) !== topicId;
}

/** What a committed offset means for a position in this topic. Null stands for the oldest record. */
export function positionOffset(
  committed: { readonly offset: number; readonly metadata: string | null } | undefined,
  topicId: Uuid,
): number | null {
  const { metadata = null, offset = -1 } = committed ?? {};
  return offset < 0 || namesOtherTopic(metadata, topicId) ? null : offset;
}

export function isPosition(offset: NewOffset | undefined): boolean {
  return offset !== undefined && offset.expireTimestampMs - offset.commitTimestampMs >= POSITION_RETENTION_MS;
}

/** What replaces a position is a position, whoever commits it. */
export function asPosition(offset: NewOffset): NewOffset {
  const { commitTimestampMs, metadata, topicId } = offset;
  return {
    ...offset,
    metadata: metadata === "" && topicId !== ZERO_UUID ? POSITION_METADATA_PREFIX + topicId : metadata,
    expireTimestampMs: commitTimestampMs + POSITION_RETENTION_MS,
  };
}

const OFFSET_BYTES = 150;

/** Estimates its memory. */
export function offsetBytes({ metadata }: { readonly metadata: string | null }): number {
  return OFFSET_BYTES + (metadata?.length ?? 0);
}

/** `offset` null: a tombstone. */
export function offsetRecord(
  group: string,
  topic: string,
  partition: number,
  offset: NewOffset | null,
): StateRecord {
  const key = { group, topic, partition };
  if (offset === null) return groupRecord(offsetCommitKey, key, offsetCommitValue, null);
  const version = offset.expireTimestampMs === NO_EXPIRY ? VERSION : VERSION_WITH_EXPIRY;
  return groupRecord(offsetCommitKey, key, offsetCommitValue, {
    offset: offset.offset,
    leaderEpoch: offset.leaderEpoch,
    metadata: offset.metadata,
    commitTimestamp: offset.commitTimestampMs,
    expireTimestamp: offset.expireTimestampMs,
    topicId: offset.topicId,
  }, version);
}

export function offsetOfRecord(
  value: ValueOf<typeof offsetCommitValue>,
  recordOffset: number,
): CommittedOffset {
  return {
    offset: value.offset,
    leaderEpoch: value.leaderEpoch,
    metadata: value.metadata,
    commitTimestampMs: value.commitTimestamp,
    expireTimestampMs: value.expireTimestamp,
    topicId: value.topicId,
    recordOffset,
  };
}

/** As Kafka wrote them before 0.9. */
export function offsetOfLegacyRecord(
  value: ValueOf<typeof legacyOffsetCommitValue>,
  recordOffset: number,
): CommittedOffset {
  return {
    offset: value.offset,
    leaderEpoch: -1,
    metadata: value.metadata,
    commitTimestampMs: value.commitTimestamp,
    expireTimestampMs: NO_EXPIRY,
    topicId: ZERO_UUID,
    recordOffset,
  };
}
