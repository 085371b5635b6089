import type { PurgeOutcome } from "../../../database/erasure/purge.ts";
import type { PurgeResult } from "../api.ts";

/** Of one replica. */
export interface PartitionOutcome extends PurgeOutcome {
  readonly partition: number | null;
  readonly nodeId: number;
}

export function purgeResultOf(outcomes: readonly PartitionOutcome[]): PurgeResult {
  return {
    left: outcomes.flatMap(({ left, nodeId, partition }) => left.map((reason) => ({ partition, nodeId, reason }))),
    rewrittenBytes: outcomes.reduce((sum, { rewrittenBytes }) => sum + rewrittenBytes, 0),
  };
}
