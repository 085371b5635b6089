import { readInt16, writeInt16 } from "../../../../core/base/int64.ts";
import { decode, encode } from "../../../../core/wire/codec.ts";
import {
  consumerProtocolAssignment,
  consumerProtocolSubscription,
} from "../../../../core/wire/records/consumer_protocol.ts";
import type { ValueOf } from "../../../../core/wire/schema.ts";
import { WireError } from "../../../../core/wire/wire_error.ts";
import { listPartitions, partitionsFrom } from "./partitions.ts";
import type { OwnedPartitions, Partitions } from "./partitions.ts";
import type { Topics } from "./topics.ts";

/** What classic consumers put into the opaque bytes of their protocol. */
export type Subscription = ValueOf<typeof consumerProtocolSubscription>;

const VERSION_BYTES = 2;
const VERSION_MAX = 3;

/** Null for bytes that are none. A later version is read as the latest known one. */
export function parseSubscription(metadata: Uint8Array): Subscription | null {
  const version = versionOf(metadata);
  if (version === null) return null;
  return attempt(() => decode(consumerProtocolSubscription, version, metadata, VERSION_BYTES));
}

/**
 * What a member of the classic protocol was assigned; null for bytes that are none, and for an assignment
 * that carries more than partitions: an assignor's own data would be lost.
 */
export function parseAssignment(bytes: Uint8Array, topics: Topics): Partitions | null {
  if (bytes.length === 0) return new Map();
  const version = versionOf(bytes);
  if (version === null) return null;
  const assignment = attempt(() => decode(consumerProtocolAssignment, version, bytes, VERSION_BYTES));
  if (assignment === null || (assignment.userData?.length ?? 0) > 0) return null;
  return partitionsFrom(assignment.assignedPartitions.flatMap(({ partitions, topic }) => {
    const known = topics.topic(topic);
    if (known === undefined) return [];
    // An assignor of theirs may have given out what is not there.
    const there = partitions.filter((partition) => partition >= 0 && partition < known.partitions.length);
    return [{ topicId: known.id, partitions: there }];
  }));
}

/** In the version in which the member wrote its subscription. */
export function encodeAssignment(
  partitions: Partitions | OwnedPartitions,
  subscription: Uint8Array,
  topics: Topics,
): Uint8Array {
  const version = versionOf(subscription) ?? 0;
  const assignedPartitions = listPartitions(partitions).flatMap(({ partitions: numbers, topicId }) => {
    const topic = topics.topicById(topicId);
    return topic === undefined ? [] : [{ topic: topic.name, partitions: [...numbers] }];
  });
  const body = encode(consumerProtocolAssignment, version, { assignedPartitions });
  const bytes = new Uint8Array(VERSION_BYTES + body.length);
  writeInt16(bytes, 0, version);
  bytes.set(body, VERSION_BYTES);
  return bytes;
}

function versionOf(bytes: Uint8Array): number | null {
  if (bytes.length < VERSION_BYTES) return null;
  const version = readInt16(bytes, 0);
  return version < 0 ? null : Math.min(version, VERSION_MAX);
}

function attempt<Value>(parse: () => Value): Value | null {
  try {
    return parse();
  } catch (error) {
    if (error instanceof WireError) return null;
    throw error;
  }
}
