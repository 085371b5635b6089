/**
 * Runs the tests. The files of a tier run in parallel, with progress and a summary in place of a line for each test.
 *
 *   npm test                  the quick tier
 *   npm run test:rest         the other tiers
 *   npm run test:all          all tiers
 *   npm test -- --tier NAME [ARGUMENTS]    one tier
 *   npm test -- ARGUMENTS     passed to `bun test`: a path filter, -t NAME ...
 *   npm test -- --check-skips OUTPUT...    fails if a saved output has a skip that is not listed
 */
import { existsSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { OutputFile } from "../engine/io/system/output_file.ts";
import { NO_CLOUD } from "./support/no_cloud.ts";
import { Digest } from "./support/runner/digest.ts";
import { TIERS, type Tier, filesOf } from "./support/runner/tiers.ts";
import { checkSkips } from "./support/skips/check.ts";

/** The default timeout only guards against hangs. Bun's default of 5 s is too short for a slow disk. */
const TIMEOUT_MS = 180_000;
const SLOWEST_SHOWN = 5;
/** A terminal gets one progress line that is rewritten; a log gets a new line each time. */
const PROGRESS_MS = process.stderr.isTTY ? 250 : 15_000;
const CLEAR_LINE = process.stderr.isTTY ? "\r\x1b[K" : "";

/** Resolves to the exit code. */
async function bunTest(args: readonly string[], output: number | "inherit"): Promise<number> {
  const child = Bun.spawn([process.execPath, "test", `--timeout=${TIMEOUT_MS}`, ...args], {
    // With colors, Bun marks results with symbols that the digest does not read.
    env: { ...process.env, ...NO_CLOUD, ...(output === "inherit" ? {} : { FORCE_COLOR: undefined }) },
    stdio: ["inherit", output, output],
  });
  const forward = (signal: NodeJS.Signals) => child.kill(signal);
  for (const signal of ["SIGHUP", "SIGINT", "SIGTERM"] as const) process.on(signal, forward);
  return child.exited;
}

async function runWithProgress(files: readonly string[], args: readonly string[]): Promise<number> {
  // A process that a failed test leaves behind would keep a pipe open.
  const output = new OutputFile();
  const digest = new Digest((line) => process.stderr.write(`${CLEAR_LINE}${line}\n`));
  let partialLine = "";
  const read = (): void => {
    const lines = (partialLine + output.readMore()).split("\n");
    partialLine = lines.pop()!;
    for (const line of lines) digest.add(line);
  };
  const timer = setInterval(() => {
    read();
    const progress = `${Math.round(process.uptime())} s, ${digest.progress(files.length)}`;
    process.stderr.write(process.stderr.isTTY ? CLEAR_LINE + progress : `${progress}\n`);
  }, PROGRESS_MS);
  const code = await bunTest([...args, ...files.map((path) => `./${path}`)], output.descriptor);
  clearInterval(timer);
  read();
  digest.add(partialLine);
  digest.flush();
  output.close();
  return code;
}

function printSlowest(timings: string): void {
  const { files } = JSON.parse(readFileSync(timings, "utf8")) as { files: Record<string, number> };
  const slowest = Object.entries(files).sort(([, one], [, other]) => other - one);
  process.stderr.write("slowest files:\n");
  for (const [path, ms] of slowest.slice(0, SLOWEST_SHOWN)) {
    process.stderr.write(`${(ms / 1000).toFixed(1).padStart(7)} s  ${path}\n`);
  }
}

async function runTiers(tiers: readonly Tier[], args: readonly string[]): Promise<number> {
  const folder = mkdtempSync(join(tmpdir(), "millrace-timings-"));
  process.on("exit", () => rmSync(folder, { recursive: true, force: true }));
  const timings = join(folder, "timings.json");
  const flags = ["--parallel", "--no-isolate", "--timings", timings, "--update-timings"];
  const code = await runWithProgress(filesOf(tiers), [...flags, ...args]);
  if (code === 0 && existsSync(timings)) printSlowest(timings);
  return code;
}

async function main([mode, ...args]: readonly string[]): Promise<number> {
  if (mode === undefined) return runTiers(["quick"], []);
  if (mode === "--rest") return runTiers(TIERS.slice(1), args);
  if (mode === "--all") return runTiers(TIERS, args);
  if (mode === "--check-skips") return checkSkips(args);
  if (mode !== "--tier") return bunTest([mode, ...args], "inherit");
  const tier = TIERS.find((name) => name === args[0]);
  if (tier !== undefined) return runTiers([tier], args.slice(1));
  console.error(`--tier needs one of: ${TIERS.join(", ")}`);
  return 2;
}

process.exitCode = await main(process.argv.slice(2));
