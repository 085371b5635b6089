/**
 * Compares `connect` with other JavaScript clients and with Valkey, on Bun and Deno. The source of
 * docs/performance/connections.md.
 *
 *   bun bench/run.ts connect [--rounds 3] [--only PATTERN] [--project FOLDER] [--json]
 *
 * `--only` matches a scenario and its runtime, such as "get Bun".
 */
import { existsSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { median } from "../../engine/tools/bench/statistics.ts";
import { shortNumber } from "../../engine/tools/shell/units.ts";
import { mustRun } from "../../test/support/programs/process.ts";
import { BUN, DENO, ROOT, RUNTIME_ENV, installLibrary, installRuntimes } from "../../test/support/runtimes/runtimes.ts";
import type { Runtime } from "../../test/support/runtimes/runtimes.ts";
import { oneNode, threeDistantNodes, valkey } from "../connect/servers.ts";
import { newDir } from "../load/targets.ts";
import { inRounds, ratioOf, roundsOf } from "../pairs.ts";
import { keepRawData } from "../raw_data.ts";
import { intervalText, markdownTable } from "../table.ts";

const CLIENTS = ["millrace", "platformatic", "kafkajs"];
const CPU = "Its CPU time for a record, us";

/** A title for each figure that the scenario prints. */
const SCENARIOS: Record<string, { readonly titles: readonly string[]; readonly sides?: readonly string[] }> = {
  batches: { titles: ["Awaited batches of 100, records/s", CPU], sides: CLIENTS },
  writers: { titles: ["100 writers of one record, records/s"], sides: CLIENTS },
  read: { titles: ["Read, records/s"], sides: CLIENTS },
  get: { titles: ["`get`, 100 in flight, lookups/s"], sides: ["millrace", "valkey"] },
  followers: { titles: ["Time of an append with 10,000 followers, over alone"] },
  takeover: { titles: ["Longest write when the owner is killed, ms"] },
  latency: {
    titles: [
      ...["Conditional append", "Atomic write, one leader", "Atomic write, three leaders", "`get`"].map(
        (title) => `${title}, round trips`,
      ),
      "A round trip, as a Metadata request takes it, ms",
    ],
  },
};

const text = { type: "string" } as const;
const { values } = parseArgs({
  options: { rounds: { ...text, default: "3" }, only: text, project: text, json: { type: "boolean" } },
});
const rounds = roundsOf(values.rounds);
const cwd = values.project ?? newDir(null, "project");

async function measure({ command }: Runtime, scenario: string, side: string, address: string): Promise<number[]> {
  const runner = command === DENO.command ? [DENO.binary, "run", "--allow-all"] : command;
  const words = [...runner, "child.mjs", scenario, side, address, ...runner];
  const figures = JSON.parse((await mustRun(words, { cwd, env: RUNTIME_ENV })).stdout) as number[];
  console.error(`  ${side}: ${figures.map((figure) => shortNumber(figure)).join(", ")}`);
  return figures;
}

/** By side, round and figure. */
async function samplesOf(runtime: Runtime, scenario: string, sides: readonly string[]): Promise<number[][][]> {
  if (scenario === "takeover") {
    return inRounds(sides, { rounds }, (side) => measure(runtime, scenario, side, join(newDir(null, "shared"), "db")));
  }
  if (scenario === "latency") {
    await using nodes = await threeDistantNodes();
    return await inRounds(sides, { rounds }, async () => {
      const ms = await measure(runtime, scenario, nodes.leaders.join(), nodes.address);
      // The proxy's timers make a round trip longer than it is set to be.
      const roundTripMs = ms.pop()!;
      return [...ms.map((figure) => figure / roundTripMs), roundTripMs];
    });
  }
  await using node = await oneNode();
  await using peer = sides.includes("valkey") ? await valkey() : null;
  return await inRounds(sides, { rounds }, (side) =>
    side === "valkey" ? measure(BUN, scenario, side, peer!.address) : measure(runtime, scenario, side, node.address),
  );
}

await installRuntimes();
if (values.project === undefined) await installLibrary(cwd);
for (const name of ["node_modules/kafkajs", "node_modules/@platformatic"]) {
  if (!existsSync(join(cwd, name))) symlinkSync(join(ROOT, name), join(cwd, name));
}
const entrypoints = [join(import.meta.dir, "../connect/child.ts")];
await Bun.build({ entrypoints, outdir: cwd, naming: "[name].mjs", target: "node", packages: "external" });

const report = [] as object[];
const rows = [] as string[][];
for (const runtime of [BUN, DENO]) {
  for (const [scenario, { sides = ["millrace"], titles }] of Object.entries(SCENARIOS)) {
    if (!new RegExp(values.only ?? "", "i").test(`${scenario} ${runtime.name}`)) continue;
    console.error(`${scenario} on ${runtime.name}`);
    const samples = await samplesOf(runtime, scenario, sides);
    report.push({ scenario, runtime: runtime.name, titles, sides, samples });
    for (const [at, title] of titles.entries()) {
      const [ours, ...peers] = samples.map((side) => side.map((figures) => figures[at]!));
      const best = peers.toSorted((one, other) => median(one) - median(other)).at(title === CPU ? 0 : -1);
      const versus = best && [
        `${shortNumber(median(best))} ${sides[peers.indexOf(best) + 1]}`,
        intervalText(ratioOf(ours!, best)),
      ];
      rows.push([title, runtime.name, shortNumber(median(ours!)), ...(versus ?? ["", ""])]);
    }
  }
}
const header = ["", "Runtime", "Millrace", "Best peer", "Ratio"];
keepRawData({ table: { header, rows }, report });
console.log(values.json === true ? JSON.stringify(report) : markdownTable(header, rows));
