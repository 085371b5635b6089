import { assert } from "../../core/base/assert.ts";
import type { Partition } from "../../storage/partition/partition.ts";
import { OpenPartition } from "./open_partition.ts";
import type { PartitionContext } from "./open_partition.ts";

/** A partition that this process can write to. */
export class OwnedPartition extends OpenPartition<Partition> {
  /** See Ordered. */
  lastWrite: Promise<void> | null = null;
  /** Resolves when the coordinator has ended this database's transaction here. Null if none is open. */
  openTransaction: Promise<void> | null = null;

  constructor(partition: Partition, context: PartitionContext) {
    super(partition, context);
    // An earlier run may have had a write acknowledged behind a transaction that is still open.
    this.acknowledgedEnd = partition.highWatermark;
  }
}

/** For code that `Session.owner` has already admitted. */
export function owned(target: OpenPartition): OwnedPartition {
  assert(target instanceof OwnedPartition, "a write to a read-only partition", target.partition.topic);
  return target;
}
