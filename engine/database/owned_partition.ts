import { assert } from "../core/base/assert.ts";
import { isCompacted } from "../core/config/log_config.ts";
import { ignore } from "../io/async/wait.ts";
import type { KeyIndex } from "./keys/key_index.ts";
import type { Partition } from "../storage/partition/partition.ts";
import { OpenPartition } from "./open_partition.ts";
import type { PartitionContext } from "./open_partition.ts";

/** A partition that this process can write to. */
export class OwnedPartition extends OpenPartition<Partition> {
  /** See Ordered. */
  lastWrite: Promise<void> | null = null;
  /** Resolves when the coordinator has ended this database's transaction here. Null if none is open. */
  openTransaction: Promise<void> | null = null;
  #seen: Pick<Partition, "log" | "leaderEpoch">;

  constructor(partition: Partition, context: PartitionContext) {
    super(partition, context);
    // An earlier run may have had a write acknowledged behind a transaction that is still open.
    this.acknowledgedEnd = partition.highWatermark;
    this.#seen = { log: partition.log, leaderEpoch: partition.leaderEpoch };
    // Before the index reads on in a log that was truncated.
    if (partition.isFollowing || partition.leadership !== null) {
      this.closeListeners.add(partition.wait({ onProgress: () => this.#followChanges() }));
    }
  }

  override get mayBeCompacted(): boolean {
    const { compaction, config } = this.partition.log;
    return isCompacted(config) || compaction.reachedOffset > 0;
  }

  override get index(): KeyIndex | null {
    this.#followChanges();
    return super.index;
  }

  #followChanges(): void {
    const { leaderEpoch, log } = this.partition;
    const seen = this.#seen;
    const index = this.indexInUse;
    if (log === seen.log && leaderEpoch === seen.leaderEpoch) return;
    this.#seen = { log, leaderEpoch };
    if (log === seen.log) index?.forgetAppends();
    else if (index !== null) this.dropIndex(false).catch(ignore); // the next one checks the files against the log
  }
}

/** For code that `Session.owner` has already admitted. */
export function owned(target: OpenPartition): OwnedPartition {
  assert(target instanceof OwnedPartition, "a write to a read-only partition", target.partition.topic);
  return target;
}
