/**
 * Whether `intervalMs` has passed since a stored wall-clock timestamp. A timestamp in the future counts as
 * passed: the clock was set back, or an earlier coordinator's was ahead, and waiting would stall the group.
 */
export function hasIntervalPassed(sinceMs: number, intervalMs: number, nowMs: number): boolean {
  return nowMs < sinceMs || nowMs >= sinceMs + intervalMs;
}

/** Whether a group may compute another target assignment. `assignedMs` is 0 if it has none yet. */
export function isAssignmentDue(assignedMs: number, intervalMs: number, nowMs: number): boolean {
  return assignedMs === 0 || hasIntervalPassed(assignedMs, intervalMs, nowMs);
}
