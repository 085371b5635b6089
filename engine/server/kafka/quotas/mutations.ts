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
 * Which changes controller_mutation_rate lets through (KIP-599). Clients that do not know the refusal get
 * their change, and have to wait afterwards. `partitionsOf` is 0 for a change that is refused anyway.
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
