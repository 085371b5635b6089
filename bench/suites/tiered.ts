/** Tiered storage against SeaweedFS on this machine. Needs micromamba, and 35 GiB of disk for `replica`. */
import { parseArgs } from "node:util";
import { Seaweed } from "../../test/support/objects/seaweed.ts";
import { Program } from "../../test/support/programs/process.ts";
import { machineFacts, machineLine } from "../load/machine.ts";
import { shortNumber } from "../load/report.ts";
import { catalog } from "../tiered/catalog.ts";
import { cold, latency } from "../tiered/reads.ts";
import { replica } from "../tiered/replica.ts";
import { keepRawData } from "../raw_data.ts";

const ROWS = { cold, latency, replica, catalog };
const USAGE = `bun bench/run.ts tiered [ROW...] [--rounds 7] [--json]      rows: ${Object.keys(ROWS).join(" ")}`;

const { positionals: names, values: flags } = parseArgs({
  allowPositionals: true,
  options: { rounds: { type: "string", default: "7" }, json: { type: "boolean" }, help: { type: "boolean" } },
});
if (flags.help === true || names.some((name) => !(name in ROWS))) {
  console.log(USAGE);
  process.exit(flags.help === true ? 0 : 2);
}
console.log(flags.json === true ? JSON.stringify(machineFacts()) : machineLine(machineFacts()));
const rows: string[][] = [];
try {
  for (const [row, measure] of Object.entries(ROWS)) {
    if (names.length > 0 && !names.includes(row)) continue;
    // A real store does not share the disk on which the producer waits for fsyncs.
    await using s3 = await new Seaweed(measure === latency ? "/dev/shm" : undefined).start();
    for await (const [label, value] of measure(s3, Number(flags.rounds))) {
      rows.push([label.trim(), shortNumber(value)]);
      const text = `${row.padEnd(9)}${label.padEnd(72)}${shortNumber(value).padStart(9)}`;
      console.log(flags.json === true ? JSON.stringify({ row, label, value }) : text);
    }
  }
  keepRawData({ table: { header: ["Measure", "Result"], rows } });
} finally {
  await Program.killAll();
}
