/** What one client saw during a fault. */
import { quantile } from "../../engine/tools/bench/statistics.ts";
import type { ClientName, Timed } from "./clients.ts";
import { preferredLeaderOf } from "./cluster.ts";

/** A cluster has this long to react before its latency counts as steady. */
export const REACTION_SECONDS = 10;

export interface Window {
  readonly beganMs: number;
  readonly endedMs: number;
  readonly sickId: number;
}

/** Latencies in ms. */
export interface Figures {
  /** On the partitions that healthy nodes led when the fault began. */
  readonly othersLongestMs: number;
  readonly ownLongestMs: number;
  /** On all partitions, after `REACTION_SECONDS`. */
  readonly steadyP50Ms: number;
  readonly steadyP99Ms: number;
  readonly failed: number;
}

/** One fault on one side. */
export interface SickRow extends Window {
  readonly side: string;
  readonly row: string;
  readonly figures: readonly (Figures & { readonly client: ClientName })[];
}

export function figuresOf(all: readonly Timed[], { beganMs, endedMs, sickId }: Window): Figures {
  const during = all.filter(
    ({ dueMs, latencyMs }) => latencyMs >= 0 && dueMs + latencyMs >= beganMs && dueMs < endedMs,
  );
  const latency = (fraction: number, isWanted: (record: Timed) => boolean): number => {
    const latencies = during.filter(isWanted).map(({ latencyMs }) => latencyMs);
    return Math.round(quantile(latencies, fraction));
  };
  const isOwn = ({ partition }: Timed): boolean => preferredLeaderOf(partition) === sickId;
  const isSteady = ({ dueMs }: Timed): boolean => dueMs >= beganMs + REACTION_SECONDS * 1_000;
  return {
    othersLongestMs: latency(1, (record) => !isOwn(record)),
    ownLongestMs: latency(1, isOwn),
    steadyP50Ms: latency(0.5, isSteady),
    steadyP99Ms: latency(0.99, isSteady),
    failed: all.filter(({ latencyMs }) => latencyMs < 0).length,
  };
}
