/** The topic of the golden directory "tails", whose last records are only in the journal. */
import { readFileSync } from "node:fs";
import { join } from "node:path";

export const TOPIC = "tails";
export const PARTITIONS: readonly number[] = [0, 1, 2, 3, 4, 5, 6, 7];

export interface TailInventory {
  /** The number of acknowledged records in each partition. */
  readonly count: number;
}

/** The values are large because small segments are written at once. */
export function valueAt(partition: number, offset: number): string {
  return `<${partition}:${offset}>`.padEnd(4_000, ".");
}

/** Searches the file's bytes, so that the result does not depend on the code under test. */
export function offsetsNotInSegment(dir: string, partition: number, count: number): number[] {
  const segment = readFileSync(join(dir, `${TOPIC}-${partition}`, "00000000000000000000.log"));
  const offsets = Array.from({ length: count }, (_, offset) => offset);
  return offsets.filter((offset) => !segment.includes(valueAt(partition, offset)));
}
