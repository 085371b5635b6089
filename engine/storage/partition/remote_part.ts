import type { PendingRead } from "../segment/pending_read.ts";
import type { LeaderEpoch, Offset, TimestampMs } from "../../core/model/offsets.ts";
import type { Erasures } from "../erasure/erasures.ts";
import type { RemoteStart } from "../log/remote_start.ts";
import type { TimestampHit } from "../log/timestamp_lookup.ts";
import type { FileRange } from "../segment/read_plan.ts";
import type { AbortedTransaction } from "../segment/txn_index.ts";

/** The records of a partition below its local start. Promises reject with KafkaError. */
export interface RemotePart {
  planRead(read: RemoteRead): RemotePlan | PendingRead;
  /** Searches the local records, too. */
  recordByTime(timestamp: TimestampMs | "largest", upTo: Offset): Promise<TimestampHit | null>;
  /** The current offset after the last record copied to remote storage. */
  copiedUpTo(): Promise<Offset>;
  /** For a follower that has asked for what its leader has only in remote storage. */
  startBehind(leader: TieredLeader): Promise<RemoteStart>;
  /** Applies local retention now. */
  deleteLocal(): Promise<void>;
  beginPurge(): Promise<RemotePurge>;
  /** This replica has purged every erasure below the offset, which is its last stable one. */
  noteNothingToPurge(below: number): void;
}

/** The store's part of one replica's purge, in the order of its steps. Nothing is uploaded until it is disposed of. */
export interface RemotePurge extends Disposable {
  /** The offset of the first erasure that a follower must keep, because its leader has not purged it, or Infinity. */
  firstKept(erasures: Erasures): Promise<number>;
  /** `found` has the ends of the offset ranges with erased records, by their starts. */
  purgeCopies(erasures: Erasures, found: ReadonlyMap<number, number>): Promise<void>;
  /** The local segments from `copiedUpTo` on are purged. `purgedBelow` is null unless everything else is, too. */
  finish(purgedBelow: number | null): Promise<void>;
  /** By the catalog. */
  readonly copiedUpTo: number;
  readonly rewrittenBytes: number;
}

export interface RemoteRead {
  readonly from: Offset;
  readonly upTo: Offset;
  readonly maxBytes: number;
  readonly minOneBatch: boolean;
  readonly isCommitted: boolean;
}

export interface RemotePlan {
  readonly ranges: readonly FileRange[];
  readonly byteCount: number;
  /** Empty unless the read `isCommitted`. */
  readonly aborted: readonly AbortedTransaction[];
}

export interface TieredLeader {
  readonly logStartOffset: Offset;
  readonly localStartOffset: Offset;
  /** Where this epoch ends in the leader's log; -1: it has no records of it. */
  endOfEpoch(epoch: LeaderEpoch): Promise<Offset>;
}
