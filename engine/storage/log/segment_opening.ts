import type { Row } from "../../core/base/decision_table.ts";

export interface SegmentFacts extends Readonly<Record<string, boolean>> {
  /** Its offset index and its time index exist. */
  readonly hasIndexes: boolean;
  /** It was fsynced: the shutdown was clean, or the segment ends before the one with the recovery point. */
  readonly isDurable: boolean;
  readonly isLast: boolean;
  /** Only the process died, and a whole producer snapshot was written after the segment's end. */
  readonly isRemembered: boolean;
}

/** After "reopen" or "check end", a segment whose end is not as expected is scanned after all. */
export type SegmentOpening = "trust" | "reopen" | "check end" | "scan";

/** How much of one segment recovery has to read. */
export const SEGMENT_OPENINGS: readonly Row<SegmentOpening, SegmentFacts>[] = [
  { name: "scan", when: { hasIndexes: false } },
  { name: "trust", when: { hasIndexes: true, isDurable: true, isLast: false } },
  { name: "reopen", when: { hasIndexes: true, isDurable: true, isLast: true } },
  { name: "check end", when: { hasIndexes: true, isDurable: false, isLast: false, isRemembered: true } },
  { name: "scan", when: { hasIndexes: true, isDurable: false, isLast: false, isRemembered: false } },
  { name: "scan", when: { hasIndexes: true, isDurable: false, isLast: true } },
];
