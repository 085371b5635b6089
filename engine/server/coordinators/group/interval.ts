/**
 * Whether `intervalMs` has passed since a stored wall-clock timestamp. A timestamp in the future counts as
 * passed: the clock was set back, or an earlier coordinator's was ahead, and waiting would stall the group.
 */
export function hasIntervalPassed(sinceMs: number, intervalMs: number, nowMs: number): boolean {
  return nowMs < sinceMs || nowMs >= sinceMs + intervalMs;
}

/** The timestamp of a new or empty group's target assignment, so that the interval does not delay its next member. */
export const NEVER_ASSIGNED = 0;

/** Whether a group may compute another target assignment. */
export function isAssignmentDue(assignedMs: number, intervalMs: number, nowMs: number): boolean {
  return assignedMs === NEVER_ASSIGNED || hasIntervalPassed(assignedMs, intervalMs, nowMs);
}
