/** The simulated volumes of a setup: one for each node, shared by the sides, of which only one has load at a time. */
import { CloudVolume } from "../../test/support/programs/cloud_volume.ts";
import type { VolumeCounters, VolumeLimits } from "../../test/support/programs/cloud_volume.ts";
import type { Options } from "./options.ts";
import { offeredRate, workloadCount } from "./rows.ts";
import type { Row } from "./rows.ts";
import { isKafka } from "./sides.ts";
import type { Timing } from "./slice.ts";
import { MIB, limitsOf } from "./volume_kinds.ts";
import { warmUpSliceSeconds } from "./warm_up.ts";

/** For the file system, and for each side's journal, metadata and topics that are too small to be replaced. */
const SPARE_MIB = 512;
/** More than a Java client sends on a machine that it shares with the brokers. */
const LOAD_BYTES_PER_SECOND_MAX = 500 * MIB;

type Plan = Pick<
  Options,
  "sides" | "leadSeconds" | "transitionSeconds" | "seconds" | "warmKafkaSeconds" | "warmMillraceSeconds"
>;

/** Of a measured slice. */
export function loadSeconds({ volume }: Row, { leadSeconds, seconds, transitionSeconds = 0 }: Timing): number {
  return leadSeconds + (volume?.kind === "weak" ? transitionSeconds : 0) + seconds;
}

/** Enough for the longest slice and no more, because touching the memory takes most of the start. */
export function volumeMib(rows: readonly Row[], plan: Plan): number {
  const warmSeconds = plan.sides.map((side) => (isKafka(side) ? plan.warmKafkaSeconds : plan.warmMillraceSeconds));
  const warmSliceSeconds = warmUpSliceSeconds(Math.max(...warmSeconds) / workloadCount(rows));
  const sliceBytes = rows.map((row) => {
    const { volume, workload } = row;
    const seconds = Math.max(warmSliceSeconds, loadSeconds(row, plan));
    const offered = offeredRate(workload) * workload.recordBytes;
    return seconds * Math.min(offered, limitsOf(volume!).bytesPerSecond, LOAD_BYTES_PER_SECOND_MAX);
  });
  return Math.ceil(Math.max(...sliceBytes) / MIB) + SPARE_MIB * (1 + plan.sides.length);
}

/** Empty for rows on the machine's own disk. */
export class Volumes {
  /** By node. */
  limits: readonly VolumeLimits[] = [];
  readonly #volumes: readonly CloudVolume[];

  /** The rows are those of one setup. */
  static async make(rows: readonly Row[], plan: Plan): Promise<Volumes> {
    const [row] = rows;
    if (row === undefined || row.volume === null) return new Volumes([]);
    const { fileSystem } = row.volume;
    const mib = volumeMib(rows, plan);
    return new Volumes(await Promise.all(Array.from({ length: row.nodes }, () => CloudVolume.make(fileSystem, mib))));
  }

  private constructor(volumes: readonly CloudVolume[]) {
    this.#volumes = volumes;
  }

  get mountPoints(): string[] {
    return this.#volumes.map(({ mountPoint }) => mountPoint);
  }

  async untilTouched(): Promise<void> {
    await Promise.all(this.#volumes.map((volume) => volume.untilTouched()));
  }

  counters(): VolumeCounters[] {
    return this.#volumes.map((volume) => volume.counters());
  }

  async limitFor({ nodes, volume }: Row, { isLastWeak = false } = {}): Promise<void> {
    this.limits = this.#volumes.map((_, at) => limitsOf(volume!, isLastWeak && at === nodes - 1));
    await Promise.all(this.#volumes.map((one, at) => one.limit(this.limits[at]!)));
  }

  remove(): void {
    for (const volume of this.#volumes) volume.remove();
  }
}
