/**
 * What test-runner prints at its end.
 */
import type { CaseOutcome } from "../suite.ts";

export interface SummaryLine {
  readonly name: string;
  readonly outcome: CaseOutcome;
  readonly elapsedMs: number;
  readonly note: string;
}

const COLOURS = /\x1b\[[0-9;]*m/g;
const LINE = /^\|\s*(\d{4}_\w+)\s*\|\s*(PASSED|FAILED|SKIPPED|RUNNING)\s*\|\s*([\d.]+)s\s*\|\s*(.*)$/;
const OUTCOMES: Readonly<Record<string, CaseOutcome>> = {
  PASSED: "passed",
  FAILED: "failed",
  SKIPPED: "skipped",
  RUNNING: "failed",
};

/**
 * The tests of the last summary in `output`: a test that times out prints one before it is given up.
 * None when the program died before it came to its end.
 */
export function parseSummary(output: string): SummaryLine[] {
  const begin = output.lastIndexOf(" SUMMARY\n#====");
  if (begin < 0) return [];
  const lines: SummaryLine[] = [];
  for (const line of output.slice(begin).replaceAll(COLOURS, "").split("\n")) {
    const parts = LINE.exec(line);
    if (parts === null) continue;
    const [, name, state, seconds, note] = parts;
    lines.push({
      name: name!,
      outcome: OUTCOMES[state!]!,
      elapsedMs: Number(seconds) * 1_000,
      note: state === "RUNNING" ? `did not end. ${note!}`.trim() : note!.trim(),
    });
  }
  return lines;
}

/** The first complaint in the output of a program that died, for the report. */
export function firstComplaint(output: string): string {
  const lines = output.replaceAll(COLOURS, "").split("\n");
  const at = lines.findIndex((line) => /### Test .* failed|Assertion|Segmentation|timed out/.test(line));
  // What failed stands in the line above or below: "Test failed at ..." with the reason on the next.
  return lines.slice(Math.max(at, 0), at + 2).join(" ").replace(/ at \w{3} \w{3} +\d+ [\d:]+ \d{4}: ###/, ":").trim();
}
