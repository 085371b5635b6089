import type { Uuid } from "../../core/base/uuid.ts";
import type { LeaderEpoch, Offset } from "../../core/model/offsets.ts";
import type { Soon } from "../../io/disk.ts";
import type { TieredLeader } from "../../storage/partition/remote_part.ts";
import type { FollowerLog } from "./log_cut.ts";

/** What a leader's answer tells beside its records. */
export interface LeaderOffsets {
  readonly highWatermark: Offset;
  readonly logStartOffset: Offset;
}

/**
 * A partition that this node follows, as its fetcher needs it. Everything may have gone to another leader,
 * or away, across an `await`: `isFollowing` tells.
 */
export interface FollowedPartition extends FollowerLog {
  readonly topic: string;
  readonly topicId: Uuid;
  readonly index: number;
  readonly leaderEpoch: LeaderEpoch;
  readonly logStartOffset: Offset;
  /** Not in sync, and short of what the leader has called committed: no producer waits for this replica. */
  readonly isBehind: boolean;
  /** Still of this leader, in this epoch. */
  isFollowing(leaderEpoch: LeaderEpoch): boolean;
  /**
   * Appends whole batches, as they came. Null: the next fetch may acknowledge them at once; else when it
   * resolves, they are on the device. Throws KafkaError for records that cannot be, DiskFault.
   */
  take(records: readonly Uint8Array[], leader: LeaderOffsets): Promise<void> | null;
  /** When the log no longer needs the arrays that it has taken. */
  written(): Soon<void>;
  /**
   * Null: a fetch may acknowledge all of the log; else when it resolves. Not all came by a `take` that was
   * waited for: some is of the leader before, or of this node as the leader, and a sync may have failed.
   */
  unsettled(): Promise<void> | null;
  /** Where the log starts behind `offset` nothing of it is left: it goes on where the leader's starts. */
  cut(offset: Offset, leaderStart: Offset): Promise<void>;
  beginAnew(offset: Offset): Promise<void>;
  /** Drops the log, and goes on behind a segment in remote storage. */
  beginFromRemote(leader: TieredLeader): Promise<void>;
}

