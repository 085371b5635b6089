/** Overloads three nodes with produce requests, and optionally compares them with Apache Kafka. */
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { batchOf } from "../../test/support/broker/harness.ts";
import { Program } from "../../test/support/programs/process.ts";
import { bundledEntry, newDir } from "../load/targets.ts";
import { kafkaKind, millraceKind } from "../nodes/kinds.ts";
import { Trio } from "../nodes/trio.ts";
import type { Kind } from "../nodes/trio.ts";
import type { Probed } from "../overload/probe.ts";
import { produce, produceFrame } from "../overload/producers.ts";
import type { Tally } from "../overload/producers.ts";
import { useSameCongestionControl } from "../load/congestion.ts";
import { keepRawData } from "../raw_data.ts";

const USAGE = `bun bench/run.ts overload [options]
  --vs kafka         three nodes of Apache Kafka as well, rows in turn
  --steady N,N       producers that send for --seconds (default 4,20,40,200)
  --burst N,N        producers that send five batches each, all at once (default 200,1000)
  --seconds N        of each steady row, and half of the warm-up (default 10)
  --set KEY=VALUE    a property of Millrace's (flush.mode is os, the memory budget 256 MiB); may be repeated
  --json             a line of JSON for each row`;
const MIB = 1024 * 1024;
const TOPICS = 8;
/** On both sides, the disk must not fill up and all producers must be able to connect at once. */
const COMMON = {
  "log.retention.check.interval.ms": "500",
  "log.initial.task.delay.ms": "0",
  "socket.listen.backlog.size": "2048",
};

const { values: flags } = parseArgs({
  options: {
    vs: { type: "string" },
    steady: { type: "string", default: "4,20,40,200" },
    burst: { type: "string", default: "200,1000" },
    seconds: { type: "string", default: "10" },
    set: { type: "string", multiple: true, default: [] },
    json: { type: "boolean" },
    help: { type: "boolean" },
  },
});

type Figures = Readonly<Record<string, string | number>>;

/** The manual's columns. */
const COLUMNS = {
  mibPerSecond: "MiB/s",
  metadataP99Ms: "Metadata p99, ms",
  lightP99Ms: "Light producer p99, ms",
  peakMib: "Peak memory, MiB",
  isrShrinks: "ISR shrinks",
  closed: "Closed connections",
};

/** Node 1 leads all topics. The heavy ones share a data directory, and the light one is in the other. */
interface Side {
  readonly trio: Trio;
  readonly heavy: readonly Buffer[];
  readonly light: string;
}

async function prepare(kind: Kind): Promise<Side> {
  const trio = await Trio.format({ ...kind, properties: { ...COMMON, ...kind.properties } }, ["a", "b"]);
  await trio.makeWhole();
  await trio.spread("ready", 2);
  const names = Array.from({ length: TOPICS }, (_, at) => `t${at}`);
  for (const name of names) {
    await trio.createTopic(name, { "segment.bytes": String(128 * MIB), "retention.bytes": String(MIB) });
    await produce(trio.leader.port, produceFrame(name, batchOf(["first"])), 0, { sent: 0, closed: 0, acknowledged: 0 });
  }
  const inDirectory = (dir: string): string[] =>
    names.filter((name) => existsSync(join(trio.dir, "1", dir, `${name}-0`)));
  const records = batchOf([{ value: new Uint8Array(MIB - 200) }]);
  return { trio, heavy: inDirectory("a").map((name) => produceFrame(name, records)), light: inDirectory("b")[0]! };
}

function peakMib(pid: number): number {
  return Math.round(Number(/VmHWM:\s+(\d+)/.exec(readFileSync(`/proc/${pid}/status`, "utf8"))![1]) / 1024);
}

async function measure({ heavy, light, trio }: Side, producers: number, seconds: number): Promise<Figures> {
  const { port } = trio.leader;
  const ready = Promise.withResolvers<unknown>();
  const command = [process.execPath, join(import.meta.dir, "../overload/probe.ts"), String(port), light];
  const probe = Bun.spawn(command, { stdin: "pipe", ipc: ready.resolve });
  await Promise.race([ready.promise, probe.exited]);
  const tally: Tally = { sent: 0, closed: 0, acknowledged: 0 };
  const beganMs = performance.now();
  const endMs = beganMs + seconds * 1000;
  await Promise.all(
    Array.from({ length: producers }, (_, at) => produce(port, heavy[at % heavy.length]!, endMs, tally)),
  );
  const tookMs = performance.now() - beganMs;
  await probe.stdin.end();
  const { metadataMs, moved, produceMs, refused, shrunk } = (await new Response(probe.stdout).json()) as Probed;
  if (tally.acknowledged < tally.sent || shrunk + moved + refused > 0) {
    for (const { id, log } of trio.nodes) console.error(`node ${id}:`, log.match(/^\S+ (warn|error) .*/gm)?.slice(-20));
  }
  await trio.makeWhole();
  return {
    side: trio.name,
    load: `${producers} ${seconds === 0 ? "at once" : "steady"}`,
    sent: tally.sent,
    acknowledged: tally.acknowledged,
    closed: tally.closed,
    isrShrinks: shrunk,
    leaderChanges: moved,
    mibPerSecond: Math.round((tally.acknowledged * 1000) / tookMs),
    metadataP99Ms: Math.round(metadataMs),
    lightP99Ms: Math.round(produceMs),
    peakMib: Math.max(...trio.nodes.map(({ pid }) => peakMib(pid))),
  };
}

if (flags.help === true) {
  console.log(USAGE);
  process.exit(0);
}
const seconds = Number(flags.seconds);
const counts = (list: string): number[] => list.split(",").filter(Boolean).map(Number);
const loads = [
  ...counts(flags.steady).map((count) => [count, seconds]),
  ...counts(flags.burst).map((count) => [count, 0]),
];
const given = Object.fromEntries(flags.set.map((pair) => pair.split(/=(.*)/, 2) as [string, string]));
const properties = { "flush.mode": "os", "memory.budget.bytes": String(256 * MIB), ...given };
const kafka = flags.vs === "kafka" ? await kafkaKind() : null;
useSameCongestionControl(console.error);
const entry = process.env["MILLRACE_ENTRY"] ?? bundledEntry(newDir(null, "bundle"));
try {
  const sides = [await prepare(millraceKind(entry, properties))];
  if (kafka !== null) sides.push(await prepare(kafka));
  console.error("warming up");
  for (const side of sides) await measure(side, 20, 2 * seconds);
  const rows: Figures[] = [];
  for (const [producers, duration] of loads) {
    for (const side of sides) {
      console.error(`${side.trio.name}: ${producers} producers`);
      rows.push(await measure(side, producers!, duration!));
      if (flags.json === true) console.log(JSON.stringify(rows.at(-1)));
    }
  }
  const cells = Array.from(
    Map.groupBy(rows, ({ load }) => load),
    ([load, own]) => [
      String(load),
      ...Object.keys(COLUMNS).map((column) => own.map((side) => side[column]).join(" / ")),
    ],
  );
  keepRawData({ table: { header: ["Producers", ...Object.values(COLUMNS)], rows: cells }, rows });
  if (flags.json !== true) console.table(rows);
} finally {
  await Program.killAll();
}
