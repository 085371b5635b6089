import type { PendingSyncs } from "../pending_syncs.ts";
import type { Volume, VolumeWork } from "../volume/volume.ts";
import type { SyncPace } from "./sync_pace.ts";

interface SyncWatchers {
  readonly pace: SyncPace;
  readonly pendingSyncs: PendingSyncs;
  readonly volume: Volume;
}

/** Tells all who watch a disk's fsyncs that one has begun, and when it has ended. */
export class RunningSync {
  readonly startedMs: number;
  /** It is cheaper to wait for it on the event loop. */
  readonly isInline: boolean;
  readonly #watchers: SyncWatchers;
  readonly #work: VolumeWork;
  readonly #bytes: number;
  readonly #cohort: ReturnType<PendingSyncs["begin"]>;

  /** `bytes` were appended, and `zeroBytes` go along. */
  constructor(watchers: SyncWatchers, work: VolumeWork, bytes: number, zeroBytes = 0) {
    this.#watchers = watchers;
    this.#work = work;
    this.#bytes = bytes;
    this.startedMs = watchers.volume.begin(work);
    this.isInline = watchers.pace.begin(bytes + zeroBytes, this.startedMs);
    this.#cohort = watchers.pendingSyncs.begin(bytes);
  }

  /** `threadMs`: see Volume.end. */
  end(threadMs?: number): void {
    const { pace, pendingSyncs, volume } = this.#watchers;
    pendingSyncs.end(this.#cohort, this.#bytes);
    volume.end(this.startedMs, this.#work, threadMs);
    pace.end(this.startedMs, performance.now());
  }
}
