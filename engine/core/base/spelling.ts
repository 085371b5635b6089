/** Longer input is not a typo, and its edit distance to every known name would be expensive to compute. */
const TYPED_LENGTH_MAX = 200;

/**
 * The known name that `typed` most likely stands for, or null if none is close. Case and the separators
 * `.`, `_` and `-` are free; beyond that, a short name may have one edit, a long one up to three.
 */
export function nearestName(typed: string, known: Iterable<string>): string | null {
  if (typed.length > TYPED_LENGTH_MAX) return null;
  const wanted = folded(typed);
  let nearest: string | null = null;
  let limit = wanted.length < 3 ? 0 : Math.min(3, Math.ceil(wanted.length / 5));
  for (const name of known) {
    const candidate = folded(name);
    if (Math.abs(candidate.length - wanted.length) > limit) continue;
    const edits = editDistance(wanted, candidate);
    if (edits > limit) continue;
    nearest = name;
    limit = edits - 1;
  }
  return nearest;
}

/** The end of a message about an unknown name: "; did you mean X?", or nothing. */
export function didYouMean(typed: string, known: Iterable<string>, prefix = ""): string {
  const nearest = nearestName(typed, known);
  return nearest === null ? "" : `; did you mean ${prefix}${nearest}?`;
}

function folded(name: string): string {
  return name.toLowerCase().replace(/[._-]/g, "");
}

/** Insertions, deletions, substitutions and swaps of neighbours, one edit each. */
function editDistance(from: string, to: string): number {
  let beforeLast: number[] = [];
  let last = Array.from({ length: to.length + 1 }, (_, column) => column);
  for (let row = 1; row <= from.length; row++) {
    const current = [row];
    for (let column = 1; column <= to.length; column++) {
      const substitution = last[column - 1]! + (from[row - 1] === to[column - 1] ? 0 : 1);
      const isSwap = from[row - 1] === to[column - 2] && from[row - 2] === to[column - 1];
      const swap = isSwap ? beforeLast[column - 2]! + 1 : Infinity;
      current.push(Math.min(substitution, swap, last[column]! + 1, current[column - 1]! + 1));
    }
    beforeLast = last;
    last = current;
  }
  return last[to.length]!;
}
