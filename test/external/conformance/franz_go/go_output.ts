/**
 * The output of a Go test binary run with -test.v.
 */
import type { CaseOutcome, CaseResult } from "../suite.ts";

const END = /^--- (PASS|FAIL|SKIP): (\S+) \(([\d.]+)s\)$/;
const OUTCOMES: Readonly<Record<string, CaseOutcome>> = { PASS: "passed", FAIL: "failed", SKIP: "skipped" };
/** "    txn_test.go:12: what went wrong", below the END of the test or before it. */
const SAID = /^ {4,}(\w+_test\.go:\d+: (?!deleting topic ).*)$/;

/** One top-level test that ended. `line` is its END line; `after` what stands below it. */
export function endOfTest(line: string, after: readonly string[]): CaseResult | null {
  const parts = END.exec(line);
  if (parts === null) return null;
  const [, state, name, seconds] = parts;
  const outcome = OUTCOMES[state!]!;
  const note = outcome === "passed" ? "" : firstSaid(after);
  return { name: name!, outcome, elapsedMs: Number(seconds) * 1_000, note };
}

function firstSaid(lines: readonly string[]): string {
  for (const line of lines) {
    if (END.test(line) || line.startsWith("=== ")) break;
    const said = SAID.exec(line);
    if (said !== null) return said[1]!;
  }
  return "";
}

/** Every top-level test that ended in `output`; those that only began are failures of the binary's end. */
export function parseGoOutput(output: string): CaseResult[] {
  const lines = output.split("\n");
  const results: CaseResult[] = [];
  const begun = new Set<string>();
  lines.forEach((line, index) => {
    const start = /^=== RUN {3}([^/\s]+)$/.exec(line);
    if (start !== null) begun.add(start[1]!);
    const result = endOfTest(line, lines.slice(index + 1, index + 40));
    if (result !== null) {
      begun.delete(result.name);
      results.push({ ...result, note: result.note || complaintBefore(lines, index, result) });
    }
  });
  const why = /^(panic: .*)$/m.exec(output)?.[1] ?? "the test binary ended before it";
  for (const name of begun) results.push({ name, outcome: "failed", elapsedMs: 0, note: why });
  return results;
}

/** With -test.v what a test says comes when it says it: the last such line between its sections. */
function complaintBefore(lines: readonly string[], end: number, { name, outcome }: CaseResult): string {
  if (outcome === "passed") return "";
  let current = "";
  let found = "";
  for (const line of lines.slice(0, end)) {
    const section = /^=== (?:RUN|CONT|NAME) {2,}([^/\s]+)/.exec(line);
    if (section !== null) current = section[1]!;
    else if (current === name && found === "") found = SAID.exec(line)?.[1] ?? "";
  }
  return found;
}
