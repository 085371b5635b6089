/** The simulated volumes that a row can name. */
import type { FileSystem, VolumeLimits } from "../../test/support/programs/cloud_volume.ts";

export const MIB = 2 ** 20;

const GP3: VolumeLimits = { latencyMs: 1, bytesPerSecond: 125 * MIB, requestsPerSecond: 3_000 };
const WEAK_BYTES_PER_SECOND = 30 * MIB;

export const VOLUME_KINDS = {
  gp3: GP3,
  small: { ...GP3, requestsPerSecond: 500 },
  fast: { ...GP3, bytesPerSecond: 1_000 * MIB, requestsPerSecond: 64_000 },
  /** Until the last node's volume weakens. */
  weak: GP3,
} as const satisfies Record<string, VolumeLimits>;

export interface VolumeChoice {
  readonly kind: keyof typeof VOLUME_KINDS;
  readonly fileSystem: FileSystem;
  /** Of bytes and requests per second, so that a few cores can saturate the volumes of three nodes. */
  readonly divisor: number;
}

export function limitsOf({ divisor, kind }: VolumeChoice, isWeakened = false): VolumeLimits {
  const { bytesPerSecond, latencyMs, requestsPerSecond } = VOLUME_KINDS[kind];
  return {
    latencyMs,
    bytesPerSecond: (isWeakened ? WEAK_BYTES_PER_SECOND : bytesPerSecond) / divisor,
    requestsPerSecond: requestsPerSecond / divisor,
  };
}
