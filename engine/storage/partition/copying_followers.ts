import type { MonotonicMs, Offset } from "../../core/model/offsets.ts";

/** What a leader's compaction has purged: see LogCompaction. */
export interface Purges {
  readonly purgedBelow: Offset;
  readonly purgeCount: number;
}

export interface CopyPosition {
  readonly brokerId: number;
  readonly brokerEpoch: number;
  readonly offset: Offset;
  /** The follower has no record that the leader still serves. */
  readonly isEmpty: boolean;
}

interface Copy extends Omit<CopyPosition, "brokerId" | "isEmpty"> {
  /** The leader's, when the follower was last known to have missed no purged record. */
  readonly purgeCount: number;
  readonly advancedAtMs: MonotonicMs;
}

/** Silence after which the cleaner stops waiting for a follower. */
export const STALLED_MS_MAX = 300_000;

/**
 * A leader's view of the followers outside the ISR, for tombstones and transaction markers. A follower that misses one
 * keeps a deleted key or an aborted record for good. So the cleaner purges none while a follower is on its way to it,
 * and a follower that was away during a purge starts over.
 *
 * Owner: one Partition, for as long as no other broker leads it. Concurrency: none; callers pass the time.
 */
export class CopyingFollowers {
  readonly #copies = new Map<number, Copy>();

  /** Notes a fetch. False: the follower may have records whose tombstone or marker is gone. */
  admit({ brokerEpoch, brokerId, isEmpty, offset }: CopyPosition, purges: Purges, nowMs: MonotonicMs): boolean {
    const { purgeCount, purgedBelow } = purges;
    const last = this.#copies.get(brokerId);
    const continues = last?.brokerEpoch === brokerEpoch && last.purgeCount === purgeCount && offset >= last.offset;
    if (offset < purgedBelow && !isEmpty && !continues) return false;
    const advancedAtMs = last?.brokerEpoch === brokerEpoch && last.offset === offset ? last.advancedAtMs : nowMs;
    this.#copies.set(brokerId, { brokerEpoch, offset, purgeCount, advancedAtMs });
    return true;
  }

  /** The follower is in sync, so it has all that the cleaner can reach. */
  forget(brokerId: number): void {
    this.#copies.delete(brokerId);
  }

  /** The cleaner may purge below this offset. */
  purgeLimit({ purgedBelow }: Purges, nowMs: MonotonicMs): number {
    let limit = Infinity;
    for (const { advancedAtMs, offset } of this.#copies.values()) {
      // Below `purgedBelow`, `admit` cannot tell a purge behind the follower from one ahead of it.
      if (nowMs - advancedAtMs <= STALLED_MS_MAX) limit = Math.min(limit, offset < purgedBelow ? 0 : offset);
    }
    return limit;
  }
}
