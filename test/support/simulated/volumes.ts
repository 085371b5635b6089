/** Estimates that make the journal take each of its routes, whatever the load. */
import { UNKNOWN_VOLUME } from "../../../engine/io/volume/estimate.ts";

const DISTANT = { ...UNKNOWN_VOLUME, latencyMs: 1, knowsLatency: true, isDistant: true };
/** So low that no growth of the budget makes room for a batch. */
const EXHAUSTED = { bytesLimit: { perMs: 1e-40, reachedMs: 0 }, bound: "bytes" } as const;

export const VOLUMES = {
  near: UNKNOWN_VOLUME,
  distant: DISTANT,
  "near and full": { ...UNKNOWN_VOLUME, ...EXHAUSTED },
  "distant and full": { ...DISTANT, ...EXHAUSTED },
};
