/** Makes the tables and charts from the raw data, and puts the tables between their marks in the manual. */
import { readFileSync } from "node:fs";
import { dirname, join, relative } from "node:path";
import type { HeadlineReport } from "../../engine/tools/bench/headline_report.ts";
import { HEADLINE_CHART, comparisons, headlineChart, headlineText } from "./headline.ts";
import { HEADLINE, PLAN, SINGLE_NODE } from "./plan.ts";
import { singleNodePlots } from "./plots.ts";
import { processorsText } from "./processors.ts";
import { RESULTS, ROOT, readResult } from "./results.ts";
import type { Result } from "./results.ts";
import type { SingleNode } from "./rows.ts";
import { longTable } from "./single_node_tables.ts";

interface Passage {
  readonly name: string;
  readonly page: string;
  readonly text: (results: string) => string;
}

/** Returns the files' contents by path. For any folder but bench/results, the tables go into its README.md. */
export function renderedFiles(folder: string): Map<string, string> {
  const files = new Map<string, string>();
  const passages = measuredPassages(folder);
  const single = readResult<SingleNode>(SINGLE_NODE.name, folder);
  if (single !== null) {
    for (const [name, plot] of singleNodePlots(single.data)) files.set(join(folder, name), plot);
    files.set(join(folder, "single-node.md"), `# One node, Millrace ${single.version}\n\n${longTable(single.data)}`);
  }
  const headline = readResult<HeadlineReport>(HEADLINE.name, folder)?.data;
  if (headline !== undefined) {
    const rowsOf = <Row>(name: string): Row[] => readResult<{ rows: Row[] }>(name, folder)?.data.rows ?? [];
    const all = comparisons(headline, {
      zones: rowsOf("zones"),
      clients: rowsOf("clients"),
      volumes: rowsOf("volumes"),
    });
    files.set(join(folder, HEADLINE_CHART), headlineChart(all, headline));
    passages.unshift({ name: "headline", page: "README.md", text: (results) => headlineText(all, headline, results) });
  }
  if (folder !== RESULTS) {
    return files.set(
      join(folder, "README.md"),
      passages.map(({ name, text }) => `## ${name}\n\n${text("")}\n`).join("\n"),
    );
  }
  for (const { name, page, text } of passages) {
    const path = join(ROOT, page);
    const before = files.get(path) ?? readFileSync(path, "utf8");
    files.set(path, putBetweenMarks(before, name, text(`${relative(dirname(path), RESULTS)}/`)));
  }
  return files;
}

function measuredPassages(folder: string): Passage[] {
  return PLAN.flatMap(({ name, sections }) => {
    const result = readResult<never>(name, folder);
    if (result === null) return [];
    return sections.map((section) => ({
      ...section,
      text: (results: string): string => {
        const others = section.name === SINGLE_NODE.name ? processorsText(folder, results) : [];
        return [section.text(result.data, results), sourceLine(name, result, results), ...others].join("\n\n");
      },
    }));
  });
}

function sourceLine(name: string, { kafkaVersion, machine, version }: Result, results: string): string {
  const { conditions, date, processor, processors, revision } = machine;
  const model = conditions.processorModel === null ? "" : ` (${conditions.processorModel})`;
  const planned = PLAN.find((one) => one.name === name)!.command.join(" ");
  const peer = /kafka|^clients|^single-node/.test(planned) ? ` and Apache Kafka ${kafkaVersion}` : "";
  return (
    `Millrace ${version} (${revision})${peer} on ${processors} CPUs, ${processor}${model}, ${date.slice(0, 10)}: ` +
    `[command and raw data](${results}${name}.json).`
  );
}

export function marksOf(name: string): readonly [begin: string, end: string] {
  return [`<!--bench:${name}-->`, `<!--/bench:${name}-->`];
}

function putBetweenMarks(page: string, name: string, text: string): string {
  const [begin, end] = marksOf(name);
  const from = page.indexOf(begin);
  const to = page.indexOf(end);
  if (from < 0 || to < from) throw new Error(`the manual has no place for the figures: add ${begin} and ${end}`);
  return `${page.slice(0, from)}${begin}\n${text}\n${page.slice(to)}`;
}
