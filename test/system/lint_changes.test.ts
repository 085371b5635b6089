import { afterEach, expect, test } from "bun:test";
import { cpSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { gitIn, type NewLines, newLines, parseDiff, parseSplitOff, whyNoHistory } from "../lint/changes.ts";

const folders: string[] = [];

afterEach(() => {
  for (const folder of folders.splice(0)) rmSync(folder, { recursive: true, force: true });
});

/** Creates a repository with one commit, whose hash is returned as `base`. */
function repository(files: Record<string, string>) {
  const root = mkdtempSync(join(tmpdir(), "millrace-lint-"));
  folders.push(root);
  const git = gitIn(root);
  const write = (changed: Record<string, string>): void => {
    for (const [path, text] of Object.entries(changed)) writeFileSync(join(root, path), text);
  };
  git("init", "--quiet");
  write(files);
  git("add", "--all");
  git("-c", "user.name=a", "-c", "user.email=a@localhost", "commit", "--quiet", "--message", "first");
  return { root, git, write, base: git("rev-parse", "HEAD")!.trim() };
}

test("new files are new as a whole, known to git or not; of older ones the changed lines are", () => {
  const { root, git, write, base } = repository({ "old.ts": "one\ntwo\nthree\n", "same.ts": "same\n" });
  write({ "old.ts": "one\n2\nthree\nfour\n", "added.ts": "new\n", "with space.ts": "new\n" });
  git("add", "added.ts");
  expect(newLines(root, git, base)).toEqual(
    new Map<string, NewLines>([
      ["added.ts", "all"],
      ["old.ts", new Set([2, 4])],
      ["with space.ts", "all"],
    ]),
  );
});

test("a file that got another name is as old as it was", () => {
  const lines = Array.from({ length: 20 }, (_, index) => `line ${index}\n`).join("");
  const { root, git, base } = repository({ "before.ts": lines });
  git("mv", "before.ts", "after.ts");
  writeFileSync(join(root, "after.ts"), `${lines}more\n`);
  expect(newLines(root, git, base)).toEqual(new Map([["after.ts", new Set([21])]]));
});

test("lines that look like headers of a diff are lines", () => {
  const diff = "--- a.ts\n+++ a.ts\n@@ -1 +1,2 @@\n--- b.ts\n+++ b.ts\n+@@ -9 +9 @@\n@@ -7,0 +9 @@\n+x\n";
  expect(parseDiff(diff)).toEqual(new Map([["a.ts", new Set([1, 2, 9])]]));
});

test("the list of files that were split off takes two paths a line", () => {
  expect(parseSplitOff("# why\n\nnew.ts old.ts\nnew.ts older.ts\n")).toEqual(
    new Map([["new.ts", ["old.ts", "older.ts"]]]),
  );
  expect(() => parseSplitOff("new.ts\n")).toThrow('"new.ts" is not two paths');
});

test("says what to do where the commit is not in the history, or no history is there", () => {
  const { root, git, write, base } = repository({ "a.ts": "a\n" });
  expect(whyNoHistory(root, git, base)).toBeNull();
  write({ "a.ts": "b\n" });
  git("-c", "user.name=a", "-c", "user.email=a@localhost", "commit", "--quiet", "--all", "--message", "second");
  const shallow = join(root, "shallow");
  git("clone", "--quiet", "--depth=1", `file://${root}`, shallow);
  expect(whyNoHistory(shallow, gitIn(shallow), base)).toContain("run `git fetch --unshallow` first");
  const unpacked = join(root, "unpacked");
  mkdirSync(unpacked);
  cpSync(join(root, "a.ts"), join(unpacked, "a.ts"));
  expect(whyNoHistory(unpacked, gitIn(unpacked), base)).toContain("run it in a clone made by `git clone`");
});
