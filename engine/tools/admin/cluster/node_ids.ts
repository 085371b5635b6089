/** Node IDs on the command line: `3`, `3,4`, `0..4` (both ends included) and `3..` (3 and above). */
import { UsageError } from "../../../core/model/errors.ts";

export interface NodeSelection {
  /** IDs given one by one, which must exist. A range may select no node. */
  readonly named: readonly number[];
  readonly ranges: readonly (readonly [first: number, last: number])[];
}

/** Throws a UsageError with `advice`. */
export function parseNodeIds(texts: readonly string[], advice: string): NodeSelection {
  const named: number[] = [];
  const ranges: [number, number][] = [];
  for (const text of texts.flatMap((each) => each.split(","))) {
    const match = /^(\d+)(\.\.(\d*))?$/.exec(text.trim());
    if (match === null) throw new UsageError(advice);
    const first = Number(match[1]);
    const last = match[3] ? Number(match[3]) : Infinity;
    if (last < first) throw new UsageError(`${text}: write the lower ID first`);
    if (match[2] === undefined) named.push(first);
    else ranges.push([first, last]);
  }
  return { named, ranges };
}

/** Throws UsageError if a named node is not known. */
export function selectNodes({ named, ranges }: NodeSelection, known: readonly number[]): number[] {
  const unknown = named.find((id) => !known.includes(id));
  if (unknown !== undefined) throw new UsageError(`there is no node ${unknown}: see \`millrace cluster\``);
  const inRange = known.filter((id) => ranges.some(([first, last]) => id >= first && id <= last));
  return [...new Set([...named, ...inRange.sort((one, other) => one - other)])];
}
