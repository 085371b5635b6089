/** Extracts earlier releases from the git history. */
import { mkdirSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { hasProgram, mustRun } from "./process.ts";

const ROOT = join(import.meta.dir, "../../..");

/** The release from which a rolling upgrade is promised. */
export const PREVIOUS_RELEASE = "cb869cc3";

export function hasRelease(commit: string): boolean {
  return hasProgram("git") && Bun.spawnSync(["git", "-C", ROOT, "cat-file", "-e", commit]).success;
}

/** Returns the path of the release's CLI entry point. `dir` must not exist. */
export async function unpackRelease(commit: string, dir: string): Promise<string> {
  mkdirSync(dir);
  await mustRun([
    "git",
    "-C",
    ROOT,
    "archive",
    "-o",
    `${dir}.tar`,
    commit,
    "engine",
    "native",
    "package.json",
    "tsconfig.json",
  ]);
  await mustRun(["tar", "-C", dir, "-xf", `${dir}.tar`]);
  symlinkSync(join(ROOT, "node_modules"), join(dir, "node_modules"));
  return join(dir, "engine/cli/main.ts");
}
