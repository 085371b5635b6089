/**
 * A machine with Node.js and npm alone: a fresh clone and an installed package, on a PATH with neither
 * bun nor a compiler, and where this is root also without libc's headers and link libraries.
 */
import { afterEach, describe, expect, test } from "bun:test";
import { existsSync, mkdirSync, mkdtempSync, readdirSync, realpathSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { homedir, tmpdir } from "node:os";
import { join } from "node:path";
import { blocksOf, onPort, readPage } from "../../support/docs/pages.ts";
import { writeManifest } from "../../support/programs/manifest.ts";
import { problemsIn } from "../../support/programs/millrace.ts";
import { hasProgram, Program, type RunResult, run } from "../../support/programs/process.ts";
import { until } from "../../support/programs/until.ts";
import { DENO, RUNTIME_ENV, installRuntimes } from "../../support/runtimes/runtimes.ts";

const ROOT = join(import.meta.dir, "../../..");
const TIMEOUT_MS = 600_000;
const READY = /ready on 127\.0\.0\.1:(\d+)/;

const WHY_NOT = ["git", "node", "npm"].filter((name) => !hasProgram(name)).map((name) => `no ${name} on this machine`)[0] ??
  (existsSync(join(ROOT, ".git")) ? null : "not a git checkout");
if (WHY_NOT !== null) console.error(`skipped: fresh machine: ${WHY_NOT}`);
const CAN_HIDE = process.getuid?.() === 0 && hasProgram("unshare");
if (!CAN_HIDE) console.error("skipped: hiding libc's development files: needs root and unshare");

/** What a Debian without libc6-dev and gcc has not. */
const HIDDEN_FILES = ["libc.so", "libc.a", "libpthread.a", "libm.so", "crt1.o"].flatMap((name) =>
  ["/usr/lib/x86_64-linux-gnu", "/usr/lib/aarch64-linux-gnu"].map((folder) => join(folder, name)));
const HIDDEN_FOLDERS = ["/usr/include", "/usr/lib/gcc"];

const roots: string[] = [];
function newRoot(): string {
  const root = mkdtempSync(join(tmpdir(), "millrace-fresh-"));
  roots.push(root);
  mkdirSync(join(root, "bin"));
  mkdirSync(join(root, "home"));
  return root;
}
// On a busy disk, deleting an installation can take as long as installing it.
afterEach(async () => {
  await Program.killAll();
  for (const root of roots.splice(0)) rmSync(root, { recursive: true, force: true });
}, TIMEOUT_MS);

/** Puts programs of this machine into root/bin, which will be all of PATH. */
function offer(root: string, ...names: string[]): void {
  for (const name of names) symlinkSync(realpathSync(Bun.which(name)!), join(root, "bin", name));
}

interface MachineOptions {
  readonly cwd: string;
  readonly env?: Readonly<Record<string, string>>;
}

/** `command` as it would run on the bare machine. */
function onBareMachine(root: string, command: readonly string[], env: Readonly<Record<string, string>> = {}): string[] {
  const variables = {
    PATH: join(root, "bin"),
    HOME: join(root, "home"),
    // The downloads of earlier runs: what is installed is the same, only faster.
    npm_config_cache: join(homedir(), ".npm"),
    npm_config_prefer_offline: "true",
    npm_config_fetch_retries: "5",
    npm_config_update_notifier: "false",
    ...env,
  };
  const bare = ["/usr/bin/env", "-i", ...Object.entries(variables).map(([key, value]) => `${key}=${value}`), ...command];
  if (!CAN_HIDE) return bare;
  const hide = [
    ...HIDDEN_FILES.filter(existsSync).map((path) => `mount --bind /dev/null ${path}`),
    ...HIDDEN_FOLDERS.filter(existsSync).map((path) => `mount -t tmpfs none ${path}`),
  ].join(" && ");
  return ["unshare", "--mount", "/bin/sh", "-c", `${hide} && exec "$@"`, "sh", ...bare];
}

function runBare(root: string, command: readonly string[], options: MachineOptions, input?: string): Promise<RunResult> {
  const all = { cwd: options.cwd, timeoutMs: TIMEOUT_MS, ...(input === undefined ? {} : { input }) };
  return run(onBareMachine(root, command, options.env), all);
}

/** Runs a command that serves until it is ready, says a record through the copied line, and stops it. */
async function serveOnce(root: string, command: readonly string[], options: MachineOptions, dataDir: string): Promise<string> {
  const program = Program.start(onBareMachine(root, command, options.env), { cwd: options.cwd });
  await program.waitFor(READY, TIMEOUT_MS);
  const tryLine = await program.waitFor(/^\s*try:\s+(.*)$/m, TIMEOUT_MS);
  const tried = await runBare(root, ["/bin/sh", "-c", tryLine[1]!], options);
  expect(tried.code, `${tryLine[1]}\n${tried.stderr}\n${tried.stdout}`).toBe(0);
  const code = await program.stop();
  // The shell in which npx runs us dies of the signal; the broker itself stops cleanly all the same, a little later.
  expect([0, command[0] === "npx" ? 143 : 0], program.output).toContain(code);
  await until("a clean stop", () => existsSync(join(dataDir, ".kafka_cleanshutdown")));
  expect(await problemsIn(dataDir)).toBe("");
  expect(readdirSync(dataDir).some((name) => name === "first-0"), "the record of the copied line").toBe(true);
  return program.output;
}

async function clone(root: string): Promise<string> {
  const target = join(root, "clone");
  const result = await run(["git", "clone", "--quiet", "--no-hardlinks", ROOT, target]);
  expect(result.code, result.stderr).toBe(0);
  return target;
}

describe.skipIf(WHY_NOT !== null)("a machine with Node.js and npm alone", () => {
  for (const ignoreScripts of ["false", "true"]) {
    test(`npm start in a fresh clone, ignore-scripts=${ignoreScripts}`, async () => {
      const root = newRoot();
      offer(root, "node", "npm", "npx", "sh");
      const cwd = await clone(root);
      const options = { cwd, env: { npm_config_ignore_scripts: ignoreScripts } };
      const command = ["npm", "start", "--", "--port", "0", "--dir", "./d a t a"];
      const first = await serveOnce(root, command, options, join(cwd, "d a t a"));
      expect(first).toContain("installing");
      const again = await serveOnce(root, command, options, join(cwd, "d a t a"));
      expect(again).not.toContain("installing");
      expect(existsSync(join(cwd, "node_modules/kafkajs")), "what only tests need").toBe(false);
    }, TIMEOUT_MS * 2);
  }

  test("the README's commands in a fresh clone", async () => {
    const root = newRoot();
    offer(root, "node", "npm", "npx", "sh");
    const cwd = await clone(root);
    const [start, firstRecord, ...others] = blocksOf(readPage("README.md"), "sh").map(({ text }) => text);
    expect(others).toEqual([]);
    const program = Program.start(onBareMachine(root, [...start!.trim().split(" "), "--", "--port", "0"]), { cwd });
    const [, port] = await program.waitFor(READY, TIMEOUT_MS);
    const result = await runBare(root, ["/bin/sh", "-e", "-c", onPort(firstRecord!, port!)], { cwd });
    expect(result.code, result.stderr).toBe(0);
    expect(result.stdout).toBe("hello\n");
    expect(await program.stop(), program.output).toBe(0);
  }, TIMEOUT_MS);

  test("npm test in a fresh clone installs what tests need", async () => {
    const root = newRoot();
    offer(root, "node", "npm", "sh");
    const cwd = await clone(root);
    const result = await runBare(root, ["npm", "test", "--", "./test/unit/core/model"], { cwd });
    expect(result.code, result.stderr.slice(-3_000)).toBe(0);
    expect(result.stderr).toContain("0 fail");
    expect(existsSync(join(cwd, "node_modules/kafkajs"))).toBe(true);
  }, TIMEOUT_MS * 2);

  test("npm pack, installed in a new project, gives npx millrace", async () => {
    const root = newRoot();
    offer(root, "node", "npm", "npx", "sh");
    const cwd = await clone(root);
    const packed = await runBare(root, ["npm", "pack", "--silent"], { cwd });
    expect(packed.code, packed.stderr).toBe(0);
    const folder = join(root, "user");
    mkdirSync(folder);
    writeManifest(folder);
    const installed = await runBare(root, ["npm", "install", "--no-audit", join(cwd, packed.stdout.trim())], { cwd: folder });
    expect(installed.code, installed.stderr).toBe(0);
    rmSync(cwd, { recursive: true }); // nothing of it may be needed
    const help = await runBare(root, ["npx", "--no-install", "millrace", "--help"], { cwd: folder });
    expect(help.stdout).toContain("serve");
    const command = ["npx", "millrace", "serve", "--port", "0", "--dir", "data"];
    const output = await serveOnce(root, command, { cwd: folder }, join(folder, "data"));
    expect(output).not.toContain("installing");
  }, TIMEOUT_MS * 2);
});

describe.skipIf(WHY_NOT !== null)("a machine with Bun alone", () => {
  /** The commands in the README's list that start with `bun`, without their comments. */
  const [start, millrace, runTests, packLibrary] = blocksOf(readPage("README.md"), "text")
    .find(({ text }) => text.startsWith("bun start"))!.text
    .trim().split("\n").map((line) => line.split("#")[0]!.trim().split(" "));
  const EXAMPLE = blocksOf(readPage("README.md"), "ts")[0]!.text;
  const EXAMPLE_OUTPUT = '0 {\n  type: "signed up",\n}\n';

  /** Deno trusts the machine's own certificate authorities only through these variables. */
  const trust = Object.entries(process.env).filter(([name]) => /^(DENO_CERT|DENO_TLS_CA_STORE|NODE_EXTRA_CA_CERTS)$/.test(name));
  const DENO_ENV = { ...RUNTIME_ENV, ...(Object.fromEntries(trust) as Record<string, string>) };

  function newBunRoot(): string {
    const root = newRoot();
    symlinkSync(process.execPath, join(root, "bin/bun"));
    symlinkSync(process.execPath, join(root, "bin/bunx"));
    offer(root, "sh");
    return root;
  }

  async function outputOf(root: string, script: string, cwd: string): Promise<string> {
    const result = await runBare(root, ["/bin/sh", "-e", "-c", script], { cwd, env: DENO_ENV });
    expect(result.code, `${script}\n${result.stderr}`).toBe(0);
    return result.stdout;
  }

  test("the README's commands for Bun in a fresh clone", async () => {
    const root = newBunRoot();
    const cwd = await clone(root);
    writeFileSync(join(cwd, "app.mjs"), EXAMPLE);
    expect(await outputOf(root, /`(bun app\.mjs)`/.exec(readPage("README.md"))![1]!, cwd)).toBe(EXAMPLE_OUTPUT);
    const program = Program.start(onBareMachine(root, [...start!, "--port", "0", "--dir", "./data"]), { cwd });
    const [, port] = await program.waitFor(READY, TIMEOUT_MS);
    const firstRecord = onPort(blocksOf(readPage("README.md"), "sh")[1]!.text, port!);
    expect(await outputOf(root, firstRecord.replaceAll("npx millrace", millrace!.join(" ")), cwd)).toBe("hello\n");
    expect(await program.stop(), program.output).toBe(0);
    expect(existsSync(join(cwd, "data/.kafka_cleanshutdown"))).toBe(true);
    const tested = await runBare(root, [...runTests!, "./test/unit/core/model"], { cwd });
    expect(tested.code, tested.stderr.slice(-3_000)).toBe(0);
    expect(tested.stderr).toContain("0 fail");
    expect(existsSync((await outputOf(root, packLibrary!.join(" "), cwd)).trim())).toBe(true);
  }, TIMEOUT_MS * 2);

  test("the manual's steps pack the library, and install it for Bun and for Deno", async () => {
    const stepsWith = (words: string): string =>
      blocksOf(readPage("docs/start/install.md"), "text").find(({ text }) => text.includes(words))!.text;
    const root = newBunRoot();
    const cwd = await clone(root);
    await outputOf(root, stepsWith("bun run pack:lib"), cwd);
    expect((await run(["git", "status", "--porcelain"], { cwd })).stdout).toBe("");

    await installRuntimes();
    symlinkSync(DENO.binary, join(root, "bin/deno"));
    offer(root, "mkdir", "tar", "gzip");
    const ways = [["bun add", "millrace", "bun"], ["deno install", "millrace-lib", DENO.command.join(" ")]] as const;
    for (const [words, name, command] of ways) {
      const project = mkdtempSync(join(root, "project-"));
      if (command === "bun") writeFileSync(join(project, "package.json"), "{}");
      await outputOf(root, stepsWith(words).replace("/path/to", cwd), project);
      // This codec is a dependency, so the installation must have fetched it.
      const compressed = EXAMPLE.replace('"events"', '"events", { config: { "compression.type": "lz4" } }');
      writeFileSync(join(project, "app.mjs"), compressed.replace('"millrace"', `"${name}"`));
      expect(await outputOf(root, `${command} app.mjs`, project)).toMatch(/^0 \{\s+type: "signed up",?\s\}\n$/);
    }
  }, TIMEOUT_MS * 2);
});
