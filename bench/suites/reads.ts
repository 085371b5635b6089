/** The broker's CPU time for a fixed amount of reading by Java clients, compared with a warm Kafka or another checkout. */
import { resolve } from "node:path";
import { parseArgs } from "node:util";
import { CloudVolume, whyNoCloudVolumes } from "../../test/support/programs/cloud_volume.ts";
import { Program } from "../../test/support/programs/process.ts";
import { useSameCongestionControl } from "../load/congestion.ts";
import { machineFacts, machineLine } from "../load/machine.ts";
import { cleanUp, kafkaLibrary } from "../load/targets.ts";
import { keepRawData } from "../raw_data.ts";
import { javaClients } from "../reads/clients.ts";
import { measureRow } from "../reads/measure.ts";
import { COLD_MIB, ROWS, isCold } from "../reads/rows.ts";
import type { Row } from "../reads/rows.ts";
import { startSides } from "../reads/sides.ts";
import { detailsTable, readsTable } from "../reads/table.ts";
import type { RowResult } from "../reads/table.ts";
import { VOLUME_KINDS } from "../zones/volume_kinds.ts";

const USAGE = `bun bench/run.ts reads [options]
  --only ROW,ROW     these rows (default: all)
  --pairs N          slices of each side that count (default 3)
  --vs WHAT          kafka (default), the folder of another checkout of Millrace, or none
  --warm-seconds N   ends the warm-up of a side whose JIT compiler is still busy, in each row (default 20)
  --flush commit|os  Millrace's flush mode (default commit); Kafka does not fsync
  --set KEY=VALUE    a property of this checkout's broker; may be repeated
  --profile DIR      writes CPU profiles of this checkout's broker there, which include the preparation
  --json             every sample, as one JSON document

${ROWS.map(({ name, title }) => `  ${name.padEnd(19)}${title}`).join("\n")}`;
/** Two backlogs, each broker's journal and internal topics, and the file system. */
const VOLUME_MIB = 2 * COLD_MIB + 1_024;

function refuse(reason: string): never {
  console.error(`${reason}\n\n${USAGE}`);
  return process.exit(2);
}

const text = { type: "string" } as const;
const { values: flags } = parseArgs({
  options: {
    only: text,
    pairs: { ...text, default: "3" },
    vs: { ...text, default: "kafka" },
    "warm-seconds": { ...text, default: "20" },
    flush: { ...text, default: "commit" },
    set: { ...text, multiple: true, default: [] },
    profile: text,
    json: { type: "boolean" },
    help: { type: "boolean" },
  },
});
if (flags.help === true) {
  console.log(USAGE);
  process.exit(0);
}
const only = flags.only?.split(",");
for (const name of only ?? []) if (!ROWS.some((row) => row.name === name)) refuse(`--only ${name}: no such row`);
if (!/^[1-9]\d*$/.test(flags.pairs)) refuse(`--pairs ${flags.pairs}: write a positive whole number`);
if (!/^\d+$/.test(flags["warm-seconds"])) refuse(`--warm-seconds ${flags["warm-seconds"]}: write a whole number`);
const flush = flags.flush === "os" || flags.flush === "commit" ? flags.flush : refuse("--flush: write commit or os");
const chosen = ROWS.filter(({ name }) => only?.includes(name) ?? true);
const noVolume = chosen.some(isCold) ? whyNoCloudVolumes("ext4") : null;
if (noVolume !== null) refuse(`the cold rows need a simulated volume: ${noVolume}`);

const tell = (line: string): void => console.error(`  [${Math.round(performance.now() / 1_000)} s] ${line}`);
const clients = javaClients(await kafkaLibrary());
useSameCongestionControl(tell);
process.on("exit", () => void Program.killAll());
const properties = Object.fromEntries(flags.set.map((pair) => pair.split(/=(.*)/, 2) as [string, string]));
const profileDir = flags.profile === undefined ? undefined : resolve(flags.profile);
const rows: RowResult[] = [];

/** These rows share one broker of each side. */
async function measureOn(volume: CloudVolume | null, own: readonly Row[]): Promise<void> {
  const sides = await startSides({ versus: flags.vs, flush, properties, profileDir }, volume?.mountPoint ?? null);
  const withoutLimits = async (work: () => Promise<void>): Promise<void> => {
    await volume?.untilTouched();
    await volume?.limit(VOLUME_KINDS.fast);
    await work();
    await volume?.limit(VOLUME_KINDS.gp3);
  };
  const counts = { pairs: Number(flags.pairs), warmSeconds: Number(flags["warm-seconds"]) };
  try {
    for (const row of own) rows.push(await measureRow(row, { ...counts, clients, sides, withoutLimits, tell }));
  } finally {
    // Bun writes the profile only at a clean exit.
    const [profiled] = profileDir === undefined ? [] : sides;
    await Promise.all(sides.map((side) => (side === profiled ? side.target.stop() : side.target.kill())));
  }
}

const cached = chosen.filter((row) => !isCold(row));
const cold = chosen.filter(isCold);
if (cached.length > 0) await measureOn(null, cached);
if (cold.length > 0) {
  const volume = await CloudVolume.make("ext4", VOLUME_MIB);
  // After an interrupt, the brokers must end before the volume is unmounted.
  process.prependListener("exit", cleanUp);
  await measureOn(volume, cold);
}

const machine = machineFacts();
keepRawData({ rows });
console.log(
  flags.json === true
    ? JSON.stringify({ machine, rows })
    : [readsTable({ rows }), detailsTable({ rows }), machineLine(machine)].join("\n\n"),
);
process.exit(0);
