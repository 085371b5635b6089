import { NO_THROUGHPUT, THROUGHPUT_WINDOW_MS, merged, total } from "../../../core/model/volume_report.ts";
import type { Throughput, VolumeReport } from "../../../core/model/volume_report.ts";
import type { Disk } from "../../../io/disk.ts";

/** The samples of about two seconds. */
const RECENT_SAMPLES = 8;
/**
 * A volume is saturated from the one share of the time with overdue writes until it falls below the other. A throttled
 * volume saves its budget while the producers wait for acks, so at its limit it may still be idle half of the time.
 */
const SATURATED_SHARE = 0.35;
const RELIEVED_SHARE = 0.2;
/** Bytes count when their fsync ends, so the recent ones give a rate only if this many samples saw that. */
const ENDINGS_MIN = 4;

export type VolumeState = Omit<VolumeReport, "trailingIds" | "weakIds">;

interface Sample {
  readonly atMs: number;
  /** Since the start of the process. */
  readonly bytes: number;
  readonly requests: number;
  readonly overdueShare: number;
}

interface History {
  readonly disk: Pick<Disk, "fault" | "volume">;
  readonly samples: Sample[];
  overdueShare: number;
  isSaturated: boolean;
}

/**
 * VolumeGauge: what this broker's volumes have carried lately, and whether they could carry more.
 *
 * Owner: ClusterMember. Concurrency: none; callers pass the time. Errors: none.
 */
export class VolumeGauge {
  readonly #histories: readonly History[];

  constructor(disks: readonly History["disk"][]) {
    this.#histories = disks.map((disk) => ({ disk, samples: [], overdueShare: 0, isSaturated: false }));
  }

  /** Saturated directories may be on one volume, so their rates add up. Otherwise the lowest rates count. */
  get state(): VolumeState {
    const working = this.#histories.filter(({ disk }) => disk.fault === null);
    const overdueShare = Math.max(0, ...working.map((history) => history.overdueShare));
    const saturated = working.filter(({ isSaturated }) => isSaturated);
    if (saturated.length > 0) return { isSaturated: true, overdueShare, ...total(saturated.map(limitOf)) };
    const loads = working.map(({ samples }) => loadOf(samples, THROUGHPUT_WINDOW_MS));
    return { isSaturated: false, overdueShare, ...(loads.length === 0 ? NO_THROUGHPUT : merged(loads, Math.min)) };
  }

  /** Called four times a second. */
  sample(nowMs: number): void {
    for (const history of this.#histories) {
      const { disk, samples } = history;
      samples.push({ atMs: nowMs, ...disk.volume.done, overdueShare: disk.volume.estimate.overdueShare });
      while (samples.length > 1 && nowMs - samples[1]!.atMs >= THROUGHPUT_WINDOW_MS) samples.shift();
      const shares = samples.slice(-RECENT_SAMPLES).map(({ overdueShare }) => overdueShare);
      history.overdueShare = shares.reduce((sum, share) => sum + share) / RECENT_SAMPLES;
      history.isSaturated = history.overdueShare >= (history.isSaturated ? RELIEVED_SHARE : SATURATED_SHARE);
    }
  }
}

/** The estimate follows a change of the limit only over many seconds, so it serves only when nothing else does. */
function limitOf({ disk, samples }: History): Throughput {
  const recent = samples.slice(-RECENT_SAMPLES - 1);
  const load = loadOf(recent, 1);
  const endings = new Set(recent.map(({ bytes }) => bytes)).size - 1;
  return endings >= ENDINGS_MIN ? load : merged([load, disk.volume.estimate.queued], Math.max);
}

function loadOf(samples: readonly Sample[], msMin: number): Throughput {
  const first = samples[0];
  const last = samples.at(-1);
  if (first === undefined || last === undefined) return NO_THROUGHPUT;
  const ms = Math.max(msMin, last.atMs - first.atMs);
  return { bytesPerMs: (last.bytes - first.bytes) / ms, requestsPerMs: (last.requests - first.requests) / ms };
}
