import type { TimestampMs } from "../../../core/model/offsets.ts";
import type { RecordInput } from "../../../core/model/records.ts";
import type { StateRecord } from "../../../server/coordinators/runtime/state_machine.ts";
import type { Partition } from "../../../storage/partition/partition.ts";
import type { OpenPartition } from "../open_partition.ts";
import type { OwnedPartition } from "../owned_partition.ts";
import type { Condition, PartitionCondition } from "./conditions.ts";

/** Something whose writes take effect in call order. */
export interface Ordered {
  /** Resolves when the last write that is waiting has been appended or has failed. Null if none is waiting. */
  lastWrite: Promise<void> | null;
}

export interface PlacedInput {
  readonly target: OwnedPartition;
  readonly input: RecordInput;
}

/** A tombstone that was routed by its key, which other partitions of the topic may have too. */
export interface Deletion {
  readonly topic: { readonly all: readonly OpenPartition[] };
  readonly routed: OwnedPartition;
  readonly key: Uint8Array;
  readonly timestamp: number;
}

/** What one call of `append` adds to a write. */
export interface AppendPlan {
  readonly records: readonly PlacedInput[];
  readonly deletions: readonly Deletion[];
  readonly conditions: readonly PartitionCondition[];
}

export interface PlannedBatch {
  readonly target: OwnedPartition;
  bytes: Uint8Array;
  /** For each record of the batch, its place in the result of the write. */
  readonly resultIndexes: readonly number[];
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
}
