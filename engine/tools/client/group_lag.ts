export interface LagOffsets {
  /** Null if the group has not committed an offset for the partition. */
  readonly committed: number | null;
  /** Needed only without a commit. */
  readonly start: number | null;
  readonly end: number | null;
}

/**
 * Without a commit, every record of the partition counts. That is an upper bound, because a broker does not know the
 * consumer's auto.offset.reset. Returns null if a needed offset is unknown.
 */
export function lagOf({ committed, end, start }: LagOffsets): number | null {
  const position = committed ?? start;
  return end === null || position === null ? null : Math.max(0, end - position);
}
