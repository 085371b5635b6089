/** The Durable Streams protocol's suite for servers, against `serve --http-port`. */
import { readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { whyNoPrograms } from "../../../support/programs/obtained.ts";
import { SUITE_VERSION, obtainStreamPackages } from "../../../support/streams/packages.ts";
import { runProgram } from "../program.ts";
import type { BrokerUnderTest, RunOptions, Suite } from "../suite.ts";

interface VitestCase {
  readonly ancestorTitles: readonly string[];
  readonly title: string;
  readonly status: string;
  readonly duration?: number;
  readonly failureMessages: readonly string[] | null;
}

const RUN_MS_MAX = 900_000;
/** Millrace refuses forks, and the suite leaves subscriptions out unless it is asked for them. */
const EXCLUDED = "Fork - |Reserved subscription APIs";

export const durableStreams: Suite = {
  name: "durable_streams",
  title: "Durable Streams (HTTP)",
  version: SUITE_VERSION,
  brokerProperties: {},
  millraceFlags: () => ["--http-port", "0"],
  jobs: 1,
  obtain: async () => whyNoPrograms(["node", "npm"]) ?? (await obtainStreamPackages(), null),
  run,
};

export const durableStreamsCluster: Suite = {
  ...durableStreams,
  name: "durable_streams_cluster",
  title: "Durable Streams (HTTP), on a cluster",
  cluster: "millrace",
  listsOf: durableStreams.name,
};

async function run(broker: BrokerUnderTest, { logDir, report, wants, workDir }: RunOptions): Promise<void> {
  const urls = Array.from(broker.log().matchAll(/^streams: (\S+)/gm), ([, url]) => `${url}/conformance`);
  symlinkSync(join(await obtainStreamPackages(), "node_modules"), join(workDir, "node_modules"));
  writeFileSync(join(workDir, "suite.test.mjs"), testFile(urls));
  const output = join(logDir, "results.json");
  const vitest = ["node", join(workDir, "node_modules/vitest/vitest.mjs"), "run", "--testTimeout=30000"];
  const options = ["--reporter=json", `--outputFile=${output}`, "--no-cache", "-t", `^(?! ?(${EXCLUDED}))`];
  await runProgram([...vitest, ...options], {
    cwd: workDir,
    logFile: join(logDir, "vitest.log"),
    timeoutMs: RUN_MS_MAX,
  });
  const { testResults } = JSON.parse(readFileSync(output, "utf8")) as {
    testResults: { assertionResults: VitestCase[] }[];
  };
  for (const { ancestorTitles, duration = 0, failureMessages, status, title } of testResults[0]!.assertionResults) {
    const name = [...ancestorTitles, title].map((part) => part.replaceAll(/[^\w=.-]+/g, "_")).join("/");
    if (new RegExp(`^(${EXCLUDED})`).test(ancestorTitles[0]!) || !wants(name)) continue;
    const outcome = status === "passed" || status === "failed" ? status : "skipped";
    report({ name, outcome, elapsedMs: duration, note: failureMessages?.[0]?.split("\n", 1)[0] ?? "" });
  }
}

/** Like a load balancer, it sends the requests to the nodes in turn. */
function testFile(urls: readonly string[]): string {
  return `import { runConformanceTests } from "@durable-streams/server-conformance-tests";
const urls = ${JSON.stringify(urls)};
let turn = 0;
const send = fetch;
globalThis.fetch = (url, options) => send(String(url).replace(urls[0], urls[turn++ % urls.length]), options);
runConformanceTests({ baseUrl: urls[0] });
`;
}
