/**
 * A program that follows the log that it appends to, in a process of its own; prints a FollowResult:
 *
 *   bun bench/embedded/follow.ts DIR MILLISECONDS
 */
import { median } from "../../engine/tools/bench/statistics.ts";
import { openLog } from "../../engine/embed/index.ts";
import { BATCH_RECORDS } from "./work.ts";

export interface FollowResult {
  /** Throughput when records are appended 100 at a time in a closed loop and followed one by one. */
  readonly recordsPerSecond: number;
  /** Latency from the `append` call until the follower has the record, with one record in flight. */
  readonly p50Us: number;
}

const [dir = "", ms = "800"] = process.argv.slice(2);
const log = await openLog({ dir, topic: "log", flush: "os" });
const value = new Uint8Array(100).fill(90);

async function latencyUs(): Promise<number> {
  await using follower = log.follow({ from: log.highWatermark });
  const latencies: number[] = [];
  for (const until = performance.now() + Number(ms); performance.now() < until;) {
    const next = follower.next();
    await new Promise((resolve) => setImmediate(resolve)); // the follower waits by then
    const calledAt = performance.now();
    const appended = log.append({ value });
    await next;
    latencies.push((performance.now() - calledAt) * 1000);
    await appended;
  }
  return median(latencies);
}

async function countToEnd(): Promise<number> {
  let count = 0;
  for await (const record of log.follow({ from: log.highWatermark })) {
    if (record.value === null) break;
    count++;
  }
  return count;
}

async function recordsPerSecond(): Promise<number> {
  const records = Array.from({ length: BATCH_RECORDS }, () => ({ value }));
  const followed = countToEnd();
  const began = performance.now();
  while (performance.now() < began + Number(ms)) await log.append(records);
  await log.append({ value: null });
  const count = await followed;
  return (count * 1000) / (performance.now() - began);
}

async function warm(measure: () => Promise<number>): Promise<number> {
  await measure();
  return measure();
}

const result: FollowResult = { p50Us: await warm(latencyUs), recordsPerSecond: await warm(recordsPerSecond) };
await log.close();
console.log(JSON.stringify(result));
