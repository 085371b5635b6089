/**
 * How much work leaves the event loop with three threads of each kind, and what that allows on more cores. The source
 * of docs/reference/benchmark-results.md, "More cores".
 *
 *   bun bench/run.ts threads [--rounds 6] [--vs CHECKOUT]
 *
 * The other side is this checkout with everything on the loop, or another checkout at its defaults.
 */
import { join } from "node:path";
import { parseArgs } from "node:util";
import { shortNumber } from "../../engine/tools/shell/units.ts";
import { freePorts } from "../../test/support/programs/process.ts";
import { createTopic, deleteTopic } from "../load/admin.ts";
import { useSameCongestionControl } from "../load/congestion.ts";
import { touchMemory } from "../load/machine.ts";
import { figuresOf } from "../load/measurement.ts";
import type { Figures } from "../load/measurement.ts";
import { BROKER_PROPERTIES, PRODUCE_TOPIC } from "../load/network_run.ts";
import { startMillrace } from "../load/targets.ts";
import type { Target } from "../load/targets.ts";
import { markdownTable } from "../table.ts";
import { KEYS, load } from "../security/sides.ts";
import { inRounds, ratioOf, roundsOf } from "../pairs.ts";
import { median } from "../../engine/tools/bench/statistics.ts";
import { keepRawData } from "../raw_data.ts";

interface Row {
  readonly title: string;
  readonly isTls?: boolean;
  readonly batchBytes: number;
  readonly generator: Readonly<Record<string, string | number>>;
}

interface Side {
  readonly target: Target;
  readonly tlsPort: number;
}

const PARTITIONS = 16;
const WARM_MS = 4_000;
const SLICE_MS = 800;
/** The event loop, plus the default maximum of eight threads of each kind. */
const THREADS_MAX = 17;

const LARGE = {
  mode: "produce",
  "value-bytes": 1024,
  acks: 1,
  connections: 16,
  "in-flight": 5,
  partitions: PARTITIONS,
};
const ROWS: readonly Row[] = [
  { title: "Produce, 256 KiB batches", batchBytes: 2 ** 18, generator: LARGE },
  { title: "Produce, 16 KiB batches", batchBytes: 2 ** 14, generator: LARGE },
  {
    title: "Produce, one 100 B record",
    batchBytes: 170,
    generator: { ...LARGE, "value-bytes": 100, connections: 128, "in-flight": 1 },
  },
  {
    title: "Fetch, 170 B responses",
    batchBytes: 170,
    generator: { mode: "fetch", "value-bytes": 100, batches: 16_384, connections: 128 },
  },
  { title: "TLS produce, 256 KiB batches", isTls: true, batchBytes: 2 ** 18, generator: LARGE },
  {
    title: "TLS fetch, 1 MiB responses",
    isTls: true,
    batchBytes: 2 ** 20,
    generator: { mode: "fetch", "value-bytes": 1024, batches: 256, connections: 16 },
  },
];

async function start(
  root: string,
  environment: Record<string, string>,
  more: Record<string, string> = {},
): Promise<Side> {
  const [port, tlsPort] = freePorts(2);
  const listeners = `PLAINTEXT://127.0.0.1:${port},SSL://127.0.0.1:${tlsPort}`;
  const properties = { ...BROKER_PROPERTIES, ...KEYS, listeners, ...more };
  const entry = join(root, "engine/cli/main.ts");
  const target = await startMillrace({ flush: "os", dirRoot: null, bunArguments: [], entry, environment, properties });
  return { target, tlsPort: tlsPort! };
}

/** Returns figures by side, then by round. */
async function measure(row: Row, topic: string, sides: readonly Side[], rounds: number): Promise<Figures[][]> {
  const settings = { ...row.generator, "batch-bytes": row.batchBytes, topic };
  const { batches, mode } = row.generator;
  const slice = async ({ target, tlsPort }: Side, ms: number): Promise<Figures> => {
    if (mode === "produce") touchMemory(ms);
    return figuresOf(
      await load({ target, port: row.isTls === true ? tlsPort : target.port }, { ...settings, "duration-ms": ms }),
    );
  };
  for (const side of sides) {
    const { port } = side.target;
    const configs = mode === "fetch" ? {} : { ...PRODUCE_TOPIC, "retention.bytes": String(2 ** 27 / PARTITIONS) };
    await createTopic(port, { name: topic, partitions: mode === "fetch" ? 1 : PARTITIONS, configs });
    if (batches !== undefined)
      await load({ ...side, port }, { ...settings, mode: "produce", count: batches, connections: 1, "in-flight": 8 });
    await slice(side, WARM_MS);
  }
  const slices = await inRounds(sides, { rounds }, (side) => slice(side, SLICE_MS));
  for (const { target } of sides) await deleteTopic(target.port, topic);
  return slices;
}

function cellsOf({ batchBytes, title }: Row, [threads, other]: Figures[][]): string[] {
  const ratio = (metric: keyof Figures) =>
    ratioOf(
      threads!.map((one) => one[metric]),
      other!.map((one) => one[metric]),
    ).median;
  const [loopUs, allUs] = (["loopUsPerRequest", "cpuUsPerRequest"] as const).map((metric) =>
    median(threads!.map((one) => one[metric])),
  );
  const projected = (cores: number): string => {
    const perSecond = 1e6 * Math.min(1 / loopUs!, Math.min(cores, THREADS_MAX) / allUs!);
    return batchBytes < 1024
      ? `${shortNumber(Math.round(perSecond / 1000) * 1000)}/s`
      : `${((perSecond * batchBytes) / 1e9).toFixed(1)} GB/s`;
  };
  return [
    title,
    `${shortNumber(loopUs!)} us, ${ratio("loopUsPerRequest").toFixed(2)} x`,
    `${shortNumber(allUs!)} us, ${ratio("cpuUsPerRequest").toFixed(2)} x`,
    ...[8, 32].map(projected),
  ];
}

const { values } = parseArgs({ options: { rounds: { type: "string", default: "6" }, vs: { type: "string" } } });
const rounds = roundsOf(values.rounds);
useSameCongestionControl(console.error);
const here = join(import.meta.dir, "../..");
const sides: Side[] = [];
try {
  sides.push(await start(here, { MILLRACE_IO: "threads" }, { "num.network.threads": "3", "num.io.threads": "3" }));
  sides.push(await (values.vs === undefined ? start(here, { MILLRACE_IO: "inline" }) : start(values.vs, {})));
  const rows: string[][] = [];
  const slices: Figures[][][] = [];
  for (const [index, row] of ROWS.entries()) {
    console.error(`[${index + 1} of ${ROWS.length}] ${row.title}`);
    slices.push(await measure(row, `threads-${index}`, sides, rounds));
    rows.push(cellsOf(row, slices.at(-1)!));
  }
  const header = ["", "event loop", "all threads", "projected, 8 cores", "projected, 32 cores"];
  keepRawData({ table: { header, rows }, slices });
  console.log(markdownTable(header, rows));
} finally {
  for (const { target } of sides) await target.stop();
}
