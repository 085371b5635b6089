import { cpSync, existsSync } from "node:fs";
import { join } from "node:path";
import { cacheDir } from "../../../support/kafka/kafka.ts";
import { keepInCache, whyNoPrograms } from "../../../support/programs/obtained.ts";
import { freePort, mustFetch, mustRun } from "../../../support/programs/process.ts";
import { runProgram } from "../program.ts";
import type { CaseResult, RunOptions, Suite } from "../suite.ts";

const COMMIT = "1e0f16ddfb3c";
const MODULE = `github.com/axonops/axonops-schema-registry@${COMMIT}`;
const FOLDER = `axonops-schema-registry-${COMMIT}`;
const BINARY = "bdd.test";
const TIMEOUT_MS = 900_000;
/** What needs that product's containers or extensions, and the parts of Confluent's API that Millrace does not have. */
const EXCLUDED_TAGS = [
  ...["operational", "memory", "postgres", "mysql", "cassandra", "pending-impl", "axonops-only", "analysis", "mcp"],
  ...["auth", "oidc", "jwt", "mtls", "audit", "audit-outputs", "metrics", "contexts", "data-contracts", "kms"],
];

let registryPort = 0;

/** The Gherkin scenarios of the AxonOps schema registry, in the mode that its authors run against Confluent's. */
export const axonops: Suite = {
  name: "axonops",
  title: "AxonOps' schema registry scenarios",
  version: COMMIT,
  brokerProperties: {},
  millraceFlags: () => ["--registry-port", String((registryPort = freePort()))],
  isManual: true,
  jobs: 1,
  obtain,
  run: ({ host }, options) => runScenarios(`http://${host}:${registryPort}`, options),
};

async function obtain(say: (line: string) => void): Promise<string | null> {
  if (existsSync(join(cacheDir(), FOLDER))) return null;
  const absent = whyNoPrograms(["go"]);
  if (absent !== null) return absent;
  await keepInCache(FOLDER, async (folder) => {
    const source = process.env["MILLRACE_AXONOPS_SOURCE"] ?? (await download(say));
    say("building its tests, once: a few minutes");
    const build = ["go", "test", "-c", "-tags", "bdd", "-o", join(folder, BINARY), "./tests/bdd"];
    await mustFetch(build, { cwd: source, timeoutMs: TIMEOUT_MS });
    cpSync(join(source, "tests/bdd/features"), join(folder, "features"), { recursive: true });
    // Go's copy of a module is read-only.
    await mustRun(["chmod", "-R", "u+w", folder]);
  });
  return null;
}

async function download(say: (line: string) => void): Promise<string> {
  say(`fetching ${MODULE}`);
  const { stdout } = await mustFetch(["go", "mod", "download", "-json", MODULE], { timeoutMs: TIMEOUT_MS });
  return (JSON.parse(stdout) as { readonly Dir: string }).Dir;
}

/** The binary cannot select scenarios by position, so all of them run and the wanted ones are reported. */
async function runScenarios(url: string, options: RunOptions): Promise<void> {
  const folder = join(cacheDir(), FOLDER);
  const { output } = await runProgram([join(folder, BINARY), "-test.v", "-test.run", "^TestFeatures$"], {
    cwd: folder,
    logFile: join(options.logDir, "scenarios.log"),
    timeoutMs: TIMEOUT_MS,
    env: {
      BDD_BACKEND: "confluent",
      BDD_REGISTRY_URL: url,
      BDD_TAGS: EXCLUDED_TAGS.map((tag) => `~@${tag}`).join(" && "),
    },
  });
  const results = resultsIn(output.replaceAll(/\x1b\[[\d;]*m/g, ""));
  if (results.length === 0) throw new Error(`no scenario ended: ${output.slice(-500)}`);
  for (const result of results) if (options.wants(result.name)) options.report(result);
}

/** A scenario is named by its file and line, because titles are long and not unique. */
function resultsIn(output: string): CaseResult[] {
  const ends = new Map(
    Array.from(output.matchAll(/^ +--- (\w+): TestFeatures\/(\S+) \(([\d.]+)s\)$/gm), (end) => [end[2], end]),
  );
  let scenario: RegExpExecArray | null = null;
  return output.split(/^=== RUN +TestFeatures\//m).flatMap((section): CaseResult[] => {
    const test = section.slice(0, section.indexOf("\n"));
    const end = ends.get(test);
    // Only the first example of an outline has the heading.
    const heading = /^ {2}Scenario(?: Outline)?: (.*?) +# features\/(\S+)\.feature:(\d+)$/m.exec(section);
    scenario = heading ?? scenario;
    if (end === undefined || scenario === null) return [];
    const [, title, file, line] = scenario;
    const name = `${file}:${line}${heading === null ? `.${test.split("#").at(-1)}` : ""}`;
    const hasPassed = end[1] === "PASS";
    const note = hasPassed ? "" : `${title}: ${/^ +suite\.go:\d+: (.*)$/m.exec(section)?.[1] ?? ""}`;
    return [{ name, outcome: hasPassed ? "passed" : "failed", elapsedMs: Number(end[3]) * 1_000, note }];
  });
}
