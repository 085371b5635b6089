import type { PendingSyncs } from "../../../io/pending_syncs.ts";

/** The time constant of the averages. */
const MEMORY_MS = 2_000;
/** A longer delay says no more. A machine that was suspended for weeks would overflow the heartbeat's field. */
const DELAY_MS_MAX = 60_000;

/** Decaying sums for one disk. By Little's law, their quotient is the mean time of an fsync. */
interface SyncSums {
  readonly pendingSyncs: PendingSyncs;
  waitedMs: number;
  ended: number;
  /** `endedCount` at the last sample. */
  seenCount: number;
}

/**
 * OwnDelay: how long this broker's fsyncs take, or its event loop pauses. Peers can evaluate a broker only by the acks
 * that they wait for, and those end when it is avoided. This figure tells the controller whether it is still slow.
 *
 * Owner: ClusterMember. Concurrency: none; callers pass the time. Errors: none.
 */
export class OwnDelay {
  readonly #periodMs: number;
  readonly #disks: readonly SyncSums[];
  #sampledMs: number | null = null;
  #pauseMs = 0;

  /** `sample` is to be called every `periodMs`. */
  constructor(disks: readonly PendingSyncs[], periodMs: number) {
    this.#periodMs = periodMs;
    this.#disks = disks.map((pendingSyncs) => ({ pendingSyncs, waitedMs: 0, ended: 0, seenCount: 0 }));
  }

  /** The worst of the disks and the event loop. */
  get ms(): number {
    const syncsMs = this.#disks.map(({ ended, waitedMs }) => waitedMs / (ended + 1));
    return Math.round(Math.min(DELAY_MS_MAX, Math.max(this.#pauseMs, ...syncsMs)));
  }

  sample(nowMs: number): void {
    const elapsedMs = Math.min(DELAY_MS_MAX, nowMs - (this.#sampledMs ?? nowMs));
    const kept = Math.exp(-this.#periodMs / MEMORY_MS);
    this.#sampledMs = nowMs;
    this.#pauseMs = kept * this.#pauseMs + (1 - kept) * Math.max(0, elapsedMs - this.#periodMs);
    for (const disk of this.#disks) {
      const { endedCount, pendingCount } = disk.pendingSyncs;
      disk.waitedMs = kept * disk.waitedMs + pendingCount * this.#periodMs;
      disk.ended = kept * disk.ended + endedCount - disk.seenCount;
      disk.seenCount = endedCount;
    }
  }
}
