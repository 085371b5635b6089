import type { TimestampMs } from "../../core/model/offsets.ts";
import type { RecordInput } from "../../core/model/records.ts";
import type { StateRecord } from "../../server/coordinators/runtime/state_machine.ts";
import type { Partition } from "../../storage/partition/partition.ts";
import type { OwnedPartition } from "../owned_partition.ts";
import type { Condition, OpenTopic, PartitionCondition } from "./conditions.ts";

/** Something whose writes take effect in call order. */
export interface Ordered {
  /** Resolves when the last write that is waiting has been appended or has failed. Null if none is waiting. */
  lastWrite: Promise<void> | null;
}

/** A tombstone that was routed by its key, which other partitions of the topic may have too. */
export interface Deletion {
  readonly topic: OpenTopic;
  readonly routed: OwnedPartition;
  readonly key: Uint8Array;
  readonly timestamp: number;
}

export interface LateRecord {
  readonly target: OwnedPartition;
  readonly input: RecordInput;
}

export interface PlannedBatch {
  readonly target: OwnedPartition;
  bytes: Uint8Array;
  /** For each record of the batch, its place in the result of the write. */
  readonly resultIndexes: readonly number[];
  /** Only for a batch of another process, which has its producer's id and sequence number. */
  readonly sender?: Producer & { readonly sequence: number };
}

export interface Producer {
  readonly producerId: number;
  readonly producerEpoch: number;
}

/** It is also a condition: the group's state must be loaded, and must accept the offsets. */
export interface PositionSave extends Condition {
  readonly position: Ordered;
  /** Valid after `verify`. */
  planned(): { readonly partition: Partition; readonly records: readonly StateRecord[] };
  /** With a producer, the offsets are part of its transaction. The result resolves when they are durable. */
  append(producer: Producer | null, nowMs: TimestampMs): Promise<void>;
  ended(isCommitted: boolean): void;
}

/** All or nothing of it is written. */
export interface Write {
  readonly batches: readonly PlannedBatch[];
  readonly conditions: readonly PartitionCondition[];
  readonly saves: readonly PositionSave[];
  readonly deletions?: readonly Deletion[];
  /** Records that depend on what the topics hold when it is the write's turn. They come first, and have no result. */
  readonly late?: { readonly topics: readonly OpenTopic[]; plan(): Promise<LateRecord[]> } | undefined;
}
