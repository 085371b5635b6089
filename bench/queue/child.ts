/** Measures one scenario of suites/queue.ts, and prints its figures as JSON. The suite bounds its time. */
import { setTimeout as sleep } from "node:timers/promises";
import { quantile } from "../../engine/tools/bench/statistics.ts";
import { bullQueue, millraceQueue } from "./queues.ts";
import type { NewJob, Payload } from "./queues.ts";

export interface Trial {
  readonly scenario: keyof typeof SCENARIOS;
  readonly address: string;
  /** BullMQ's Redis client, or null for Millrace. */
  readonly client: string | null;
  readonly measuredMs: number;
  readonly delayedCount: number;
}

const TEXT = "x".repeat(100);
const BATCH_JOBS = 1_000;
const PAUSE_MS = 4;
const DAY_MS = 86_400_000;
/** Long enough that the worker finds the due jobs by itself, without help from the process that has added them. */
const LEAD_MS = 2_000;

const { address, client, delayedCount, measuredMs, scenario } = JSON.parse(process.argv[2]!) as Trial;
const warmMs = measuredMs / 2;
const name = crypto.randomUUID();
const queue = await (client === null ? millraceQueue(address, name) : bullQueue(address, name, client));

function payload(atMs = 0): Payload {
  return { text: TEXT, atMs };
}

function dueAt(at: number): NewJob {
  return { value: payload(at), at };
}

async function fill(count: number, jobOf: (index: number) => NewJob): Promise<void> {
  for (let from = 0; from < count; from += BATCH_JOBS) {
    await queue.addMany(Array.from({ length: Math.min(BATCH_JOBS, count - from) }, (_, at) => jobOf(from + at)));
  }
}

async function adding(callers: number): Promise<number[]> {
  const rateDuring = async (ms: number): Promise<number> => {
    const startMs = performance.now();
    let count = 0;
    const call = async (): Promise<void> => {
      for (; performance.now() - startMs < ms; count++) await queue.add(payload());
    };
    await Promise.all(Array.from({ length: callers }, call));
    return (count / (performance.now() - startMs)) * 1_000;
  };
  await rateDuring(warmMs);
  return [await rateDuring(measuredMs)];
}

/** From the first handler of a backlog until the worker has closed, so that the last acknowledgements count too. */
async function msToWorkOff(count: number, concurrency: number): Promise<number> {
  await fill(count, () => ({ value: payload() }));
  const all = Promise.withResolvers<void>();
  let left = count;
  let startMs = 0;
  const worker = await queue.work(concurrency, () => {
    if (left === count) startMs = performance.now();
    if (--left === 0) all.resolve();
  });
  await all.promise;
  await worker.close();
  return performance.now() - startMs;
}

/** The sides differ too much for one size of backlog, so growing ones warm up and find it. */
async function working(concurrency: number): Promise<number[]> {
  let count = 100;
  let ms = 0;
  while (ms < warmMs / 3) ms = await msToWorkOff((count *= 3), concurrency);
  count = Math.ceil((count * measuredMs) / ms);
  return [(count / (await msToWorkOff(count, concurrency))) * 1_000];
}

async function latency(): Promise<number[]> {
  let arrival = Promise.withResolvers<number>();
  const worker = await queue.work(1, ({ atMs }) => arrival.resolve(performance.now() - atMs));
  const timesDuring = async (ms: number, pauseMs: number): Promise<number[]> => {
    const times: number[] = [];
    for (const endMs = performance.now() + ms; performance.now() < endMs;) {
      arrival = Promise.withResolvers();
      await queue.add(payload(performance.now()));
      times.push(await arrival.promise);
      if (pauseMs > 0) await sleep(pauseMs);
    }
    return times;
  };
  await timesDuring(warmMs, 0);
  const times = await timesDuring(2 * measuredMs, PAUSE_MS);
  await worker.close();
  return [quantile(times, 0.5), quantile(times, 0.99)];
}

/** The jobs that wait for a day stay, because the suite reads the server's memory afterwards. */
async function delayed(): Promise<number[]> {
  let onJob: (lateMs: number) => void;
  await queue.work(100, ({ atMs }) => onJob(Date.now() - atMs));
  const latenessDuring = async (ms: number): Promise<number[]> => {
    const count = Math.ceil(ms / PAUSE_MS);
    const times: number[] = [];
    const all = Promise.withResolvers<number[]>();
    onJob = (lateMs) => times.push(lateMs) === count && all.resolve(times);
    const firstMs = Date.now() + LEAD_MS;
    await fill(count, (index) => dueAt(firstMs + index * PAUSE_MS));
    return all.promise;
  };
  await latenessDuring(warmMs);
  await fill(delayedCount, () => dueAt(Date.now() + DAY_MS));
  const lateness = await latenessDuring(3 * measuredMs);
  if (quantile(lateness, 0) < 0) throw new Error("a job has run early");
  return [quantile(lateness, 0.99)];
}

const SCENARIOS = {
  "add-100": () => adding(100),
  "work-100": () => working(100),
  "add-1": () => adding(1),
  "work-1": () => working(1),
  latency,
  delayed,
};

const figures = await SCENARIOS[scenario]();
if (scenario !== "delayed") await queue.remove();
console.log(JSON.stringify(figures));
process.exit(0);
