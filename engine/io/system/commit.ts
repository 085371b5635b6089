import { spawnSync } from "node:child_process";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";

/** packaging/compile.ts defines it for the executable, which has no files beside it. */
declare const COMPILED_COMMIT: string | null | undefined;

const ROOT = join(import.meta.dir, "../../..");
const GIT_MS_MAX = 5_000;

/** A package has no repository, so its build writes the commit to this file. */
const COMMIT_FILE = join(ROOT, "prebuilt/commit");

/** The abbreviated commit of these sources, or null if it is unknown. */
export function releaseCommit(): string | null {
  if (typeof COMPILED_COMMIT !== "undefined") return COMPILED_COMMIT;
  // Without GIT_DIR, git would report the commit of the project that has installed the package.
  const repository = join(ROOT, ".git");
  if (existsSync(repository)) {
    const env = { ...process.env, GIT_DIR: repository };
    const git = spawnSync("git", ["rev-parse", "HEAD"], { env, timeout: GIT_MS_MAX });
    return git.status === 0 ? abbreviatedCommit(git.stdout.toString()) : null;
  }
  return existsSync(COMMIT_FILE) ? abbreviatedCommit(readFileSync(COMMIT_FILE, "utf8")) : null;
}

export function recordCommit(): void {
  writeFileSync(COMMIT_FILE, releaseCommit() ?? "");
}

export function abbreviatedCommit(text: string): string | null {
  return /^([0-9a-f]{7,8})[0-9a-f]*$/.exec(text.trim())?.[1] ?? null;
}
