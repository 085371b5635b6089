/**
 * Measures the overhead of TLS, authentication and ACLs for docs/performance/security.md.
 *
 *   bun bench/run.ts security [acls] [tls] [handshakes] [start] [unauthenticated] [--vs-kafka] [--rounds 10] [--json]
 */
import { parseArgs } from "node:util";
import { bundledEntry } from "../load/targets.ts";
import type { Run } from "../security/sides.ts";
import { acls, handshakes, start, tls } from "../security/speed.ts";
import { unauthenticated } from "../security/unauthenticated.ts";
import { keepRawData } from "../raw_data.ts";
import { summaryOf } from "../security/summary.ts";
import type { Told } from "../security/summary.ts";

const ROWS = new Map(Object.entries({ acls, tls, handshakes, start, unauthenticated }));

const { positionals, values } = parseArgs({
  allowPositionals: true,
  options: { "vs-kafka": { type: "boolean" }, rounds: { type: "string", default: "10" }, json: { type: "boolean" } },
});
const rounds = Number(values.rounds);
if (!positionals.every((name) => ROWS.has(name)) || !(rounds >= 1)) {
  console.error(`name some of ${[...ROWS.keys()].join(", ")}, and 1 or more --rounds`);
  process.exit(2);
}
const told: Told[] = [];
const run: Run = {
  rounds,
  hasKafka: values["vs-kafka"] === true,
  entry: process.env["MILLRACE_ENTRY"] ?? bundledEntry(),
  tell(row, figures) {
    told.push({ row, figures });
    const cells = Object.entries(figures).map(([name, value]) => `${name} ${Number(value.toPrecision(3))}`);
    console.log(values.json === true ? JSON.stringify({ row, ...figures }) : `${row.padEnd(52)} ${cells.join(", ")}`);
  },
};
for (const name of positionals.length > 0 ? positionals : ROWS.keys()) await ROWS.get(name)!(run);
keepRawData({ table: summaryOf(told), told });
