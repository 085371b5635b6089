/**
 * Compares three-server ensembles of Millrace and Apache ZooKeeper, with fsync and the same client. The source of the
 * table in docs/performance/zookeeper.md.
 *
 *   bun bench/run.ts zookeeper [--rounds 3] [--warm-seconds 20] [--json]
 */
import { readFileSync } from "node:fs";
import { parseArgs } from "node:util";
import { median } from "../../engine/tools/bench/statistics.ts";
import { shortNumber } from "../../engine/tools/shell/units.ts";
import { Op } from "../../engine/zookeeper/wire/protocol.ts";
import { ZooClient } from "../../test/support/zookeeper/client.ts";
import type { Reply } from "../../test/support/zookeeper/client.ts";
import { Ensemble } from "../../test/support/zookeeper/ensemble.ts";
import { bundledEntry } from "../load/targets.ts";
import { markdownTable } from "../table.ts";
import { inRounds } from "../pairs.ts";
import { keepRawData } from "../raw_data.ts";

type Figures = Record<string, number>;

const VALUE = new Uint8Array(100).fill(90);
const SLICE_MS = 1_000;
const WATCHERS = 1_000;
const ZNODES = 200_000;

const text = { type: "string" } as const;
const { values } = parseArgs({
  options: { rounds: { ...text, default: "3" }, "warm-seconds": { ...text, default: "20" }, json: { type: "boolean" } },
});

/** Connects to a follower, as two out of three clients do. */
async function connect(ensemble: Ensemble): Promise<ZooClient> {
  return ZooClient.connect(ensemble.ports[(await ensemble.byRole())[1]!]!, { timeoutMs: 40_000 });
}

async function load(inFlight: number, goesOn: (count: number) => boolean, call: (count: number) => Promise<Reply>) {
  const begun = performance.now();
  const latencies = [] as number[];
  let count = 0;
  await Promise.all(
    Array.from({ length: inFlight }, async () => {
      while (goesOn(count)) {
        const sent = performance.now();
        const { error } = await call(count++);
        if (error !== 0) throw new Error(`a call failed with ${error}`);
        latencies.push(performance.now() - sent);
      }
    }),
  );
  return {
    rate: (1000 * count) / (performance.now() - begun),
    p99: Float64Array.from(latencies).sort()[Math.floor(0.99 * count)]!,
  };
}

async function throughput(ensemble: Ensemble, ms: number): Promise<Figures> {
  const client = await connect(ensemble);
  const figures = {} as Figures;
  await client.create("/value", VALUE);
  for (const [what, inFlight] of [
    ["Writes", 1],
    ["Writes", 64],
    ["Writes", 1000],
    ["Reads", 64],
    ["Reads", 1000],
  ] as const) {
    const end = performance.now() + ms;
    const call = what === "Writes" ? () => client.set("/value", VALUE) : () => client.read(Op.GET_DATA, "/value");
    const { p99, rate } = await load(inFlight, () => performance.now() < end, call);
    figures[`${what} a second, ${inFlight} in flight`] = rate;
    if (what === "Writes") figures[`Write p99, ${inFlight} in flight, ms`] = p99;
  }
  await client.call(Op.CLOSE_SESSION);
  return figures;
}

async function fanOut(ensemble: Ensemble): Promise<Figures> {
  const writer = await connect(ensemble);
  const watchers = [] as ZooClient[];
  const times = [] as number[];
  while (watchers.length < WATCHERS) {
    watchers.push(
      ...(await Promise.all(Array.from({ length: 25 }, (_, at) => ZooClient.connect(ensemble.ports[at % 3]!)))),
    );
  }
  for (let round = 0; round < 20; round++) {
    await Promise.all(watchers.map((watcher) => watcher.read(Op.EXISTS, "/value", true)));
    const heard = watchers.map((watcher) => new Promise<void>((resolve) => (watcher.onEvent = resolve)));
    const begun = performance.now();
    await Promise.all([writer.set("/value", VALUE), ...heard]);
    times.push(performance.now() - begun);
  }
  await Promise.all([writer, ...watchers].map((client) => client.call(Op.CLOSE_SESSION)));
  return { "One change to 1,000 watchers: last event, ms": median(times) };
}

/** Unlike real libraries, this client reconnects immediately. */
async function failover(ensemble: Ensemble): Promise<Figures> {
  const [leader, follower] = await ensemble.byRole();
  const first = await ZooClient.connect(ensemble.ports[follower!]!);
  await first.set("/value", VALUE);
  const begun = performance.now();
  await ensemble.programs[leader!]!.kill();
  for (
    let client: ZooClient | null = first;
    (await client?.set("/value", VALUE).catch(() => null)) == null;
    await Bun.sleep(5)
  ) {
    client = await ZooClient.connect(ensemble.ports[follower!]!, { session: first.session }).catch(() => null);
    if (client?.session.timeoutMs === 0) throw new Error("a session was lost");
  }
  const figures = { "Leader killed: time without a write, ms": performance.now() - begun };
  await ensemble.start(leader!);
  return figures;
}

async function start(ensemble: Ensemble, title: string): Promise<Figures> {
  const begun = performance.now();
  await ensemble.start();
  return { [title]: performance.now() - begun };
}

async function large(ensemble: Ensemble): Promise<Figures> {
  const client = await connect(ensemble);
  await load(
    1,
    (count) => count < 200,
    (count) => client.create(`/${count}`),
  );
  await load(
    1000,
    (count) => count < ZNODES,
    (count) => client.create(`/${count % 200}/znode-${count}`, VALUE),
  );
  const resident = ensemble.programs.map(
    ({ pid }) => Number(/VmRSS:\s+(\d+)/.exec(readFileSync(`/proc/${pid}/status`, "utf8"))![1]) / 1024,
  );
  await Promise.all(ensemble.programs.map((program) => program.stop()));
  return {
    "Resident memory with 200,000 znodes, MiB": Math.max(...resident),
    ...(await start(ensemble, "Start with 200,000 znodes, ms")),
  };
}

await using ours = new Ensemble("millrace", 3);
await using apache = new Ensemble("apache", 3);
ours.entry = bundledEntry();
const results = new Map<string, [number[], number[]]>();

async function measure(title: string, rounds: number, slice: (ensemble: Ensemble) => Promise<Figures>): Promise<void> {
  await inRounds([...[ours, apache].entries()], { rounds }, async ([side, ensemble], round) => {
    if (side === 0) console.error(`${title}: round ${round + 1} of ${rounds}`);
    for (const [name, figure] of Object.entries(await slice(ensemble))) {
      if (!results.has(name)) results.set(name, [[], []]);
      results.get(name)![side]!.push(figure);
    }
  });
}

const rounds = Number(values.rounds);
await measure("start", 1, (ensemble) => start(ensemble, "Start, empty, ms"));
await measure("warming", 1, (ensemble) => throughput(ensemble, Number(values["warm-seconds"]) * 200).then(() => ({})));
await measure("throughput", rounds, (ensemble) => throughput(ensemble, SLICE_MS));
await measure("watchers", 1, fanOut);
await measure("failover", rounds, failover);
await measure("200,000 znodes", 1, large);
const rows = Array.from(results, ([title, sides]) => ({ title, millrace: median(sides[0]), apache: median(sides[1]) }));
const cells = rows.map((row) => [
  row.title,
  shortNumber(row.millrace),
  shortNumber(row.apache),
  `${(row.millrace / row.apache).toFixed(2)} x`,
]);
const header = ["", "Millrace", "ZooKeeper", "Millrace / ZooKeeper"];
keepRawData({ table: { header, rows: cells }, samples: Object.fromEntries(results) });
console.log(values.json === true ? JSON.stringify(rows) : markdownTable(header, cells));
