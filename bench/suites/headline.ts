/** Runs `millrace bench headline` as users do, and hands its result to the release. The arguments are passed on. */
import { join } from "node:path";
import { headlineReportText } from "../../engine/tools/bench/headline_report.ts";
import type { HeadlineReport } from "../../engine/tools/bench/headline_report.ts";
import { kafkaLibs } from "../../engine/tools/bench/kafka_side.ts";
import { SystemProcessHost } from "../../engine/tools/bench/process_host.ts";
import { useSameCongestionControl } from "../load/congestion.ts";
import { keepRawData } from "../raw_data.ts";
import { ROOT } from "../release/results.ts";

const words = process.argv.slice(2);
if (words.includes("--help")) {
  console.log("bun bench/run.ts headline [options]      takes those of `millrace bench headline`");
  process.exit(0);
}

// The download comes first, because the network namespace has only loopback.
if (!words.some((word) => word.startsWith("--kafka-libs"))) {
  await kafkaLibs({ host: new SystemProcessHost(), kafkaLibs: null, tell: console.error });
}
useSameCongestionControl(console.error);

const command = ["node", join(ROOT, "engine/cli/launcher.mjs"), "bench", "headline", "--json", ...words];
const child = Bun.spawn(command, { stdio: ["ignore", "pipe", "inherit"] });
// The command then prints what it has.
for (const signal of ["SIGINT", "SIGTERM"] as const) process.on(signal, () => child.kill(signal));
const json = await child.stdout.text();
if (json !== "") {
  const report = JSON.parse(json) as HeadlineReport;
  keepRawData(report);
  await Bun.write(Bun.stdout, words.includes("--json") ? json : headlineReportText(report));
}
process.exit(await child.exited);
