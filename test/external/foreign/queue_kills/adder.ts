/**
 * Adds the jobs from FIRST up to each number on its input. After a kill, another one repeats those not acknowledged.
 *
 *   adder.ts TARGET SEED FIRST
 */
import { connect } from "../../../../engine/embed/index.ts";
import { PARTITIONS, QUEUE, planOf } from "./jobs.ts";
import type { JobValue } from "./jobs.ts";

const JOBS_AT_ONCE = 100;

const [target, seed, first] = process.argv.slice(2);
await using db = await connect(target!);
const queue = await db.queue<JobValue>(QUEUE, { partitions: PARTITIONS });
console.log("ready");

function jobOf(number: number) {
  const { delayMs } = planOf(Number(seed), number);
  const dueMs = Date.now() + delayMs;
  return { value: { number, dueMs }, id: String(number), ...(number % 2 === 0 ? { delay: delayMs } : { at: dueMs }) };
}

let next = Number(first);
for await (const line of console) {
  while (next <= Number(line)) {
    const jobs = Array.from({ length: Math.min(JOBS_AT_ONCE, Number(line) - next + 1) }, () => jobOf(next++));
    if (next % 3 === 0) await Promise.all(jobs.map(({ value, ...options }) => queue.add(value, options)));
    else await queue.addMany(jobs);
    console.log(`added ${next - 1}`);
  }
}
