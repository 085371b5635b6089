/**
 * Erases one small stream from a large database. The source of a table in docs/performance/streams.md.
 *
 *   bun bench/run.ts erasure [--gib 10] [--rounds 3] [--json]
 */
import { mkdtempSync, readFileSync, readdirSync, rmSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { openDatabase } from "../../engine/embed/index.ts";
import { median } from "../../engine/tools/bench/statistics.ts";
import { shortNumber } from "../../engine/tools/shell/units.ts";
import { roundsOf } from "../pairs.ts";
import { keepRawData } from "../raw_data.ts";
import { markdownTable } from "../table.ts";

const MIB = 1 << 20;
const VALUE = "x".repeat(1_024);
const EVENTS = 8;
/** So many conversations go on at a time. */
const STREAMS_PER_APPEND = 100;
const TITLES = [
  "One append, ms",
  "`erase`, until a read finds nothing, ms",
  "`purge`, s",
  "Segments rewritten",
  "Their size, MiB",
  "All bytes written, with the key index, MiB",
  "Longest stall of the event loop during the purge, ms",
];

const { values } = parseArgs({
  options: {
    gib: { type: "string", default: "10" },
    rounds: { type: "string", default: "3" },
    json: { type: "boolean" },
  },
});
const gib = Number(values.gib);
const rounds = roundsOf(values.rounds);
if (!(gib > 0)) throw new Error(`--gib ${values.gib}: give a number above 0`);

const dir = mkdtempSync(join(tmpdir(), "millrace-bench-"));
process.on("exit", () => rmSync(dir, { recursive: true, force: true }));
await using db = await openDatabase(dir);
const topic = await db.topic("chats", { values: "text" });

const keyOf = (stream: number): string => `chat-${Bun.hash(`${stream}`).toString(36)}`;
const writtenBytes = (): number => Number(/wchar: (\d+)/.exec(readFileSync("/proc/self/io", "utf8"))![1]);

function segments(): Map<number, number> {
  const names = readdirSync(join(dir, "chats-0")).filter((name) => name.endsWith(".log"));
  return new Map(names.map((name) => statSync(join(dir, "chats-0", name))).map(({ ino, size }) => [ino, size]));
}

async function timed(work: () => Promise<unknown>): Promise<number> {
  const startMs = performance.now();
  await work();
  return performance.now() - startMs;
}

async function erase(key: string): Promise<void> {
  await topic.erase(key);
  if ((await Array.fromAsync(topic.read({ key }))).length > 0) throw new Error(`${key} can still be read`);
}

async function fill(from: number, bytes: number): Promise<number> {
  const end = from + Math.ceil(bytes / VALUE.length / EVENTS);
  for (let first = from; first < end; first += STREAMS_PER_APPEND) {
    const keys = Array.from({ length: STREAMS_PER_APPEND }, (_, at) => keyOf(first + at));
    await topic.append(Array.from({ length: EVENTS }, () => keys.map((key) => ({ key, value: VALUE }))).flat());
    if (first % 100_000 === 0) console.error(`  ${first * EVENTS} records`);
  }
  return end;
}

async function measure(key: string): Promise<number[]> {
  if ((await Array.fromAsync(topic.read({ key }))).length !== EVENTS) throw new Error(`${key} is incomplete`);
  const appendMs = await timed(() => topic.append({ key: "other", value: VALUE }));
  const eraseMs = await timed(() => erase(key));
  const before = segments();
  const writtenBefore = writtenBytes();
  const startMs = performance.now();
  let tickMs = startMs;
  let stallMs = 0;
  const timer = setInterval(() => {
    stallMs = Math.max(stallMs, performance.now() - tickMs);
    tickMs = performance.now();
  }, 1);
  const { left, rewrittenBytes } = await topic.purge().finally(() => clearInterval(timer));
  if (left.length > 0) throw new Error(left[0]!.reason);
  const seconds = (performance.now() - startMs) / 1_000;
  const count = new Set(before.keys()).difference(segments()).size;
  return [appendMs, eraseMs, seconds, count, rewrittenBytes / MIB, (writtenBytes() - writtenBefore) / MIB, stallMs];
}

await topic.get(keyOf(0));
const streamCount = await fill(0, gib * 1_024 * MIB);
const segmentCount = segments().size;
const samples: number[][] = [];
// The first one warms up, and gives the topic its erasure ID.
for (let round = 0; round <= rounds; round++) {
  samples.push(await measure(keyOf(Math.floor((streamCount * (round + 1)) / (rounds + 2)))));
  console.error(
    `round ${round}: ${samples
      .at(-1)!
      .map((figure) => shortNumber(figure))
      .join(", ")}`,
  );
}
const header = [`${gib} GiB in ${segmentCount} segments`, "First erasure", "Later ones"];
const rows = TITLES.map((title, at) => {
  const [first, ...later] = samples.map((figures) => figures[at]!);
  return [title, shortNumber(first!), shortNumber(median(later))];
});
keepRawData({ table: { header, rows }, samples });
console.log(values.json === true ? JSON.stringify({ titles: TITLES, samples }) : markdownTable(header, rows));
