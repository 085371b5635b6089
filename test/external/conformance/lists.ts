/**
 * The lists that lie beside a suite: must_pass.txt, quick.txt and FINDINGS.md.
 */
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";

/** Names, one a line; what follows `#` is a comment. A name that stands there twice is an error. */
export function parseNames(text: string, path: string): Set<string> {
  const names = new Set<string>();
  text.split("\n").forEach((line, index) => {
    const name = line.replace(/#.*$/, "").trim();
    if (name === "") return;
    if (/\s/.test(name)) throw new Error(`${path}:${index + 1}: "${name}": one name a line, without spaces`);
    if (names.has(name)) throw new Error(`${path}:${index + 1}: ${name} stands there already`);
    names.add(name);
  });
  return names;
}

/** The names that FINDINGS.md explains: what stands in backticks before the first " - " or ": " of a list item. */
export function explainedNames(text: string): Set<string> {
  const names = new Set<string>();
  const unwrapped = text.replaceAll(/\n +/g, " ");
  for (const [, item] of unwrapped.matchAll(/^[-*] (.*)$/gm)) {
    const head = item!.split(/:\s| - /, 1)[0]!;
    for (const [, name] of head.matchAll(/`([^`]+)`/g)) names.add(name!);
  }
  return names;
}

export interface SuiteLists {
  readonly mustPass: ReadonlySet<string>;
  /** Null: every case belongs to `--quick`. */
  readonly quick: ReadonlySet<string> | null;
  readonly explained: ReadonlySet<string>;
}

/** Reads the lists in `folder`. Absent files are empty lists, except quick.txt. */
export function readLists(folder: string): SuiteLists {
  const read = (name: string): string | null => {
    const path = join(folder, name);
    return existsSync(path) ? readFileSync(path, "utf8") : null;
  };
  const mustPass = parseNames(read("must_pass.txt") ?? "", join(folder, "must_pass.txt"));
  const quickText = read("quick.txt");
  const quick = quickText === null ? null : parseNames(quickText, join(folder, "quick.txt"));
  return { mustPass, quick, explained: explainedNames(read("FINDINGS.md") ?? "") };
}
