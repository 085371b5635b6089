import type { Uuid } from "../../core/base/uuid.ts";
import type { LeaderEpoch, Offset } from "../../core/model/offsets.ts";
import type { Disk, Soon } from "../../io/disk.ts";
import type { ScannedBatches } from "../../io/batch_scanner.ts";
import type { TieredLeader } from "../../storage/partition/remote_part.ts";
import type { FollowerLog } from "./log_truncation.ts";
import type { Cancel } from "../../io/clock.ts";
import type { PartitionWaiter } from "../../storage/partition/partition.ts";

/** Each batch is a list of pieces, of which the first has the whole header. */
export type Batches = readonly (readonly Uint8Array[])[];

/** One partition's part of a fetch response or a frame. */
export interface Delivery {
  readonly highWatermark: Offset;
  readonly logStartOffset: Offset;
  /** Its records are the batches [firstBatch, endBatch). In a fetch response, a partial batch can follow them. */
  readonly firstBatch: number;
  readonly endBatch: number;
  readonly recordBytes: number;
}

export type Source = "fetch" | "stream";

/** A fetcher's view of a partition. It can change leader or be deleted across any `await`: check `isFollowing`. */
export interface FollowedPartition extends FollowerLog {
  readonly topic: string;
  readonly topicId: Uuid;
  readonly index: number;
  readonly leaderEpoch: LeaderEpoch;
  readonly logStartOffset: Offset;
  /** The leader may count on every record below it. */
  readonly durableOffset: Offset;
  /** It is in the ISR according to this node's metadata, and a stream can honour its flush settings. */
  readonly isStreamable: boolean;
  readonly disk: Disk;
  /** The replica is outside the ISR and below the leader's high watermark, so no producer waits for it. */
  readonly isBehind: boolean;
  /** It waits for `follower.replication.throttled.rate`, or for room on the volume. */
  readonly isThrottled: boolean;
  /** Whether the partition still follows this leader in this epoch. */
  isFollowing(leaderEpoch: LeaderEpoch): boolean;
  /**
   * Appends whole batches unchanged. The next fetch may acknowledge them when the promise resolves, or at once if the
   * result is null. A stream watches `durableOffset` instead, and always gets null. Throws DiskFault, or KafkaError for
   * invalid records and for streamed ones that do not continue the log exactly.
   */
  take(delivery: Delivery, batches: Batches, scanned: ScannedBatches, source: Source): Promise<void> | null;
  /** Reports every change of the offsets or the role. */
  watch(waiter: PartitionWaiter): Cancel;
  /** Completes when the log no longer needs the arrays passed to `take`. */
  written(): Soon<void>;
  /**
   * Resolves when a fetch may acknowledge the whole log; null if it may now. Awaiting `take` is not enough: records may
   * date from the previous leader or this node's own leadership, and an fsync may have failed.
   */
  pendingWrites(): Promise<void> | null;
  /** Truncates at `offset`. A log that starts after `offset` is emptied and restarts at `leaderStart`. */
  truncate(offset: Offset, leaderStart: Offset): Promise<void>;
  beginAnew(offset: Offset): Promise<void>;
  /** Drops the log and continues after a segment in remote storage. */
  beginFromRemote(leader: TieredLeader): Promise<void>;
}

/** Calls `release` when no log needs the arrays any more that these partitions have taken. */
export function onceWritten(takers: readonly FollowedPartition[], release: () => void): void {
  const writes: Promise<void>[] = [];
  for (const partition of takers) {
    const write = partition.written();
    if (write instanceof Promise) writes.push(write);
  }
  if (writes.length === 0) release();
  else void Promise.all(writes).then(release);
}
