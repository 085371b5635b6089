/** Finds the skips in the output of a CI step that `allowed.txt` does not list. */
import { FILE_HEADING } from "../runner/digest.ts";

const SKIPPED_TEST = /^\((?:skip|todo)\) (.*?)(?: \[[\d.]+m?s\])?$/;
const SUMMARY_HEADING = /^\d+ tests? (?:skipped|todo|failed):$/;
const SUMMARY_COUNT = /^ *(\d+) (?:skip|todo)$/;

/** Each paragraph is a reason in `#` lines, followed by its skips. Throws if a paragraph has no reason. */
export function parseAllowed(text: string): Set<string> {
  const entries = text.split(/\n{2,}/).flatMap((paragraph) => {
    const skips = paragraph.split("\n").filter((line) => line !== "" && !line.startsWith("#"));
    if (skips.length > 0 && !/^# \S/.test(paragraph)) throw new Error(`a skip is listed without a reason: ${skips[0]}`);
    return skips;
  });
  return new Set(entries);
}

/** Returns `FILE: TEST` for each test that Bun skipped, and each `skipped:` line as it is. */
export function skipsIn(output: string): string[] {
  const lines = Bun.stripANSI(output).split("\n");
  const tests: string[] = [];
  let file: string | null = null;
  let counted = 0;
  for (const line of lines) {
    // The summary repeats the tests without their files.
    file = SUMMARY_HEADING.test(line) ? null : (FILE_HEADING.exec(line)?.[1] ?? file);
    const name = SKIPPED_TEST.exec(line)?.[1];
    if (name !== undefined && file !== null) tests.push(`${file}: ${name}`);
    counted += Number(SUMMARY_COUNT.exec(line)?.[1] ?? 0);
  }
  // Another reporter, or a change in Bun's format, must not hide skips.
  const unnamed =
    counted > tests.length ? [`skipped tests that the output does not name: ${counted - tests.length}`] : [];
  return [...tests, ...unnamed, ...lines.filter((line) => line.startsWith("skipped: "))];
}

export function unlistedSkips(output: string, allowed: ReadonlySet<string>): string[] {
  return [...new Set(skipsIn(output))].filter((skip) => !allowed.has(skip));
}
