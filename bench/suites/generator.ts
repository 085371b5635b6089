/**
 * Where the generator of `millrace bench` stops: its lanes and the C generator in turn, in front of the floors,
 * which do next to nothing.
 *
 *   bun bench/run.ts generator [--seconds 2] [--only fetch]
 */
import { encodeBatch } from "../../engine/tools/bench/batch.ts";
import type { LaneSettings, Routed } from "../../engine/tools/bench/lanes.ts";
import { produceLanes, storedLanes } from "../../engine/tools/bench/lanes.ts";
import { Meter } from "../../engine/tools/bench/meter.ts";
import { DEFAULT_PLANS } from "../../engine/tools/bench/plan.ts";
import type { LoadPlan } from "../../engine/tools/bench/plan.ts";
import type { FetchLane } from "../../engine/tools/bench/fetch_lane.ts";
import type { ProduceLane } from "../../engine/tools/bench/produce_lane.ts";
import { ZERO_UUID } from "../../engine/core/base/uuid.ts";
import { NativeCodecs } from "../../engine/io/codecs/compression.ts";
import { SystemClock } from "../../engine/io/clock.ts";
import { connectLoad } from "../../engine/io/bun/load_socket.ts";
import { crc32c } from "../../native/crc32c.ts";
import { processCpuSeconds } from "../load/machine.ts";
import { generatorCommand, measureWith } from "../load/generator.ts";
import { startBunFloor, startFloor } from "../load/targets.ts";
import type { Target } from "../load/targets.ts";
import { keepRawData } from "../raw_data.ts";
import { shortNumber } from "../../engine/tools/shell/units.ts";

const PRODUCE_VERSION = 9;
const FETCH_VERSION = 12;
const STORED_BATCHES = 256;
const MIB = 2 ** 20;
/** The least of what was asked for that a batch of whole records fills. */
const STORED_SHARE = 0.9;

interface Case {
  readonly name: string;
  readonly plan: LoadPlan;
  /** Of a batch, as the C programs make it: 1 KB records, or one of 100 B. */
  readonly batchBytes: number;
  readonly coalesce: number;
  start(): Promise<Target>;
}

function fetchFloor(batchBytes: number): () => Promise<Target> {
  const sizes = ["--batch-bytes", String(batchBytes), "--value-bytes", "1024", "--batches", String(STORED_BATCHES)];
  return () => startFloor("fetch", sizes, null);
}

const { produce, fetch } = DEFAULT_PLANS;
const withoutFile = () => startFloor("produce", ["--write", "0"], null);
const CASES: readonly Case[] = [
  { name: "produce 1 MiB, 1 connection, 5 in flight", batchBytes: MIB, coalesce: 1, start: withoutFile,
    plan: { ...produce, batchBytes: MIB, inFlight: 5 } },
  { name: "produce 16 KiB, 10 connections, 5 in flight", batchBytes: MIB / 64, coalesce: 1, start: withoutFile,
    plan: { ...produce, batchBytes: MIB / 64, connections: 10, inFlight: 5 } },
  { name: "produce one 100 B record, 10 connections, 100 in flight", batchBytes: 170, coalesce: 100,
    start: () => startBunFloor("bench", null),
    plan: { ...produce, recordBytes: 100, batchBytes: 1, connections: 10, inFlight: 100 } },
  { name: "produce one 100 B record, 100 connections, 1 in flight", batchBytes: 170, coalesce: 1,
    start: withoutFile,
    plan: { ...produce, recordBytes: 100, batchBytes: 1, connections: 100, inFlight: 1 } },
  { name: "fetch 1 MiB, 1 connection", batchBytes: MIB, coalesce: 1, start: fetchFloor(MIB),
    plan: { ...fetch, batchBytes: MIB } },
  { name: "fetch 1 MiB, 4 connections", batchBytes: MIB, coalesce: 1, start: fetchFloor(MIB),
    plan: { ...fetch, batchBytes: MIB, connections: 4 } },
  { name: "fetch 16 KiB, 10 connections", batchBytes: MIB / 64, coalesce: 1, start: fetchFloor(MIB / 64),
    plan: { ...fetch, batchBytes: MIB / 64, connections: 10 } },
];

interface Reached {
  readonly requestsPerSecond: number;
  readonly megabytesPerSecond: number;
  readonly cores: number;
}

async function ours({ plan, batchBytes }: Case, port: number, ms: number): Promise<Reached> {
  const clock = new SystemClock();
  const meter = new Meter(false);
  const batch = encodeBatch(plan, new NativeCodecs(), crc32c, clock.wallMs());
  const place = { topic: "bench", topicId: ZERO_UUID, partition: 0, host: "127.0.0.1", port, nodeId: 1 };
  const settings: LaneSettings = {
    plan, places: [place], batch, meter, clock,
    mayOffer: () => true,
    onProgress: () => {},
    onEnded: () => {},
  };
  // The floor stores batches of its own: of another content, and a little smaller than asked for.
  const stored = { ...settings, batch: { ...batch, bytes: new Uint8Array(Math.floor(batchBytes * STORED_SHARE)) } };
  const lanes: Routed<ProduceLane | FetchLane>[] = plan.kind === "fetch"
    ? storedLanes(stored, FETCH_VERSION, STORED_BATCHES)
    : produceLanes(settings, PRODUCE_VERSION, null);
  for (const { lane, host } of lanes) lane.start(await connectLoad(host, port, lane));
  for (const { lane } of lanes) lane.offerAll();
  for (const { lane } of lanes) lane.pump();
  await Bun.sleep(ms / 4);
  meter.begin(clock.monotonicMs());
  const cpu = processCpuSeconds(process.pid);
  await Bun.sleep(ms);
  meter.end(clock.monotonicMs());
  const cores = (processCpuSeconds(process.pid) - cpu) / meter.seconds;
  for (const { lane } of lanes) lane.stop();
  for (const { lane } of lanes) lane.close();
  const { requests, bytes } = meter.window;
  return { requestsPerSecond: requests / meter.seconds, megabytesPerSecond: bytes / 1e6 / meter.seconds, cores };
}

async function inC(one: Case, target: Target, ms: number): Promise<Reached> {
  const { plan, batchBytes, coalesce } = one;
  const measured = await measureWith(generatorCommand({
    "mode": plan.kind,
    "port": target.port,
    "topic": "bench",
    "batch-bytes": batchBytes,
    "value-bytes": plan.recordBytes,
    "connections": plan.connections,
    "in-flight": plan.inFlight,
    "duration-ms": ms,
    coalesce,
    ...(plan.kind === "fetch" ? { batches: STORED_BATCHES } : {}),
  }));
  return {
    requestsPerSecond: measured.requestsPerSecond,
    megabytesPerSecond: measured.megabytesPerSecond ?? 0,
    cores: (measured.generatorCpuSeconds ?? 0) / measured.seconds,
  };
}

const at = process.argv.indexOf("--seconds");
const ms = 1000 * (at < 0 ? 2 : Number(process.argv[at + 1]));
const text = ({ requestsPerSecond, megabytesPerSecond, cores }: Reached): string =>
  `${shortNumber(requestsPerSecond)}/s, ${shortNumber(megabytesPerSecond)} MB/s, ${cores.toFixed(2)} cores`;
const only = process.argv.indexOf("--only");
const rows: string[][] = [];
for (const one of CASES) {
  if (only >= 0 && !one.name.startsWith(process.argv[only + 1]!)) continue;
  const target = await one.start();
  const [first, second] = [await ours(one, target.port, ms), await inC(one, target, ms)];
  console.log(`${one.name}: millrace bench ${text(first)}; C ${text(second)}`);
  rows.push([one.name, text(first), text(second)]);
  await target.stop();
}
keepRawData({ table: { header: ["Load", "`millrace bench`", "C generator"], rows } });
process.exit(0);
