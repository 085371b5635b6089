#!/usr/bin/env node
/**
 * The first program that runs: plain Node or Bun, without a package. It finds Bun,
 * installs what is missing in a fresh clone, and hands over to engine/cli/main.ts or to the tests.
 *
 *   node engine/cli/launcher.mjs <millrace arguments>
 *   node engine/cli/launcher.mjs --run-tests <arguments of test/run.ts>
 *   node engine/cli/launcher.mjs --run-bundle
 *   node engine/cli/launcher.mjs --run-compile <arguments of engine/packaging/compile.ts>
 *   node engine/cli/launcher.mjs --run-conformance <arguments of test/external/conformance/run.ts>
 *   node engine/cli/launcher.mjs --run-lint <arguments of test/lint/run.ts>
 *   node engine/cli/launcher.mjs --run-pack-library <arguments of engine/packaging/pack_library.ts>
 *   node engine/cli/launcher.mjs --run-simulation <arguments of test/simulation/run.ts>
 *
 * Everything it says goes to standard error: standard output belongs to the command it starts.
 */
import { spawn, spawnSync } from "node:child_process";
import { createHash } from "node:crypto";
import {
  closeSync,
  existsSync,
  lstatSync,
  openSync,
  readdirSync,
  readFileSync,
  readSync,
  rmSync,
  statSync,
  unlinkSync,
  utimes,
} from "node:fs";
import { createRequire } from "node:module";
import { tmpdir } from "node:os";
import { dirname, join, resolve } from "node:path";
import { isatty } from "node:tty";
import { fileURLToPath } from "node:url";

const ROOT = resolve(dirname(fileURLToPath(import.meta.url)), "../..");
const MANIFEST = JSON.parse(readFileSync(join(ROOT, "package.json"), "utf8"));
const BUN_VERSION = MANIFEST.dependencies.bun;
/** An installed package lies in somebody's node_modules, where npm already put what it needs. */
const IS_INSTALLED_PACKAGE = ROOT.split(/[\\/]/).includes("node_modules");
const IS_WINDOWS = process.platform === "win32";
const NODE_MAJOR_MIN = 26;
/** Ctrl-C reaches npm and this program, and npm sends it on: within this time it is one and the same. */
const SAME_SIGNAL_MS = 500;
/** How often a second start looks whether the first one has installed everything. */
const TURN_CHECK_MS = 200;
/** Who installs says so this often, and was killed when silent for so long. */
const TURN_TOUCH_MS = 1000;
const TURN_SILENT_MS_MAX = 10_000;
/** How soon an orphan notices, and stops what it serves. */
const ORPHAN_CHECK_MS = 250;
/** A shell counts a death by signal as 128 and its number. */
const SIGNAL_NUMBERS = { SIGHUP: 1, SIGINT: 2, SIGQUIT: 3, SIGTERM: 15 };

/**
 * Node.js forgets that it was started with SIGHUP ignored, before this file runs. What remains of `nohup` is that no
 * standard stream is a terminal, and then the end of a terminal does not concern this process.
 */
const IS_DETACHED = process.versions.bun === undefined && !IS_WINDOWS && ![0, 1, 2].some(isatty);
const NOHUP = "/usr/bin/nohup";

/** Programs for work on the project itself, which need its development packages. */
const DEVELOPMENT_PROGRAMS = {
  "--run-conformance": "test/external/conformance/run.ts",
  "--run-lint": "test/lint/run.ts",
  "--run-simulation": "test/simulation/run.ts",
  "--run-tests": "test/run.ts",
};

/** One line that says what to do, and exit code 1. */
class LaunchError extends Error {}

/** package.json of `name` as seen from `from`, whatever the layout of node_modules; or null. */
function findManifest(from, name) {
  try {
    const path = createRequire(join(from, "package.json")).resolve(`${name}/package.json`);
    return { dir: dirname(path), manifest: JSON.parse(readFileSync(path, "utf8")) };
  } catch {
    return null;
  }
}

/** Names of packages that are absent or of another version than pinned. */
function missingPackages(withDevelopment) {
  const wanted = { ...MANIFEST.dependencies, ...(withDevelopment ? MANIFEST.devDependencies : {}) };
  return Object.entries(wanted)
    .filter(([name, version]) => readVersion(name) !== version)
    .map(([name]) => name);
}

/** Read directly: a package whose `exports` hide package.json cannot be resolved by name. */
function readVersion(name) {
  for (let dir = ROOT; ; dir = dirname(dir)) {
    const path = join(dir, "node_modules", name, "package.json");
    if (existsSync(path)) return JSON.parse(readFileSync(path, "utf8")).version;
    if (dir === dirname(dir)) return null;
  }
}

/** Is it a program of the machine's own format? Without install scripts npm leaves a text stub. */
function isBinary(path) {
  let descriptor;
  try {
    descriptor = openSync(path, "r");
    const magic = Buffer.alloc(4);
    readSync(descriptor, magic, 0, 4, 0);
    const word = magic.toString("hex");
    return word === "7f454c46" || word === "cffaedfe" || word === "cafebabe" || word.startsWith("4d5a");
  } catch {
    return false;
  } finally {
    if (descriptor !== undefined) closeSync(descriptor);
  }
}

function versionOf(binary) {
  const result = spawnSync(binary, ["--version"], { encoding: "utf8", timeout: 10_000 });
  return result.status === 0 ? result.stdout.trim() : null;
}

/**
 * Bun of the pinned version, or null. In this order: the one that runs this, the package's binary where
 * its install script put it, the platform's packages (the first that runs here: glibc or musl), PATH.
 */
function findBun() {
  if (process.versions.bun === BUN_VERSION) return process.execPath;
  const bun = findManifest(ROOT, "bun");
  if (bun !== null && bun.manifest.version === BUN_VERSION) {
    const linked = join(bun.dir, "bin/bun.exe");
    if (isBinary(linked)) return linked;
    const system = IS_WINDOWS ? "windows" : process.platform;
    const prefix = `@oven/bun-${system}-${process.arch === "arm64" ? "aarch64" : process.arch}`;
    const platforms = Object.keys(bun.manifest.optionalDependencies ?? {})
      .filter((name) => name === prefix || name.startsWith(`${prefix}-`));
    for (const name of platforms) {
      const found = findManifest(bun.dir, name);
      const binary = found && join(found.dir, IS_WINDOWS ? "bin/bun.exe" : "bin/bun");
      if (binary && isBinary(binary) && versionOf(binary) === BUN_VERSION) return binary;
    }
  }
  return versionOf("bun") === BUN_VERSION ? "bun" : null;
}

/** npm as the one that started us, else the one on PATH; where there is only Bun, Bun. */
function installCommand(withDevelopment) {
  const npmArguments = ["ci", ...(withDevelopment ? [] : ["--omit=dev"]), "--no-audit", "--no-fund"];
  if (process.versions.bun === undefined) {
    const npm = process.env.npm_execpath;
    if (npm !== undefined && /npm-cli\.c?js$/.test(npm)) return [process.execPath, npm, ...npmArguments];
    return ["npm", ...npmArguments];
  }
  if (spawnSync("npm", ["--version"]).status === 0) return ["npm", ...npmArguments];
  return [process.execPath, "install", "--no-save", ...(withDevelopment ? [] : ["--production"])];
}

/**
 * Runs npm to its end, whatever signal comes meanwhile: left behind, it would go on in the folder in which
 * the next start installs. What it had done by then is half of something, and goes.
 */
function runInstallation(program, args) {
  return new Promise((settle, reject) => {
    // On Windows npm is a batch file, which only a shell can start.
    const shell = IS_WINDOWS && program === "npm";
    const child = spawn(program, args, { cwd: ROOT, stdio: ["ignore", 2, 2], shell });
    let stoppedBy = null;
    const stop = (signal) => {
      stoppedBy = signal;
      if (!IS_WINDOWS) child.kill(signal); // see handOver
    };
    const signals = Object.keys(SIGNAL_NUMBERS).filter((signal) => signal !== "SIGHUP" || !IS_DETACHED);
    for (const signal of signals) process.on(signal, stop);
    child.on("error", reject);
    child.on("exit", (code) => {
      for (const signal of signals) process.off(signal, stop);
      if (stoppedBy === null) return settle(code);
      rmSync(join(ROOT, "node_modules"), { recursive: true, force: true });
      process.exit(128 + SIGNAL_NUMBERS[stoppedBy]);
    });
  });
}

/**
 * There while somebody installs in this folder, who touches it each second. No process id: another process
 * may have it by now, or has it in another container.
 */
const TURN = join(tmpdir(), `millrace-install-${createHash("sha256").update(ROOT).digest("hex")}`);

/** How long ago whoever installs gave a sign of life; null: nobody does. */
function turnSilentMs() {
  const found = lstatSync(TURN, { throwIfNoEntry: false });
  return found === undefined ? null : Math.abs(Date.now() - found.mtimeMs);
}

/**
 * Two first commands would install in one folder at one time, and end each other's installation: the second
 * waits for the first. Returns what lets the next one go on.
 */
async function takeTurnToInstall() {
  for (let isTold = false; ; await new Promise((resolve) => setTimeout(resolve, TURN_CHECK_MS))) {
    try {
      closeSync(openSync(TURN, "wx"));
      return keepTurn();
    } catch (error) {
      if (error.code !== "EEXIST") return () => {}; // no place to keep turns in
    }
    const silentMs = turnSilentMs();
    if (silentMs === null) continue;
    if (silentMs > TURN_SILENT_MS_MAX) {
      try {
        unlinkSync(TURN);
      } catch (error) {
        if (error.code !== "ENOENT") return () => {}; // of another user, who was killed
      }
    } else if (!isTold) {
      say("another process installs what is missing: waiting for it ...");
      isTold = true;
    }
  }
}

function keepTurn() {
  const touch = setInterval(() => {
    const now = new Date();
    utimes(TURN, now, now, () => {});
  }, TURN_TOUCH_MS);
  const end = () => {
    clearInterval(touch);
    process.off("exit", end);
    try {
      unlinkSync(TURN);
    } catch {
      // Somebody cleared the folder of temporary files.
    }
  };
  process.on("exit", end); // a signal ends the installation and this process at once
  return end;
}

/** Bun itself is a program, which Yarn has unpacked already. */
async function unpackForBun() {
  const { unpackDependencies } = await import("./plug_n_play.mjs");
  try {
    unpackDependencies(ROOT, Object.keys(MANIFEST.dependencies).filter((name) => name !== "bun"));
  } catch (error) {
    const advice = "run `yarn unplug millrace`, then this command once as the user who installed it";
    throw new LaunchError(`cannot copy packages for Bun into ${ROOT} (${error.code ?? error.message}): ${advice}`);
  }
}

async function installMissing(withDevelopment) {
  if (IS_INSTALLED_PACKAGE && process.versions.pnp !== undefined) return unpackForBun();
  const missing = missingPackages(withDevelopment);
  if (IS_INSTALLED_PACKAGE && missing.length > 0) {
    throw new LaunchError(`packages are missing (${missing.join(", ")}): install millrace again`);
  }
  // While npm is at work the small packages are there seconds before Bun itself.
  if (IS_INSTALLED_PACKAGE || (missing.length === 0 && turnSilentMs() === null)) return;
  const end = await takeTurnToInstall();
  try {
    await install(withDevelopment);
  } finally {
    end();
  }
}

async function install(withDevelopment) {
  const missing = missingPackages(withDevelopment);
  if (missing.length === 0) return;
  const [program, ...args] = installCommand(withDevelopment);
  say(`installing ${missing.join(", ")} (once; ${withDevelopment ? "for the tests" : "about 90 MB"}) ...`);
  const why = await runInstallation(program, args)
    .then((code) => (code === 0 ? null : `exit code ${code}`), (error) => error.message);
  if (why !== null) throw new LaunchError(`\`${[program, ...args].join(" ")}\` in ${ROOT} failed: ${why}`);
  const still = missingPackages(withDevelopment);
  if (still.length > 0) throw new LaunchError(`still missing after the installation: ${still.join(", ")}`);
}

/**
 * Path of the bundled entry for the sources as they lie there, building it if need be; the sources
 * themselves where no bundle can be kept. The name holds every source's path, size and times: npm
 * gives all files one old mtime, so the time of the last change of the inode belongs to it.
 */
function entryPoint(bun) {
  const source = join(ROOT, "engine/cli/main.ts");
  // bundle.ts needs POSIX paths.
  if (process.env.MILLRACE_NO_BUNDLE === "1" || IS_WINDOWS) return source;
  const found = findManifest(ROOT, "bun");
  const packages = found === null ? join(ROOT, "node_modules") : dirname(found.dir);
  const bundle = join(packages, ".cache/millrace", hashOfSources(), "main.js");
  if (existsSync(bundle)) return bundle;
  const built = spawnSync(bun, [join(ROOT, "engine/packaging/bundle.ts"), bundle], { encoding: "utf8" });
  return built.status === 0 && existsSync(bundle) ? bundle : source;
}

function hashOfSources() {
  const hash = createHash("sha256").update(`${MANIFEST.version} ${BUN_VERSION} ${ROOT}\n`);
  const visit = (folder) => {
    for (const entry of readdirSync(folder, { withFileTypes: true })) {
      const path = join(folder, entry.name);
      // It is in no bundle, and npx sets its mode at each call.
      if (entry.name === "launcher.mjs") continue;
      if (entry.isDirectory()) {
        visit(path);
      } else if (/\.(ts|mjs|css|html|svg)$/.test(entry.name)) {
        const { size, mtimeMs, ctimeMs } = statSync(path);
        hash.update(`${path} ${size} ${mtimeMs} ${ctimeMs}\n`);
      }
    }
  };
  visit(join(ROOT, "engine"));
  visit(join(ROOT, "native"));
  return hash.digest("hex").slice(0, 24);
}

let hasOutlivedTerminal = false;

/** Until Bun runs, and for a container's first process, to which the kernel delivers only signals with a handler. */
function listenFromTheStart() {
  if (IS_DETACHED) process.on("SIGHUP", () => (hasOutlivedTerminal = true));
  if (process.pid !== 1) return;
  for (const [signal, number] of Object.entries(SIGNAL_NUMBERS)) {
    process.on(signal, () => process.listenerCount(signal) === 1 && process.exit(128 + number));
  }
}

/** Runs Bun in our place: signals go to it, its exit code becomes ours. */
function handOver(bun, args, cwd) {
  // `npx` starts us in a shell that dies of a signal and does not pass it on.
  const isUnderNpx = process.env.npm_command === "exec";
  // Node can become Bun: one process less, and nothing to pass on.
  if (cwd === undefined && typeof process.execve === "function" && bun !== "bun" && !isUnderNpx && !IS_WINDOWS) {
    process.execve(bun, [bun, ...args], process.env);
  }
  // Whom Bun is to follow, should we be killed: see process.ts.
  const env = { ...process.env, MILLRACE_LAUNCHER_PID: String(process.pid) };
  const onTerminal = [0, 1, 2].some(isatty);
  const lastAtMs = new Map();
  // Before there is a child: whoever hears from it may end us at once, and it would be left behind.
  for (const signal of Object.keys(SIGNAL_NUMBERS)) {
    process.on(signal, () => {
      // On Windows every signal comes from the console, which tells Bun too, and `kill` would end Bun at once.
      if (IS_WINDOWS) return;
      // A terminal sends Ctrl-C to the whole group: Bun has it already.
      if (onTerminal && (signal === "SIGINT" || signal === "SIGQUIT")) return;
      const now = performance.now();
      if (now - (lastAtMs.get(signal) ?? -Infinity) < SAME_SIGNAL_MS) return;
      lastAtMs.set(signal, now);
      child.kill(signal);
    });
  }
  const child = spawn(bun, args, { stdio: "inherit", env, ...(cwd === undefined ? {} : { cwd }) });
  if (isUnderNpx) {
    const parent = process.ppid;
    const watch = setInterval(() => {
      if (process.ppid === parent) return;
      clearInterval(watch);
      // Under nohup, npm dies of the SIGHUP that this process may not have handled yet.
      setTimeout(() => hasOutlivedTerminal || child.kill("SIGTERM"), 1);
    }, ORPHAN_CHECK_MS);
    watch.unref();
  }
  child.on("error", (error) => {
    say(`cannot start ${bun}: ${error.message}`);
    process.exit(1);
  });
  child.on("exit", (code, signal) => process.exit(code ?? 128 + (SIGNAL_NUMBERS[signal] ?? 9)));
}

function say(text) {
  process.stderr.write(`millrace: ${text}\n`);
}

async function main() {
  listenFromTheStart();
  const args = process.argv.slice(2);
  const program = Object.hasOwn(DEVELOPMENT_PROGRAMS, args[0] ?? "") ? DEVELOPMENT_PROGRAMS[args[0]] : null;
  const nodeMajor = Number(process.versions.node.split(".")[0]);
  if (process.versions.bun === undefined && nodeMajor < NODE_MAJOR_MIN) {
    throw new LaunchError(`Node.js ${process.versions.node} is too old: take ${NODE_MAJOR_MIN} or newer`);
  }
  if (program !== null && !existsSync(join(ROOT, program))) {
    throw new LaunchError(`${program} is not in the package: run this in a clone of the repository`);
  }
  await installMissing(program !== null);
  const bun = findBun();
  if (bun === null) {
    const place = `${process.platform}-${process.arch}`;
    throw new LaunchError(`no Bun ${BUN_VERSION} that runs on ${place}: run \`npm ci\` in ${ROOT}`);
  }
  if (args[0] === "--run-compile") {
    handOver(bun, [join(ROOT, "engine/packaging/compile.ts"), ...args.slice(1)], undefined);
  } else if (args[0] === "--run-pack-library") {
    handOver(bun, [join(ROOT, "engine/packaging/pack_library.ts"), ...args.slice(1)], undefined);
  } else if (args[0] === "--run-bundle") {
    handOver(bun, ["engine/packaging/nodejs_bundle.ts"], ROOT);
  } else if (program !== null) {
    handOver(bun, [program, ...args.slice(1)], ROOT);
  } else {
    // Otherwise Bun discards compiled code after two idle minutes, and the next load meets a cold broker.
    process.env.BUN_IDLE_GC_SECONDS ??= "0";
    // The settings and .env files of whatever folder we are started in are not ours.
    const isolation = ["--no-install", "--no-env-file", `--config=${join(ROOT, "bunfig.toml")}`];
    const command = [bun, ...isolation, entryPoint(bun), ...args];
    // Only on Linux can Bun's process tell that it ignores SIGHUP: see signals.ts.
    if (IS_DETACHED && process.platform === "linux" && existsSync(NOHUP)) command.unshift(NOHUP);
    // A signal that has come meanwhile must be handled before this process becomes another program.
    await new Promise((resolve) => setTimeout(() => setImmediate(resolve), 0));
    handOver(command[0], command.slice(1), undefined);
  }
}

main().catch((error) => {
  if (!(error instanceof LaunchError)) throw error;
  say(error.message);
  process.exitCode = 1;
});
