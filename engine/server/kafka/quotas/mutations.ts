import { ErrorCode } from "../../../core/model/error_code.ts";
import type { NodeCall } from "../call.ts";

export const OVER_QUOTA = {
  errorCode: ErrorCode.THROTTLING_QUOTA_EXCEEDED,
  errorMessage: "The throttling quota has been exceeded.",
} as const;

export interface WithinQuota<Change> {
  readonly granted: readonly Change[];
  readonly refused: readonly Change[];
}

/**
 * Applies controller_mutation_rate (KIP-599). Clients too old to know the quota error get their change and are
 * throttled afterwards. `partitionsOf` returns 0 for a change that will fail anyway.
 */
export function withinQuota<Change>(
  call: NodeCall,
  changes: readonly Change[],
  refusedSinceVersion: number,
  partitionsOf: (change: Change) => number,
): WithinQuota<Change> {
  const quota = call.services.quotas?.mutationsOf(call) ?? null;
  if (quota === null) return { granted: changes, refused: [] };
  const mayRefuse = call.version >= refusedSinceVersion;
  const granted: Change[] = [];
  const refused: Change[] = [];
  for (const change of changes) {
    const partitions = partitionsOf(change);
    if (mayRefuse && partitions > 0 && quota.waitMs() > 0) {
      refused.push(change);
      continue;
    }
    quota.take(Math.max(0, partitions));
    granted.push(change);
  }
  if (!mayRefuse || refused.length > 0) call.throttle(quota.waitMs());
  return { granted, refused };
}
