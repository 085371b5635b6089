/**
 * REPORT.md and BASELINE.md: a table of the suites, then a section with every case of each. A run of one
 * suite replaces its section and leaves the others as they are: each begins with a comment that holds its
 * summary, so the file is read back without a second one beside it.
 *
 *   <!-- section {"suite":"librdkafka","version":"2.15.1",...} -->
 *   ## librdkafka ...
 */
import type { CaseOutcome, CaseResult } from "./suite.ts";

export interface Summary {
  readonly suite: string;
  readonly title: string;
  readonly version: string;
  readonly passed: number;
  readonly failed: number;
  readonly skipped: number;
  /** Cases that must pass. */
  readonly expected: number;
  /** Of these, those that did not. */
  readonly missed: number;
  /** Why the suite did not run; empty when it did. */
  readonly reason: string;
  /** "Apache Kafka 4.3.1". */
  readonly broker: string;
  /** YYYY-MM-DD. */
  readonly date: string;
  readonly command: string;
  readonly seconds: number;
}

export interface Section {
  readonly summary: Summary;
  /** Markdown below the comment. */
  readonly body: string;
}

const SECTION = /^<!-- section (\{.*\}) -->$/gm;
const CARD_BEGIN = "<!-- report card: written by `bun run conformance` -->";
const CARD_END = "<!-- end of the report card -->";

/** The sections of a report written before; none for an empty text. */
export function parseReport(text: string): Section[] {
  const marks = [...text.matchAll(SECTION)];
  return marks.map((mark, index) => {
    const begin = mark.index + mark[0].length;
    const end = marks[index + 1]?.index ?? text.length;
    return { summary: JSON.parse(mark[1]!) as Summary, body: text.slice(begin, end).trim() };
  });
}

/** `sections` with `changed` in the place of those of the same suites, in the order of `suiteNames`. */
export function mergeSections(
  sections: readonly Section[],
  changed: readonly Section[],
  suiteNames: readonly string[],
): Section[] {
  const bySuite = new Map([...sections, ...changed].map((section) => [section.summary.suite, section]));
  return suiteNames.flatMap((name) => bySuite.get(name) ?? []);
}

export function renderReport(title: string, intro: string, sections: readonly Section[]): string {
  const parts = sections.map(({ summary, body }) => `<!-- section ${JSON.stringify(summary)} -->\n${body}\n`);
  return `# ${title}\n\n${intro}\n\n${summaryTable(sections)}\n\n${parts.join("\n")}`;
}

function summaryTable(sections: readonly Section[]): string {
  const rows = sections.map(({ summary: each }) => {
    const cells = each.reason === ""
      ? [each.passed, each.failed, each.skipped, each.expected, each.missed, each.broker, each.date]
      : ["-", "-", "-", each.expected, `not run: ${each.reason}`, each.broker, each.date];
    return `| ${[`[${each.suite}](#${each.suite})`, each.version, ...cells].join(" | ")} |`;
  });
  return [
    "| suite | version | passed | failed | skipped | must pass | of these missed | broker | date |",
    "|---|---|---|---|---|---|---|---|---|",
    ...rows,
  ].join("\n");
}

/** The section's text for results in the order in which they were reported. */
export function renderCases(summary: Summary, results: readonly CaseResult[]): string {
  const head = `## ${summary.suite}\n\n${summary.title}, ${summary.version}, against ${summary.broker}, ` +
    `${summary.date}, ${summary.seconds} s: \`${summary.command}\``;
  if (summary.reason !== "") return `${head}\n\nNot run: ${summary.reason}.`;
  const sorted = [...results].sort((one, other) => one.name < other.name ? -1 : 1);
  const rows = sorted.map(({ name, outcome, elapsedMs, note }) =>
    `| \`${name}\` | ${OUTCOME_WORDS[outcome]} | ${(elapsedMs / 1_000).toFixed(1)} | ${cell(note)} |`);
  return [head, "", "| case | result | seconds | |", "|---|---|---|---|", ...rows].join("\n");
}

const OUTCOME_WORDS: Readonly<Record<CaseOutcome, string>> = {
  passed: "passed",
  failed: "**failed**",
  skipped: "skipped",
};
const NOTE_LENGTH_MAX = 300;

/** Text that cannot break out of a cell of a table. */
function cell(text: string): string {
  const line = text.replaceAll(/\s+/g, " ").trim();
  const cut = line.length > NOTE_LENGTH_MAX ? `${line.slice(0, NOTE_LENGTH_MAX)}...` : line;
  return cut.replaceAll("|", "\\|").replaceAll("<", "&lt;");
}

/** The page with the table between its two markers made anew. Throws when it has no such place. */
export function withReportCard(
  page: string,
  sections: readonly Section[],
  baseline: readonly Section[],
): string {
  const begin = page.indexOf(CARD_BEGIN);
  const end = page.indexOf(CARD_END);
  if (begin < 0 || end < begin) throw new Error(`no place for the report card: ${CARD_BEGIN} ... ${CARD_END}`);
  const byKafka = new Map(baseline.map(({ summary: { suite, passed, failed, skipped } }) =>
    [suite, `${passed} / ${failed} / ${skipped}`]));
  const rows = sections.map(({ summary: each }) => {
    const command = `\`bun run conformance ${each.suite}\``;
    const cells = [each.passed, each.failed, each.skipped, each.expected, byKafka.get(each.suite) ?? "-", command];
    return `| ${[each.title, each.version, `${each.broker}, ${each.date}`, ...cells].join(" | ")} |`;
  });
  const table = [
    "| suite | version | ran on | passed | failed | skipped | must pass " +
      "| Apache Kafka: passed / failed / skipped | command |",
    "|---|---|---|---:|---:|---:|---:|---:|---|",
    ...rows,
  ].join("\n");
  return `${page.slice(0, begin)}${CARD_BEGIN}\n${table}\n${page.slice(end)}`;
}
