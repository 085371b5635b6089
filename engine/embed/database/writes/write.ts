import type { RecordInput } from "../../../core/model/records.ts";
import type { OpenPartition } from "../open_partition.ts";
import type { Condition } from "./conditions.ts";

/** Something whose writes take effect in call order. */
export interface Ordered {
  /** Resolves when the last write that is waiting has been appended or has failed. Null if none is waiting. */
  lastWrite: Promise<void> | null;
}

export interface PlacedInput {
  readonly target: OpenPartition;
  readonly input: RecordInput;
}

/** What one call of `append` adds to a write. */
export interface AppendPlan {
  readonly records: readonly PlacedInput[];
  readonly conditions: readonly Condition[];
}

export interface PlannedBatch {
  readonly target: OpenPartition;
  bytes: Uint8Array;
  /** For each record of the batch, its place in the result of the write. */
  readonly resultIndexes: readonly number[];
}

export interface Producer {
  readonly transactionalId: string;
  readonly producerId: number;
  readonly producerEpoch: number;
}

export interface PositionSave {
  readonly position: Ordered;
  readonly groupId: string;
  /** Resolves when the offsets are durable. With a producer, they are part of its transaction. */
  store(producer: Producer | null): Promise<void>;
  committed(): void;
}

/** All or nothing of it is written. */
export interface Write {
  readonly batches: readonly PlannedBatch[];
  readonly conditions: readonly Condition[];
  readonly saves: readonly PositionSave[];
}
