/** What one sick machine of three costs steady clients, compared with Apache Kafka. */
import { existsSync, mkdirSync, writeFileSync } from "node:fs";
import { cpus } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { SystemMachineWatch } from "../../engine/tools/bench/machine_watch.ts";
import { tableText } from "../../engine/tools/shell/table.ts";
import { Program } from "../../test/support/programs/process.ts";
import { enterNetworkNamespace } from "../load/congestion.ts";
import { machineFacts, machineLine } from "../load/machine.ts";
import { buildOnLibrdkafka } from "../load/rdkafka_build.ts";
import { bundledEntry, kafkaLibrary, newDir } from "../load/targets.ts";
import { warm } from "../../engine/tools/bench/jit_warm_up.ts";
import { kafkaKind, millraceKind } from "../nodes/kinds.ts";
import type { Kind } from "../nodes/trio.ts";
import { CLIENTS, Clients, PRODUCERS } from "../sick/clients.ts";
import { NODE_IDS, createTopics, makeWhole, startNodes, watchChanges } from "../sick/cluster.ts";
import { FAULTS } from "../sick/faults.ts";
import { REACTION_SECONDS, figuresOf } from "../sick/figures.ts";
import { CGROUPS, Machine, createBridge } from "../sick/machine.ts";
import { keepRawData } from "../raw_data.ts";
import type { SickRow } from "../sick/figures.ts";

const USAGE = `bun bench/run.ts sick [FAULT[@controller]...] [options]   without rows: every fault, on a broker and on the controller
  faults           ${[...FAULTS.keys()].join(" ")}
  --vs kafka       also runs the rows on Apache Kafka
  --seconds N      how long each fault lasts, over ${REACTION_SECONDS} (default 20, and 40 for cut and off)
  --set KEY=VALUE  a property of Millrace's; may be repeated
  --logs DIR       saves what the nodes printed
  --json           a line of JSON for each row
Needs root, cgroup v1, a JDK, a C compiler, unshare, ip, nft and mkfs.ext4.`;
/** The warm-up ends after a slice in which the first node's JIT compilers were nearly idle. */
const WARM_SLICE_MS = 30_000;
const WARM_SLICES_MAX = 10;
/** New clients connect and reach a steady rate before the fault. */
const LEAD_MS = 3_000;
const HEADER = ["client", "others-longest", "own-longest", "steady-p50", "steady-p99", "failed"];

function refuse(reason: string): never {
  console.error(`${reason}\n\n${USAGE}`);
  return process.exit(2);
}

const { positionals, values: flags } = parseArgs({
  allowPositionals: true,
  options: {
    vs: { type: "string" },
    seconds: { type: "string" },
    set: { type: "string", multiple: true, default: [] },
    logs: { type: "string" },
    json: { type: "boolean" },
    help: { type: "boolean" },
  },
});
if (flags.help === true) {
  console.log(USAGE);
  process.exit(0);
}
// A new controller knows no earlier relapses, so this order keeps the probations between the rows short.
const allRows = [...FAULTS.keys()].flatMap((name) => (name === "none" ? [name] : [name, `${name}@controller`]));
const rows = positionals.length > 0 ? positionals : allRows;
for (const row of rows) if (!allRows.includes(row)) refuse(`${row}: no such row`);
if (flags.vs !== undefined && flags.vs !== "kafka") refuse(`--vs ${flags.vs}: write kafka`);
if (!(Number(flags.seconds ?? Infinity) > REACTION_SECONDS)) refuse(`--seconds ${flags.seconds}: too short`);
if (process.getuid?.() !== 0 || !existsSync(`${CGROUPS}/blkio/tasks`)) refuse("this needs root and cgroup v1");
if (flags.logs !== undefined) mkdirSync(flags.logs, { recursive: true });

const kafkaLibs = await kafkaLibrary();
const rdkafka = await buildOnLibrdkafka(join(import.meta.dir, "../sick/steady.c"));
if (!enterNetworkNamespace()) refuse("this needs a network namespace");
const dir = newDir(null, "sick");
const properties = Object.fromEntries(flags.set.map((pair) => pair.split(/=(.*)/, 2) as [string, string]));
const kinds = [millraceKind(process.env["MILLRACE_ENTRY"] ?? bundledEntry(dir), properties)];
if (flags.vs === "kafka") kinds.push(await kafkaKind());
const clients = new Clients(dir, kafkaLibs, rdkafka);
const machines: Machine[] = [];
const measured: SickRow[] = [];
const watch = new SystemMachineWatch();

async function measure(side: string, row: string): Promise<void> {
  const [name, place] = row.split("@") as [string, string?];
  const fault = FAULTS.get(name)!;
  await clients.start();
  const controllerId = await makeWhole();
  const sickId = place === undefined ? (controllerId % NODE_IDS.length) + 1 : controllerId;
  const peerId = NODE_IDS.find((id) => id !== sickId && id !== controllerId)!;
  const witnessId = NODE_IDS.find((id) => id !== sickId && id !== peerId)!;
  await Bun.sleep(LEAD_MS);
  const beganMs = Date.now();
  const before = watch.machineUsage()!;
  const heal = await fault.begin(machines[sickId - 1]!, peerId);
  const changes = await watchChanges(witnessId, sickId, Number(flags.seconds ?? fault.seconds));
  const window = { beganMs, endedMs: Date.now(), sickId };
  const percentOf = (key: "busySeconds" | "stealSeconds"): number =>
    Math.round((100_000 * (watch.machineUsage()![key] - before[key])) / (window.endedMs - beganMs) / cpus().length);
  const load = { busyPercent: percentOf("busySeconds"), stealPercent: percentOf("stealSeconds") };
  await heal();
  const timed = await clients.stop();
  const figures = CLIENTS.map((client) => ({ client, ...figuresOf(timed[client], window) }));
  measured.push({ side, row, ...window, ...changes, ...load, figures });
  keepRawData({ rows: measured });
  if (flags.json === true) return console.log(JSON.stringify(measured.at(-1)));
  console.log(`${row}, ${side}: ${changes.removals} removals from ISRs, ${changes.leaderChanges} leader changes`);
  if (changes.movedMs !== null) console.log(`Other nodes led its partitions after ${changes.movedMs} ms.`);
  console.log(`The CPUs were ${load.busyPercent}% busy, with ${load.stealPercent}% steal.`);
  const cells = figures.map((each) => Object.values(each).map(String));
  console.log(tableText(HEADER, cells));
}

async function measureSide(kind: Kind): Promise<void> {
  console.error(`${kind.name}: starting and warming up`);
  await startNodes(kind, dir, machines);
  try {
    await createTopics(PRODUCERS);
    await clients.start();
    const isWarm = await warm(machines[0]!.node.pid, () => Bun.sleep(WARM_SLICE_MS), WARM_SLICE_MS, WARM_SLICES_MAX);
    if (!isWarm) console.error(`${kind.name} is NOT WARM`);
    await clients.stop();
    for (const [at, row] of rows.entries()) {
      console.error(`${kind.name}: ${row} (${at + 1} of ${rows.length})`);
      await makeWhole();
      await measure(kind.name, row);
    }
  } finally {
    for (const { id, node } of machines) {
      if (flags.logs !== undefined) writeFileSync(join(flags.logs, `${kind.name}${id}.log`), node.output);
      await node.kill();
    }
  }
}

try {
  await createBridge();
  for (const id of NODE_IDS) machines.push(await Machine.create(dir, id));
  for (const kind of kinds) await measureSide(kind);
  console.error(`Latencies in ms. ${machineLine(machineFacts())}`);
} finally {
  for (const machine of machines) await machine.remove();
  await Program.killAll();
}
