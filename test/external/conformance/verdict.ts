/**
 * What a run of a suite means: its results held against the list of what must pass.
 */
import type { SuiteLists } from "./lists.ts";
import type { CaseOutcome, CaseResult } from "./suite.ts";

/**
 *  outcome   in must_pass.txt   verdict
 *  A passed  yes                ok
 *  B passed  no                 gain: belongs into the list now
 *  C other   yes                miss: the run fails
 *  D failed  no                 known: FINDINGS.md says why
 *  E skipped no                 known, likewise
 *  F none    yes                miss, unless it was not wanted (another selection, or another suite's broker)
 *  G skipped for want of means, in the list or not: neither expected nor unexplained
 */
export interface Verdict {
  readonly counts: Readonly<Record<CaseOutcome, number>>;
  /** Cases of must_pass.txt that were wanted and could be tried. */
  readonly expected: number;
  /** Of these, how many passed. */
  readonly reached: number;
  readonly misses: readonly CaseResult[];
  readonly gains: readonly string[];
  /** Neither passed, nor expected to, nor explained. */
  readonly unexplained: readonly string[];
}

export function judge(
  results: readonly CaseResult[],
  lists: SuiteLists,
  wants: (caseName: string) => boolean,
): Verdict {
  const counts: Record<CaseOutcome, number> = { passed: 0, failed: 0, skipped: 0 };
  for (const { outcome } of results) counts[outcome]++;
  const byName = new Map(results.map((result) => [result.name, result]));
  const expected = [...lists.mustPass].filter((name) => wants(name) && byName.get(name)?.meansAbsent !== true);
  const misses: CaseResult[] = [];
  for (const name of expected) {
    const result = byName.get(name) ?? { name, outcome: "failed", elapsedMs: 0, note: "did not run" };
    if (result.outcome !== "passed") misses.push(result);
  }
  const others = results.filter(({ name }) => !lists.mustPass.has(name));
  return {
    counts,
    expected: expected.length,
    reached: expected.length - misses.length,
    misses,
    gains: others.filter(({ outcome }) => outcome === "passed").map(({ name }) => name),
    unexplained: others
      .filter(({ name, outcome, meansAbsent }) =>
        outcome !== "passed" && meansAbsent !== true && !lists.explained.has(name))
      .map(({ name }) => name),
  };
}
