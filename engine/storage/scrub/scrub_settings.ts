/** log.scrub.* */
export interface ScrubSettings {
  /** From the start of one pass over all segments to the start of the next; -1: no passes. */
  readonly intervalMs: number;
  /** The read rate limit of a pass, per data directory. */
  readonly bytesPerSecondMax: number;
}

export const SCRUB_SETTINGS_DEFAULTS: ScrubSettings = {
  intervalMs: 7 * 24 * 3_600_000,
  bytesPerSecondMax: 16 * 1024 * 1024,
};

/** A minimum rate keeps the pass over a small directory from taking days. */
const BYTES_PER_SECOND_MIN = 1024 * 1024;

/** Half of the interval is left for the time that the reads take, for growth and for restarts. */
const INTERVAL_SHARE = 0.5;

const REPAIR_RATE_FACTOR = 4;

/** Opening a segment costs about as much as reading this many bytes. */
export const SEGMENT_COST_BYTES = 64 * 1024;

/** The lowest rate at which a pass over `totalBytes` ends well within the interval. */
export function scrubRate({ bytesPerSecondMax, intervalMs }: ScrubSettings, totalBytes: number): number {
  const needed = (totalBytes * 1000) / Math.max(1, intervalMs * INTERVAL_SHARE);
  return Math.min(bytesPerSecondMax, Math.max(BYTES_PER_SECOND_MIN, needed));
}

/** Damage is urgent and rare, so its search and repair may cost producers more than a pass does. */
export function repairRate({ bytesPerSecondMax }: ScrubSettings): number {
  return REPAIR_RATE_FACTOR * bytesPerSecondMax;
}

export function fitsInterval({ bytesPerSecondMax, intervalMs }: ScrubSettings, totalBytes: number): boolean {
  return intervalMs < 0 || (totalBytes * 1000) / bytesPerSecondMax <= intervalMs;
}
