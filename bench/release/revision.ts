/** Which code a result has measured. */

/** Benchmarks import from test/support, so that counts as measured code, except for the lists of test files. */
const TESTS = ["unit", "integration", "system", "simulation", "external", "lint", "support/*.txt"];
/** These only display stored results. */
const RENDERERS = ["*_table*.ts", "headline.ts", "plots.ts", "render.ts"];
const UNMEASURED = [
  "bench/results",
  "docs",
  "*.md",
  ".ci",
  ...TESTS.map((path) => `test/${path}`),
  ...RENDERERS.map((path) => `bench/release/${path}`),
];
const MEASURED_PATHS = [":/", ...UNMEASURED.map((path) => `:/!${path}`)];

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

/** Whether the checkout has the measured code of `revision`. Later results, documents and tests do not matter. */
export function hasCodeOf(revision: string, checkout: string = import.meta.dir): boolean {
  if (!isClean(revision) || !isClean(currentRevision(checkout))) return false;
  return git(checkout, "diff", "--quiet", revision, "HEAD", "--", ...MEASURED_PATHS) !== null;
}
