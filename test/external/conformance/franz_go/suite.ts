import { chmodSync, cpSync, existsSync } from "node:fs";
import { join } from "node:path";
import { cacheDir, whyNoKafka } from "../../../support/kafka/kafka.ts";
import { mustFetch, mustRun, run } from "../../../support/programs/process.ts";
import { CLUSTER_BROKERS } from "../cluster.ts";
import { keepInCache, whyNoPrograms } from "../../../support/programs/obtained.ts";
import { runProgram } from "../program.ts";
import type { BrokerUnderTest, RunOptions, Suite } from "../suite.ts";
import { parseGoOutput } from "./go_output.ts";

const VERSION = "1.22.3";
const MODULE = `github.com/twmb/franz-go@v${VERSION}`;
const FOLDER = `franz-go-${VERSION}`;
const BINARY = "kgo.test";
/** A tenth of what the suite sends by default: enough for every rebalance that it makes. */
const RECORDS = 50_000;
const QUICK_RECORDS = 10_000;
const BUILD_TIMEOUT_MS = 600_000;
const RUN_TIMEOUT_MS = 900_000;

/** The tests of franz-go's client against a real broker, and those that need none. */
export const franzGo: Suite = {
  name: "franz_go",
  title: "franz-go (kgo)",
  version: VERSION,
  brokerProperties: {},
  jobs: 4,
  obtain,
  run: (broker, options) => runKgo(broker, options, 1),
};

/** The same on topics with three replicas. */
export const franzGoCluster: Suite = {
  ...franzGo,
  name: "franz_go_cluster",
  title: "franz-go (kgo), on a cluster",
  cluster: "mixed",
  listsOf: franzGo.name,
  obtain: async (say) => whyNoKafka() ?? await obtain(say),
  run: (broker, options) => runKgo(broker, options, CLUSTER_BROKERS),
};

async function obtain(say: (line: string) => void): Promise<string | null> {
  if (existsSync(join(cacheDir(), FOLDER))) return null;
  const absent = whyNoPrograms(["go"]);
  if (absent !== null) return absent;
  await keepInCache(FOLDER, async (folder) => {
    say(`fetching ${MODULE}`);
    const downloaded = await mustFetch(["go", "mod", "download", "-json", MODULE], { timeoutMs: BUILD_TIMEOUT_MS });
    const source = (JSON.parse(downloaded.stdout) as { readonly Dir: string }).Dir;
    const copy = join(folder, "source");
    // Go's own copy is read-only, and so would its copies be, folders included.
    cpSync(source, copy, { recursive: true });
    await mustRun(["chmod", "-R", "u+w", copy]);
    say("building its tests, once: about a minute");
    await mustFetch(["go", "test", "-c", "-o", join(folder, BINARY), "./pkg/kgo"], { cwd: copy, timeoutMs: BUILD_TIMEOUT_MS });
    chmodSync(join(folder, BINARY), 0o755);
  });
  return null;
}

export function franzGoSource(): string {
  return join(cacheDir(), FOLDER, "source");
}

export async function runKgo(
  broker: BrokerUnderTest,
  options: RunOptions,
  replicas: number,
  env: Readonly<Record<string, string>> = {},
): Promise<void> {
  const binary = join(cacheDir(), FOLDER, BINARY);
  const listed = await run([binary, "-test.list", "."], { env: { KGO_SEEDS: broker.address } });
  const names = listed.stdout.split("\n").filter((line) => /^Test\w+$/.test(line));
  if (names.length === 0) throw new Error(`${binary} lists no tests: ${listed.stderr.slice(0, 500)}`);
  const wanted = names.filter(options.wants);
  if (wanted.length === 0) return;
  const end = await runProgram(
    [
      ...[binary, "-test.v", "-test.run", `^(${wanted.join("|")})$`],
      ...["-test.parallel", String(options.jobs), "-test.timeout", `${RUN_TIMEOUT_MS / 1_000 - 30}s`],
    ],
    {
      cwd: join(cacheDir(), FOLDER, "source/pkg/kgo"),
      logFile: join(options.logDir, `kgo-${options.jobs}.log`),
      timeoutMs: RUN_TIMEOUT_MS,
      env: {
        KGO_SEEDS: broker.address,
        KGO_TEST_RF: String(replicas),
        KGO_TEST_RECORDS: String(options.quick ? QUICK_RECORDS : RECORDS),
        KGO_LOG_LEVEL: "none",
        ...env,
      },
    },
  );
  for (const result of parseGoOutput(end.output)) options.report(result);
}
