/**
 * Runs the tests by tier, and prints the slowest files.
 *
 *   npm test                  unit, integration and the smoke test, files in parallel
 *   npm test -- ARGUMENTS     passed to `bun test`: a path filter, -t NAME ...
 *   npm run test:rest         all other tests, one file at a time
 *   npm run test:all          both
 *   npm test -- --check-skips OUTPUT...    fails if a saved output has a skip that is not listed
 */
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { NO_CLOUD } from "./support/no_cloud.ts";

/** The default timeout only guards against hangs. Bun's default of 5 s is too short for a slow disk. */
const TIMEOUT_MS = 180_000;
const SLOWEST_SHOWN = 10;
const SMOKE = "test/system/smoke.test.ts";

const QUICK = ["--parallel", "--no-isolate", "./test/unit", "./test/integration", `./${SMOKE}`];
/** System tests choose ports before their processes listen, so they cannot run in parallel. */
const REST = ["--path-ignore-patterns", SMOKE, "./test/system", "./test/simulation", "./test/external"];
const TIERS = new Map([
  [undefined, [QUICK]],
  ["--rest", [REST]],
  ["--all", [QUICK, REST]],
]);

/** Resolves to the exit code. */
async function bunTest(args: readonly string[]): Promise<number> {
  const child = Bun.spawn([process.execPath, "test", `--timeout=${TIMEOUT_MS}`, ...args], {
    env: { ...process.env, ...NO_CLOUD },
    stdio: ["inherit", "inherit", "inherit"],
  });
  const forward = (signal: NodeJS.Signals) => child.kill(signal);
  const signals = ["SIGHUP", "SIGINT", "SIGTERM"] as const;
  for (const signal of signals) process.on(signal, forward);
  const code = await child.exited;
  for (const signal of signals) process.off(signal, forward);
  if (child.signalCode !== null) process.exit(code);
  return code;
}

async function runTiers(tiers: readonly (readonly string[])[]): Promise<number> {
  const folder = mkdtempSync(join(tmpdir(), "millrace-timings-"));
  process.on("exit", () => rmSync(folder, { recursive: true, force: true }));
  const timings = join(folder, "timings.json");
  let worst = 0;
  for (const tier of tiers) worst = Math.max(worst, await bunTest(["--timings", timings, "--update-timings", ...tier]));
  const { files } = JSON.parse(readFileSync(timings, "utf8")) as { files: Record<string, number> };
  const slowest = Object.entries(files)
    .sort(([, one], [, other]) => other - one)
    .slice(0, SLOWEST_SHOWN);
  console.error(
    `\nslowest files:\n${slowest.map(([path, ms]) => `${(ms / 1000).toFixed(1).padStart(7)} s  ${path}`).join("\n")}`,
  );
  return worst;
}

const args = process.argv.slice(2);
const tiers = args.length <= 1 ? TIERS.get(args[0]) : undefined;
if (args[0] === "--check-skips")
  process.exitCode = (await import("./support/skips/check.ts")).checkSkips(args.slice(1));
else process.exitCode = await (tiers === undefined ? bunTest(args) : runTiers(tiers));
