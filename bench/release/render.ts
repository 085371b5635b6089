/** Writes what people read: tables, plots, and the figures in the manual. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { headlineTable } from "./headlines.ts";
import { releasePlots } from "./plots.ts";
import { otherProcessors, processorsTable } from "./processors.ts";
import { RESULTS } from "./release_file.ts";
import type { Release } from "./release_file.ts";
import { figuresText, longTable, putBetweenMarks } from "./table.ts";

const ROOT = join(import.meta.dir, "../..");
/** As seen from docs/reference/benchmark-results.md. */
const RESULTS_FROM_DOCS = "../../bench/results/";

/** `folder` null: where a release's figures belong, and into the pages; else all of it into that folder. */
export function renderRelease(release: Release, folder: string | null): void {
  const plots = releasePlots(release);
  for (const [name, plot] of plots) writeFileSync(join(folder ?? RESULTS, name), plot);
  const figures = `# Results for ${release.version}\n\n${longTable(release)}`;
  writeFileSync(join(folder ?? RESULTS, `${release.version}.md`), figures);
  if (folder !== null) {
    writeFileSync(join(folder, "README.md"), `${figuresText(release, [...plots.keys()], "")}\n`);
    return;
  }
  for (const [path, change] of pageChanges(release, [...plots.keys()])) {
    const page = join(ROOT, path);
    writeFileSync(page, change(readFileSync(page, "utf8")));
  }
}

/** By path: the page with this release's figures in it. */
export function pageChanges(release: Release, plots: readonly string[]): ReadonlyMap<string, (page: string) => string> {
  const figures = [figuresText(release, plots, RESULTS_FROM_DOCS)];
  const others = otherProcessors(release.version);
  if (others.length > 0) {
    figures.push("### By CPU model", processorsTable([{ release, folder: "" }, ...others], RESULTS_FROM_DOCS));
  }
  return new Map([
    ["docs/reference/benchmark-results.md", (page) => putBetweenMarks(page, "release figures", figures.join("\n\n"))],
    ["docs/performance/kafka.md", (page) => putBetweenMarks(page, "headline figures", headlineTable(release))],
  ]);
}
