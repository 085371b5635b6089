/**
 * Lints code that is newer than the base commit: new files in full, and changed or added lines of older ones.
 *
 *   npm run lint                 everything
 *   npm run lint -- PATH...      only files in these places
 *   npm run format               rewrites what the formatter would complain about
 *
 * Oxlint and Oxfmt check TypeScript and JavaScript. Shell and Python get only a syntax check. Both tools are installed
 * in this directory, so that `npm test` does not download them.
 * The exit code is 1 for lint errors or a linter failure, and 2 if the git history is unavailable.
 */
import { existsSync, readFileSync } from "node:fs";
import { join, relative, resolve } from "node:path";
import { readList } from "../support/runner/list_file.ts";
import { gitIn, type NewLines, newLines, whyNoHistory } from "./changes.ts";

/** Code from this commit or earlier is not linted. */
const BASE = "b466281";
const ROOT = join(import.meta.dir, "../..");
const UNFORMATTED = "test/lint/unformatted.txt";
/** The rules of rules.mjs are about style, which older files keep. */
const OWN_RULE = /\(millrace\(/;

interface Complaint {
  readonly path: string;
  readonly line: number;
  readonly text: string;
}

/** The fields of Oxlint's `--format json` output that this script uses. */
interface Diagnostic {
  readonly filename: string;
  readonly message: string;
  readonly code?: string;
  readonly labels: readonly { readonly span: { readonly line: number } }[];
}

class LintError extends Error {}

function installedVersion(name: string): string | null {
  const path = join(import.meta.dir, "node_modules", name, "package.json");
  return existsSync(path) ? (JSON.parse(readFileSync(path, "utf8")) as { version: string }).version : null;
}

function installMissing(): void {
  const manifest = readFileSync(join(import.meta.dir, "package.json"), "utf8");
  const wanted = Object.entries((JSON.parse(manifest) as { devDependencies: Record<string, string> }).devDependencies);
  if (wanted.every(([name, version]) => installedVersion(name) === version)) return;
  console.error("installing the linter (once) ...");
  const npm = Bun.which("npm");
  const command = npm === null ? [process.execPath, "install", "--no-save"] : [npm, "ci", "--no-audit", "--no-fund"];
  const ran = Bun.spawnSync(command, { cwd: import.meta.dir, stdout: "ignore", stderr: "inherit" });
  if (!ran.success) throw new LintError(`\`${command.join(" ")}\` in ${import.meta.dir} failed`);
}

function runTool(name: string, args: readonly string[]): Bun.ReadableSyncSubprocess {
  installMissing();
  const tools = join(import.meta.dir, "node_modules/.bin");
  return Bun.spawnSync([process.execPath, join(tools, name), ...args], {
    cwd: ROOT,
    env: { ...process.env, OXLINT_TSGOLINT_PATH: join(tools, "tsgolint") },
  });
}

function lintScripts(paths: readonly string[]): Complaint[] {
  if (paths.length === 0) return [];
  const ran = runTool("oxlint", ["--type-aware", "--no-ignore", "--format", "json", ...paths]);
  const report = ran.stdout.toString();
  const found = report.startsWith("{") ? (JSON.parse(report) as { diagnostics: Diagnostic[] }).diagnostics : [];
  if (!ran.success && found.length === 0) throw new LintError(`Oxlint failed: ${report}${ran.stderr.toString()}`);
  return found.map(({ code, filename, labels, message }) => ({
    path: filename,
    line: labels[0]?.span.line ?? 1,
    text: code === undefined ? message : `${message} (${code})`,
  }));
}

/** Throws if the list names a missing file, because the formatter would rewrite that file under its new name. */
function exemptFromFormatting(): Set<string> {
  const paths = readList(join(ROOT, UNFORMATTED));
  const missing = paths.filter((path) => !existsSync(join(ROOT, path)));
  if (missing.length > 0)
    throw new LintError(`rename or remove these missing files in ${UNFORMATTED}: ${missing.join(", ")}`);
  return new Set(paths);
}

/** Returns the files that need formatting, if `mode` lists them. */
function runFormatter(paths: readonly string[], mode: "--list-different" | "--write"): string[] {
  if (paths.length === 0) return [];
  const ran = runTool("oxfmt", [mode, "--no-error-on-unmatched-pattern", ...paths]);
  if (ran.success) return [];
  const different = ran.stdout.toString().split("\n").filter(Boolean);
  if (ran.exitCode === 1 && different.length > 0) return different;
  throw new LintError(`Oxfmt failed: ${ran.stderr.toString().trim()}`);
}

/** These commands check a script's syntax without running it. */
const READERS: readonly { readonly files: RegExp; readonly command: readonly string[] }[] = [
  { files: /\.sh$/, command: ["bash", "-n"] },
  { files: /\.py$/, command: ["python3", "-c", "import ast, sys; ast.parse(open(sys.argv[1]).read(), sys.argv[1])"] },
];

function readOthers(paths: readonly string[]): Complaint[] {
  return paths.flatMap((path) => {
    const command = READERS.find(({ files }) => files.test(path))?.command;
    if (command === undefined) return [];
    if (Bun.which(command[0]!) === null) {
      console.log(`skipped: lint: ${path}: no ${command[0]} here`);
      return [];
    }
    const ran = Bun.spawnSync([...command, path], { cwd: ROOT });
    return ran.success ? [] : [{ path, line: 1, text: ran.stderr.toString().trim() }];
  });
}

function isNew(lines: NewLines | undefined, line: number): boolean {
  return lines === "all" || (lines?.has(line) ?? false);
}

function main(args: readonly string[]): number {
  const places = args.filter((arg) => arg !== "--format");
  const git = gitIn(ROOT);
  const why = whyNoHistory(ROOT, git, BASE);
  if (why !== null) {
    console.log(`skipped: lint: ${why}`);
    return 2;
  }
  const within = places.map((place) => relative(ROOT, resolve(place)));
  const isWanted = (path: string): boolean =>
    within.length === 0 || within.some((place) => place === "" || path === place || path.startsWith(`${place}/`));
  const changes = newLines(ROOT, git, BASE);
  const paths = [...changes.keys()].filter(isWanted);
  // Declaration files are generated.
  const scripts = paths.filter((path) => /\.(ts|mjs|js)$/.test(path) && !path.endsWith(".d.ts"));
  const exempt = exemptFromFormatting();
  const formatted = scripts.filter((path) => !exempt.has(path));
  const unformatted = runFormatter(formatted, "--list-different");
  if (args.includes("--format")) {
    runFormatter(unformatted, "--write");
    console.log(`format: ${unformatted.length} files changed`);
    return 0;
  }
  const complaints = [
    ...lintScripts(scripts),
    ...readOthers(paths.filter((path) => changes.get(path) === "all")),
  ].filter(({ path, line, text }) => isNew(changes.get(path), line) && !(exempt.has(path) && OWN_RULE.test(text)));
  for (const path of unformatted) complaints.push({ path, line: 1, text: "run `npm run format`" });
  for (const { path, line, text } of complaints) console.log(`${path}:${line}: ${text}`);
  console.log(`lint: ${scripts.length} new or changed scripts, ${complaints.length} complaints`);
  return complaints.length === 0 ? 0 : 1;
}

try {
  process.exitCode = main(process.argv.slice(2));
} catch (error) {
  if (!(error instanceof LintError)) throw error;
  console.error(error.message);
  process.exitCode = 1;
}
