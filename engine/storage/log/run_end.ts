/** How the last run ended, which decides how much of its files the next one may trust. */

/** From the best to the worst. */
const RUN_ENDS = [
  /** There was none: the directory is new. */
  "none",
  /** It closed, trimmed and fsynced every log, so nothing needs a scan. */
  "clean",
  /** Only its process died. The page cache has all that it wrote, so its indexes and producer snapshots hold. */
  "killed",
  /** A process was killed on this page cache, but another run, such as Kafka's, may have changed the logs since. */
  "killed earlier",
  /** The page cache is gone, and with it any part of what was not fsynced. No fsync had failed. */
  "crashed",
  /** Nothing is known. A failed fsync may have left pages that look written and that the device lacks. */
  "unknown",
] as const;

export type RunEnd = (typeof RUN_ENDS)[number];

/** What a data directory says of the last run. See run_note.ts for the last three. */
export interface RunFacts {
  readonly isFormatted: boolean;
  readonly hasCleanMarker: boolean;
  readonly isInPageCache: boolean;
  /** The note is of the last run that the metadata knows. False until the metadata has been read. */
  readonly isOfLastEpoch: boolean;
  readonly sawNoFault: boolean;
}

/** The first row that matches decides. */
const DECISIONS: readonly (readonly [Partial<RunFacts>, RunEnd])[] = [
  [{ isFormatted: false }, "none"],
  [{ hasCleanMarker: true }, "clean"],
  [{ isInPageCache: true, isOfLastEpoch: true }, "killed"],
  [{ isInPageCache: true }, "killed earlier"],
  [{ sawNoFault: true }, "crashed"],
  [{}, "unknown"],
];

export function runEndOf(facts: RunFacts): RunEnd {
  const matches = (row: Partial<RunFacts>): boolean =>
    Object.entries(row).every(([name, value]) => facts[name as keyof RunFacts] === value);
  return DECISIONS.find(([row]) => matches(row))![1];
}

export function worstOf(ends: readonly RunEnd[]): RunEnd {
  return RUN_ENDS.findLast((end) => ends.includes(end)) ?? "none";
}

/** There was a run, and it did not shut down. */
export function isUnclean(end: RunEnd): boolean {
  return end !== "none" && end !== "clean";
}

/** Files have what was written to them in the order of the writes, so a break before valid data is damage. */
export function keepsOrder(end: RunEnd): boolean {
  return end === "clean" || end === "killed" || end === "killed earlier";
}
