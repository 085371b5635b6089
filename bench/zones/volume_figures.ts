/** What a slice cost at the volumes, and what bounded its rate. */
import type { VolumeCounters, VolumeLimits } from "../../test/support/programs/cloud_volume.ts";
import { offeredRate } from "./rows.ts";
import type { Workload } from "./rows.ts";
import { MIB } from "./volume_kinds.ts";

/** A resource that is used this much counts as saturated. */
const SATURATED_PERCENT = 90;
/** Threads that wait for each other leave gaps, so CPUs hold the rate down before they are fully busy. */
const IDLE_PERCENT_MIN = 15;
const CARRIED_SHARE_MIN = 0.97;
/** With a later median ack, the records that are acknowledged come out of a backlog. */
const CARRIED_ACK_MS_MAX = 1_000;

/** Of one node. Every node stores every record, and only the values count as bytes of records. */
export interface VolumeFigures {
  readonly writtenPerByte: number;
  readonly readPerByte: number;
  readonly requestsPerMib: number;
  readonly requestsPerSecond: number;
  /** Of the volume's limit, as is the next. */
  readonly bytesPercent: number;
  readonly requestsPercent: number;
}

export interface VolumeWindow {
  readonly before: VolumeCounters;
  readonly after: VolumeCounters;
  readonly limits: VolumeLimits;
  readonly seconds: number;
}

export function volumeFigures(window: VolumeWindow, recordBytesPerSecond: number): VolumeFigures {
  const { after, before, limits, seconds } = window;
  const rate = (key: keyof VolumeCounters): number => (after[key] - before[key]) / seconds;
  return {
    writtenPerByte: rate("bytesWritten") / recordBytesPerSecond,
    readPerByte: rate("bytesRead") / recordBytesPerSecond,
    requestsPerMib: (rate("requests") * MIB) / recordBytesPerSecond,
    requestsPerSecond: rate("requests"),
    bytesPercent: (100 * (rate("bytesWritten") + rate("bytesRead"))) / limits.bytesPerSecond,
    requestsPercent: (100 * rate("requests")) / limits.requestsPerSecond,
  };
}

/** `load`: all that was offered was carried. `latency`: nothing was saturated, so the producers waited for acks. */
export type Bound = "load" | "bytes" | "requests" | "CPUs" | "latency";

export interface Observed {
  readonly recordsPerSecond: number;
  readonly ackP50Ms: number;
  readonly idlePercent: number;
  readonly volumes: readonly Pick<VolumeFigures, "bytesPercent" | "requestsPercent">[];
}

export function boundOf(workload: Workload, { ackP50Ms, idlePercent, recordsPerSecond, volumes }: Observed): Bound {
  if (recordsPerSecond >= CARRIED_SHARE_MIN * offeredRate(workload) && ackP50Ms <= CARRIED_ACK_MS_MAX) return "load";
  const saturated = volumes.filter((one) => Math.max(one.bytesPercent, one.requestsPercent) >= SATURATED_PERCENT);
  // A follower that has left the ISR saturates its volume without holding anybody up.
  if (idlePercent < IDLE_PERCENT_MIN && saturated.length < volumes.length) return "CPUs";
  if (saturated.length === 0) return "latency";
  return saturated.some(({ bytesPercent, requestsPercent }) => bytesPercent >= requestsPercent) ? "bytes" : "requests";
}
