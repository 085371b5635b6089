/** Bundles Bun test files the way the engine is bundled for Node.js and Deno, and runs them in vitest. */
import { mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join, relative } from "node:path";
import type { BunPlugin } from "bun";
import { bundleForNodejs } from "../../../../engine/packaging/nodejs_bundle.ts";
import { run } from "../../../support/programs/process.ts";
import { DENO, PACKAGES, ROOT, RUNTIME_ENV } from "../../../support/runtimes/runtimes.ts";
import type { Runtime } from "../../../support/runtimes/runtimes.ts";

/** This is inside the checkout so that the bundles can resolve the project's packages. */
const FOLDER = join(ROOT, "build/contracts");

const standIns: BunPlugin = {
  name: "stand-ins",
  setup(building) {
    building.onResolve({ filter: /^bun:test$/ }, () => ({ path: join(import.meta.dir, "bun_api.ts") }));
    building.onLoad({ filter: /\/test\/(unit|integration|system|support)\/.*\.ts$/ }, ({ path }) => {
      const text = readFileSync(path, "utf8").replaceAll(/\bimport\.meta\.dir\b/g, JSON.stringify(dirname(path)));
      return {
        contents: `import { Bun } from ${JSON.stringify(join(import.meta.dir, "bun_for_tests.ts"))};${text}`,
        loader: "ts",
      };
    });
  },
};

export async function bundleTests(files: readonly string[]): Promise<void> {
  rmSync(FOLDER, { recursive: true, force: true });
  mkdirSync(FOLDER, { recursive: true });
  for (const file of files) {
    const name = file.replace(/(\.test)?\.ts$/, "").replaceAll("/", "-");
    await bundleForNodejs({
      entry: join(ROOT, "test", file),
      outFile: join(FOLDER, `${name}.cjs`),
      plugins: [standIns],
    });
    const load = `import { createRequire } from "node:module";\ncreateRequire(import.meta.url)("./${name}.cjs");\n`;
    writeFileSync(join(FOLDER, `${name}.test.mjs`), load);
  }
}

interface Report {
  readonly numPassedTests: number;
  readonly testResults: {
    name: string;
    message: string;
    assertionResults: { status: string; fullName: string; failureMessages: [string] }[];
  }[];
}

export interface Outcome {
  readonly passed: number;
  /** File, name and reason. */
  readonly failures: string[];
}

/** Skips tests whose full name matches a pattern in `except`. */
export async function runTests(runtime: Runtime, except: readonly string[]): Promise<Outcome> {
  const report = join(FOLDER, "report.json");
  rmSync(report, { force: true });
  const { stderr, stdout } = await run(
    [
      ...(runtime === DENO ? [runtime.binary, "run", "--allow-all"] : runtime.command),
      join(PACKAGES, "vitest/vitest.mjs"),
      "run",
      "--root",
      FOLDER,
      "--globals",
      "--maxWorkers=1",
      "--testTimeout=180000",
      "--hookTimeout=180000",
      "--reporter=json",
      "--reporter=dot",
      `--outputFile.json=${report}`,
      "-t",
      `^(?!.*(${["$^", ...except].join("|")}))`,
    ],
    { cwd: FOLDER, env: RUNTIME_ENV, timeoutMs: 1_200_000 },
  );
  const { numPassedTests, testResults } = JSON.parse(readFileSync(report, "utf8")) as Report;
  const failures = testResults.flatMap(({ assertionResults, message, name }) =>
    [
      ...(message ? [message] : []),
      ...assertionResults
        .filter(({ status }) => status === "failed")
        .map(({ failureMessages, fullName }) => `${fullName}: ${failureMessages[0].split("\n", 2).join(" ")}`),
    ].map((text) => `${relative(FOLDER, name)}: ${text}`),
  );
  const unhandled = /Unhandled Errors[\s\S]{0,2000}/.exec(stdout + stderr) ?? [];
  return { passed: numPassedTests, failures: [...failures, ...unhandled] };
}
