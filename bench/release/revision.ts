/** Which code a result has measured. */

/** All files but those that a release writes, and documents: none of these changes what is measured. */
const MEASURED_PATHS = [":/", ":/!bench/results", ":/!docs", ":/!*.md"];

function git(checkout: string, ...words: readonly string[]): string | null {
  const { stdout, success } = Bun.spawnSync(["git", ...words], { cwd: checkout });
  return success ? stdout.toString().trim() : null;
}

/** The commit, with "-dirty" if the measured code has uncommitted changes. "unknown" without a repository. */
export function currentRevision(checkout: string = import.meta.dir): string {
  const commit = git(checkout, "describe", "--always");
  if (commit === null) return "unknown";
  return git(checkout, "status", "--porcelain", "--", ...MEASURED_PATHS) === "" ? commit : `${commit}-dirty`;
}

export function isClean(revision: string): boolean {
  return !/-dirty$|^unknown$/.test(revision);
}

/** Whether the checkout has the measured code of `revision`. Later commits of results and documents do not matter. */
export function hasCodeOf(revision: string, checkout: string = import.meta.dir): boolean {
  if (!isClean(revision) || !isClean(currentRevision(checkout))) return false;
  return git(checkout, "diff", "--quiet", revision, "HEAD", "--", ...MEASURED_PATHS) !== null;
}
