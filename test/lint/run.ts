/**
 * Lints code that is newer than the base commit: new files in full, and changed or added lines of older ones.
 *
 *   npm run lint                 everything
 *   npm run lint -- PATH...      only files in these places
 *   npm run format               rewrites what Prettier would complain about
 *
 * ESLint checks TypeScript and JavaScript. Shell and Python get only a syntax check. ESLint's packages are installed
 * in this directory, because the project's TypeScript version is newer than they support.
 * The exit code is 1 for lint errors or a linter failure, and 2 if the git history is unavailable.
 */
import { existsSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join, relative, resolve } from "node:path";
import { gitIn, type NewLines, newLines, whyNoHistory } from "./changes.ts";

/** Code from this commit or earlier is not linted. */
const BASE = "b466281";
const ROOT = join(import.meta.dir, "../..");

interface Complaint {
  readonly path: string;
  readonly line: number;
  readonly text: string;
}

/** The fields of ESLint's `--format json` output that this script uses. */
interface LintedFile {
  readonly filePath: string;
  readonly messages: readonly { readonly line?: number; readonly ruleId: string | null; readonly message: string }[];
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

function lintScripts(paths: readonly string[]): Complaint[] {
  if (paths.length === 0) return [];
  installMissing();
  // The project lists only these files, so the type checker reads nothing that they do not import.
  const project = join(import.meta.dir, `node_modules/project-${process.pid}.json`);
  const files = paths.filter((path) => path.endsWith(".ts")).map((path) => join(ROOT, path));
  writeFileSync(project, JSON.stringify({ extends: join(ROOT, "tsconfig.json"), include: [], files }));
  const ran = runEslint(paths, project);
  rmSync(project);
  // Exit code 1 means lint errors. Any other nonzero code means that ESLint itself failed.
  if (ran.exitCode !== 0 && ran.exitCode !== 1) throw new LintError(`ESLint failed: ${ran.stderr.toString().trim()}`);
  return (JSON.parse(ran.stdout.toString()) as LintedFile[]).flatMap(({ filePath, messages }) =>
    messages.map(({ line, ruleId, message }) => ({
      path: relative(ROOT, filePath),
      line: line ?? 1,
      text: ruleId === null ? message : `${message} (${ruleId})`,
    })),
  );
}

function runEslint(paths: readonly string[], project: string) {
  const eslint = join(import.meta.dir, "node_modules/eslint/bin/eslint.js");
  const options = ["--no-ignore", "--format", "json", "--config", join(import.meta.dir, "eslint.config.mjs")];
  return Bun.spawnSync([process.execPath, eslint, ...options, "--", ...paths], {
    cwd: ROOT,
    env: { ...process.env, MILLRACE_LINT_PROJECT: project },
  });
}

/** Returns the files that Prettier would change, or has changed. `.prettierignore` lists the older files. */
function runPrettier(paths: readonly string[], ...flags: string[]): string[] {
  if (paths.length === 0) return [];
  installMissing();
  const prettier = join(import.meta.dir, "node_modules/prettier/bin/prettier.cjs");
  const ran = Bun.spawnSync([process.execPath, prettier, "--list-different", ...flags, ...paths], { cwd: ROOT });
  const different = ran.stdout.toString().split("\n").filter(Boolean);
  if (ran.success || (ran.exitCode === 1 && different.length > 0)) return different;
  throw new LintError(`Prettier failed: ${ran.stderr.toString().trim()}`);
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
  if (args.includes("--format")) {
    console.log(`format: ${runPrettier(scripts, "--write").length} files changed`);
    return 0;
  }
  const complaints = [
    ...lintScripts(scripts),
    ...readOthers(paths.filter((path) => changes.get(path) === "all")),
  ].filter(({ path, line }) => isNew(changes.get(path), line));
  for (const path of runPrettier(scripts)) complaints.push({ path, line: 1, text: "run `npm run format`" });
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
