/** Finds the files and lines that are newer than the linter's base commit. */
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";

/** Which lines of a file are new: all, or those with these numbers. */
export type NewLines = "all" | ReadonlySet<number>;

/** Runs git and returns its output, or null if it failed. */
export type Git = (...args: string[]) => string | null;

export function gitIn(root: string): Git {
  return (...args) => {
    const git = Bun.which("git");
    if (git === null) return null;
    const ran = Bun.spawnSync([git, "-c", "core.quotePath=false", ...args], { cwd: root, stderr: "ignore" });
    return ran.success ? ran.stdout.toString() : null;
  };
}

/** Returns why the git history is unusable and how to fix that, or null if it is usable. */
export function whyNoHistory(root: string, git: Git, base: string): string | null {
  if (!existsSync(join(root, ".git")) || git("rev-parse", "--git-dir") === null) {
    return "it judges what is newer than a commit, and here is no history: run it in a clone made by `git clone`";
  }
  if (git("cat-file", "-e", `${base}^{commit}`) !== null) return null;
  return (
    `it judges what is newer than commit ${base.slice(0, 7)}, which this clone lacks: ` +
    "run `git fetch --unshallow` first"
  );
}

/** Returns the new lines of each file that differs from `base`, including untracked files. */
export function newLines(root: string, git: Git, base: string): Map<string, NewLines> {
  const diff =
    git("diff", "--unified=0", "--find-renames", "-l0", "--no-color", "--no-ext-diff", "--no-prefix", base) ?? "";
  const found = parseDiff(diff);
  const untracked = git("ls-files", "--others", "--exclude-standard") ?? "";
  for (const path of untracked.split("\n").filter((line) => line !== "")) found.set(path, "all");
  const splitOff = parseSplitOff(readFileSync(join(import.meta.dir, "split_off.txt"), "utf8"));
  for (const [path, origins] of splitOff) {
    if (!found.has(path)) continue;
    const old = origins.map((origin) => git("show", `${base}:${origin}`) ?? "").join("\n");
    found.set(path, linesNotIn(old, readFileSync(join(root, path), "utf8")));
  }
  return found;
}

/** `diff` must be a unified diff without context lines or path prefixes. */
export function parseDiff(diff: string): Map<string, NewLines> {
  const found = new Map<string, NewLines>();
  let isNew = false;
  let lines = new Set<number>();
  let left = 0; // lines of the hunk still to come: they may look like headers
  for (const line of diff.split("\n")) {
    if (left > 0 && /^[-+]/.test(line)) {
      left--;
      continue;
    }
    const hunk = /^@@ -\d+(?:,(\d+))? \+(\d+)(?:,(\d+))? @@/.exec(line);
    if (hunk !== null) {
      const removed = Number(hunk[1] ?? 1);
      const first = Number(hunk[2]);
      const added = Number(hunk[3] ?? 1);
      for (let at = 0; at < added; at++) lines.add(first + at);
      left = removed + added;
    } else if (line.startsWith("--- ")) {
      isNew = line === "--- /dev/null";
    } else if (line.startsWith("+++ ") && line !== "+++ /dev/null") {
      lines = new Set();
      found.set(line.slice(4).replace(/\t$/, ""), isNew ? "all" : lines);
    }
  }
  return found;
}

/** Parses one "NEW OLD" pair of paths per line. A file with several origins has several lines. */
export function parseSplitOff(text: string): Map<string, string[]> {
  const found = new Map<string, string[]>();
  for (const line of text.split("\n").filter((each) => each.trim() !== "" && !each.startsWith("#"))) {
    const [path, origin, ...more] = line.trim().split(/\s+/);
    if (path === undefined || origin === undefined || more.length > 0) {
      throw new Error(`split_off.txt: "${line}" is not two paths: NEW OLD`);
    }
    found.set(path, [...(found.get(path) ?? []), origin]);
  }
  return found;
}

/** Returns the numbers of the lines of `text` that appear nowhere in `old`, ignoring indentation. */
function linesNotIn(old: string, text: string): Set<number> {
  const known = new Set(old.split("\n").map((line) => line.trim()));
  return new Set(text.split("\n").flatMap((line, index) => (known.has(line.trim()) ? [] : [index + 1])));
}
